using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>An immutable view of a group's leader, commit index, voters and event counters, which any thread can read.</summary>
/// <param name="Core">The status of the Raft core. It is compared by value to detect changes.</param>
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

    /// <summary>
    /// Whether the member has finished joining (<see cref="RaftStatus.IsSettled"/>) at least once. Reset when the member discards its
    /// state.
    /// </summary>
    public bool HasSettled { get; private init; }

    /// <summary>Whether the state machine contains the group's data. The data may be stale.</summary>
    public bool HasState => TimesOnline > 0 && Suspension is not { LacksState: true };

    /// <summary>The number of times that a leader became known.</summary>
    public long Elections { get; private init; }

    /// <summary>The number of times that the new leader differed from the previous one.</summary>
    public long LeaderChanges { get; private init; }

    public long TimesOnline { get; private init; }

    public long CommitChanges { get; private init; }

    public long CommittedReverts { get; private init; }

    public long LogChanges { get; private init; }

    public long LogReverts { get; private init; }

    /// <summary>Returns the next status with updated counters, or this instance if nothing has changed.</summary>
    public GroupStatus Next(in RaftStatus current)
    {
        if (current == Core)
            return this;
        var isElected = current.Leader is not null && current.Leader != Leader;
        return new GroupStatus(current)
        {
            LastLeader = current.Leader ?? LastLeader,
            HasSettled = (HasSettled && current.Suspension is not { LacksState: true }) || current.IsSettled,
            Elections = Elections + (isElected ? 1 : 0),
            LeaderChanges = LeaderChanges + (isElected && current.Leader != LastLeader ? 1 : 0),
            TimesOnline = TimesOnline + (current.IsOnline && !IsOnline ? 1 : 0),
            CommitChanges = CommitChanges + (current.Committed.Index != Committed.Index ? 1 : 0),
            CommittedReverts = CommittedReverts + (current.Committed.Index < Committed.Index ? 1 : 0),
            LogChanges = LogChanges + (current.Log != Log ? 1 : 0),
            LogReverts = LogReverts + (current.Log.Index < Log.Index ? 1 : 0),
        };
    }
}
