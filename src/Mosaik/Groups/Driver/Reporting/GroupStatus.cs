using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>An immutable view of a group's leader, commit index, voters and event counters, which any thread can read.</summary>
/// <remarks>
/// <para>The counters let a waiter notice an event even if the status has already changed back when the waiter runs.</para>
/// <para>An elected leader appears as a candidate here until it has applied the entries of earlier terms, so that nothing acts on its old
/// state. <see cref="Core"/> shows the Raft role.</para>
/// </remarks>
/// <param name="Core">The status of the Raft core. It is compared by value to detect changes.</param>
internal sealed record GroupStatus(RaftStatus Core)
{
    public PeerId? Leader => GetLeader(Core);

    public bool IsLeader => Core is { IsLeader: true, IsTakingOver: false } && Core.History?.ActiveHold is null;

    public bool IsOnline => IsServing(Core);

    public bool IsAuthorized => Core.IsAuthorized;

    public bool IsVoterSetComplete => Core.IsVoterSetComplete && !Core.IsTakingOver;

    public LogCursor Committed => Core.Committed;

    public LogCursor LogPosition => Core.LastLogEntry;

    public bool IsVoter => Core.IsVoter;

    public IReadOnlyList<GroupMember> Voters => Core.Voters;

    /// <summary>Why this node currently takes no part in the group, or null if it does.</summary>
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
    /// Whether the member has finished joining at least once: it was online, and was either a voter or not needed as one. Reset when the
    /// member discards its state.
    /// </summary>
    public bool HasSettled { get; private init; }

    /// <summary>Whether the state machine contains the group's data. The data may be stale.</summary>
    public bool HasState => OnlineTransitionCount > 0 && Suspension is not { LacksState: true };

    /// <summary>The number of times that a leader became known.</summary>
    public long ElectionCount { get; private init; }

    /// <summary>The number of times that the new leader differed from the previous one.</summary>
    public long LeaderChangeCount { get; private init; }

    public long OnlineTransitionCount { get; private init; }

    public long CommitChangeCount { get; private init; }

    public long CommitRollbackCount { get; private init; }

    public long LogChangeCount { get; private init; }

    public long LogRollbackCount { get; private init; }

    /// <summary>Returns the next status with updated counters, or this instance if nothing has changed.</summary>
    public GroupStatus WithCoreStatus(in RaftStatus current)
    {
        if (current == Core)
            return this;
        var leader = GetLeader(current);
        var isElected = leader is not null && leader != Leader;
        return new GroupStatus(current)
        {
            LastLeader = leader ?? LastLeader,
            HasSettled = (HasSettled && current.Suspension is not { LacksState: true }) || current.IsSettled,
            ElectionCount = ElectionCount + (isElected ? 1 : 0),
            LeaderChangeCount = LeaderChangeCount + (isElected && leader != LastLeader ? 1 : 0),
            OnlineTransitionCount = OnlineTransitionCount + (IsServing(current) && !IsOnline ? 1 : 0),
            CommitChangeCount = CommitChangeCount + (current.Committed.Index != Committed.Index ? 1 : 0),
            CommitRollbackCount = CommitRollbackCount + (current.Committed.Index < Committed.Index ? 1 : 0),
            LogChangeCount = LogChangeCount + (current.LastLogEntry != LogPosition ? 1 : 0),
            LogRollbackCount = LogRollbackCount + (current.LastLogEntry.Index < LogPosition.Index ? 1 : 0),
        };
    }

    private static PeerId? GetLeader(in RaftStatus status) => status.IsTakingOver || status.History?.ActiveHold is not null ? null : status.Leader;

    private static bool IsServing(in RaftStatus status) => status is { IsOnline: true, IsTakingOver: false };
}
