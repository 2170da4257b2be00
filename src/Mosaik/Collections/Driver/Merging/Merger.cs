using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Merging;

/// <summary>
/// Runs a collection's merges. In Available mode, both sides of a network partition accept writes. When the partition heals, one side's log
/// is rolled back, and a merge reapplies that side's changes. This class submits a merge's commands to the group and publishes a report.
/// </summary>
/// <remarks>
/// The members of the losing side share these changes, so only one of them proposes the commands. If it stalls, the others take over in
/// peer id order. A <see cref="Merge"/> is accessed only on the group's event loop.
/// </remarks>
internal sealed class Merger(CollectionInstance instance, GroupsContext context, ILogger logger)
{
    private readonly TaskSet _tasks = new(context.Scheduler);
    private int _runningCount;

    /// <summary>Delivers the report of each merge to all subscribers.</summary>
    public DivergenceHub<MergeReport> Reports { get; } = new(context.Scheduler);

    public bool IsMerging => Volatile.Read(ref _runningCount) > 0;

    /// <summary>Call this after the group has been created.</summary>
    public void Start() => _tasks.Start(WatchGroupAsync);

    /// <summary>Waits for the background tasks, which stop with the group.</summary>
    public ValueTask WhenStoppedAsync() => _tasks.WhenEmptyAsync();

    public void StartMerge(Merge merge)
    {
        Interlocked.Increment(ref _runningCount);
        _tasks.Start(() => RunAsync(merge));
    }

    /// <summary>Logs if the collection comes online without other members, and ends the stream of reports when the group stops.</summary>
    private async Task WatchGroupAsync()
    {
        var group = instance.Group;
        try
        {
            await group.When.Online().WaitAsync().ConfigureAwait(false);
            var isAvailableMode = group.Options.Safety.Digest is null; // every other safety mode adds a digest to the group id
            if (isAvailableMode && group.Bonds.Count == 0) // a bond is a connection to another member
                CollectionsLog.BootstrappedAlone(logger, instance.StoreId);
            var neverMet = GroupCondition.Create(group.When.Status, static _ => false);
            await neverMet.WaitAsync().ConfigureAwait(false); // throws when the group stops
        }
        catch (MosaikException)
        {
            Reports.Complete();
        }
    }

    private async Task RunAsync(Merge merge)
    {
        try
        {
            var isCompleted = await new Submitter(merge, instance, context).RunAsync(instance.Group.Loop, context).ConfigureAwait(false);
            if (!isCompleted) // the group has stopped
            {
                if (merge is { HasPendingChanges: true, IsFinished: false })
                    CollectionsLog.ClosedWhileMerging(logger, instance.StoreId);
            }
            else if (merge.Report is { IsEmpty: false } report)
            {
                CollectionsLog.Merged(logger, instance.StoreId, report.MergedCount, report.ConflictCount);
                if (!report.IsComplete)
                    CollectionsLog.MergeIncomplete(logger, instance.StoreId);
                instance.Metrics.RecordMerge(report.MergedCount, report.ConflictCount);
                Reports.Post(report);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _runningCount);
        }
    }

    private sealed class Submitter(Merge merge, CollectionInstance instance, GroupsContext context) : BatchSubmitter
    {
        protected override bool IsFinished => merge.IsFinished;

        // This member's position in the takeover order.
        private int RankByPeerId => instance.Group.Bonds.Count(bond => bond.PeerId.CompareTo(context.LocalId) < 0);

        protected override Task<BatchOutcome> TrySubmit()
        {
            if (!instance.Group.IsOnline)
                return NotSubmitted;
            return merge.GetNextCommands(context.Now, RankByPeerId) is { Count: > 0 } commands ? ExecuteAsync(commands) : NotSubmitted;
        }

        protected override void OnBatchCompleted(BatchOutcome outcome)
        {
            if (outcome == BatchOutcome.TooLarge)
                merge.Abandon();
            else if (outcome != BatchOutcome.NotSubmitted)
                merge.OnProposalCompleted(outcome == BatchOutcome.Executed);
            else if (!instance.Group.IsOnline)
                merge.PostponeTakeover(); // otherwise all members would take over at once after the election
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
                var isTooLarge = e is DatumTooLargeException or GroupOfflineException { Reason: OfflineReason.TooLarge };
                return isTooLarge ? BatchOutcome.TooLarge : BatchOutcome.Failed;
            }
        }
    }
}
