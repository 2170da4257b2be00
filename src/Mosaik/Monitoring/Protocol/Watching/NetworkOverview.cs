using Mosaik.Diagnostics;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The state of a network at one point in time, as a watcher sees it. All times use the watcher's clock.</summary>
internal sealed record NetworkOverview(NetworkId Network, DateTimeOffset At)
{
    /// <summary>The name of the watcher's node.</summary>
    public string SeenFrom { get; init; } = "";

    public IReadOnlyList<NodeView> Nodes { get; init; } = [];

    /// <summary>The paths between the nodes, as reported by the responsive nodes.</summary>
    public IReadOnlyList<PathView> Paths { get; init; } = [];

    public IReadOnlyList<StreamView> Streams { get; init; } = [];

    public IReadOnlyList<GroupView> Groups { get; init; } = [];

    /// <summary>The recent events, newest first.</summary>
    public IReadOnlyList<EventView> Events { get; init; } = [];

    /// <summary>The events for display, in which simultaneous events for several groups or streams are combined.</summary>
    public IReadOnlyList<EventView> Digest { get; init; } = [];

    /// <summary>The current faults of the nodes that answer, and of the watcher.</summary>
    public IReadOnlyList<FaultView> Faults { get; init; } = [];

    /// <summary>The groups that a node has opened but takes no part in.</summary>
    public IReadOnlyList<SuspensionView> Suspensions { get; init; } = [];

    /// <summary>The members that report conflicting histories.</summary>
    public IReadOnlyList<MemberReport> Conflicts { get; init; } = [];

    /// <summary>Sets of nodes that do not know each other, the largest first; empty if all nodes are one cluster, or if that is unknown.</summary>
    public IReadOnlyList<IReadOnlyList<PeerId>> Clusters { get; init; } = [];

    /// <summary>The joins and departures of transient nodes, which only live output shows.</summary>
    public IReadOnlyList<EventView> TransientEvents { get; init; } = [];

    /// <summary>Returns the name of a current or former node, or its short id if the name is unknown.</summary>
    public Func<PeerId, string> NameOf { get; init; } = static id => id.ToString("S", null);

    /// <summary>The names that the user has supplied, by id.</summary>
    public IReadOnlyDictionary<UniqueId, string> GivenNames { get; init; } = new Dictionary<UniqueId, string>();

    public HealthAssessment Health { get; init; } = new([]);

    /// <summary>The last time at which there was a problem, or null if none is known.</summary>
    public DateTimeOffset? HealthySince { get; init; }

    /// <summary>Whether nodes were found and the initial discovery and polling are complete.</summary>
    public bool IsSettled { get; init; }
}

internal enum NodeState
{
    /// <summary>The node is not polled, or its first request is in flight.</summary>
    Unknown,

    /// <summary>The node sends status reports.</summary>
    Up,

    /// <summary>The node responds, but does not share its status.</summary>
    UpWithoutStatus,

    /// <summary>The node responds to other nodes, but not to the watcher.</summary>
    UnreachableFromWatcher,

    /// <summary>The node responds to no node that has tried to reach it.</summary>
    Unresponsive,
}

/// <summary>The state of a node. Live values, such as the uptime, are null while the node is unresponsive.</summary>
/// <param name="Id">The node's id.</param>
/// <param name="Name">A name that is unique within the overview.</param>
/// <param name="State">Whether the node responds.</param>
internal sealed record NodeView(PeerId Id, string Name, NodeState State)
{
    /// <summary>A short key that is stable while the node is monitored.</summary>
    public int Number { get; init; }

    /// <summary>When and why the node stopped responding to the watcher, or null if it responds.</summary>
    public (DateTimeOffset Since, OutageReason Why)? Outage { get; init; }

    /// <summary>The node's advertised address, or null if it has none.</summary>
    public string? Address { get; init; }

    /// <summary>The path from the watcher to the node, or null if unknown.</summary>
    public TransportAddress? Path { get; init; }

    /// <summary>The round-trip time from the watcher.</summary>
    public TimeSpan? Rtt { get; init; }

    public TimeSpan? Uptime { get; init; }

