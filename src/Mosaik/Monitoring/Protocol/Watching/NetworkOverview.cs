using Mosaik.Diagnostics;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// The state of a network at one point in time, as seen by the watcher (the node that monitors the network). All times use the watcher's
/// clock.
/// </summary>
internal sealed record NetworkOverview(NetworkId Network, DateTimeOffset At)
{
    public string WatcherName { get; init; } = "";

    /// <summary>How long the watcher's own process has recently been starved or paused.</summary>
    public TimeSpan WatcherStall { get; init; }

    public bool IsWatcherStarved => WatcherStall >= TimeSpan.FromSeconds(3);

    public IReadOnlyList<NodeView> Nodes { get; init; } = [];

    /// <summary>Which node can reach which other node, as reported by the responsive nodes.</summary>
    public IReadOnlyList<PathView> Paths { get; init; } = [];

    public IReadOnlyList<StreamView> Streams { get; init; } = [];

    public IReadOnlyList<FunctionView> Functions { get; init; } = [];

    public IReadOnlyList<GroupView> Groups { get; init; } = [];

    /// <summary>The recent events, newest first.</summary>
    public IReadOnlyList<EventView> Events { get; init; } = [];

    /// <summary>The events for display, in which simultaneous events for several groups or streams are combined.</summary>
    public IReadOnlyList<EventView> MergedEvents { get; init; } = [];

    /// <summary>The connection faults that the responsive nodes and the watcher currently report.</summary>
    public IReadOnlyList<FaultView> Faults { get; init; } = [];

    /// <summary>The groups that a node has opened but cannot participate in, for example because its types differ from the members'.</summary>
    public IReadOnlyList<SuspensionView> Suspensions { get; init; } = [];

    /// <summary>The members that report a split brain: conflicting histories of their group's log.</summary>
    public IReadOnlyList<MemberReport> Conflicts { get; init; } = [];

    /// <summary>
    /// The separate clusters that have not discovered each other, largest first. Empty if all nodes form one cluster, or if the watcher
    /// cannot determine the clusters.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<PeerId>> SeparateClusters { get; init; } = [];

    /// <summary>
    /// The join and leave events of short-lived nodes, such as CLI commands. Only <c>mosaik events --follow</c> shows these events.
    /// </summary>
    public IReadOnlyList<EventView> TransientEvents { get; init; } = [];

    /// <summary>Returns the name of a current or former node, or its short id if the name is unknown.</summary>
    public Func<PeerId, string> GetNodeName { get; init; } = static id => id.ToString("S", null);

    /// <summary>The names that the user gave the watcher for the ids of tags, streams and collections.</summary>
    public IReadOnlyDictionary<UniqueId, string> UserSuppliedNames { get; init; } = new Dictionary<UniqueId, string>();

    public HealthAssessment Health { get; init; } = new([]);

    /// <summary>The time at which a problem was last observed, or null if no problem has been observed.</summary>
    public DateTimeOffset? LastProblemAt { get; init; }

    /// <summary>Whether nodes were found and the initial discovery and polling are complete.</summary>
    public bool IsSettled { get; init; }
}

internal enum NodeState
{
    /// <summary>The node is not being polled, or the first request to it is still in flight.</summary>
    Unknown,

    /// <summary>The node sends status reports.</summary>
    Up,

    /// <summary>The node responds, but does not share its status.</summary>
    UpWithoutStatus,

    /// <summary>The node responds to other nodes, but not to the watcher.</summary>
    UnreachableFromWatcher,

    /// <summary>The node responds neither to the watcher nor to any other node that has probed it.</summary>
    Unresponsive,
}

/// <summary>The state of a node, under a name that is unique in the overview. Measurements are null while the node is unresponsive.</summary>
internal sealed record NodeView(PeerId Id, string Name, NodeState State)
{
    /// <summary>A small integer that identifies the node for as long as it is monitored.</summary>
    public int Number { get; init; }

    /// <summary>When and why the node stopped responding to the watcher, or null if it responds.</summary>
    public (DateTimeOffset Since, OutageReason Why)? Outage { get; init; }

    /// <summary>The latest possible start of an outage that the watcher did not see start. <see cref="Outage"/> then has the earliest.</summary>
    public DateTimeOffset? LatestOutageStart { get; init; }

    /// <summary>The duration of the node's latest slow response, or null if the node responds promptly or not at all.</summary>
    public TimeSpan? SlowResponse { get; init; }

