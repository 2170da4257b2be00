using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>A group, collection, cache or broadcast that reports its state to the <see cref="ReadinessRegistry"/>. Thread-safe.</summary>
internal interface IReadinessComponent
{
    /// <summary>The kind of component, such as "map".</summary>
    string Kind { get; }

    string Name { get; }

    /// <summary>Whether the node's readiness depends on this component.</summary>
    bool AffectsReadiness { get; }

    /// <summary>Whether the component is a Raft group that has more than one voter and is online.</summary>
    bool HasMultiVoterQuorum => false;

    /// <summary>Evaluates the component's current state without blocking.</summary>
    ComponentReadiness CheckReadiness(ReadinessContext readinessContext);

    /// <summary>Returns a sentence that names the component and gives the reason for its state.</summary>
    string Describe(ComponentReadiness readiness) => $"The {Kind} \"{Name}\" {readiness.Reason}.";
}
