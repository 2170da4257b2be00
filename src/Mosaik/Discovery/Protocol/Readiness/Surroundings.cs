namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The facts about a node that the readiness of each of its parts depends on.</summary>
/// <param name="Reach">Whether it has reached all other replicas.</param>
/// <param name="Uptime">How long it has been running.</param>
internal sealed record Surroundings(Reach Reach, TimeSpan Uptime)
{
    /// <summary>How long a node waits for peers that do not answer, before it bootstraps a group or serves alone without a quorum.</summary>
    public static readonly TimeSpan IsolationPatience = TimeSpan.FromSeconds(60);

    /// <summary>How long a part waits for peers that list it. A peer that was killed stays in the catalog for minutes.</summary>
    public static readonly TimeSpan JoinPatience = TimeSpan.FromSeconds(10);

    /// <summary>The time since the node received the first catalog of a peer; null if it has received none.</summary>
    public TimeSpan? SinceFirstContact { get; init; }

    /// <summary>Whether a configured peer has a different network key or network name. Waiting does not fix that.</summary>
    public bool IsRefused { get; init; }

    /// <summary>Whether a group of several voters is online on this node, which proves that the node is connected to the cluster.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>Why the reach is not complete, as full sentences; null if it is.</summary>
    public string? Problem { get; init; }

    /// <summary>Whether the node has met no peer yet, and still waits for configured peers that may be running.</summary>
    public bool AwaitsFirstContact => SinceFirstContact is null && Reach == Reach.Incomplete && (IsRefused || Uptime < IsolationPatience);

    /// <summary>How long a part that has been open for <paramref name="age"/> has had to find its peers.</summary>
    public TimeSpan TimeToJoin(TimeSpan age) => SinceFirstContact < age ? SinceFirstContact.Value : age;

    /// <summary>Whether the node knows all replicas that run a node. Replicas that start together need some time to open their ports.</summary>
    /// <param name="age">How long the part that asks has been open.</param>
    public bool HasFoundAll(TimeSpan age) =>
        HasQuorum || (Reach == Reach.Complete && TimeToJoin(age) >= JoinPatience) || (Reach == Reach.Searching && TimeToJoin(age) >= IsolationPatience);

    /// <summary>
    /// Judges a part that works without a quorum, before it has been ready for the first time. It would serve an empty state, and miss
    /// messages, if it did not wait for the other replicas.
    /// </summary>
    /// <param name="age">How long the part has been open.</param>
    /// <param name="isJoining">Whether it is still connecting to peers that list it, or copying their data.</param>
    public PartVerdict JudgeJoining(TimeSpan age, bool isJoining)
    {
        if (AwaitsFirstContact)
            return PartVerdict.WithoutPeers("has not reached the other replicas");
        return isJoining && TimeToJoin(age) < JoinPatience ? PartVerdict.NotReady("is connecting to the other replicas") : PartVerdict.Ready;
    }
}
