using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The leader's view of its followers: which members count toward the quorum, and their match indices. Its quorum rules are those of the
/// <see cref="Voting.QuorumPolicy"/> that created it.
/// </summary>
internal abstract class ProgressTracker
{
    /// <summary>The number of members from which quorums are formed.</summary>
    public abstract int Count { get; }

    /// <summary>Whether the leader itself still counts toward the quorum.</summary>
    public virtual bool HasLeader => true;

    /// <summary>The number of members whose progress is tracked in Majority, including those outside the voter set.</summary>
    public virtual int TrackedCount => 0;

    /// <summary>The entry that the leader appends first in its term, or null if it needs none.</summary>
    public virtual ReadOnlyMemory<byte>? FirstEntry => null;

    /// <summary>The highest index that all counted members have, which commits entries of earlier terms; 0 if that rule does not apply.</summary>
    public virtual ulong CommonIndex => 0;

    /// <summary>Whether a quorum must confirm the leadership before a strong query is answered (ReadIndex).</summary>
    public virtual bool ConfirmsReads => false;

    /// <summary>
    /// Whether commands may be appended. They wait until the bootstrap is committed, so that any member with a command knows that the voter set
    /// alone decides elections.
    /// </summary>
    public virtual bool AcceptsCommands => true;

    /// <summary>Whether no voter is missing, so that no membership change can become due by time alone.</summary>
    public virtual bool IsComplete => true;

    /// <summary>The highest round that a quorum has responded to.</summary>
    public virtual ulong ConfirmedRound => 0;

    /// <summary>When the leader steps down unless a quorum responds (check-quorum).</summary>
    public virtual TimeSpan Deadline => TimeSpan.MaxValue;

    /// <summary>The highest index that a quorum has acknowledged, given the leader's own durable index.</summary>
    public abstract ulong QuorumIndex(ulong own);

    /// <summary>The match index of a member; null if the member does not count toward the quorum.</summary>
    public abstract ulong? MatchIndexOf(BondView bond);

    /// <summary>Records an AppendEntries response.</summary>
    /// <param name="bond">The bond of the responding member.</param>
    /// <param name="vote">Granted if the member has the entries and counts toward the quorum.</param>
    /// <param name="index">The index that the member reports.</param>
    /// <param name="round">The highest round that the member has seen.</param>
    public abstract void OnResponse(BondView bond, Vote vote, ulong index, ulong round);

    /// <summary>Records a vote that arrived after the election was won.</summary>
    public virtual void OnLateVote(BondView bond, Vote vote)
    {
        // In a voter set, only acknowledged entries count.
    }

    /// <summary>Records that a member is alive, although its responses are queued after other data.</summary>
    public virtual void OnActivity(BondView bond)
    {
        // Without check-quorum, liveness is not tracked.
    }

    /// <summary>Records a shared heartbeat (pulse) which shows that a member heard the leader at the given time.</summary>
    public virtual void OnPulse(BondView bond, TimeSpan at)
    {
        // Without check-quorum, liveness is not tracked.
    }

    public abstract void OnBondDown(BondView bond);

    /// <summary>Records that a periodic heartbeat was sent, with the commit index at that time.</summary>
    public virtual void OnHeartbeat(ulong committed)
    {
        // Only voter replacement needs this.
    }

    /// <summary>Whether a member could be the next leader, once it has the whole log.</summary>
    public virtual bool CanBeSuccessor(BondView bond) => bond.Departure != DeparturePhase.Final;

    /// <inheritdoc cref="VoteHandover.TryRecordRequest"/>
    public virtual bool TryRecordLeavingVoters(ulong committed) => false;

    /// <inheritdoc cref="VoteHandover.MayRelease"/>
    public virtual bool MayRelease(GroupMember member, bool isConfigCommitted) => true;

    /// <summary>The next membership change that is due at a commit index, or null.</summary>
    public virtual ConfigEntry? NextChange(ulong committed) => null;

    /// <summary>Records that a voter's removal is committed. Returns the reason if this leader proposed it.</summary>
    public virtual VoterRemoval? Removed(GroupMember member) => null;
}
