using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>A group, collection, cache or broadcast, as the <see cref="ReadinessRegistry"/> sees it. Thread-safe.</summary>
internal interface IReadinessPart
{
    /// <summary>What it is, such as "map".</summary>
    string Kind { get; }

    string Name { get; }

    /// <summary>Whether its verdict counts for the node.</summary>
    bool AffectsReadiness { get; }

    /// <summary>Whether it is a group of several voters that is online.</summary>
    bool HasQuorum => false;

    /// <summary>Judges its current state. Does not block.</summary>
    PartVerdict Check(Surroundings node);
}
