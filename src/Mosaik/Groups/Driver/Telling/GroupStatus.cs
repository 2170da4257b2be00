using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Telling;

/// <summary>An immutable view of a group's leader, commit index, voters and event counters, which any thread can read.</summary>
/// <param name="Core">The status of the Raft core. Its value equality determines whether the status has changed.</param>
internal sealed record GroupStatus(RaftStatus Core)
{
    public PeerId? Leader => Core.Leader;

    public bool IsLeader => Core.IsLeader;

    public bool IsOnline => Core.IsOnline;

    public bool IsAuthorized => Core.IsAuthorized;

    public bool IsVoterSetComplete => Core.IsVoterSetComplete;

    public LogCursor Committed => Core.Committed;

    public LogCursor Log => Core.Log;

    public bool IsVoter => Core.IsVoter;

    public IReadOnlyList<GroupMember> Voters => Core.Voters;

    /// <inheritdoc cref="RaftStatus.Suspension"/>
    public GroupSuspension? Suspension => Core.Suspension;

    public GroupState State => Core.State switch
    {
        RaftState.Running => GroupState.Running,
        RaftState.Diverged => GroupState.Diverged,
        _ => GroupState.Terminated,
    };

    /// <summary>The most recent leader, even while there is no current leader.</summary>
    public PeerId? LastLeader { get; private init; }

    /// <summary>Whether the member has finished joining (<see cref="RaftStatus.IsSettled"/>) at some time since it last had no state.</summary>
    public bool HasSettled { get; private init; }

    /// <summary>Whether the state machine has data of the group, which may be stale.</summary>
    public bool HasState => Arrivals > 0 && Suspension is not { LacksState: true };

    /// <summary>The number of times that a leader became known.</summary>
    public long Elections { get; private init; }

    /// <summary>The number of times that the new leader differed from the previous one.</summary>
    public long LeaderChanges { get; private init; }

    /// <summary>The number of times that this node has come online.</summary>
    public long Arrivals { get; private init; }

    /// <summary>The number of changes of the commit index.</summary>
    public long CommittedMoves { get; private init; }

    /// <summary>The number of decreases of the commit index.</summary>
    public long CommittedReverts { get; private init; }

    /// <summary>The number of changes of the last log position.</summary>
    public long LogMoves { get; private init; }

    /// <summary>The number of decreases of the last log index.</summary>
    public long LogReverts { get; private init; }

    /// <summary>Returns the next status with updated counters, or this instance if nothing has changed.</summary>
    public GroupStatus Next(in RaftStatus now)
    {
        if (now == Core)
            return this;
        var isElected = now.Leader is not null && now.Leader != Leader;
        return new GroupStatus(now)
        {
            LastLeader = now.Leader ?? LastLeader,
            HasSettled = (HasSettled && now.Suspension is not { LacksState: true }) || now.IsSettled,
            Elections = Elections + (isElected ? 1 : 0),
            LeaderChanges = LeaderChanges + (isElected && now.Leader != LastLeader ? 1 : 0),
            Arrivals = Arrivals + (now.IsOnline && !IsOnline ? 1 : 0),
            CommittedMoves = CommittedMoves + (now.Committed.Index != Committed.Index ? 1 : 0),
            CommittedReverts = CommittedReverts + (now.Committed.Index < Committed.Index ? 1 : 0),
            LogMoves = LogMoves + (now.Log != Log ? 1 : 0),
            LogReverts = LogReverts + (now.Log.Index < Log.Index ? 1 : 0),
        };
    }
}
