namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The node-wide state that the readiness of each component depends on.</summary>
/// <param name="PeerCoverage">Whether the node has reached all other replicas.</param>
/// <param name="Uptime">How long the node has been running.</param>
internal sealed record ReadinessContext(PeerCoverage PeerCoverage, TimeSpan Uptime)
{
    /// <summary>How long a node waits for peers that do not answer, before it bootstraps a group or serves alone without a quorum.</summary>
    public static readonly TimeSpan IsolationTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// How long a component waits for peers that advertise it. The wait is limited because a killed peer stays in the catalog for minutes.
    /// </summary>
    public static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time since the node received the first catalog of a peer; null if it has received none.</summary>
    public TimeSpan? SinceFirstContact { get; init; }

    /// <summary>Whether a configured peer has a different network key or network name. Waiting does not fix that.</summary>
    public bool IsRefused { get; init; }

    /// <summary>Whether a group of several voters is online on this node, which proves that the node is connected to the cluster.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>Why not all replicas have been reached, in full sentences; null if they have.</summary>
    public string? Problem { get; init; }

    /// <summary>Whether the node has not synced with any peer yet, and still waits for configured peers that may be running.</summary>
    public bool AwaitsFirstContact => SinceFirstContact is null && PeerCoverage == PeerCoverage.Incomplete && (IsRefused || Uptime < IsolationTimeout);

    /// <summary>Returns how much time a component that has been open for <paramref name="age"/> has had to find its peers.</summary>
    public TimeSpan TimeToJoin(TimeSpan age) => SinceFirstContact < age ? SinceFirstContact.Value : age;

    /// <summary>Whether the node knows all replicas that run a node. Replicas that start together need some time to open their ports.</summary>
    /// <param name="age">How long the calling component has been open.</param>
    public bool HasFoundAll(TimeSpan age) =>
        HasQuorum || (PeerCoverage == PeerCoverage.Complete && TimeToJoin(age) >= JoinTimeout) || (PeerCoverage == PeerCoverage.Searching && TimeToJoin(age) >= IsolationTimeout);

    /// <summary>
    /// Evaluates the initial readiness of a component that needs no quorum. It must wait for the other replicas, or it would serve an empty
    /// state and miss messages.
    /// </summary>
    /// <param name="age">How long the component has been open.</param>
    /// <param name="isJoining">Whether it is still connecting to peers that advertise it, or copying their data.</param>
    public ComponentReadiness EvaluateJoining(TimeSpan age, bool isJoining)
    {
        if (AwaitsFirstContact)
            return ComponentReadiness.WithoutPeers("has not reached the other replicas");
        return isJoining && TimeToJoin(age) < JoinTimeout ? ComponentReadiness.NotReady("is connecting to the other replicas") : ComponentReadiness.Ready;
    }
}
