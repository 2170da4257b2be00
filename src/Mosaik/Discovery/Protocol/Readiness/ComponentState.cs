namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The readiness state of a component: a group, collection, cache or broadcast. The states are ordered by severity.</summary>
internal enum ComponentState
{
    /// <summary>The component has its data and serves calls.</summary>
    Ready,

    /// <summary>
    /// The component was in <see cref="AwaitingReplicas"/>, and enough replicas are now available for it to start. The node stays ready.
    /// </summary>
    Bootstrapping,

    /// <summary>
    /// The component cannot serve calls until a rolling deployment has added it to more replicas. The node reports that it is ready, so
    /// that the deployment can continue.
    /// </summary>
    AwaitingReplicas,

    /// <summary>The component cannot serve calls, and a restart would not help.</summary>
    NotReady,

    /// <summary>The component cannot serve calls until the process restarts.</summary>
    NeedsRestart,
}
