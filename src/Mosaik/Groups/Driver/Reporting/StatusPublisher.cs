using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Publishes a group's status, rollbacks and metrics, and cancels the leadership token when this node steps down.</summary>
/// <remarks>The group's event loop calls this class.</remarks>
internal sealed class StatusPublisher(GroupContext context, LogGauge? logGauge)
{
    private readonly TaskSet _tasks = new(context.Scheduler);
    private CancellationTokenSource? _leadership; // has no timer, so it needs no disposal
    private (int Voters, int NonVoters) _memberCounts;
    private bool _hasQuorumWithoutDisks;

    public ObservedValue<GroupStatus> Status { get; } = new(
        new GroupStatus(new RaftStatus
        {
            IsVoter = !context.RequiresQuorum, // with a quorum, the node must first be in the voter set
            IsAuthorized = context.Options.Tickets.Count == 0, // required credentials (tickets) have not been checked yet
            Voters = [],
        }),
        context.Scheduler)
    {
        Clock = context.TimeProvider,
    };

    /// <summary>Publishes divergences: rollbacks of committed entries that conflict with the leader's log.</summary>
    public DivergenceHub<RaftDivergence> Divergences { get; } = new(context.Scheduler);

    /// <summary>Canceled when this node loses leadership. It is already canceled if the node is not the leader.</summary>
    public CancellationToken LeadershipToken => Volatile.Read(ref _leadership)?.Token ?? new CancellationToken(canceled: true);

    /// <summary>Publishes rollbacks. Observers must see them before the commits that followed.</summary>
    public void Publish(IReadOnlyList<RaftDivergence> divergences)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        foreach (var divergence in divergences)
        {
            // In a quorum-based group, a rollback to zero means that the whole log was replaced, for example by a restored backup. That
            // case is logged separately and is not reported as a fault.
            var isReplaced = context.RequiresQuorum && divergence.To == LogCursor.Zero;
            // IsRebuilt means that the state machine was rebuilt without the rolled-back entries.
            if (!divergence.IsRebuilt)
                GroupsLog.MachineNotRebuildable(context.Logger, context.GroupId, divergence.From, divergence.To, divergence.Leader);
            else if (!isReplaced)
                GroupsLog.Diverged(context.Logger, context.GroupId, divergence.From, divergence.To, divergence.Leader);
            context.Metrics.RecordRollback();
            if (!isReplaced)
                context.Statistics.OnRollback(divergence);
            var before = Status.Current;
            Status.Publish(before.WithCoreStatus(before.Core with { Committed = divergence.To, IsOnline = false }));
            Divergences.Post(divergence);
        }
    }

    /// <summary>Publishes the status at the end of an iteration of the group's event loop.</summary>
    public void Publish(in RaftStatus current, int bondCount)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        RecordMemberCounts(current.VotingMemberCount, bondCount);
        var before = Status.Current;
        var after = before.WithCoreStatus(current);
        if (ReferenceEquals(after, before))
            return;
        if (after.IsLeader != before.IsLeader)
            ChangeLeadership(after.IsLeader);
        if (after.Committed != before.Committed)
            context.Metrics.RecordCommitIndex(after.Committed.Index);
        if (after.LogPosition != before.LogPosition)
            logGauge?.OnLogChanged(); // reports the size of an in-memory log
        if (!ReferenceEquals(current.VoterRecords, before.Core.VoterRecords) || current.TargetVoterCount != before.Core.TargetVoterCount)
            WarnIfQuorumIsDiskless(current);
        context.Statistics.OnStatusChanged(before, after);
        Status.Publish(after);
    }

    public void Terminate(Exception error)
    {
        var last = Status.Current;
        if (last.IsLeader)
            ChangeLeadership(isLeader: false);
        if (error.InnerException is { } cause) // null after a graceful shutdown
            context.Statistics.OnFailed(cause);
        Status.Publish(last.WithCoreStatus(last.Core with
        {
            State = RaftState.Terminated,
            Leader = null,
            IsLeader = false,
            IsOnline = false,
            IsVoterSetComplete = false,
        }));
        Status.Fail(error);
        Divergences.Complete();
    }

    /// <summary>Waits for the application's cancellation callbacks.</summary>
    public ValueTask WhenStoppedAsync() => _tasks.WhenEmptyAsync();

    private void RecordMemberCounts(int voters, int bondCount)
    {
        var nonVoters = voters == 0 ? 0 : Math.Max(0, bondCount + 1 - voters);
        if ((voters, nonVoters) == _memberCounts)
            return;
        _memberCounts = (voters, nonVoters);
        context.Metrics.RecordMemberCounts(voters, nonVoters);
    }

    // Warns if a majority of the voters has no data directory. Only nodes that have a data directory warn, because their configuration
    // shows that durability is expected. The check is skipped while the voter set is changing.
    private void WarnIfQuorumIsDiskless(in RaftStatus status)
    {
        var voters = status.VoterRecords;
        if (voters.Count != status.TargetVoterCount)
            return;
        var disklessCount = voters.Count(static voter => voter.HasDisk == false);
        var isAtRisk = disklessCount > voters.Count / 2 && voters.Any(voter => voter.HasDisk == true && voter.Member.PeerId == context.LocalId);
        if (isAtRisk && !_hasQuorumWithoutDisks)
            GroupsLog.QuorumWithoutDisks(context.Logger, context.GroupId, disklessCount, voters.Count);
        _hasQuorumWithoutDisks = isAtRisk;
    }

    private void ChangeLeadership(bool isLeader)
    {
        if (isLeader)
        {
            Volatile.Write(ref _leadership, new CancellationTokenSource());
        }
        else if (Interlocked.Exchange(ref _leadership, null) is { } source)
        {
            // Cancellation callbacks are user code, so they must not run on the loop.
            _tasks.Start(() => CancelAsync(source));
        }
    }

    private async Task CancelAsync(CancellationTokenSource source)
    {
        try
        {
            await NodeWork.CancelForApplicationAsync(source).ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            GroupsLog.LeadershipCallbackFailed(context.Logger, error, context.GroupId);
        }
    }
}
