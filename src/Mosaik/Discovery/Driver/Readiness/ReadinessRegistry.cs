using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>
/// The open groups, collections, caches and broadcasts of a node (docs/hosting.md#health). Each one registers when it is opened, and stays
/// until its last handle is closed, even after a failure. Thread-safe.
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
