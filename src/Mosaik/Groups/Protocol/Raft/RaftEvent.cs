using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A diagnostic event for the application's log. No protocol decision depends on it.</summary>
internal abstract record RaftEvent
{
    private RaftEvent()
    {
    }

    /// <summary>This node has become a candidate.</summary>
    public sealed record ElectionStarted(Term Term) : RaftEvent;

    /// <summary>A new leader is known, which may be this node.</summary>
    public sealed record LeaderElected(PeerId Leader, Term Term) : RaftEvent;

    /// <summary>This node no longer has a leader.</summary>
    public sealed record LeaderLost(PeerId Leader, Term Term) : RaftEvent;

    /// <summary>A second leader has appeared in the same term.</summary>
    public sealed record RivalLeader(PeerId Rival, Term Term) : RaftEvent;

    /// <summary>This node refused a leader that lacks entries that are committed here.</summary>
    public sealed record RefusedLeader(PeerId Leader, Term Term, LogCursor End, LogCursor Committed) : RaftEvent;

    /// <summary>The local log lags the leader's or conflicts with it.</summary>
    public sealed record CatchUpStarted(PeerId Leader, LogCursor Target, LogCursor Last) : RaftEvent;

    /// <summary>The state machine has released its data to make room for a snapshot.</summary>
    public sealed record Unloaded : RaftEvent;

    /// <summary>The local log matches the leader's again.</summary>
    public sealed record CatchUpCompleted(PeerId Leader, LogCursor Last) : RaftEvent;

    /// <summary>Majority: more nodes with the role Voter are running than the bootstrap rules allow.</summary>
    public sealed record TooManyVoters(int Seen, int Limit) : RaftEvent;

    /// <summary>Majority: too few members of the voter set are present to elect a leader.</summary>
    public sealed record NoQuorum(int Present, int Needed) : RaftEvent;

    /// <summary>There is no leader, and this node has an empty log and may not bootstrap the group.</summary>
    public sealed record WaitsForData : RaftEvent;

    /// <summary>Available: this restarted node does not campaign until enough of the peers that may have newer data are back.</summary>
    public sealed record WaitsForKnownPeers(IReadOnlyList<PeerId> Missing) : RaftEvent;

    /// <summary>Majority: the addition of a voter was committed.</summary>
    public sealed record VoterAdded(GroupMember Member, LogIndex Index, int Members) : RaftEvent;

    /// <summary>Majority: the removal of a voter was committed. Only the leader knows the reason.</summary>
    public sealed record VoterRemoved(GroupMember Member, VoterRemoval? Reason, LogIndex Index, int Members) : RaftEvent;

    /// <summary>Majority: a new target size of the voter set was committed.</summary>
    public sealed record Resized(int Voters, LogIndex Index) : RaftEvent;

    /// <summary>The entry that raises the feature level was committed.</summary>
    public sealed record LevelActivated(int Level, LogIndex Index) : RaftEvent;

    /// <summary>An entry that seals or unseals the group was committed.</summary>
    public sealed record SealChanged(bool IsSealed, LogIndex Index) : RaftEvent;
}

/// <summary>Why the leader removes a member from the voter set.</summary>
internal enum VoterRemoval
{
    /// <summary>The voter's node is back with another incarnation, or as a learner.</summary>
    Superseded,

    /// <summary>The voter sent a leave notification.</summary>
    Departed,

    /// <summary>The voter has had no bond for too long.</summary>
    Absent,

    /// <summary>All voters are present, but the voter set is above its target size.</summary>
    Surplus,

    /// <summary>The voter is stopping, and a standby has taken its place or the voter has no disk.</summary>
    Leaving,

    /// <summary>A standby with a disk, or in a zone with fewer voters, has taken its place, or the set was reduced to its disks.</summary>
    Rebalanced,
}
