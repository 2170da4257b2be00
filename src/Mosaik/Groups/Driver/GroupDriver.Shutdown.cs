using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// Leaves the group, or stops it after a failure. A graceful leave has four phases, each with a timeout:
// 1. Drain: reject new calls, and let the calls in flight complete.
// 2. Hand over the vote: wait until a standby (a member that could vote, but is not in the voter set) has replaced this voter.
//    If the whole node stops and has a QuorumHoldTime, a voter that the quorum needs stays beyond this phase's timeout.
// 3. Transfer leadership. A member with a large state and a long log then saves a snapshot.
// 4. Depart: notify the other members, and close the bonds (connections) to them.
// The group's event loop then stops. Last, Terminate completes all remaining waits with an exception. Terminate also runs after a failure.
internal sealed partial class GroupDriver
{
    private static readonly TimeSpan DepartureTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan AvailableModeTransferTimeout = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMilliseconds(500);

    // During this final part of the vote handover's timeout, the leader shrinks the voter set if no standby is available.
    private static readonly TimeSpan UrgentHandoverPeriod = TimeSpan.FromSeconds(3);

    // A voter learns that the quorum needs it only when the bond to a crashed voter has timed out.
    private static readonly TimeSpan MinTimeoutBeforeHold = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan StepDownTimeout = TimeSpan.FromSeconds(1), StepDownRetryDelay = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Leaves the group. The group id must already have been removed from the local peer entry. Later calls wait for the same operation.
    /// </summary>
    /// <param name="isGraceful">Whether to hand over the vote and leadership, and to send a leave notification.</param>
    public Task StopAsync(bool isGraceful)
    {
        var leaveTask = _shutdown.BeginLeaving(() => LeaveUnlessBlockedAsync(isGraceful));
        _loop.Wake(); // the loop may be waiting for a hung disk
        return leaveTask;
    }

    /// <summary>Drains the calls and hands over the vote (phases 1 and 2). Later calls wait for the same operation.</summary>
    /// <param name="timeout">The maximum time to wait for a standby voter.</param>
    /// <param name="holdTime">The maximum time to stay while the quorum needs this vote, or null for no longer than the timeout.</param>
    public Task HandOverVoteAsync(TimeSpan timeout, TimeSpan? holdTime = null)
    {
        BackupPort?.IsStopping = true; // all replicas may be stopping, so the backup cannot be left to the next leader
        return _shutdown.BeginVoteHandover(() => DrainAndHandOverVoteAsync(timeout, holdTime));
    }

    /// <summary>Transfers leadership and stays in the group. Returns whether this node is not the leader afterwards.</summary>
    public Task<bool> StepDownAsync() => StepDownAsync(successor: null);

    /// <summary>Transfers leadership to <paramref name="successor"/>, or to any member if that is null or not eligible.</summary>
    public async Task<bool> StepDownAsync(PeerId? successor)
    {
        await TransferLeadershipAsync(StepDownTimeout, awaitsTakeover: _context.RequiresQuorum, successor).ConfigureAwait(false);
        return !await _loop.InvokeAsync(() =>
        {
            _core.CancelTransfer();
            return _core.Status.IsLeader;
        }).ConfigureAwait(false);
    }

    // Nothing can interrupt a state machine that blocks the loop. The group then finishes leaving when the state machine returns, and keeps
    // its directory until then, but nobody waits for that.
    private async Task LeaveUnlessBlockedAsync(bool isGraceful)
    {
        var blocked = new Completion(_context.Scheduler);
        _context.ApplyWatchdog.NotifyWhenBlocked(() => blocked.TrySetResult());
        var leaveTask = LeaveAsync(isGraceful);
        if (await Task.WhenAny(leaveTask, blocked.WaitAsync().AsTask()).ConfigureAwait(false) == leaveTask)
        {
            await leaveTask.ConfigureAwait(false);
            return;
        }

        GroupsLog.LeaveAbandoned(_context.Logger, GroupId);
        CallQueue.Close(outcome => CreateTerminatedException(cause: null, outcome));
    }

