namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The node-wide state that is used to evaluate the readiness of each component (group, collection, cache or broadcast).</summary>
/// <param name="PeerCoverage">Whether the node has reached all other replicas.</param>
/// <param name="Uptime">How long the node has been running.</param>
internal sealed record ReadinessContext(PeerCoverage PeerCoverage, TimeSpan Uptime)
{
    /// <summary>
    /// How long a node waits for unresponsive peers. After this time it may bootstrap a group, and components that need no quorum start
    /// serving alone.
    /// </summary>
    public static readonly TimeSpan IsolationTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// How long a component waits to connect to the peers that have opened the same component. The wait is limited because a crashed peer
    /// stays in the catalog for minutes.
    /// </summary>
    public static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time since this node first received a catalog from any peer, or null if that has not happened yet.</summary>
    public TimeSpan? TimeSinceFirstSync { get; init; }

    /// <summary>Whether a configured peer has a different network key or network name. Waiting does not fix that.</summary>
    public bool HasNetworkMismatch { get; init; }

    /// <summary>
    /// Whether a Raft group with more than one voter is online on this node, which proves that the node is connected to the cluster.
    /// </summary>
    public bool HasMultiVoterQuorum { get; init; }

    /// <summary>A user-facing explanation of why some replicas have not been reached, or null if all replicas have been reached.</summary>
    public string? CoverageProblem { get; init; }

    /// <summary>Whether the node has not synced with any peer yet, and still waits for configured peers that may be running.</summary>
    public bool IsAwaitingFirstSync =>
        TimeSinceFirstSync is null && PeerCoverage == PeerCoverage.Incomplete && (HasNetworkMismatch || Uptime < IsolationTimeout);

    /// <summary>
    /// Returns how long a component has been able to connect to its peers. This is the shorter of <paramref name="age"/> (the time since
    /// the component was opened) and <see cref="TimeSinceFirstSync"/>.
    /// </summary>
    public TimeSpan GetTimeSpentJoining(TimeSpan age) => TimeSinceFirstSync is { } sinceSync && sinceSync < age ? sinceSync : age;

    /// <summary>
    /// Whether this node can assume that it has discovered all running replicas. The check includes a grace period, because replicas that
    /// start simultaneously need some time to open their ports. The period is longer while mDNS or the DHT is still searching for a first
    /// peer.
    /// </summary>
    /// <param name="age">How long the calling component has been open.</param>
    public bool HasFoundAllReplicas(TimeSpan age) =>
        HasMultiVoterQuorum
        || (PeerCoverage == PeerCoverage.Complete && GetTimeSpentJoining(age) >= JoinTimeout)
        || (PeerCoverage == PeerCoverage.Searching && GetTimeSpentJoining(age) >= IsolationTimeout);

    /// <summary>
    /// Evaluates the initial readiness of a component that needs no quorum. Such a component still waits for the other replicas, because it
    /// would otherwise serve empty data and miss messages.
    /// </summary>
    /// <param name="age">How long the component has been open.</param>
    /// <param name="isJoining">Whether the component is still connecting to its peers or copying their data.</param>
    public ComponentReadiness EvaluateJoining(TimeSpan age, bool isJoining)
    {
        if (IsAwaitingFirstSync)
            return ComponentReadiness.WaitingForPeers("has not reached the other replicas");
        return isJoining && GetTimeSpentJoining(age) < JoinTimeout ? ComponentReadiness.NotReady("is connecting to the other replicas") : ComponentReadiness.Ready;
    }
}
