using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

// Reads through the indexes of a database. A range of index entries is validated like a range of rows, because an entry has its row's revision.
internal sealed partial class TransactionAttempt
{
    /// <summary>Finds the row that has a key in a unique index.</summary>
    public TableItem? FindUnique(IndexState index, byte[] indexKey)
    {
        ThrowIfClosed();
        var (id, table) = (index.Definition.Id, index.Definition.TableId);
        var range = new ReadCondition(indexKey, [.. indexKey, byte.MaxValue], Count: 0, Revision: 0);
        var entries = GetTreeWithOwnWrites(id, table);
        var (start, count) = entries.LocateRange(range);
        var row = count == 0 ? null : ReadValue(table, entries[start].AsRow().KeyBytes.ToArray());

        // While a stored row is unchanged and the index is enforced, no other row has its key. Those two conditions let a hot row keep its chains.
        if (!index.IsEnforced || count != 1 || row is { Revision: 0 } and not PendingItem)
            AddCondition(CreateRangeCondition(id, indexKey, [.. indexKey, byte.MaxValue], state.Revision));
        else
            Read(id, [byte.MaxValue]); // no entry has this key; the condition fails if the index is dropped or rebuilt before the commit
        return row;
    }

    // A count of index entries depends on where the rows that the attempt has replaced were in the index, so those rows must be unchanged.
    private IEnumerable<ReadCondition> CreateReplacedRowConditions(RangeRead range) => !range.IsIndex || !range.CountedSpans.Any()
        ? []
        : GetWrittenRanges(range).Select(write => CreateRangeCondition(range.TableId, write.From, write.To!, state.Revision)); // each is a range
}
