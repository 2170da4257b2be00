using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>What Raft knows about one bond: the authenticated connection to another member of the group, called the peer.</summary>
internal sealed class BondView(long number, GroupMember member, bool supportsExtensions, bool isVoter, BondTraits traits = BondTraits.None)
{
    /// <summary>The id used to address frames to this bond. It is unique in the group, and newer bonds have higher numbers.</summary>
    public long Number => number;

    public PeerId Peer => Member.PeerId;

    /// <summary>
    /// The peer id and, if <see cref="SupportsExtensions"/> is true, a random id that changes when the peer restarts without its state.
    /// </summary>
    public GroupMember Member { get; } = member;

    /// <summary>Whether the peer supports the .NET protocol extensions (extra fields at the end of messages). False for Rust nodes.</summary>
    public bool SupportsExtensions { get; } = supportsExtensions;

    /// <summary>
    /// In Majority mode, whether the peer is willing to vote. While it is outside the voter set, it is a standby that can replace a voter.
    /// </summary>
    public bool IsVoterOrStandby { get; } = isVoter;

    /// <inheritdoc cref="BondTraits.Durable"/>
    public bool IsDurable => (traits & BondTraits.Durable) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.New"/>
    public bool IsNew => (traits & BondTraits.New) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.BootstrapsEarly"/>
    public bool BootstrapsEarly => (traits & BondTraits.BootstrapsEarly) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.SharedHeartbeat"/>
    public bool HasSharedHeartbeat => (traits & BondTraits.SharedHeartbeat) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.RetainsOnRequest"/>
    public bool RetainsOnRequest => (traits & BondTraits.RetainsOnRequest) != BondTraits.None;

    /// <summary>In Majority mode, the history (the bootstrap, restore or recovery) to which the peer's last message belongs.</summary>
    public UniqueId HistoryId { get; set; }

    /// <summary>Whether the peer is a learner to which this node has offered to stand in for the leader (<see cref="LearnerRelay"/>).</summary>
    public bool WantsRelay { get; set; }

    /// <summary>Whether this learner has asked the peer to stand in for the leader. Only then may the peer send another member's AppendEntries.</summary>
    public bool WasAskedToRelay { get; set; }

    public PeerLatency Latency => field ??= new();

    /// <summary>The peer's last pre-vote request, if this node ignored it because the leader still appeared to be alive.</summary>
    public (PreVote Request, TimeSpan At)? IgnoredPreVote { get; set; }

    /// <summary>
    /// Whether the peer is a former leader that was detected as failed, because its port was closed or a quorum lost contact with it.
    /// Cleared when the peer sends a message.
    /// </summary>
    public bool IsFailedLeader { get; set; }

    /// <summary>Whether the peer's host has reported that nothing listens on the peer's port. Cleared when the peer sends a message.</summary>
    public bool IsPortClosed { get; set; }

    /// <summary>
    /// When the peer last agreed to unseal the group, that is, to allow writes again after a migration made the group read-only.
    /// </summary>
    public TimeSpan? UnsealRequestedAt { get; set; }

    /// <summary>The peer's name, availability zone, desired voter count and supported state machine versions.</summary>
    public MemberProfile Profile { get; init; }

    /// <summary>
    /// The progress of the peer's graceful departure. It is stored per bond, so it is reset when the same member restarts and reconnects.
    /// </summary>
    public DeparturePhase Departure { get; set; }

    public TimeSpan DepartureAnnouncedAt { get; set; }

    /// <summary>Whether the leaving peer has reported that its shutdown timeout is about to expire.</summary>
    public bool IsDepartureUrgent { get; set; }

    /// <summary>Whether the leaving peer has offered to stay for as long as the quorum needs its vote.</summary>
    public bool RequestsHold { get; set; }

    /// <summary>Whether the peer has told this leaving node that it may stop. The peer does not repeat that if it is elected again.</summary>
    public bool HasSentRelease { get; set; }

    /// <summary>Whether the peer is willing to vote and is not leaving.</summary>
    public bool IsStayingVoterOrStandby => IsVoterOrStandby && Departure == DeparturePhase.None;

    /// <summary>
    /// On the leader, the log index in the peer's latest response. Null if the peer rejected the request, or has not responded since the
    /// group last woke from quiescence (the idle state without Raft heartbeats).
    /// </summary>
    public ulong? ReportedIndex { get; set; }

    /// <summary>On the leader, whether the peer was among the first voters to answer its last heartbeat. Reads ask those voters first.</summary>
    public bool IsInFastestQuorum { get; set; }

    /// <summary>On the leader, the last index that the <see cref="Leading.CommitFeed"/> has sent. Null if the peer receives the broadcasts.</summary>
    public LogIndex? FedIndex { get; set; }

    /// <summary>On the leader, whether this fed peer is quiescent, which it remains while the leader and the voters are awake.</summary>
    public bool IsResting { get; set; }

    /// <summary>On the leader or its stand-in, the last time at which the peer confirmed that it receives the leader's messages.</summary>
    public TimeSpan RespondedAt { get; set; }

    /// <summary>
    /// In Majority mode, whether the peer is known to have a nonempty log. Once true, this holds until the peer's process exits.
    /// </summary>
    public bool HasLog { get; set; }

    /// <summary>
    /// Whether the peer is the current leader, and the same bootstrap is known to have created its log and the local log. Logs that were
    /// created separately can have different entries at the same index and term. Reset in each term, because the peer may adopt another log.
    /// </summary>
    public bool SharesBootstrap { get; set; }

    /// <summary>Whether this node does not need the bond (<see cref="Meshing.MeshCore"/>).</summary>
    public bool IsSpare { get; set; }

    /// <summary>Whether the peer has declared that it does not need the bond.</summary>
    public bool IsSpareForPeer { get; set; }

    public TimeSpan EstablishedAt { get; init; }

    /// <summary>The transport's estimate when the bond was established, if it had one.</summary>
    public TimeSpan? InitialRoundTrip { get; init; }

    /// <summary>Whether the bond closed with a leave notification.</summary>
    public bool HasDeparted { get; set; }

    /// <summary>Whether the peer's process appeared to have exited when the bond closed.</summary>
    public bool HasExited { get; set; }

    /// <summary>For a closed bond, when data was last received. If null, the time of closing is used.</summary>
    public TimeSpan? LastReceivedAt { get; set; }

    /// <summary>The size and recent commits of the peer's side of a healing partition, which decide the winning side.</summary>
    public PartitionSide? Side { get; set; }
}

/// <summary>The facts that a peer announces in its handshake.</summary>
[Flags]
internal enum BondTraits
{
    None = 0,

    /// <summary>The peer has a disk. In Majority mode, it acknowledges only durable entries and restarts as the same member.</summary>
    Durable = 1,

    /// <summary>At the time of the handshake, the peer had never observed a Raft term in this group.</summary>
    New = 2,

    /// <summary>The peer is new, and may start the group's first election without the usual delay (<see cref="Voting.EarlyElection"/>).</summary>
    BootstrapsEarly = 4,

    /// <summary>The connection has one heartbeat for all groups, which can replace Raft heartbeats and their responses.</summary>
    SharedHeartbeat = 8,

    /// <summary>The peer understands <see cref="RaftMessageKind.Retain"/>.</summary>
    RetainsOnRequest = 16,
}
