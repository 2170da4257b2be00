using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>
/// The components that determine a node's readiness: its open groups, collections, caches and broadcasts (docs/hosting.md#health). A
/// component is registered from the time it is opened until its last handle is closed, even if it has failed. Thread-safe.
/// </summary>
internal sealed class ReadinessRegistry(SeedTracker seeds)
{
    private readonly Lock _lock = new();
    private readonly List<IReadinessComponent> _components = [];

    /// <summary>The components, in the order in which they were opened.</summary>
    public IReadinessComponent[] Components
    {
        get
        {
            lock (_lock)
                return [.. _components];
        }
    }

    public void Add(IReadinessComponent component)
    {
        lock (_lock)
            _components.Add(component);
    }

    public void Remove(IReadinessComponent component)
    {
        lock (_lock)
            _components.Remove(component);
    }

    /// <summary>Returns the node-wide state that all components are evaluated against.</summary>
    public ReadinessContext GetContext() => seeds.GetContext() with { HasQuorum = Array.Exists(Components, static component => component.HasQuorum) };
}
