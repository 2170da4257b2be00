using Mosaik.Diagnostics;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>A network as it is seen at one moment. All times are those of the watcher's clock.</summary>
internal sealed record Picture(NetworkId Network, DateTimeOffset At)
{
    /// <summary>The name of the node that watches.</summary>
    public string SeenFrom { get; init; } = "";

    public IReadOnlyList<NodeView> Nodes { get; init; } = [];

    /// <summary>What nodes that answer say about their ways to others of the picture.</summary>
    public IReadOnlyList<PathView> Paths { get; init; } = [];

    public IReadOnlyList<StreamView> Streams { get; init; } = [];

    public IReadOnlyList<GroupView> Groups { get; init; } = [];

    /// <summary>The newest first.</summary>
    public IReadOnlyList<EventView> Events { get; init; } = [];

    /// <summary>The same events for display: what happens to several groups or streams at the same time is listed once.</summary>
    public IReadOnlyList<EventView> Digest { get; init; } = [];

    /// <summary>The current faults of the nodes that answer, and of the watcher.</summary>
    public IReadOnlyList<FaultView> Faults { get; init; } = [];

    /// <summary>The groups that a node has opened but takes no part in.</summary>
    public IReadOnlyList<SuspensionView> Suspensions { get; init; } = [];

    /// <summary>The members that report conflicting histories.</summary>
    public IReadOnlyList<MemberReport> Conflicts { get; init; } = [];

    /// <summary>Sets of nodes that do not know each other, the largest first; empty if all nodes are one cluster, or if that is unknown.</summary>
    public IReadOnlyList<IReadOnlyList<PeerId>> Clusters { get; init; } = [];

    /// <summary>Those of visitors, which are worth a word only while they happen.</summary>
    public IReadOnlyList<EventView> Visits { get; init; } = [];

    /// <summary>What a node is called, also one that has gone; the beginning of its id where nobody knows.</summary>
    public Func<PeerId, string> NameOf { get; init; } = static id => id.ToString("S", null);

    /// <summary>The texts that the watcher was given, by the ids that they make.</summary>
    public IReadOnlyDictionary<UniqueId, string> GivenNames { get; init; } = new Dictionary<UniqueId, string>();

    public Verdict Verdict { get; init; } = new([]);

    /// <summary>When something was wrong last; null = never, as far as is known.</summary>
    public DateTimeOffset? QuietSince { get; init; }

    /// <summary>Whether nodes were found, and nothing more is to be learnt by waiting.</summary>
    public bool IsSettled { get; init; }
}

internal enum NodeState
{
    /// <summary>It was not asked, or a moment ago for the first time.</summary>
    Unknown,

    /// <summary>It tells its figures.</summary>
    Up,

    /// <summary>It answers, but tells no figures.</summary>
    Mute,

    /// <summary>It answers others, but not the watcher.</summary>
    Unseen,

    /// <summary>It answers nobody who has tried.</summary>
    Silent,
}

/// <summary>A node. Of one that is silent nothing is said that only a running one has.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Name">No other node of the picture has the same.</param>
/// <param name="State">Whether it answers.</param>
internal sealed record NodeView(PeerId Id, string Name, NodeState State)
{
    /// <summary>Stays the same for as long as it is watched.</summary>
    public int Number { get; init; }

    /// <summary>Since when the watcher has no answer, and why; null = it has one.</summary>
    public (DateTimeOffset Since, Silence Why)? Silence { get; init; }

    /// <summary>Where it says that it is; null = nowhere.</summary>
    public string? Address { get; init; }

    /// <summary>How the watcher reaches it; null = not known.</summary>
    public TransportAddress? Path { get; init; }

    /// <summary>From the watcher.</summary>
    public TimeSpan? Rtt { get; init; }

    public TimeSpan? Uptime { get; init; }

    /// <summary>By its own clock.</summary>
    public DateTimeOffset StartedAt { get; init; }

