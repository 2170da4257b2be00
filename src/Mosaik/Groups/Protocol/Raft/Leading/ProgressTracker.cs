using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// What a leader knows of the others: who counts for it, and up to where they have its log. Its quorums are those of the
/// <see cref="Voting.QuorumPolicy"/> that made it.
/// </summary>
internal abstract class ProgressTracker
{
    /// <summary>How many count, the leader included.</summary>
    public abstract int Count { get; }

    /// <summary>Whether the leader itself counts still.</summary>
    public virtual bool HasLeader => true;

    /// <summary>How many processes it keeps account of.</summary>
    public virtual int TrackedCount => 0;

    /// <summary>The first entry of the leader's term; null = it needs none.</summary>
    public virtual ReadOnlyMemory<byte>? Opening => null;

    /// <summary>The greatest index that all have. What an earlier leader left open is committed by it; 0 = it proves nothing.</summary>
    public virtual ulong CommonIndex => 0;

    /// <summary>Whether a quorum has to confirm that the leader leads still, before it answers a strong query.</summary>
    public virtual bool ConfirmsReads => false;

    /// <summary>
    /// Whether commands are appended. Not before a founding is committed: so whoever has one knows that the roster alone elects.
    /// </summary>
    public virtual bool TakesCommands => true;

    /// <summary>Whether nobody is missed, so that time alone changes nothing.</summary>
    public virtual bool IsComplete => true;

    /// <summary>The greatest round that a quorum has answered.</summary>
    public virtual ulong ConfirmedRound => 0;

    /// <summary>When the leader gives up unless a quorum answers.</summary>
    public virtual TimeSpan Deadline => TimeSpan.MaxValue;

    /// <summary>The greatest index that a quorum has.</summary>
    /// <param name="own">The last one that the leader answers for.</param>
    public abstract ulong QuorumIndex(ulong own);

    /// <summary>Up to where a member has everything; null = it does not count.</summary>
    public abstract ulong? AcknowledgedBy(BondView bond);

    /// <summary>An answer to the leader's entries or heartbeats.</summary>
    /// <param name="bond">Who answers.</param>
    /// <param name="vote">Whether it has them, and counts.</param>
    /// <param name="index">Up to where it has the log.</param>
    /// <param name="round">The greatest round that it has seen.</param>
    public abstract void OnAnswer(BondView bond, Vote vote, ulong index, ulong round);

    /// <summary>A vote that came after the election.</summary>
    public virtual void OnLateVote(BondView bond, Vote vote)
    {
        // Those of a roster count by what they have.
    }

    /// <summary>A member is there, though its answers cannot get through yet.</summary>
    public virtual void OnSignOfLife(BondView bond)
    {
        // Nobody is waited for.
    }

    /// <summary>A member has heard the leader at a time, later than was known.</summary>
    public virtual void OnPulse(BondView bond, TimeSpan at)
    {
        // Nobody is waited for.
    }

    /// <summary>A bond has ended.</summary>
    public abstract void OnGone(BondView bond);

    /// <summary>A heartbeat was sent.</summary>
    /// <param name="committed">What is committed.</param>
    public virtual void OnHeartbeat(ulong committed)
    {
        // Nobody is waited for.
    }

    /// <summary>Whether a member could be the next leader, once it has the whole log.</summary>
    public virtual bool MaySucceed(BondView bond) => bond.Departure != DeparturePhase.Final;

    /// <inheritdoc cref="VoteHandover.TryNoteRequest"/>
    public virtual bool TryNoteLeavingVoters(ulong committed) => false;

    /// <inheritdoc cref="VoteHandover.MayRelease"/>
    public virtual bool MayRelease(GroupMember member, bool isRosterSettled) => true;

    /// <summary>The change of the roster that is due; null = none.</summary>
    /// <param name="committed">What is committed.</param>
    public virtual ConfigEntry? NextChange(ulong committed) => null;

    /// <summary>The entry that removes a member is committed. Why it was removed, if this leader wanted it.</summary>
    public virtual VoterRemoval? Removed(GroupMember member) => null;
}
