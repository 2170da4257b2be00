using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// Lets a leaving member save a snapshot, so that its next start replays no long log. The journal decides whether that is worthwhile. The
// member has already handed over its leadership, but stays connected and keeps voting.
internal sealed partial class GroupDriver
{
    private volatile bool _needsFinalSnapshot;
    private Completion? _finalSnapshotEnd;

    /// <summary>Whether a graceful stop would have waited for a snapshot at the end of the last step. Thread-safe.</summary>
    public bool NeedsFinalSnapshot => _needsFinalSnapshot;

    // An application's Save can block the loop, and no timeout could interrupt it.
    private bool AllowsEarlySnapshots => IsBuiltInMachine && QuotaPort.HasRoomForSnapshots && BackupPort is not { IsFailing: true };

    /// <summary>Waits for the final snapshot, at most until a deadline on the node's clock.</summary>
    private async Task SaveFinalSnapshotAsync(TimeSpan deadlineAt)
    {
        var timeout = deadlineAt - _context.Now;
        if (!_needsFinalSnapshot || timeout <= TimeSpan.Zero)
            return;
        GroupsLog.SavesFinalSnapshot(_context.Logger, GroupId, timeout);
        using var deadline = new Deadline(_context.TimeProvider, timeout, "Saving a snapshot", cancellationToken: _context.NodeContext.Termination);
        var end = new Completion(_context.Scheduler);
        var request = _loop.RunAsync(() =>
        {
            _finalSnapshotEnd = end;
            Journal?.RequestFinalSnapshot();
            BackupPort?.SkipInterval(); // otherwise a slow store would lose the time that the snapshot takes
        }).AsTask();
        try
        {
            if (await request.WaitAsync(deadline.Token).ConfigureAwait(false))
                await end.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            GroupsLog.FinalSnapshotAbandoned(_context.Logger, GroupId);
        }
    }

    private void UpdateFinalSnapshot()
    {
        _needsFinalSnapshot = Journal is { ShouldDelayStop: true };
        BackupPort?.HasEarlySnapshots = IsBuiltInMachine && Journal is { IsLargeAndDurable: true };

        // A leader that could be replaced does not wait. Its transfer has failed, and the others elect a successor only when it has left.
        if (_finalSnapshotEnd is { } end && (!_needsFinalSnapshot || _core.HasSuccessor))
            end.TrySetResult();
    }
}
