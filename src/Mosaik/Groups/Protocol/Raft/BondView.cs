using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The core's state for one bond, which is the authenticated connection with another member.</summary>
internal sealed class BondView(long number, GroupMember member, bool isExtended, bool isVoter, BondTraits traits = BondTraits.None)
{
    /// <summary>The id by which outgoing frames address the bond. It is unique in the group, and later bonds have higher numbers.</summary>
    public long Number => number;

    public PeerId Peer => Member.PeerId;

    /// <summary>The peer id and incarnation. A legacy peer has no incarnation.</summary>
    public GroupMember Member { get; } = member;

    /// <summary>Whether the peer understands trailing TLVs; false for a legacy peer, such as a Rust node.</summary>
    public bool IsExtended { get; } = isExtended;

    /// <summary>Majority: whether the peer announced the role Voter.</summary>
    public bool IsVoter { get; } = isVoter;

    /// <inheritdoc cref="BondTraits.SupportsBootstrapQuorum"/>
    public bool SupportsBootstrapQuorum => (traits & BondTraits.SupportsBootstrapQuorum) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.Durable"/>
    public bool IsDurable => (traits & BondTraits.Durable) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.New"/>
    public bool IsNew => (traits & BondTraits.New) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.Eager"/>
    public bool IsEager => (traits & BondTraits.Eager) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.Pulsed"/>
    public bool IsPulsed => (traits & BondTraits.Pulsed) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.AnnouncesDeparture"/>
    public bool AnnouncesDeparture => (traits & BondTraits.AnnouncesDeparture) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.PreVote"/>
    public bool SupportsPreVote => (traits & BondTraits.PreVote) != BondTraits.None;

    /// <inheritdoc cref="BondTraits.Reduction"/>
    public bool SupportsReduction => (traits & BondTraits.Reduction) != BondTraits.None;

    /// <summary>The peer's last pre-vote request, if this node ignored it because it still heard the leader.</summary>
    public (PreVote Request, TimeSpan At)? IgnoredPreVote { get; set; }

    /// <summary>Whether the peer led until its port closed or a quorum stopped hearing it, and has sent nothing since.</summary>
    public bool IsFailedLeader { get; set; }

    /// <summary>When the peer last agreed to unseal the group.</summary>
    public TimeSpan? UnsealRequestedAt { get; set; }

    /// <summary>The peer's voter count and zone.</summary>
    public MemberProfile Profile { get; init; }

    /// <summary>
    /// The phase of the peer's departure. It is stored per bond, so that a member that restarts from its disk is not affected.
    /// </summary>
    public DeparturePhase Departure { get; set; }

    /// <summary>When the peer's announcement of its departure arrived.</summary>
    public TimeSpan AnnouncedAt { get; set; }

    /// <summary>Whether the leaving peer has reported that its shutdown timeout is about to expire.</summary>
    public bool IsUrgent { get; set; }

    /// <summary>Whether the peer has the role Voter and is not leaving.</summary>
    public bool IsStayingVoter => IsVoter && Departure == DeparturePhase.None;

    /// <summary>On a leader, the index that the peer has reported since quiescence last ended; null if it has not, or has denied.</summary>
    public ulong? ReportedIndex { get; set; }

    /// <summary>On a leader, when the peer was last known to hear the leader.</summary>
    public TimeSpan AnsweredAt { get; set; }

    /// <summary>Majority: whether the peer has shown that its log is not empty. This stays true while the peer's process lives.</summary>
    public bool HasLog { get; set; }

    /// <summary>
    /// Whether the peer, as leader of the current term, is known to share this node's history, even where index and term cannot prove it. This
    /// holds for one term only, because a deposed leader may adopt another history.
    /// </summary>
    public bool SharesBootstrap { get; set; }

    /// <summary>When the bond was established.</summary>
    public TimeSpan EstablishedAt { get; init; }

    /// <summary>Whether the bond closed with a leave notification.</summary>
    public bool HasDeparted { get; set; }

    /// <summary>After the bond has closed, when its last bytes arrived; null means at the time it closed.</summary>
    public TimeSpan? LastHeardAt { get; set; }

    /// <summary>The peer's side of a partition, as described in its last heartbeat.</summary>
    public PartitionSide? Side { get; set; }
}

/// <summary>The optional capabilities and facts that a peer announces in its handshake.</summary>
[Flags]
internal enum BondTraits
{
    None = 0,

    /// <summary>The peer supports bootstrapping with more than n voters, by the rules of <see cref="Voting.BootstrapQuorum"/>.</summary>
    SupportsBootstrapQuorum = 1,

    /// <summary>The peer has a disk. In Majority, it acknowledges only durable entries and restarts as the same member.</summary>
    Durable = 2,

    /// <summary>The peer had seen no term, in this run or an earlier one.</summary>
    New = 4,

    /// <summary>The peer is new, and starts an <see cref="Voting.EarlyElection"/> if it can.</summary>
    Eager = 8,

    /// <summary>The connection has a coalesced heartbeat (pulse), which can replace Raft heartbeats and their responses.</summary>
    Pulsed = 16,

    /// <summary>The peer announces its departure and, as a leader, releases leaving members.</summary>
    AnnouncesDeparture = 32,

    /// <summary>The peer understands the pre-vote messages.</summary>
    PreVote = 64,

    /// <summary>The peer applies the rules of <see cref="Voting.Reduction"/>.</summary>
    Reduction = 128,
}
