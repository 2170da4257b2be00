using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>An immutable state of a table, with the history that its change feed needs (docs/protocol/tables.md#change-feed).</summary>
/// <remarks>
/// <para>The change feed keeps no log. Every row and tombstone has the revision of its last change. A reader has a checkpoint, and receives
/// the rows and tombstones that are newer than the checkpoint's <c>DeliveredRevision</c>.</para>
/// <para>A reader is reset if tombstones that it needs are gone, or if a restore or recreation of the table has invalidated its checkpoint.
/// It then discards its copy and receives all rows. The checkpoint's <c>ScanStart</c> is the table's revision at that reset, or 0.</para>
/// </remarks>
/// <param name="revision">The revision of the last change.</param>
/// <param name="rows">The rows, in the order of their keys.</param>
/// <param name="tombstones">The recent removals, in the order of their revisions.</param>
/// <param name="lastTrimmedRevision">The revision of the newest removal whose tombstone was discarded.</param>
/// <param name="epochs">The recent epochs (one for each leader term), oldest first.</param>
internal class TableState(
    ulong revision, Tree<StoredItem> rows, Tree<StoredItem> tombstones, ulong lastTrimmedRevision, ImmutableArray<Epoch> epochs)
    : CollectionState(revision, rows, default)
{
    private static readonly TableState Initial = new(revision: 0, rows: default, tombstones: default, lastTrimmedRevision: 0, [Epoch.First]);

    /// <inheritdoc cref="TableCore.RepairCount"/>
    public int RepairCount { get; init; }

    /// <summary>A time before which no row expires.</summary>
    public long NextExpiry { get; init; }

    /// <summary>The estimated size of the rows, without tombstones and secondary indexes.</summary>
    public long HeapBytes { get; init; }

    /// <summary>The number of the table's secondary indexes.</summary>
    public int IndexCount { get; init; }

    /// <inheritdoc cref="TableRows.LastWriteRevision"/>
    public ulong LastWriteRevision { get; init; }

    private ImmutableArray<Epoch> Epochs => epochs;

    public TableCheckpoint Checkpoint => CreateCheckpoint(Revision);

    /// <summary>
    /// Casts a published state to a table state. Before the first command, a table publishes the generic empty state, which maps to an
    /// empty table.
    /// </summary>
    public static TableState FromPublishedState(CollectionState state) => state as TableState ?? Initial;

    /// <summary>Returns the same rows at a later revision of their database.</summary>
    public TableState AdvanceTo(TableState database) => new(database.Revision, Items, tombstones, lastTrimmedRevision, database.Epochs)
    { RepairCount = RepairCount, NextExpiry = NextExpiry, HeapBytes = HeapBytes, IndexCount = IndexCount, LastWriteRevision = LastWriteRevision };

    /// <summary>
    /// Compares by reference, because every published table state contains a change. Comparing the rows would miss a change that only added
    /// a tombstone.
    /// </summary>
    public override bool HasSameItemsAs(CollectionState other) => ReferenceEquals(this, other);

    /// <summary>Returns each key's latest change in revision order, with the checkpoint to resume after it. A null row is a reset.</summary>
    /// <param name="checkpoint">The reader's position.</param>
    /// <param name="checkpointState">The state at the checkpoint, which avoids visiting all rows. Null if the reader is just resuming.</param>
    public IEnumerable<(TableItem? Row, TableCheckpoint Checkpoint)> GetChangesAfter(TableCheckpoint checkpoint, TableState? checkpointState)
    {
        // 1. Reset the reader if it needs tombstones that were discarded. It needs none up to ScanStart, because it never received the rows
        // that were removed before its last reset.
        var removalCutoff = Math.Max(checkpoint.DeliveredRevision, checkpoint.ScanStart);
        var isReset = removalCutoff < lastTrimmedRevision || !DescendsFrom(checkpoint) || RepairCount != (checkpointState ?? this).RepairCount;
        var deliveredRevision = isReset ? 0 : checkpoint.DeliveredRevision;
        var scanStart = checkpoint.ScanStart;
        if (isReset)
            scanStart = lastTrimmedRevision > 0 ? Revision : 0; // not needed as long as no tombstone has been discarded

        // 2. Collect the rows and tombstones that the reader lacks, in revision order.
        var knownRows = isReset || checkpointState is null ? default : checkpointState.Items;
        var changes = TreeDifference.EnumerateChanges(knownRows, Items, StoredItem.CompareKeys)
            .Select(static change => change.After).OfType<TableItem>().Where(row => row.Revision > deliveredRevision).ToList();
        if (isReset)
            yield return (null, CreateCheckpoint(deliveredRevision: changes.Count == 0 ? Revision : 0, scanStart));
        else
            AddTombstonesAfter(removalCutoff, changes);
        changes.Sort(static (left, right) =>
            left.Revision != right.Revision ? left.Revision.CompareTo(right.Revision) : StoredItem.CompareKeys(left, right));

        // 3. Skip the delivered part of a transaction. All its rows share one revision, so DeliveredRevision cannot point between them.
        // A reader that resumes after every few rows would restart a large transaction forever. For the first transaction after resuming,
        // checkpoints therefore also count the remaining rows. Example: with 5 rows and a RemainingCount of 2, delivery starts at index 3.
        // If some of the rows have been overwritten since, the list is shorter. Counting from its end may then repeat a row, but skips none.
        var isResuming = !isReset && checkpointState is null;
        var firstTransactionRowCount = isResuming ? changes.TakeWhile(row => row.Revision == changes[0].Revision).Count() : 0;
        var continuesTransaction = firstTransactionRowCount > 0 && checkpoint.RemainingCount > 0 && changes[0].Revision == deliveredRevision + 1;
        var startIndex = continuesTransaction ? Math.Max(0, firstTransactionRowCount - checkpoint.RemainingCount) : 0;

        // 4. Yield each change with its checkpoint. Every revision before that of the next change has then been delivered completely.
        for (var i = startIndex; i < changes.Count; i++)
            yield return (changes[i], CreateCheckpoint(
                i + 1 < changes.Count ? changes[i + 1].Revision - 1 : Revision,
                scanStart,
                Math.Max(0, firstTransactionRowCount - i - 1)));
    }

    private void AddTombstonesAfter(ulong cutoffRevision, List<TableItem> changes)
    {
        var start = tombstones.FindPosition(new RowProbe(cutoffRevision + 1, sortKey: []), out _);
        foreach (var tombstone in tombstones.GetRange(start, tombstones.Count))
        {
            if (!tombstone.KeyBytes.SequenceEqual(TransactionChain.GuardKey)) // an internal row that applications never see
                changes.Add((TableItem)tombstone);
        }
    }

    private TableCheckpoint CreateCheckpoint(ulong deliveredRevision, ulong scanStart = 0, int remainingCount = 0) =>
        new(epochs[^1].Id, Revision, deliveredRevision, scanStart, remainingCount);

    /// <summary>
    /// Whether a checkpoint was issued by this state or one of its predecessors. The revision alone is not enough, because a restored table
    /// skips revisions, and a recreated table reuses revisions.
    /// </summary>
    private bool DescendsFrom(TableCheckpoint checkpoint)
    {
        var epochEnd = Revision;
        for (var i = epochs.Length - 1; i >= 0; i--)
        {
            if (checkpoint.IsFromEpoch(epochs[i].Id))
                return checkpoint.TableRevision <= epochEnd;
            epochEnd = epochs[i].After; // an epoch starts after the last revision of the previous epoch
        }

        return false;
    }
}

/// <summary>A range of consecutive revisions that were assigned in one leader term.</summary>
/// <param name="Id">An id that stays unique even if the table is restored or recreated.</param>
/// <param name="Term">The leader's term.</param>
/// <param name="After">The last revision before the epoch.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Epoch(ulong Id, ulong Term, ulong After)
{
    public static Epoch First => new(1, 0, 0);
}
