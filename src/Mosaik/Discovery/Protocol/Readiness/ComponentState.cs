namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>What a group, collection, cache or broadcast contributes to the readiness of its node. The states are ordered by severity.</summary>
internal enum ComponentState
{
    /// <summary>It holds its data and serves calls.</summary>
    Ready,

    /// <summary>It was <see cref="AwaitingReplicas"/>, and the missing replicas have just arrived. The node stays ready.</summary>
    Bootstrapping,

    /// <summary>It cannot serve calls until a roll-out brings it to more replicas. The node is ready, so that the roll-out continues.</summary>
    AwaitingReplicas,

    /// <summary>It cannot serve calls, and a restart would not help.</summary>
    NotReady,

    /// <summary>It cannot serve calls until the process restarts.</summary>
    NeedsRestart,
}
