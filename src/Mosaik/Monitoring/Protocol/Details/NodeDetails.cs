using Mosaik.Diagnostics;
using Mosaik.Functions.Protocol;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Tables.Protocol;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>The additional status that a node reports to monitoring clients on request (docs/protocol/figures.md#details).</summary>
internal sealed record NodeDetails
{
    /// <summary>The process's total CPU time divided by its processor count, or zero if unknown.</summary>
    public TimeSpan CpuTime { get; init; }

    /// <summary>The process's working set in bytes, or 0 if unknown.</summary>
    public long WorkingSetBytes { get; init; }

    /// <summary>The node's memory and disk quota usage, or null if it is not reported.</summary>
    public UsageReport? Quotas { get; init; }

    /// <summary>The problems and notices that the node's modules have diagnosed themselves.</summary>
    public IReadOnlyList<Finding> Findings { get; init; } = [];

    /// <summary>The node's tags and their names. Tags that are known only by id are omitted.</summary>
    public IReadOnlyList<(Tag Id, string Name)> Tags { get; init; } = [];

    /// <summary>The details of each stream, in the same order as <see cref="NodeFigures.Streams"/>. Empty if omitted from the report.</summary>
    public IReadOnlyList<StreamDetails> Streams { get; init; } = [];

    /// <summary>The details of each group, in the same order as <see cref="NodeFigures.Groups"/>. Empty if omitted from the report.</summary>
    public IReadOnlyList<GroupDetails> Groups { get; init; } = [];

    /// <summary>The node's groups whose members have logs from different bootstraps, restores or recoveries.</summary>
    public IReadOnlyList<MemberReport> Conflicts { get; init; } = [];

    /// <summary>The results of the node's reachability probes to its peers.</summary>
    public IReadOnlyList<PeerProbeResult> Probes { get; init; } = [];

    /// <summary>The node's events after the requested sequence number, oldest first.</summary>
    public IReadOnlyList<NodeEvent> Events { get; init; } = [];

    /// <summary>The absent voters of the node's groups.</summary>
    public IReadOnlyList<(GroupId Group, VoterRecord Voter)> AbsentVoters { get; init; } = [];

    /// <summary>The full text of each truncated <see cref="GroupFigures.MissingVoters"/> value. Set only in decoded reports.</summary>
    public IReadOnlyList<(GroupId Group, string Reason)> FullMissingVotersTexts { get; init; } = [];

    /// <summary>The node's configuration, or null if the node's Mosaik version does not report it.</summary>
    public NodeConfiguration? Configuration { get; init; }

    /// <summary>The node's host, or null if it is not reported.</summary>
    public NodeHost? Host { get; init; }

    /// <summary>The functions that the node serves or has recently called.</summary>
    public IReadOnlyList<FunctionDetails> Functions { get; init; } = [];

    /// <summary>The recent calls of the node's handler or callers of each function. Idle functions are omitted.</summary>
    public IReadOnlyList<(UniqueId Id, bool IsCaller, CallActivity Activity)> Calls { get; init; } = [];

    /// <summary>The tables of each group that have recent writes or conflicts, except those with a secret.</summary>
    public IReadOnlyList<(GroupId Id, TableCounters[] Tables)> Tables { get; init; } = [];

    /// <summary>The tables and indexes of the node's databases.</summary>
    public IReadOnlyList<(GroupId Id, SchemaObject[] Objects)> Databases { get; init; } = [];

    /// <summary>The node's work queues, except those with a secret.</summary>
    public IReadOnlyList<(GroupId Id, WorkQueueStatistics Statistics)> Queues { get; init; } = [];

    /// <summary>The shared subscriptions of the streams that the node produces.</summary>
    public IReadOnlyList<SharedSubscriptionState> SharedSubscriptions { get; init; } = [];
}

/// <summary>The details of a stream's producer or consumers on one node.</summary>
/// <param name="Name">The stream's name, or empty if the node knows only the id.</param>
/// <param name="Consumers">For a producer, its consumers, with the lagging consumers first.</param>
internal sealed record StreamDetails(string Name, IReadOnlyList<ConsumerDetails> Consumers);

/// <summary>A consumer as its producer sees it.</summary>
/// <param name="Peer">The consumer's node.</param>
/// <param name="QueuedCount">The number of messages that are queued for the consumer.</param>
/// <param name="MissedCount">The total messages that the consumer has missed, including in earlier subscriptions.</param>
/// <param name="TimeSinceFirstMiss">The time since the consumer most recently began to miss messages.</param>
/// <param name="TimeSinceLastMiss">The time since the consumer last missed a message.</param>
internal sealed record ConsumerDetails(PeerId Peer, long QueuedCount, long MissedCount, TimeSpan TimeSinceFirstMiss, TimeSpan TimeSinceLastMiss);

/// <summary>The details of one member of a group.</summary>
/// <param name="Name">The group's name, or empty if it is unknown or secret.</param>
/// <param name="Quorum">The quorum size, or 0 if the group needs no quorum.</param>
/// <param name="PresentVoterCount">The number of voters that this member is connected to, including itself.</param>
/// <param name="LostStateVoterCount">The number of voters that have restarted without their state.</param>
/// <param name="TimeSinceLeaderChange">The time since this member last saw the leader change or disappear.</param>
/// <param name="TimedWriteCount">The number of this node's writes whose latency was measured.</param>
/// <param name="TotalWriteLatency">The total latency of those writes.</param>
/// <param name="LogBytes">The size of the log in memory.</param>
internal sealed record GroupDetails(
    string Name, int Quorum, int PresentVoterCount, int LostStateVoterCount, TimeSpan TimeSinceLeaderChange,
    long TimedWriteCount, TimeSpan TotalWriteLatency, long LogBytes);

/// <summary>The result of a node's attempts to reach a peer.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="State">Whether and how the peer is reached.</param>
/// <param name="Age">For a reachable peer, the time since its last response. Otherwise, the time since the first unanswered request.</param>
internal sealed record PeerProbeResult(PeerId Peer, PeerProbeState State, TimeSpan Age)
{
    /// <summary>The round-trip time of a reachable peer, or zero if unknown.</summary>
    public TimeSpan Rtt { get; init; }

    /// <summary>The reason for the outage. Valid only if the peer is unresponsive.</summary>
    public OutageReason Reason { get; init; }

    /// <summary>
    /// The peer's cached name, included because an unreachable peer cannot report its own name. Empty if the peer is reachable or its name
    /// is unknown.
    /// </summary>
    public string Name { get; init; } = "";
}

internal enum PeerProbeState : byte
{
    Direct,
    Relayed,
    Unresponsive,

    /// <summary>The first request is still in flight.</summary>
    Pending,
}

/// <summary>Why a node does not respond. Higher values are more specific.</summary>
internal enum OutageReason : byte
{
    NoResponse,
    NoAddress,

    /// <summary>The node refuses connections, and may be overloaded.</summary>
    Refused,

    /// <summary>The node now uses a different network name.</summary>
    OtherNetwork,

    /// <summary>A different node answers at the address.</summary>
    OtherIdentity,

    /// <summary>The node's port is closed, so its process has exited or a firewall rejects the packets.</summary>
    PortClosed,
}
