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
/// <param name="horizon">The revision of the newest removal whose tombstone was discarded.</param>
/// <param name="epochs">The recent epochs, the current one last.</param>
internal sealed class TableState(ulong revision, Tree<StoredItem> rows, Tree<StoredItem> tombstones, ulong horizon, ImmutableArray<Epoch> epochs)
    : CollectionState(revision, rows, default)
{
    private static readonly TableState Initial = new(0, default, default, 0, [Epoch.First]);

    public TableCheckpoint Checkpoint => CheckpointAt(Revision);

    /// <summary>Every collection publishes the same empty state until it has applied a command.</summary>
    public static TableState Of(CollectionState state) => state as TableState ?? Initial;

    /// <summary>A table publishes a state only after a change, which may have left nothing but a tombstone.</summary>
    public override bool HasItemsOf(CollectionState other) => ReferenceEquals(this, other);

    /// <summary>The latest change of each key after a checkpoint, in the order of revisions. A null row is a reset.</summary>
    /// <param name="checkpoint">The reader's position.</param>
    /// <param name="before">The state at the checkpoint if the reader has it, which avoids a scan of all rows.</param>
    public IEnumerable<(TableItem? Row, TableCheckpoint Checkpoint)> ChangesAfter(TableCheckpoint checkpoint, TableState? before)
    {
        var removalsAfter = Math.Max(checkpoint.Delivered, checkpoint.ScanStart);
        var isReset = removalsAfter < horizon || !DescendsFrom(checkpoint);
        var after = isReset ? 0 : checkpoint.Delivered;
        var scanStart = !isReset ? checkpoint.ScanStart : horizon > 0 ? Revision : 0;
        var changes = TreeDifference.Enumerate(isReset || before is null ? default : before.Items, Items, StoredItem.CompareKeys)
            .Select(static change => change.After).OfType<TableItem>().Where(row => row.Revision > after).ToList();
        if (isReset)
        {
            yield return (null, CheckpointAt(changes.Count == 0 ? Revision : 0, scanStart));
        }
        else
        {
            foreach (var tombstone in tombstones.Range(tombstones.PositionOf(new RowProbe(removalsAfter + 1, []), out _), tombstones.Count))
                changes.Add((TableItem)tombstone);
        }

        changes.Sort(static (one, other) => one.Revision != other.Revision ? one.Revision.CompareTo(other.Revision) : StoredItem.CompareKeys(one, other));

        // A checkpoint within a transaction lies before that transaction, so a reader that resumes there misses none of its rows.
        // In the transaction at which it has resumed, the checkpoint also counts the remaining rows, so that a small page makes progress.
        // Later writes only take rows out of that transaction, so counting from its end skips none.
        var resumed = isReset || before is not null ? 0 : changes.TakeWhile(row => row.Revision == changes[0].Revision).Count();
        var first = resumed > 0 && checkpoint.Remaining > 0 && changes[0].Revision == after + 1 ? Math.Max(0, resumed - checkpoint.Remaining) : 0;
        for (var i = first; i < changes.Count; i++)
            yield return (changes[i], CheckpointAt(i + 1 < changes.Count ? changes[i + 1].Revision - 1 : Revision, scanStart, Math.Max(0, resumed - i - 1)));
    }

    private TableCheckpoint CheckpointAt(ulong delivered, ulong scanStart = 0, int remaining = 0) => new(epochs[^1].Id, Revision, delivered, scanStart, remaining);

    /// <summary>Whether the state that issued a checkpoint is in this state's past. A restored or recreated table reuses revisions.</summary>
    private bool DescendsFrom(TableCheckpoint checkpoint)
    {
        var end = Revision;
        for (var i = epochs.Length - 1; i >= 0; end = epochs[i--].After)
        {
            if (epochs[i].Id == checkpoint.Epoch)
                return checkpoint.Observed <= end;
        }

        return false;
    }
}

/// <summary>The revisions that one leader has assigned.</summary>
/// <param name="Id">Distinguishes the epoch from those of other histories of the table.</param>
/// <param name="Term">The leader's term.</param>
/// <param name="After">The last revision before the epoch.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Epoch(ulong Id, ulong Term, ulong After)
{
    public static Epoch First => new(1, 0, 0);
}