    /// <summary>The start time according to the node's own clock.</summary>
    public DateTimeOffset StartedAt { get; init; }

    /// <summary>The node's Mosaik version, or null if it has sent no report.</summary>
    public string? Version { get; init; }

    /// <summary>The last reported configuration, or null if the node reports none.</summary>
    public NodeConfiguration? Configuration { get; init; }

    /// <summary>The node's zone, or null if it has none or does not report it.</summary>
    public string? Zone => Configuration?.Zone is { Length: > 0 } zone ? zone : null;

    /// <summary>The node's tags, sorted by name.</summary>
    public IReadOnlyList<(Tag Id, string Name)> Tags { get; init; } = [];

    /// <summary>The CPU usage, as a percentage of all processors that are available to the process.</summary>
    public double? CpuPercent { get; init; }

    public long? Memory { get; init; }

    public UsageReport? Quotas { get; init; }
}

/// <summary>A fault that a node currently reports.</summary>
/// <param name="Node">The node that reports it, which may be the watcher.</param>
/// <param name="Data">The fault.</param>
/// <param name="Since">When it first occurred.</param>
internal sealed record FaultView(PeerId Node, ContactFault Data, DateTimeOffset Since);

/// <summary>A group that is suspended on a node.</summary>
/// <param name="Node">The node.</param>
/// <param name="Name">The name of the group; never empty.</param>
/// <param name="Data">The node's report of the suspension.</param>
internal sealed record SuspensionView(PeerId Node, string Name, SuspendedGroup Data);

/// <summary>The network path from one node to another.</summary>
/// <param name="From">The node that probed the path.</param>
/// <param name="To">The target node.</param>
/// <param name="State">Never <see cref="PeerProbeState.Pending"/>.</param>
internal sealed record PathView(PeerId From, PeerId To, PeerProbeState State)
{
    public TimeSpan Rtt { get; init; }

    /// <summary>For a failing path, when it started to fail.</summary>
    public DateTimeOffset Since { get; init; }

    /// <summary>For a failing path, why it fails.</summary>
    public OutageReason Reason { get; init; }
}

/// <summary>The state of a stream across all nodes. Rates are per second, and null until they are known.</summary>
/// <param name="Id">The stream.</param>
/// <param name="Name">A non-empty name that is unique among the streams.</param>
internal sealed record StreamView(StreamId Id, string Name)
{
    /// <summary>The message type, or empty if unknown.</summary>
    public string Type { get; init; } = "";

    /// <summary>The producers, including unresponsive nodes.</summary>
    public IReadOnlyList<PeerId> Producers { get; init; } = [];

    public IReadOnlyList<ConsumerView> Consumers { get; init; } = [];

    public long Subscriptions { get; init; }

    /// <summary>The message rate for a consumer that keeps up.</summary>
    public double? Rate { get; init; }

    /// <summary>The rate of sent messages, counted once per consumer.</summary>
    public double? Sent { get; init; }

    /// <summary>The rate at which applications read messages.</summary>
    public double? ReadRate { get; init; }

    /// <summary>The rate of payload bytes sent.</summary>
    public double? Bytes { get; init; }

    /// <summary>The total number of messages that consumers have missed.</summary>
    public long Missed { get; init; }
}

/// <summary>A node that consumes a stream.</summary>
/// <param name="Node">The node.</param>
/// <param name="ReadRate">The messages read per second.</param>
/// <param name="Behind">The messages that producers have queued for the node.</param>
/// <param name="Missed">The total number of messages that the node has missed.</param>
/// <param name="Misses">The start and end of the latest series of misses, or null if there were none.</param>
internal sealed record ConsumerView(PeerId Node, double? ReadRate, long Behind = 0, long Missed = 0, (DateTimeOffset First, DateTimeOffset Last)? Misses = null);

/// <summary>The state of a group or collection across all nodes.</summary>
/// <param name="Id">The group.</param>
/// <param name="Name">A non-empty name that is unique among the groups.</param>
internal sealed record GroupView(GroupId Id, string Name)
{
    /// <summary>The name that its members or the user have given it, which other groups may have too; empty if there is none.</summary>
    public string GivenName { get; init; } = "";

