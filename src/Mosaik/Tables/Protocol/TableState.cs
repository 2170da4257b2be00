using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>An immutable state of a table, with the history that its change feed needs (docs/protocol/tables.md#change-feed).</summary>
/// <param name="revision">The revision of the last change.</param>
/// <param name="rows">The rows, in the order of their keys.</param>
/// <param name="tombstones">The recent removals, in the order of their revisions.</param>
/// <param name="lastTrimmedRevision">The revision of the newest removal whose tombstone was discarded.</param>
/// <param name="epochs">The recent epochs (one for each leader term), oldest first.</param>
internal sealed class TableState(ulong revision, Tree<StoredItem> rows, Tree<StoredItem> tombstones, ulong lastTrimmedRevision, ImmutableArray<Epoch> epochs)
    : CollectionState(revision, rows, default)
{
    private static readonly TableState Initial = new(0, default, default, 0, [Epoch.First]);

    public TableCheckpoint Checkpoint => CreateCheckpoint(Revision);

    /// <summary>
    /// Casts a published state to a table state. Before the first command, a table publishes the generic empty state, which maps to an
    /// empty table.
    /// </summary>
    public static TableState FromPublishedState(CollectionState state) => state as TableState ?? Initial;

    /// <summary>Returns this state with other rows, for a transaction that reads uncommitted writes.</summary>
    public TableState WithRows(Tree<StoredItem> pendingRows) => new(Revision, pendingRows, tombstones, lastTrimmedRevision, epochs);

    /// <summary>
    /// Compares by reference, because every published table state contains a change. Comparing the rows would miss a change that only added
    /// a tombstone.
    /// </summary>
    public override bool HasSameItemsAs(CollectionState other) => ReferenceEquals(this, other);

    /// <summary>
    /// Returns the latest change of each key after a checkpoint, in revision order. A null row signals a reset: the reader must discard its
    /// copy, and all rows follow.
    /// </summary>
    /// <param name="checkpoint">The reader's position.</param>
    /// <param name="checkpointState">The state at the checkpoint if the reader has it, which avoids a scan of all rows.</param>
    public IEnumerable<(TableItem? Row, TableCheckpoint Checkpoint)> GetChangesAfter(TableCheckpoint checkpoint, TableState? checkpointState)
    {
        // ScanStart is the revision of a reset whose rows the reader is still receiving, or 0. Earlier removals are irrelevant.
        var removalCutoff = Math.Max(checkpoint.DeliveredRevision, checkpoint.ScanStart);
        var isReset = removalCutoff < lastTrimmedRevision || !DescendsFrom(checkpoint);
        var deliveredRevision = isReset ? 0 : checkpoint.DeliveredRevision;
        var scanStart = !isReset ? checkpoint.ScanStart : lastTrimmedRevision > 0 ? Revision : 0;
        var changes = TreeDifference.EnumerateChanges(isReset || checkpointState is null ? default : checkpointState.Items, Items, StoredItem.CompareKeys)
            .Select(static change => change.After).OfType<TableItem>().Where(row => row.Revision > deliveredRevision).ToList();
        if (isReset)
        {
            yield return (null, CreateCheckpoint(changes.Count == 0 ? Revision : 0, scanStart));
        }
        else
        {
            foreach (var tombstone in tombstones.GetRange(tombstones.FindPosition(new RowProbe(removalCutoff + 1, []), out _), tombstones.Count))
            {
                // The guard key belongs to an internal, temporary row.
                if (!tombstone.KeyBytes.SequenceEqual(TransactionChain.GuardKey))
                    changes.Add((TableItem)tombstone);
            }
        }

        changes.Sort(static (left, right) => left.Revision != right.Revision ? left.Revision.CompareTo(right.Revision) : StoredItem.CompareKeys(left, right));

        // All rows of a transaction share one revision. A checkpoint in the middle of a transaction therefore points to the previous
        // revision, so that a resuming reader misses none of the rows. A reader with small pages could then repeat one large transaction
        // forever. To prevent that, checkpoints in the first transaction after resuming also record how many of its rows remain. The count
        // is taken from the end, which is safe: later writes can only move rows out of the transaction, so no row is skipped.
        var firstTransactionRowCount = isReset || checkpointState is not null ? 0 : changes.TakeWhile(row => row.Revision == changes[0].Revision).Count();
        var startIndex = firstTransactionRowCount > 0 && checkpoint.RemainingCount > 0 && changes[0].Revision == deliveredRevision + 1 ? Math.Max(0, firstTransactionRowCount - checkpoint.RemainingCount) : 0;
        for (var i = startIndex; i < changes.Count; i++)
            yield return (changes[i], CreateCheckpoint(i + 1 < changes.Count ? changes[i + 1].Revision - 1 : Revision, scanStart, Math.Max(0, firstTransactionRowCount - i - 1)));
    }

    private TableCheckpoint CreateCheckpoint(ulong deliveredRevision, ulong scanStart = 0, int remainingCount = 0) => new(epochs[^1].Id, Revision, deliveredRevision, scanStart, remainingCount);

    /// <summary>
    /// Whether a checkpoint was issued by this state or one of its predecessors. The revision alone is not enough, because a restored table
    /// skips revisions, and a recreated table reuses revisions.
    /// </summary>
    private bool DescendsFrom(TableCheckpoint checkpoint)
    {
        var epochEnd = Revision;
        for (var i = epochs.Length - 1; i >= 0; epochEnd = epochs[i--].After)
        {
            if (checkpoint.IsFromEpoch(epochs[i].Id))
                return checkpoint.TableRevision <= epochEnd;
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
