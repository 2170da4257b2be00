using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>Executes what the merges of a collection ask for, and tells what has come of them.</summary>
/// <remarks>A <see cref="Merge"/> belongs to the group's loop, and is asked there.</remarks>
internal sealed class Merger(CollectionInstance instance, GroupsContext context, ILogger logger) : IMergeWatch
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private readonly DivergenceHub<MergeReport> _reports = new(context.Scheduler);
    private readonly TaskSet _tasks = new(context.Scheduler);
    private int _running;

    /// <summary>Whether changes of a history that has ended here are still to be written.</summary>
    public bool IsMerging => Volatile.Read(ref _running) > 0;

    /// <summary>The group is there.</summary>
    public void Start() => _tasks.Start(WatchGroupAsync);

    /// <summary>Waits for its tasks, which end with the group.</summary>
    public ValueTask WhenEndedAsync() => _tasks.WhenEmptyAsync();

    /// <summary>The merges that end from now on.</summary>
    /// <param name="make">Gives one its types; gets how many were missed before it.</param>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    public IAsyncEnumerable<T> ReportsAsync<T>(Func<MergeReport, long, T> make, CancellationToken cancellationToken) =>
        ReadAsync(_reports.Subscribe(), make, cancellationToken);

    /// <inheritdoc/>
    public void Began(Merge merge)
    {
        Interlocked.Increment(ref _running);
        _tasks.Start(() => RunAsync(merge));
    }

    private async IAsyncEnumerable<T> ReadAsync<T>(
        DivergenceHub<MergeReport>.Reader reader, Func<MergeReport, long, T> make,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        try
        {
            while (await reader.NextAsync(cancellationToken).ConfigureAwait(false) is var (report, missed))
                yield return make(report, missed);
        }
        finally
        {
            _reports.Unsubscribe(reader);
        }
    }

    private async Task WatchGroupAsync()
    {
        var group = instance.Group;
        try
        {
            await group.When.Online().WaitAsync().ConfigureAwait(false);
            if (group.Bonds.Count == 0 && group.Options.Safety.Digest is null)
                CollectionsLog.BeganAlone(logger, instance.StoreId);
            await GroupCondition.On(group.When.Status, static _ => false).WaitAsync().ConfigureAwait(false);
        }
        catch (MosaikException end)
        {
            // However the group ends: those who wait for it are told why.
            _reports.End(end);
        }
    }

    private async Task RunAsync(Merge merge)
    {
        try
        {
            if (!await TryFinishAsync(merge).ConfigureAwait(false))
            {
                if (merge is { HasWork: true, IsOver: false })
                    CollectionsLog.LeftWhileMerging(logger, instance.StoreId);
            }
            else if (merge is { IsOvertaken: false, Report: { IsWorthTelling: true } report })
            {
                CollectionsLog.Merged(logger, instance.StoreId, report.Merged, report.ContestedCount);
                if (!report.IsComplete)
                    CollectionsLog.MergedInPart(logger, instance.StoreId);
                instance.Metrics.Merged(report.Merged, report.ContestedCount);
                _reports.Post(report);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _running);
        }
    }

    /// <summary>False when the group has ended first.</summary>
    private async Task<bool> TryFinishAsync(Merge merge)
    {
        var pause = new Signal(context.Scheduler, context.TimeProvider);
        var (isOver, outcome) = (false, default(CallOutcome?));
        Task<CallOutcome>? call = null;
        while (await instance.Group.Loop.AskAsync(Step).ConfigureAwait(false))
        {
            if (isOver)
                return true;
            outcome = call is null ? null : await call.ConfigureAwait(false);
            if (outcome != CallOutcome.Executed)
                await pause.WaitAsync(Pause).ConfigureAwait(false);
        }

        return false;

        bool Step()
        {
            if (outcome == CallOutcome.Impossible)
                merge.GiveUp();
            else if (outcome is not null)
                merge.OnCallEnded(outcome == CallOutcome.Executed);
            (isOver, call) = (merge.IsOver, null);
            if (!isOver && instance.Group.IsOnline && merge.Next(context.Now, Rank()) is { Count: > 0 } commands)
                call = ExecuteAsync(commands);
            return true;
        }
    }

    /// <summary>Submits before it returns.</summary>
    private async Task<CallOutcome> ExecuteAsync(IEnumerable<byte[]> commands)
    {
        try
        {
            await instance.Group.ExecuteManyAsync(commands).ConfigureAwait(false);
            return CallOutcome.Executed;
        }
        catch (Exception e) when (e is DatumTooLargeException or GroupOfflineException { Reason: OfflineReason.TooLarge })
        {
            return CallOutcome.Impossible;
        }
        catch (Exception e) when (e is MosaikException or ObjectDisposedException)
        {
            return CallOutcome.Failed; // offline, or ended: the next step finds out which
        }
    }

    private int Rank() => instance.Group.Bonds.Count(bond => bond.PeerId.CompareTo(context.LocalId) < 0);

    private enum CallOutcome
    {
        Executed,
        Failed,
        Impossible,
    }
}
