using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

// Leaving and failing.
internal sealed partial class GroupDriver
{
    private static readonly TimeSpan DepartureTime = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan HandOverTime = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan StepDownTime = TimeSpan.FromSeconds(1);

    /// <summary>Leaves; the group's id has been withdrawn before. Waits again if it is called again.</summary>
    /// <param name="isGraceful">Whether to say goodbye.</param>
    public Task StopAsync(bool isGraceful)
    {
        var leaving = _ending.Begin(() => LeaveAsync(isGraceful));
        _loop.Wake(); // it may be waiting for a disk that hangs
        return leaving;
    }

    /// <summary>Gives the lead away, and stays. Whether this node is without it afterwards.</summary>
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
        Calls.Close(outcome => Terminated(null, outcome));
        if (isGraceful)
        {
            await HandOverAsync().ConfigureAwait(false);
            using var deadline = new Deadline(_context.TimeProvider, DepartureTime, "Leaving a group");
            Task? departed = null;
            if (await _loop.AskAsync(() => (departed = _bonds.DepartAsync(deadline.Token)) is not null).ConfigureAwait(false))
                await departed!.ConfigureAwait(false); // set by what was asked
        }

        // The loop goes on until the last bond has reported its end.
        await _loop.PostAsync(_bonds.Close).ConfigureAwait(false);
        await _bonds.WhenEndedAsync().ConfigureAwait(false);
        _ending.StopLoop();
        _loop.Wake();
        await _running.ConfigureAwait(false);
        await _bonds.WhenEndedAsync().ConfigureAwait(false);
        await _teller.WhenEndedAsync().ConfigureAwait(false);
    }

    /// <summary>Waits until another member leads, if this one does: the successor may need its vote.</summary>
    private Task HandOverAsync() => HandOverAsync(HandOverTime);

    private async Task HandOverAsync(TimeSpan patience)
    {
        if (!await _loop.AskAsync(() => _core.HandOver(_context.Now, _batches.Filling)).ConfigureAwait(false))
            return;
        using var deadline = new Deadline(_context.TimeProvider, patience, "Handing over a group");
        try
        {
            await Status.WaitAsync(static s => s is { IsLeader: false, Leader: not null }, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // Nobody took over in time, or the group has ended: the others elect a leader when they miss this one.
        }
    }

    /// <summary>The loop's last act.</summary>
    private void End(Exception? cause)
    {
        _loop.Enter();
        try
        {
            Calls.Close(outcome => Terminated(cause, outcome));
            _loop.Close();
            _bonds.Close();

            // A machine may fail while it is built up again: what was taken back before is told all the same.
            _teller.Tell(_batches.Filling.Divergences);
        }
        finally
        {
            EndWaits(cause);
        }
    }

    /// <summary>Nobody goes on waiting for a group that has ended.</summary>
    private void EndWaits(Exception? cause)
    {
        var error = Terminated(cause);
        _batches.Filling.Clear();
        _calls.Fail(outcome => Terminated(cause, outcome));
        _context.ApplyWatch.Dispose();
        Traces.End();
        _teller.End(error);
        _bonds.End(error);
        _context.Metrics.Left();
        GroupsLog.GroupLeft(_context.Logger, GroupId);
        _ending.Complete(cause is null ? null : error);
        _loop.Leave();
        if (cause is not null)
            _failed(this);
    }

    private GroupTerminatedException Terminated(Exception? cause, OfflineOutcome? outcome = null) =>
        new(GroupId, cause is null ? "it was left, or the node stops." : cause.Message, cause, outcome);
}
