using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Placing;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The leader's view of its followers: which members count toward the quorum, and their match indices. Each
/// <see cref="Voting.QuorumPolicy"/> creates a tracker that implements the rules of its safety mode. In Majority mode, a replicated voter
/// set defines the quorum, as in standard Raft. The virtual members' defaults suit Available mode, which has no voter set.
/// A <i>round</i> is one numbered exchange in which the followers confirm the leadership for a read.
/// </summary>
internal abstract class ProgressTracker
{
    /// <summary>The number of members from which quorums are formed.</summary>
    public abstract int Count { get; }

    /// <summary>Whether the leader itself still counts toward the quorum.</summary>
    public virtual bool IncludesLeader => true;

    /// <summary>The number of members whose progress is tracked in Majority mode, including those outside the voter set.</summary>
    public virtual int TrackedCount => 0;

    /// <summary>The entry that the leader appends first in its term, or null if it needs none.</summary>
    public virtual ReadOnlyMemory<byte>? FirstEntry => null;

    /// <summary>
    /// The highest index that every member counting toward the quorum has. Entries from earlier terms can be committed up to this index. It
    /// is 0 in safety modes without this rule.
    /// </summary>
    public virtual ulong MinMatchIndex => 0;

    /// <summary>Whether a quorum must confirm the leadership before a strong query is answered (ReadIndex).</summary>
    public virtual bool UsesReadIndex => false;

    /// <summary>
    /// Whether commands may be appended. In Majority mode, false until the entry that creates the first voter set is committed. A member that
    /// holds a command therefore knows that the group exists, and that the normal election rules apply.
    /// </summary>
    public virtual bool AcceptsCommands => true;

    /// <summary>Whether all voters are present. If so, no timeout can trigger a membership change.</summary>
    public virtual bool AreAllVotersPresent => true;

    /// <summary>The highest ReadIndex round that a quorum has responded to.</summary>
    public virtual ulong ConfirmedRound => 0;

    /// <summary>Whether the voters that answered earlier rounds first still form a quorum with the leader. If so, a read asks only them.</summary>
    public virtual bool HasFastestQuorum => false;

    /// <summary>When the leader steps down unless a quorum responds (check-quorum).</summary>
    public virtual TimeSpan StepDownDeadline => TimeSpan.MaxValue;

    /// <summary>The swap that the placement has chosen, until a voter is removed.</summary>
    public PlacementStep.Swap? PlannedSwap { get; set; }

    /// <summary>Whether a voter or standby responds, and has acknowledged an index.</summary>
    public virtual bool IsKeepingUp(BondView bond, ulong index) => false;

    /// <summary>The highest index that a quorum has acknowledged, given the leader's own durable index.</summary>
    public abstract ulong GetQuorumIndex(ulong leaderIndex);

    /// <summary>The highest index that another member with a disk has acknowledged. It is unlimited if no voter has a disk.</summary>
    public virtual ulong GetDiskIndex() => ulong.MaxValue;

    /// <summary>Whether the leader and <paramref name="member"/> alone form a quorum.</summary>
    public virtual bool FormsQuorumWith(GroupMember member) => false;

    /// <summary>The match index of a member; null if the member does not count toward the quorum.</summary>
    public abstract ulong? GetMatchIndex(BondView bond);

    /// <summary>Records an AppendEntries response.</summary>
    /// <param name="bond">The connection to the responding member.</param>
    /// <param name="vote">Granted if the member has the entries and counts toward the quorum.</param>
    /// <param name="index">The index that the member reports.</param>
    /// <param name="round">The highest ReadIndex round that the member has received.</param>
    public abstract void OnResponse(BondView bond, Vote vote, ulong index, ulong round);

    /// <summary>Records a vote that arrived after the election was won.</summary>
    public virtual void OnLateVote(BondView bond, Vote vote)
    {
        // Ignored by default: in Majority mode, a vote does not acknowledge any entries.
    }

    /// <summary>Records that a member is alive, although its responses are delayed behind other data.</summary>
    public virtual void OnActivity(BondView bond)
    {
        // Without check-quorum, liveness is not tracked.
    }

    /// <summary>Records a connection-level heartbeat, which shows that the member was in contact with the leader at the given time.</summary>
    public virtual void OnSharedHeartbeat(BondView bond, TimeSpan contactAt)
    {
        // Without check-quorum, liveness is not tracked.
    }

    /// <summary>The index that a member has acknowledged in this term, also if it is disconnected. It is 0 without a voter set.</summary>
    public virtual ulong GetAcknowledgedIndex(GroupMember member) => 0;

    /// <summary>Records a new bond, given the current commit index.</summary>
    public virtual void OnBondUp(BondView bond, ulong commitIndex)
    {
        // Without a voter set, no progress outlives a bond.
    }

    public abstract void OnBondDown(BondView bond);

    /// <summary>Records that a periodic heartbeat was sent, with the commit index at that time.</summary>
    public virtual void OnHeartbeat(ulong commitIndex)
    {
        // Only voter replacement needs this.
    }

    /// <summary>Stops counting the members that have not acknowledged an index until they respond again, provided that they are a minority.</summary>
    public virtual void ExcludeMinorityBehind(ulong index)
    {
        // A voter set changes only through the log.
    }

    /// <summary>Whether a member could be the next leader, once it has the whole log. A member that is about to stop cannot.</summary>
    public virtual bool CanBeSuccessor(BondView bond) => bond.Departure != DeparturePhase.Final;

    /// <summary>Records whether any voter wants to leave the group. Returns true if that request is new.</summary>
    public virtual bool TryRecordLeavingVoters(ulong commitIndex) => false;

    /// <summary>Whether a leaving member may be told that it can stop now. See <see cref="VoteHandover.MayRelease"/>.</summary>
    public virtual bool MayRelease(GroupMember member, bool isConfigCommitted) => true;

    /// <summary>Returns the next membership change to propose, given the current commit index, or null if none is needed.</summary>
    public virtual ConfigEntry? GetNextConfigChange(ulong commitIndex) => null;

    /// <summary>Records that a voter's removal is committed. Returns the reason if this leader proposed it.</summary>
    public virtual VoterRemoval? OnVoterRemoved(GroupMember member) => null;
}
