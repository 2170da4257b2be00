using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

// Attributes conflicts to tables and keys, for the dashboard. No result of a command depends on these counts.
internal sealed partial class TableCore
{
    /// <summary>Returns the counters of the tables with recent writes or conflicts.</summary>
    public TableCounters[] ReadActivity(long time) => [.. Tables.Select(table => table.Activity.ReadCounters(table.Id, time)).OfType<TableCounters>()];

    /// <summary>Returns the activity of a database's table, or of the standalone table. Returns null if the table was dropped.</summary>
    public TableActivity? FindActivity(ulong tableId) => (isDatabase ? FindTable(tableId) : Rows)?.Activity;

    /// <summary>
    /// Whether a proposal is the guard or a later link of a standalone table's <see cref="TransactionChain"/>. The guard is rejected whenever the
    /// chain succeeds, and the later links fail only because the first link has.
    /// </summary>
    private static bool IsPartOfChain(EncodedProposal proposal)
    {
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            if (new EncodedCondition(ref reader).From.SequenceEqual(TransactionChain.GuardKey))
                return true;
        }

        var writes = new PostcardReader(proposal.Writes);
        return !writes.IsAtEnd && new EncodedWrite(ref writes).SortKey.SequenceEqual(TransactionChain.GuardKey);
    }

    private void CountConflict(EncodedProposal proposal, EncodedCondition failedRead)
    {
        var items = isDatabase ? default : Rows.Current;
        if ((isDatabase ? FindTree(failedRead, out items) : Rows) is not { } table || (!isDatabase && IsPartOfChain(proposal)))
            return;
        var indexId = isDatabase && failedRead.Id != table.Id ? failedRead.Id : 0;
        var read = isDatabase ? failedRead.WithoutId() : failedRead;
        var row = !read.IsRange ? items.Find(read.From) : items.LocateRange(read.Decode()) is (var start, > 0) ? items[start].AsRow() : null;
        table.Activity.OnConflict(read.From, indexId, read.IsRange, row, Time);
    }
}