    /// <summary>The node's advertised address, or null if it has none.</summary>
    public string? Address { get; init; }

    /// <summary>The IP address or relay through which the watcher reaches the node, or null if unknown.</summary>
    public TransportAddress? Path { get; init; }

    /// <summary>The round-trip time from the watcher.</summary>
    public TimeSpan? Rtt { get; init; }

    public TimeSpan? Uptime { get; init; }

    /// <summary>The node's Mosaik version, or null if it has sent no report.</summary>
    public string? Version { get; init; }

    /// <summary>The last reported configuration, or null if the node reports none.</summary>
    public NodeConfiguration? Configuration { get; init; }

    /// <summary>The node's zone, or null if it has none or does not report it.</summary>
    public string? Zone => Configuration?.Zone is { Length: > 0 } zone ? zone : null;

    /// <summary>The node's host, or null if it does not report it.</summary>
    public NodeHost? Host { get; init; }

    /// <summary>The node's tags, sorted by name.</summary>
    public IReadOnlyList<(Tag Id, string Name)> Tags { get; init; } = [];

    /// <summary>The CPU usage, as a percentage of all processors that are available to the process.</summary>
    public double? CpuPercent { get; init; }

    public long? WorkingSetBytes { get; init; }

    public UsageReport? Quotas { get; init; }

    /// <summary>The diagnostic findings that the node's modules report.</summary>
    public IReadOnlyList<Finding> Findings { get; init; } = [];
}

/// <summary>A configuration error that prevents contact with a peer. <c>Node</c> is the reporting node, which may be the watcher.</summary>
internal sealed record FaultView(PeerId Node, ContactFault Data, DateTimeOffset Since);

/// <summary>A group that is suspended on a node. <c>Name</c> is the group's name, and is never empty.</summary>
internal sealed record SuspensionView(PeerId Node, string Name, SuspendedGroup Data);

/// <summary>The result of one node's probe of another node. <c>State</c> is never <see cref="PeerProbeState.Pending"/>.</summary>
internal sealed record PathView(PeerId From, PeerId To, PeerProbeState State)
{
    public TimeSpan Rtt { get; init; }

    /// <summary>For a failing path, when it started to fail.</summary>
    public DateTimeOffset Since { get; init; }

    /// <summary>For a failing path, why it fails.</summary>
    public OutageReason Reason { get; init; }
}

/// <summary>The state of a stream across all nodes, under a unique, non-empty name. Rates are per second, and null until known.</summary>
internal sealed record StreamView(StreamId Id, string Name)
{
    /// <summary>The message type, or empty if unknown.</summary>
    public string Type { get; init; } = "";

    /// <summary>The producers, including unresponsive nodes.</summary>
    public IReadOnlyList<PeerId> Producers { get; init; } = [];

    public IReadOnlyList<ConsumerView> Consumers { get; init; } = [];

    public IReadOnlyList<SubscriptionView> SharedSubscriptions { get; init; } = [];

    /// <summary>The unresponsive nodes that consumed the stream.</summary>
    public IReadOnlyList<PeerId> LostConsumers { get; init; } = [];

    /// <summary>The number of connected consumers. A consumer of several producers counts once.</summary>
    public long ConsumerCount { get; init; }

    /// <summary>The rate at which a consumer receives messages if it is not lagging.</summary>
    public double? Rate { get; init; }

    /// <summary>The rate of sent messages, counted once per consumer.</summary>
    public double? SendRate { get; init; }

    /// <summary>The rate at which applications read messages.</summary>
    public double? ReadRate { get; init; }

    /// <summary>The rate of payload bytes sent.</summary>
    public double? BytesPerSecond { get; init; }

    /// <summary>The number of messages that consumers have lost.</summary>
    public long MissedCount { get; init; }
}

/// <summary>A node that consumes a stream.</summary>
/// <param name="Node">The node.</param>
/// <param name="ReadRate">The messages read per second.</param>
/// <param name="QueuedCount">The number of messages that producers have queued for the node.</param>
/// <param name="MissedCount">The total number of messages that the node has missed.</param>
/// <param name="LastMissPeriod">The most recent period in which the node missed messages, or null if it has never missed a message.</param>
internal sealed record ConsumerView(
    PeerId Node, double? ReadRate, long QueuedCount = 0, long MissedCount = 0, (DateTimeOffset First, DateTimeOffset Last)? LastMissPeriod = null);

