using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// Shutdown: leaving the group, and stopping after a failure.
internal sealed partial class GroupDriver
{
    private static readonly TimeSpan DepartureTime = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan HandOverTime = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan DrainTime = TimeSpan.FromMilliseconds(500);

    // The last part of the vote handover timeout, during which the leader shrinks the voter set if there is no standby.
    private static readonly TimeSpan UrgentTime = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan StepDownTime = TimeSpan.FromSeconds(1);

    /// <summary>Leaves the group, whose id must already be withdrawn. A second call waits for the first.</summary>
    /// <param name="isGraceful">Whether to hand over the vote and leadership, and to send a leave notification.</param>
    public Task StopAsync(bool isGraceful)
    {
        var leaving = _ending.Begin(() => LeaveAsync(isGraceful));
        _loop.Wake(); // the loop may be waiting for a hung disk
        return leaving;
    }

    /// <summary>
    /// The first step of a graceful leave: refuses new calls, completes those in flight, and waits until the group can do without this member's
    /// vote. A second call waits for the first.
    /// </summary>
    /// <param name="patience">The maximum time to wait for a standby voter.</param>
    public Task HandOverVoteAsync(TimeSpan patience) => _ending.BeginVoteHandover(() => DrainAndWaitAsync(patience));

    /// <summary>Transfers leadership and stays in the group. Returns whether this node is not the leader afterwards.</summary>
    public async Task<bool> StepDownAsync()
    {
        await HandOverAsync(StepDownTime).ConfigureAwait(false);
        return !await _loop.AskAsync(() =>
        {
            _core.KeepLead();
            return _core.Status.IsLeader;
        }).ConfigureAwait(false);
    }

    private async Task LeaveAsync(bool isGraceful)
    {
        if (isGraceful)
            await HandOverVoteAsync(_context.Node.VoteHandoverTime).ConfigureAwait(false);
        Calls.Close(outcome => Terminated(null, outcome));
        if (isGraceful)
        {
            await HandOverAsync().ConfigureAwait(false);
            using var deadline = new Deadline(_context.TimeProvider, DepartureTime, "Leaving a group");
            Task? departed = null;
            if (await _loop.AskAsync(() => (departed = _bonds.DepartAsync(deadline.Token)) is not null).ConfigureAwait(false))
                await departed!.ConfigureAwait(false); // the function above has set it
        }

        // The loop keeps running until the last bond has reported that it is closed.
        await _loop.PostAsync(_bonds.Close).ConfigureAwait(false);
        await _bonds.WhenEndedAsync().ConfigureAwait(false);
        _ending.StopLoop();
        _loop.Wake();
        await _running.ConfigureAwait(false);
        await _bonds.WhenEndedAsync().ConfigureAwait(false);
        await _publisher.WhenEndedAsync().ConfigureAwait(false);
    }

    private async Task DrainAndWaitAsync(TimeSpan patience)
    {
        if (_context.Options.QuorumHoldTime < patience)
            patience = _context.Options.QuorumHoldTime.Value;
        using var deadline = new Deadline(_context.TimeProvider, patience, "Replacing a voter", null, null, _context.Node.Termination);
        using var patient = new Deadline(
            _context.TimeProvider, patience - TimeMath.Min(patience / 4, UrgentTime), "Waiting for a standby", null, null, deadline.Token);
        Calls.Seal(outcome => Terminated(null, outcome));
        if (!await TryDrainAsync(deadline.Token).ConfigureAwait(false))
            return;
        try
        {
            await _loop.PostAsync(() => _core.BeginLeaving(_context.Now, _batches.Filling)).ConfigureAwait(false);
            await WaitForReleaseAsync(patient.Token, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            if (error is OperationCanceledException && _context.CountsVoters && Status.Current.IsVoter && !_context.Node.Termination.IsCancellationRequested)
                GroupsLog.VoteNotHandedOver(_context.Logger, GroupId, patience);
            await _loop.PostAsync(() => _core.FinishLeaving(_context.Now, _batches.Filling)).ConfigureAwait(false);
        }
    }

    private async Task WaitForReleaseAsync(CancellationToken urgent, CancellationToken expired)
    {
        try
        {
            await Status.WaitAsync(static s => s.Core.Departure == DeparturePhase.Final, urgent).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!expired.IsCancellationRequested)
        {
            await _loop.PostAsync(() => _core.UrgeLeaving(_context.Now, _batches.Filling)).ConfigureAwait(false);
            await Status.WaitAsync(static s => s.Core.Departure == DeparturePhase.Final, expired).ConfigureAwait(false);
        }
    }

    /// <summary>Waits briefly for the calls in flight. Returns false if the loop has stopped or the state machine blocks it.</summary>
    private async Task<bool> TryDrainAsync(CancellationToken cancellationToken)
    {
        Completion? drained = null;
        try
        {
            using (var asking = new Deadline(_context.TimeProvider, _context.Node.VoteHandoverTime, "Reaching a group", null, null, cancellationToken))
                await _loop.AskAsync(() => (drained = _calls.Drain()) is not null).AsTask().WaitAsync(asking.Token).ConfigureAwait(false);
            using var deadline = new Deadline(_context.TimeProvider, DrainTime, "Draining calls", null, null, cancellationToken);
            if (drained is not null)
                await drained.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // Calls that are still in flight may complete until the group stops, and fail otherwise.
        }

        return drained is not null;
    }

    /// <summary>
    /// Transfers leadership if this node is the leader. It then waits, because the successor may need this node's vote, which requires an
    /// fsync in Majority.
    /// </summary>
    private Task HandOverAsync() => HandOverAsync(_context.CountsVoters ? StepDownTime : HandOverTime);

    private async Task HandOverAsync(TimeSpan patience)
    {
        if (!await _loop.AskAsync(() => _core.HandOver(_context.Now, _batches.Filling)).ConfigureAwait(false))
            return;
        using var deadline = new Deadline(_context.TimeProvider, patience, "Transferring leadership");
        try
        {
            await Status.WaitAsync(static s => s is { IsLeader: false, Leader: not null } || s.Core.QuorumStatus.LacksQuorum, deadline.Token)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // No member took over in time, or the group has stopped. The others elect a leader when they detect that this one is gone.
        }
    }

    /// <summary>Closes the queues and the bonds after the loop's last step.</summary>
    private void End(Exception? cause)
    {
        _loop.Enter();
        try
        {
            Calls.Close(outcome => Terminated(cause, outcome));
            _loop.Close();
            _bonds.Close();

            // The state machine may have failed during a rebuild. The rollbacks before that failure are still published.
            _publisher.Tell(_batches.Filling.Divergences);
        }
        finally
        {
            EndWaits(cause);
        }
    }

    /// <summary>Completes everything that still waits for the stopped group.</summary>
    private void EndWaits(Exception? cause)
    {
        var error = Terminated(cause);
        _batches.Filling.Clear();
        _calls.Fail(outcome => Terminated(cause, outcome));
        _context.ApplyWatch.Dispose();
        Traces.End();
        _publisher.End(error);
        _bonds.End(error);
        _context.Metrics.Left();
        GroupsLog.GroupLeft(_context.Logger, GroupId);
        _ending.Complete(cause is null ? null : error);
        _loop.Leave();
        if (cause is not null)
            _failed(this);
    }

    private GroupTerminatedException Terminated(Exception? cause, OfflineOutcome? outcome = null) =>
        new(GroupId, cause is null ? "the node left the group or is shutting down." : cause.Message, cause, outcome);
}