    /// <summary>Of its library; null = it has told no figures.</summary>
    public string? Version { get; init; }

    /// <summary>What it last reported about its configuration; null if it reports none.</summary>
    public NodeConfiguration? Configuration { get; init; }

    /// <summary>Its zone; null if it has none, or does not report it.</summary>
    public string? Zone => Configuration?.Zone is { Length: > 0 } zone ? zone : null;

    /// <summary>In the order of their names.</summary>
    public IReadOnlyList<(Tag Id, string Name)> Tags { get; init; } = [];

    /// <summary>Percent of all processors that its process has.</summary>
    public double? Processor { get; init; }

    public long? Memory { get; init; }
}

/// <summary>A fault that a node currently reports.</summary>
/// <param name="Node">The node that reports it, which may be the watcher.</param>
/// <param name="What">The fault.</param>
/// <param name="Since">When it first occurred.</param>
internal sealed record FaultView(PeerId Node, ContactFault What, DateTimeOffset Since);

/// <summary>A group that is suspended on a node.</summary>
/// <param name="Node">The node.</param>
/// <param name="Name">The name of the group; never empty.</param>
/// <param name="What">What the node reports.</param>
internal sealed record SuspensionView(PeerId Node, string Name, SuspendedGroup What);

/// <summary>The way from one node to another.</summary>
/// <param name="From">Who has tried it.</param>
/// <param name="To">The other one.</param>
/// <param name="State">Never <see cref="ContactState.Asked"/>.</param>
internal sealed record PathView(PeerId From, PeerId To, ContactState State)
{
    public TimeSpan Rtt { get; init; }

    /// <summary>Of one that is silent.</summary>
    public DateTimeOffset Since { get; init; }

    /// <summary>Of one that is silent.</summary>
    public Silence Why { get; init; }
}

/// <summary>A stream, all nodes together. Rates are per second; null = not known yet.</summary>
/// <param name="Id">The stream.</param>
/// <param name="Name">Never empty, and no other stream of the picture has the same.</param>
internal sealed record StreamView(StreamId Id, string Name)
{
    /// <summary>Of its datums; empty = not known.</summary>
    public string Type { get; init; } = "";

    /// <summary>Those that are silent too.</summary>
    public IReadOnlyList<PeerId> Producers { get; init; } = [];

    public IReadOnlyList<ConsumerView> Consumers { get; init; } = [];

    public long Subscriptions { get; init; }

    /// <summary>Datums that a consumer gets who keeps up.</summary>
    public double? Rate { get; init; }

    /// <summary>Datums, once per consumer.</summary>
    public double? Sent { get; init; }

    /// <summary>Datums that applications have taken.</summary>
    public double? Taken { get; init; }

    /// <summary>Payload bytes sent.</summary>
    public double? Bytes { get; init; }

    /// <summary>Datums that consumers have missed so far.</summary>
    public long Missed { get; init; }
}

/// <summary>A node that consumes a stream.</summary>
/// <param name="Node">The node.</param>
/// <param name="Taken">Datums per second.</param>
/// <param name="Behind">Datums that wait for it at producers.</param>
/// <param name="Missed">Datums that it has missed so far.</param>
/// <param name="Misses">The first and the last miss of the latest run; null = there was none.</param>
internal sealed record ConsumerView(PeerId Node, double? Taken, long Behind = 0, long Missed = 0, (DateTimeOffset First, DateTimeOffset Last)? Misses = null);

/// <summary>A group, or a collection.</summary>
/// <param name="Id">The group.</param>
/// <param name="Name">Never empty, and no other group of the picture has the same.</param>
internal sealed record GroupView(GroupId Id, string Name)
{
    /// <summary>The name that its members or the user have given it, which other groups may have too; empty if there is none.</summary>
    public string GivenName { get; init; } = "";

