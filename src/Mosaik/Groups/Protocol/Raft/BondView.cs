using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A bonded peer as the core knows it.</summary>
internal sealed class BondView(long number, GroupMember member, bool isExtended, bool isVoter, BondTraits traits = BondTraits.None)
{
    /// <summary>By which frames name it: no other bond of the group has it, and later ones have greater ones.</summary>
    public long Number => number;

    /// <summary>The peer.</summary>
    public PeerId Peer => Member.PeerId;

    /// <summary>The peer with its incarnation; none on a plain bond.</summary>
    public GroupMember Member { get; } = member;

    /// <summary>Whether the peer understands trailing TLVs.</summary>
    public bool IsExtended { get; } = isExtended;

    /// <summary>Majority: whether the peer announced the role Voter.</summary>
    public bool IsVoter { get; } = isVoter;

    /// <inheritdoc cref="BondTraits.FoundsAmongMany"/>
    public bool FoundsAmongMany => (traits & BondTraits.FoundsAmongMany) != BondTraits.None;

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

    /// <summary>The peer's voter count and zone.</summary>
    public MemberProfile Profile { get; init; }

    /// <summary>How far the peer's departure has come. It belongs to the bond, so that a member that restarts from its disk is not affected.</summary>
    public DeparturePhase Departure { get; set; }

    /// <summary>When the peer's announcement of its departure arrived.</summary>
    public TimeSpan AnnouncedAt { get; set; }

    /// <summary>Whether the peer has the role Voter and is not leaving.</summary>
    public bool IsStayingVoter => IsVoter && Departure == DeparturePhase.None;

    /// <summary>On a leader: up to where the peer has said that it follows, since the leader woke last; null = it has not.</summary>
    public ulong? Follows { get; set; }

    /// <summary>On a leader: when the peer was last known to hear it.</summary>
    public TimeSpan AnsweredAt { get; set; }

    /// <summary>
    /// Majority: whether the peer has said that its log is not empty. It stays so as long as the process lives.
    /// </summary>
    public bool HasLog { get; set; }

    /// <summary>
    /// Whether the peer has led the current term with the entries that this node has, whatever their positions say. It says nothing
    /// about another term: who has lost the lead may have taken over another history.
    /// </summary>
    public bool SharesBootstrap { get; set; }

    /// <summary>When it was made.</summary>
    public TimeSpan MadeAt { get; init; }

    /// <summary>Whether it has ended by a good-bye.</summary>
    public bool HasDeparted { get; set; }

    /// <summary>Once it has ended: when the last bytes came; null = at its end.</summary>
    public TimeSpan? LastHeardAt { get; set; }

    /// <summary>What the peer has said of its part in its last heartbeat.</summary>
    public PartInfo? Part { get; set; }
}
