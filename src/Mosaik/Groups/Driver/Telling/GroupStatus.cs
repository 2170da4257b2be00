using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Telling;

/// <summary>An immutable view of a group's leader, commit index, voters and event counters, which any thread can read.</summary>
/// <param name="Core">What is true of the core. "Unchanged" is its equality.</param>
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

    /// <summary>The leader known last, also while none is known.</summary>
    public PeerId? LastLeader { get; private init; }

    /// <summary>Whether it has been settled since it last lacked its state.</summary>
    public bool HasSettled { get; private init; }

    /// <summary>Whether the state machine has data of the group, which may be stale.</summary>
    public bool HasState => Arrivals > 0 && Suspension is not { LacksState: true };

    /// <summary>How often a leader became known.</summary>
    public long Elections { get; private init; }

    /// <summary>How often a leader became known that was another one than before.</summary>
    public long LeaderChanges { get; private init; }

    /// <summary>How often this node has come online.</summary>
    public long Arrivals { get; private init; }

    /// <summary>How often the committed index has moved.</summary>
    public long CommittedMoves { get; private init; }

    /// <summary>How often it has moved backwards.</summary>
    public long CommittedReverts { get; private init; }

    /// <summary>How often the log's end has moved.</summary>
    public long LogMoves { get; private init; }

    /// <summary>How often it has moved backwards.</summary>
    public long LogReverts { get; private init; }

    /// <summary>The status after this one, with its counters; the same object if nothing has changed, as in most turns.</summary>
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
