using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>Executes what the merges of a collection ask for, and tells what has come of them.</summary>
/// <remarks>A <see cref="Merge"/> belongs to the group's loop, and is asked there.</remarks>
internal sealed class Merger(CollectionInstance instance, GroupsContext context, ILogger logger) : IMergeWatch
{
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
            if (!await new Submitter(merge, instance, context).RunAsync(instance.Group.Loop, context).ConfigureAwait(false))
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

    private sealed class Submitter(Merge merge, CollectionInstance instance, GroupsContext context) : BatchSubmitter
    {
        protected override bool IsFinished => merge.IsOver;

        private int Rank => instance.Group.Bonds.Count(bond => bond.PeerId.CompareTo(context.LocalId) < 0);

        protected override Task<BatchOutcome> TrySubmit() =>
            instance.Group.IsOnline && merge.Next(context.Now, Rank) is { Count: > 0 } commands ? ExecuteAsync(commands) : NotSubmitted;

        protected override void OnEnded(BatchOutcome outcome)
        {
            if (outcome == BatchOutcome.TooLarge)
                merge.GiveUp();
            else if (outcome != BatchOutcome.NotSubmitted)
                merge.OnCallEnded(outcome == BatchOutcome.Executed);
        }

        private async Task<BatchOutcome> ExecuteAsync(IEnumerable<byte[]> commands)
        {
            try
            {
                await instance.Group.ExecuteManyAsync(commands).ConfigureAwait(false);
                return BatchOutcome.Executed;
            }
            catch (Exception e) when (e is MosaikException or ObjectDisposedException)
            {
                return e is DatumTooLargeException or GroupOfflineException { Reason: OfflineReason.TooLarge } ? BatchOutcome.TooLarge : BatchOutcome.Failed;
            }
        }
    }
}