    /// <summary>Of its machine, or the kind of collection with its types; empty = not known.</summary>
    public string Type { get; init; } = "";

    /// <summary>Of a collection.</summary>
    public StoreId? Store { get; init; }

    /// <summary>The statistics of a work queue; null for any other group.</summary>
    public WorkQueueStatistics? Queue { get; init; }

    /// <summary>All that are known.</summary>
    public IReadOnlyList<MemberView> Members { get; init; } = [];

    /// <summary>Never a node that is silent.</summary>
    public PeerId? Leader { get; init; }

    /// <summary>Since when no member that answers knows a leader; null = one does, or they do not tell.</summary>
    public DateTimeOffset? LeaderlessSince { get; init; }

    /// <summary>The roster; empty where voters are not counted, or the group has not begun.</summary>
    public IReadOnlyList<PeerId> Voters { get; init; } = [];

    /// <summary>How many voters the group maintains, or needs to be bootstrapped; 0 where voters are not counted.</summary>
    public int Size { get; init; }

    /// <summary>If the group has never been bootstrapped and waits for more members, how many it has and needs; otherwise null.</summary>
    public (int Present, int Needed)? AwaitsBootstrap { get; init; }

    /// <summary>The most voters that reach each other.</summary>
    public int Present { get; init; }

    /// <summary>For a write.</summary>
    public int Needed { get; init; }

    /// <summary>Voters that run, but without their memory.</summary>
    public int Forgetful { get; init; }

    /// <summary>Why too few voters are there, as a member says it; null = there are enough, or nobody has said.</summary>
    public string? MissingVoters { get; init; }

    /// <summary>The voters that no member reaches, and whether each has a disk; null if no member knows that.</summary>
    public IReadOnlyList<(PeerId Peer, bool? HasDisk)> AbsentVoters { get; init; } = [];

    /// <summary>Whether all members that have told have it on a disk.</summary>
    public bool IsStored { get; init; }

    /// <summary>The furthest position.</summary>
    public ulong? Committed { get; init; }

    /// <summary>Commands per second.</summary>
    public double? Rate { get; init; }

    /// <summary>From the call to the commit, on average.</summary>
    public TimeSpan? WriteTime { get; init; }

    /// <summary>Of a collection; null for other groups.</summary>
    public long? Items { get; init; }

    public long? LogBytes { get; init; }
}

/// <summary>A member of a group.</summary>
/// <param name="Node">Where.</param>
/// <param name="Role"><c>leader</c>, <c>follower</c>, <c>learner</c>, <c>offline</c>; <c>?</c> where it tells no figures.</param>
internal sealed record MemberView(PeerId Node, string Role)
{
    /// <summary>What it tells; null = nothing.</summary>
    public GroupFigures? Figures { get; init; }

    /// <summary>The voter count that it is configured with; null if it does not report it.</summary>
    public int? ConfiguredVoters { get; init; }

    /// <summary>Commands that the leader had committed and this member had not; null = not known.</summary>
    public ulong? Lag { get; init; }

    /// <summary>Since when it is behind and has applied nothing.</summary>
    public DateTimeOffset? StuckSince { get; init; }
}

/// <summary>Something that has happened, however many nodes have told of it.</summary>
/// <param name="Number">Later ones that are learnt have greater ones.</param>
/// <param name="At">When.</param>
/// <param name="What">As the first has told it.</param>
/// <param name="Witnesses">Who has told it.</param>
internal sealed record EventView(long Number, DateTimeOffset At, Happening What, IReadOnlyList<PeerId> Witnesses)
{
    public Level Level { get; init; }

    /// <summary>Whether it is the coming or going of a node that stayed for seconds, such as a command.</summary>
    public bool IsOfVisit { get; init; }

    /// <summary>What has happened, without a full stop.</summary>
    public string Text { get; init; } = "";

    /// <summary>Whole sentences; empty = there is no more to say.</summary>
    public string Why { get; init; } = "";
}