    private async Task LeaveAsync(bool isGraceful)
    {
        var startedAt = _context.Now;
        if (isGraceful)
            await HandOverVoteAsync(_context.NodeContext.VoteHandoverTimeout).ConfigureAwait(false);
        CallQueue.Close(outcome => CreateTerminatedException(cause: null, outcome));
        if (isGraceful)
        {
            await TransferLeadershipAsync().ConfigureAwait(false);
            var node = _context.NodeContext;
            await SaveFinalSnapshotAsync(node.FinalSnapshotDeadline ?? startedAt + node.VoteHandoverTimeout).ConfigureAwait(false);
            using var deadline = new Deadline(_context.TimeProvider, DepartureTimeout, "Leaving a group");
            var departureTask = Task.CompletedTask;
            await _loop.RunAsync(() => departureTask = _bonds.DepartAsync(deadline.Token)).ConfigureAwait(false);
            await departureTask.ConfigureAwait(false);
        }

        // The loop keeps running until every bond has reported that it is closed.
        await _loop.PostAsync(_bonds.Close).ConfigureAwait(false);
        await _bonds.WhenStoppedAsync().ConfigureAwait(false);
        if (_hasBacklog) // other members may have acknowledged these commands, so the backup needs them too
            await _loop.RunAsync(() => _core.FinishBacklog(_context.Now, _effects.Current)).ConfigureAwait(false);
        if (isGraceful && BackupPort is { } backup)
            await backup.FlushAsync().ConfigureAwait(false);
        _shutdown.StopLoop();
        _loop.Wake();
        await _runTask.ConfigureAwait(false);
        await _bonds.WhenStoppedAsync().ConfigureAwait(false); // again, for any task that the loop has started since the first wait
        await _publisher.WhenStoppedAsync().ConfigureAwait(false);
    }