/// <summary>The state of a Raft group or collection across all nodes, under a unique, non-empty name.</summary>
internal sealed record GroupView(GroupId Id, string Name)
{
    /// <summary>
    /// The name reported by the members or supplied by the user, or empty if unknown. Unlike <see cref="Name"/>, it may not be unique.
    /// </summary>
    public string OriginalName { get; init; } = "";

    /// <summary>The type of the state machine, or the kind of collection with its types. Empty if unknown.</summary>
    public string Type { get; init; } = "";

    /// <summary>The id derived from the collection's name, or null if the group is not a collection.</summary>
    public StoreId? Store { get; init; }

    /// <summary>The statistics of a work queue; null for any other group.</summary>
    public WorkQueueStatistics? Queue { get; init; }

    public IReadOnlyList<MemberView> Members { get; init; } = [];

    /// <summary>The leader, or null if there is none or it is unresponsive.</summary>
    public PeerId? Leader { get; init; }

    /// <summary>
    /// The time at which the group lost its leader. Null if any responsive member knows a leader, or if the members do not report this
    /// time.
    /// </summary>
    public DateTimeOffset? LeaderlessSince { get; init; }

    /// <summary>The voter set. Empty if the group needs no quorum or has not been bootstrapped.</summary>
    public IReadOnlyList<PeerId> Voters { get; init; } = [];

    /// <summary>
    /// The target number of voters. Before the group is bootstrapped, this is the number of voters required for bootstrapping. Zero if the
    /// group needs no quorum.
    /// </summary>
    public int TargetVoterCount { get; init; }

    /// <summary>The current and required member counts while the group is waiting to be bootstrapped; otherwise null.</summary>
    public (int Present, int Needed)? BootstrapProgress { get; init; }

    /// <summary>The largest number of voters that any one member can reach.</summary>
    public int PresentVoterCount { get; init; }

    /// <summary>The number of voters that a write needs, or 0 if <see cref="Voters"/> is empty.</summary>
    public int Quorum { get; init; }

    public int LostStateVoterCount { get; init; } // voters that have restarted without their state

    /// <summary>A member's explanation of the missing quorum. Null if there is a quorum or no member reports this.</summary>
    public string? MissingVotersText { get; init; }

    /// <summary>The absent voters, and whether each voter has a disk. <c>HasDisk</c> is null if unknown.</summary>
    public IReadOnlyList<(PeerId Peer, bool? HasDisk)> AbsentVoters { get; init; } = [];

    /// <summary>Whether every voter that has sent a status report stores the group on disk.</summary>
    public bool IsPersisted { get; init; }

    /// <summary>The highest commit index of any member.</summary>
    public ulong? CommitIndex { get; init; }

    /// <summary>Commands per second.</summary>
    public double? Rate { get; init; }

    /// <summary>The mean latency from a call to its commit.</summary>
    public TimeSpan? WriteLatency { get; init; }

    /// <summary>The number of items in a collection, or null for other groups.</summary>
    public long? ItemCount { get; init; }

    /// <summary>The tables and indexes of a database. They have no names if the database has a secret.</summary>
    public IReadOnlyList<SchemaView> Schema { get; init; } = [];

    public IEnumerable<SchemaView> NamedSchema => Schema.Where(static item => item.Details.Table.Length > 0);

    /// <summary>The tables with recent writes or conflicts, by their ids. A standalone table has the id 0.</summary>
    public IReadOnlyDictionary<ulong, TableActivityView> TableActivity { get; init; } = new Dictionary<ulong, TableActivityView>();

    public long? LogBytes { get; init; }

    /// <summary>The size of the group's state in bytes, as counted against a member's memory quota.</summary>
    public long? StateBytes { get; init; }
}

/// <summary>A member of a group.</summary>
/// <param name="Node">The member's node.</param>
/// <param name="Role"><c>leader</c>, <c>follower</c>, <c>learner</c> or <c>offline</c>, or <c>?</c> without a status report.</param>
internal sealed record MemberView(PeerId Node, string Role)
{
    /// <summary>The member's current report, or null.</summary>
    public GroupFigures? Status { get; init; }

    /// <summary>The voter count in the member's configuration, or null if it is not reported.</summary>
    public int? ConfiguredVoterCount { get; init; }

    /// <summary>The number of committed entries by which the member trails the leader, or null if unknown.</summary>
    public ulong? Lag { get; init; }

    /// <summary>For a member that lags behind the leader, the time at which it stopped making progress; otherwise null.</summary>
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
