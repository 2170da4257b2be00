using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>
/// The open groups, collections, caches and broadcasts of a node (docs/hosting.md#health). Each one registers when it is opened, and stays
/// until its last handle is closed, even after a failure. Thread-safe.
/// </summary>
internal sealed class ReadinessRegistry(SeedSurvey seeds)
{
    private readonly Lock _lock = new();
    private readonly List<IReadinessPart> _parts = [];

    /// <summary>The components, in the order in which they were opened.</summary>
    public IReadinessPart[] Parts
    {
        get
        {
            lock (_lock)
                return [.. _parts];
        }
    }

    public void Add(IReadinessPart part)
    {
        lock (_lock)
            _parts.Add(part);
    }

    public void Remove(IReadinessPart part)
    {
        lock (_lock)
            _parts.Remove(part);
    }

    /// <summary>Returns the node-wide state that all components are evaluated against.</summary>
    public Surroundings Survey() => seeds.Look() with { HasQuorum = Array.Exists(Parts, static part => part.HasQuorum) };
}
