using Mosaik.Groups.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver;

/// <summary>Guards the <see cref="SchedulerCore"/> and performs its effects. It has no loop, because a function runs on its caller's thread.</summary>
internal sealed class TransactionScheduler(TableDriver driver, GroupsContext context, bool isDatabase)
{
    private static readonly TimeSpan MarkerTimeout = TimeSpan.FromSeconds(1); // the other nodes have skipped this node by then

    private readonly Lock _lock = new();
    private readonly SchedulerCore _core = new(driver.SessionId, isDatabase);

    public bool DefersTransactions => _core.DefersTransactions;

    /// <summary>Locks the core until the scope is disposed.</summary>
    public Scope Enter(out SchedulerCore core)
    {
        _lock.Enter();
        core = _core;
        return new(this);
    }

    /// <summary>Gives up the node's place in the turns, so that the other nodes need not wait for its turn to expire.</summary>
    public async Task StopAsync()
    {
        TimeSpan? limit;
        using (Enter(out var core))
            limit = core.Stop(driver.Writer.LastCommitLatency, context.Now);
        if (limit is null || !driver.Writer.Group.IsOnline)
            return;
        using var timeoutSource = new CancellationTokenSource(limit.Value, context.TimeProvider);
        await SendMarkerAsync(TurnMarker.Leave, timeoutSource.Token).ConfigureAwait(false);
    }

    private void Exit()
    {
        var (marker, resumesWrites) = (_core.Marker, _core.ResumesWrites);
        try
        {
            _core.Woken.ForEach(static transaction => ((TransactionRunner.Call)transaction).Signal?.Set());
        }
        finally
        {
            _core.Woken.Clear();
            (_core.Marker, _core.ResumesWrites) = (TurnMarker.None, false);
            _lock.Exit();
        }

        if (resumesWrites)
            driver.Writer.Wake();
        if (marker != TurnMarker.None)
            _ = SendMarkerAsync(marker, CancellationToken.None);
    }

    private async Task SendMarkerAsync(TurnMarker marker, CancellationToken cancellationToken)
    {
        // A lost marker only delays transactions, which report an outage themselves.
        Task write = driver.Writer.SubmitAsync(RetryTally.Encode(marker), chain: null, MarkerTimeout, CancellationToken.None, cancellationToken).AsTask();
        await write.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using (Enter(out var core))
            core.OnMarkerSent(write.IsCompletedSuccessfully);
    }

    internal readonly ref struct Scope(TransactionScheduler scheduler)
    {
        public void Dispose() => scheduler.Exit();
    }
}
