using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A diagnostic event for the application's log. No protocol decision depends on it.</summary>
/// <remarks>A group in Majority mode needs a quorum of its voter set. A group in Available mode accepts writes without a fixed quorum.</remarks>
internal abstract record RaftEvent
{
    private RaftEvent()
    {
    }

    public sealed record ElectionStarted(Term Term) : RaftEvent;

    /// <summary>A new leader is known, which may be this node.</summary>
    public sealed record LeaderElected(PeerId Leader, Term Term) : RaftEvent;

    public sealed record LeaderLost(PeerId Leader, Term Term, bool IsTransfer) : RaftEvent;

    /// <summary>This leader transfers leadership, because another voter has been much faster for a while.</summary>
    public sealed record LeaderIsSlow(TimeSpan WriteLatency, PeerId Successor) : RaftEvent;

    /// <summary>This node and a peer, one of which leads, have had no bond for a while, although the witness hears from both.</summary>
    public sealed record LinkIsCut(PeerId Peer, PeerId Witness) : RaftEvent;

    /// <summary>A second leader has appeared in the same term.</summary>
    public sealed record RivalLeader(PeerId Rival, Term Term) : RaftEvent;

    /// <summary>This node rejected a leader because the leader lacks entries that this node has committed.</summary>
    public sealed record RefusedLeader(PeerId Leader, Term Term, LogCursor LeaderLastEntry, LogCursor Committed) : RaftEvent;

    /// <summary>A catch-up has started, because the local log is behind the leader's log or conflicts with it.</summary>
    public sealed record CatchUpStarted(PeerId Leader, LogCursor TargetEntry, LogCursor LocalLastEntry) : RaftEvent;

    /// <summary>The state machine has discarded its data to free memory for an incoming snapshot.</summary>
    public sealed record Unloaded : RaftEvent;

    /// <summary>The set of members whose state differs has changed, and may now be empty.</summary>
    public sealed record VerdictChanged(Verifying.StateVerdict Verdict) : RaftEvent;

    /// <summary>The local log matches the leader's log again.</summary>
    public sealed record CatchUpCompleted(PeerId Leader, LogCursor LocalLastEntry) : RaftEvent;

    /// <summary>In Majority mode, more nodes with the role Voter are running than the bootstrap rules allow.</summary>
    public sealed record TooManyVoters(int Count, int Limit) : RaftEvent;

    /// <summary>In Majority mode, too few members of the voter set are present to elect a leader.</summary>
    public sealed record NoQuorum(int PresentCount, int QuorumSize) : RaftEvent;

    /// <summary>There is no leader, and this node has an empty log and may not bootstrap the group.</summary>
    public sealed record WaitsForData : RaftEvent;

    /// <summary>In Available mode, this restarted node is waiting for peers that may have newer data before it starts an election.</summary>
    public sealed record WaitsForKnownPeers(IReadOnlyList<PeerId> MissingPeers) : RaftEvent;

    /// <summary>In Majority mode, the addition of a voter was committed.</summary>
    public sealed record VoterAdded(GroupMember Member, LogIndex Index, int VoterCount) : RaftEvent;

    /// <summary>In Majority mode, the removal of a voter was committed. Only the leader knows the reason.</summary>
    public sealed record VoterRemoved(GroupMember Member, VoterRemoval? Reason, LogIndex Index, int VoterCount) : RaftEvent;

    /// <summary>In Majority mode, a new target size of the voter set was committed.</summary>
    public sealed record Resized(int TargetSize, LogIndex Index) : RaftEvent;

    /// <summary>An entry was committed that raises the feature level: the state machine version that all members must support.</summary>
    public sealed record LevelActivated(int Level, LogIndex Index) : RaftEvent;

    /// <summary>An entry that seals the group (makes it read-only for a migration) or unseals it was committed.</summary>
    public sealed record SealChanged(bool IsSealed, LogIndex Index) : RaftEvent;
}

/// <summary>Why the leader removes a member from the voter set.</summary>
internal enum VoterRemoval
{
    /// <summary>The voter's node has restarted without its state, or has restarted as a learner.</summary>
    Superseded,

    /// <summary>The voter sent a leave notification.</summary>
    Departed,

    /// <summary>The voter had no disk, and its process has exited.</summary>
    Exited,

    /// <summary>The voter has been disconnected for too long.</summary>
    Absent,

    /// <summary>All voters are present, but the voter set is above its target size.</summary>
    Surplus,

    /// <summary>
    /// The voter is shutting down gracefully. Either a standby (a member that may become a voter) has replaced it, or it has no disk and is
    /// removed without replacement.
    /// </summary>
    Leaving,

    /// <summary>
    /// The voter was replaced by a standby that improves the placement. Also used when the set shrinks to only the voters with disks.
    /// </summary>
    Rebalanced,
}