    /// <summary>The type of the state machine, or the kind of collection with its types. Empty if unknown.</summary>
    public string Type { get; init; } = "";

    /// <summary>The id of a collection's name, or null for other groups.</summary>
    public StoreId? Store { get; init; }

    /// <summary>The statistics of a work queue; null for any other group.</summary>
    public WorkQueueStatistics? Queue { get; init; }

    public IReadOnlyList<MemberView> Members { get; init; } = [];

    /// <summary>The leader, or null if there is none or it is unresponsive.</summary>
    public PeerId? Leader { get; init; }

    /// <summary>The time since which no responsive member has known a leader. Null if one does, or if the members do not report it.</summary>
    public DateTimeOffset? LeaderlessSince { get; init; }

    /// <summary>The voter set. Empty if the group needs no quorum or has not been bootstrapped.</summary>
    public IReadOnlyList<PeerId> Voters { get; init; } = [];

    /// <summary>How many voters the group maintains, or needs to be bootstrapped. 0 if it needs no quorum.</summary>
    public int Size { get; init; }

    /// <summary>If the group has never been bootstrapped and waits for more members, how many it has and needs; otherwise null.</summary>
    public (int Present, int Needed)? AwaitsBootstrap { get; init; }

    /// <summary>The largest number of voters that any one member can reach.</summary>
    public int Present { get; init; }

    /// <summary>The number of voters that a write needs.</summary>
    public int Quorum { get; init; }

    /// <summary>The number of voters that have restarted without their state.</summary>
    public int WithoutState { get; init; }

    /// <summary>A member's explanation of the missing quorum. Null if there is a quorum or no member reports this.</summary>
    public string? MissingVoters { get; init; }

    /// <summary>The voters that no member reaches, and whether each has a disk; null if no member knows that.</summary>
    public IReadOnlyList<(PeerId Peer, bool? HasDisk)> AbsentVoters { get; init; } = [];

    /// <summary>Whether all voters that have reported persist the group.</summary>
    public bool IsStored { get; init; }

    /// <summary>The highest commit index of any member.</summary>
    public ulong? Committed { get; init; }

    /// <summary>Commands per second.</summary>
    public double? Rate { get; init; }

    /// <summary>The mean latency from a call to its commit.</summary>
    public TimeSpan? WriteTime { get; init; }

    /// <summary>The number of items in a collection, or null for other groups.</summary>
    public long? Items { get; init; }

    public long? LogBytes { get; init; }

    /// <summary>The bytes of the group that count against a member's memory quota.</summary>
    public long? StateBytes { get; init; }
}

/// <summary>A member of a group.</summary>
/// <param name="Node">The member's node.</param>
/// <param name="Role"><c>leader</c>, <c>follower</c>, <c>learner</c> or <c>offline</c>, or <c>?</c> without a status report.</param>
internal sealed record MemberView(PeerId Node, string Role)
{
    /// <summary>The member's current report, or null.</summary>
    public GroupFigures? Status { get; init; }

    /// <summary>The voter count that it is configured with; null if it does not report it.</summary>
    public int? ConfiguredVoters { get; init; }

    /// <summary>The number of committed entries by which the member trails the leader, or null if unknown.</summary>
    public ulong? Lag { get; init; }

    /// <summary>The time since which the member has been behind without applying any entry.</summary>
    public DateTimeOffset? StuckSince { get; init; }
}

/// <summary>One event, merged from the reports of all nodes.</summary>
/// <param name="Number">A sequence number, in the order in which the watcher received the events.</param>
/// <param name="At">The time of the event.</param>
/// <param name="Data">The event as it was first reported.</param>
/// <param name="Reporters">The nodes that reported the event.</param>
internal sealed record EventView(long Number, DateTimeOffset At, NodeEvent Data, IReadOnlyList<PeerId> Reporters)
{
    public Level Level { get; init; }

    /// <summary>Whether this is the join or departure of a node that stayed for only seconds, such as a CLI command.</summary>
    public bool IsTransient { get; init; }

    /// <summary>The description, without a final period.</summary>
    public string Text { get; init; } = "";

    /// <summary>The cause as full sentences, or empty.</summary>
    public string Reason { get; init; } = "";
}
