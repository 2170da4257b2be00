using System.Runtime.InteropServices;

namespace Mosaik.Tables.Protocol;

/// <summary>The counts and sizes of one table, or their sums over several tables.</summary>
/// <param name="Rows">The number of live rows.</param>
/// <param name="OwnedRows">The number of live rows that belong to a session.</param>
/// <param name="SuspendedRows">The number of rows that are hidden because their session's lease has expired.</param>
/// <param name="ExpiredRows">The number of rows that this replica has expired so far.</param>
/// <param name="DetachedRows">The number of removed rows that still occupy memory.</param>
/// <param name="IncompleteIndexes">The number of indexes that are being built.</param>
/// <param name="HeapBytes">The estimated size of the rows and their indexes.</param>
/// <param name="TombstoneHeapBytes">The estimated size of the tombstones.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TableTotals(
    int Rows, int OwnedRows, int SuspendedRows, long ExpiredRows, long DetachedRows, int IncompleteIndexes, long HeapBytes, long TombstoneHeapBytes)
{
    /// <summary>Returns the sums after one table's share has changed.</summary>
    public TableTotals Replace(in TableTotals before, in TableTotals after) => new(
        Rows - before.Rows + after.Rows,
        OwnedRows - before.OwnedRows + after.OwnedRows,
        SuspendedRows - before.SuspendedRows + after.SuspendedRows,
        ExpiredRows - before.ExpiredRows + after.ExpiredRows,
        DetachedRows - before.DetachedRows + after.DetachedRows,
        IncompleteIndexes - before.IncompleteIndexes + after.IncompleteIndexes,
        HeapBytes - before.HeapBytes + after.HeapBytes,
        TombstoneHeapBytes - before.TombstoneHeapBytes + after.TombstoneHeapBytes);
}