    private async Task DrainAndHandOverVoteAsync(TimeSpan timeout, TimeSpan? holdTime)
    {
        if (holdTime is not null)
            timeout = TimeMath.Max(timeout, MinTimeoutBeforeHold);

        // QuorumHoldTime limits how long a voter delays its shutdown so that the other members keep their quorum.
        if (_context.Options.QuorumHoldTime is { } groupHoldTime)
            holdTime = holdTime is null ? null : groupHoldTime;
        if ((_context.Options.QuorumHoldTime ?? holdTime) is { } maxTimeout)
            timeout = TimeMath.Min(maxTimeout, timeout);
        var startedAt = _context.Now;
        var nodeStopped = _context.NodeContext.Termination;
        var urgentPeriod = TimeMath.Min(timeout / 4, UrgentHandoverPeriod); // leaves most of a short timeout for finding a standby
        var standbyTimeout = timeout - urgentPeriod;
        using var deadline = new Deadline(_context.TimeProvider, timeout, "Replacing a voter", cancellationToken: nodeStopped);
        using var standbyDeadline = new Deadline(_context.TimeProvider, standbyTimeout, "Waiting for a standby", cancellationToken: deadline.Token);
        CallQueue.RejectNewCalls(outcome => CreateTerminatedException(cause: null, outcome));
        if (!await TryDrainAsync(deadline.Token).ConfigureAwait(false))
            return;
        try
        {
            await _loop.PostAsync(() => _core.BeginLeaving(_context.Now, _effects.Current, offersHold: holdTime is not null)).ConfigureAwait(false);

            // The hold time includes the urgent period, which follows the hold.
            var hasHeld = holdTime is { } limit && await TryHoldQuorumAsync(limit, startedAt - urgentPeriod, standbyDeadline.Token).ConfigureAwait(false);
            timeout = hasHeld ? TimeMath.Max(timeout, _context.Now - startedAt + urgentPeriod) : timeout;
            using var extendedDeadline = hasHeld
                ? new Deadline(_context.TimeProvider, startedAt + timeout - _context.Now, "Replacing a voter", cancellationToken: nodeStopped)
                : null;
            await WaitForVoteHandoverAsync(standbyDeadline.Token, (extendedDeadline ?? deadline).Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            var hasTimedOut = error is OperationCanceledException && !nodeStopped.IsCancellationRequested;
            if (hasTimedOut && _context.RequiresQuorum && Status.Current is { IsVoter: true, Core.HoldsQuorum: false })
                GroupsLog.VoteNotHandedOver(_context.Logger, GroupId, timeout);
            await _loop.PostAsync(() => _core.FinishLeaving(_context.Now, _effects.Current)).ConfigureAwait(false);
        }

        // Without the setting, this is also how a cluster stops whose replicas get their signals a moment apart.
        var level = _context.NodeContext.QuorumHoldTime is null ? LogLevel.Information : LogLevel.Warning;
        if (Status.Current.Core is not { IsLastOfQuorum: true } status)
            return;
        var missingVoters = VoterRecord.DescribeMissing(status.VoterRecords);
        GroupsLog.LeavesWithoutQuorum(_context.Logger, level, GroupId, missingVoters);
    }

    /// <summary>Stays while the quorum needs this vote. Returns false if the release or the standby timeout comes before that need.</summary>
    private async Task<bool> TryHoldQuorumAsync(TimeSpan holdTime, TimeSpan countedFrom, CancellationToken standbyTimeoutToken)
    {
        await TryWaitAsync(static s => s.Core.HoldsQuorum || s.Core.Departure == DeparturePhase.Final, standbyTimeoutToken).ConfigureAwait(false);
        if (Status.Current.Core is not { HoldsQuorum: true } status)
            return false;
        GroupsLog.HoldsQuorum(_context.Logger, GroupId, holdTime, VoterRecord.DescribeMissing(status.VoterRecords));
        var nodeStopped = _context.NodeContext.Termination;
        while (Status.Current.Core.HoldsQuorum && _context.Now - countedFrom < holdTime && !nodeStopped.IsCancellationRequested)
        {
            using var round = new Deadline(
                _context.TimeProvider, TimeMath.Min(holdTime - (_context.Now - countedFrom), StepDownRetryDelay), "Holding a quorum", cancellationToken: nodeStopped);
            if (Status.Current.IsLeader) // this node rejects calls, so it cannot do a leader's work, such as expiring rows
                await StepDownAsync().ConfigureAwait(false);
            await TryWaitAsync(static s => !s.Core.HoldsQuorum, round.Token).ConfigureAwait(false);
        }

        return true;
    }

    private async Task TryWaitAsync(Func<GroupStatus, bool> condition, CancellationToken timeoutToken)
    {
        try
        {
            await Status.WaitAsync(condition, timeoutToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The caller reads the status.
        }
    }

    /// <summary>Waits until the group no longer needs this node's vote, which the core reports as <see cref="DeparturePhase.Final"/>.</summary>
    private async Task WaitForVoteHandoverAsync(CancellationToken standbyTimeoutToken, CancellationToken handoverTimeoutToken)
    {
        try
        {
            await Status.WaitAsync(static s => s.Core.Departure == DeparturePhase.Final, standbyTimeoutToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!handoverTimeoutToken.IsCancellationRequested)
        {
            await _loop.PostAsync(() => _core.MarkLeavingUrgent(_context.Now, _effects.Current)).ConfigureAwait(false);
            await Status.WaitAsync(static s => s.Core.Departure == DeparturePhase.Final, handoverTimeoutToken).ConfigureAwait(false);
        }
    }

    /// <summary>Waits briefly for in-flight calls to complete. Returns false if the loop has stopped or is blocked by the state machine.</summary>
    private async Task<bool> TryDrainAsync(CancellationToken cancellationToken)
    {
        Completion? drainCompletion = null;
        try
        {
            var loopTimeout = _context.NodeContext.VoteHandoverTimeout;
            using (var loopDeadline = new Deadline(_context.TimeProvider, loopTimeout, "Reaching a group", cancellationToken: cancellationToken))
            {
                Completion? backlogEnd = null;
                var request = _loop.RunAsync(() =>
                {
                    drainCompletion = _calls.GetDrainCompletion();
                    backlogEnd = _core.HasBacklog ? _calls.GetBacklogCompletion() : null;
                }).AsTask();
                await request.WaitAsync(loopDeadline.Token).ConfigureAwait(false);
                if (backlogEnd is not null)
                    await backlogEnd.WaitAsync(loopDeadline.Token).ConfigureAwait(false);
            }

            using var deadline = new Deadline(_context.TimeProvider, DrainTimeout, "Draining calls", cancellationToken: cancellationToken);
            if (drainCompletion is not null)
                await drainCompletion.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The remaining calls can still complete before the group stops. Any call that is pending when the group stops will fail.
        }

        return drainCompletion is not null;
    }

    /// <summary>
    /// Transfers leadership if this node is the leader, and waits for the election because the successor may need this node's vote.
    /// Quorum-based groups wait longer, because a vote requires an fsync there.
    /// </summary>
    private Task TransferLeadershipAsync() => TransferLeadershipAsync(_context.RequiresQuorum ? StepDownTimeout : AvailableModeTransferTimeout);

    // With awaitsTakeover, this also waits for the successor's first commit, with which its application learns that it leads.
    private async Task TransferLeadershipAsync(TimeSpan timeout, bool awaitsTakeover = false, PeerId? successor = null)
    {
        if (!await _loop.InvokeAsync(() => _core.TransferLeadership(successor, _context.Now, _effects.Current)).ConfigureAwait(false))
            return;
        using var deadline = new Deadline(_context.TimeProvider, timeout, "Transferring leadership");
        try
        {
            bool HasSuccessor(GroupStatus s) => s is { IsLeader: false, Leader: not null } && (!awaitsTakeover || s.Committed.Term == s.Core.Term);
            await Status.WaitAsync(s => HasSuccessor(s) || s.Core.QuorumStatus.LacksQuorum, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // No member took over in time, or the group has stopped. The remaining members elect a leader when they detect that this node
            // has left.
        }
    }

    /// <summary>Closes the queues and the bonds after the loop's last iteration.</summary>
    private void Terminate(Exception? cause)
    {
        _ = _loop.Enter(); // the cleanup runs as one last iteration of the loop, which CompleteWaiters exits
        try
        {
            CallQueue.Close(outcome => CreateTerminatedException(cause, outcome));
            _loop.Close();
            _bonds.Close();

            // Publish pending rollback notifications, even if the state machine failed while it was being rebuilt after the rollback.
            _publisher.Publish(_effects.Current.Divergences);
        }
        finally
        {
            CompleteWaiters(cause);
        }
    }

    private void CompleteWaiters(Exception? cause)
    {
        var error = CreateTerminatedException(cause);
        _effects.Current.Clear();
        _calls.FailAll(outcome => CreateTerminatedException(cause, outcome));
        _finalSnapshotEnd?.TrySetResult();
        _context.ApplyWatchdog.Dispose();
        QuotaPort.Close();
        Traces.Flush();
        _publisher.Terminate(error);
        _context.ChangeFeed?.Fail(error);
        _bonds.Terminate(error);
        _context.Metrics.RecordLeft();
        GroupsLog.GroupLeft(_context.Logger, GroupId);
        _shutdown.Complete(cause is null ? null : error);
        _loop.Exit(); // entered by Terminate
        if (cause is not null)
            _onFailed(this);
    }

    private GroupTerminatedException CreateTerminatedException(Exception? cause, OfflineOutcome? outcome = null) =>
        new(GroupId, cause is null ? "the node left the group or is shutting down." : cause.Message, cause, outcome);
}
