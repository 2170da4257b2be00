using Mosaik.Codecs.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Issues the keys of a table from a counter, which is an ordinary row. Concurrent inserts all set that row, so they commit in chains.
/// </summary>
/// <param name="counterTable">The id of the table that has the counters of all sequences.</param>
/// <param name="codec">The codec of that table.</param>
/// <param name="table">The id of the table whose keys are issued.</param>
/// <param name="name">The name of that table, which is the counter's key.</param>
/// <param name="start">The lowest id.</param>
internal sealed class SequenceCounter(ulong counterTable, RowCodec<string, long> codec, ulong table, string name, long start)
{
    /// <summary>The largest integer that JavaScript can tell from its neighbors.</summary>
    public const long MaxId = (1L << 53) - 1;

    private static readonly byte[] EndOfIds = EncodeId(MaxId + 1);

    private readonly byte[] _counterKey = codec.EncodeSortKey(name);

    /// <summary>Returns the highest id that the sequence may have issued, including the ids that a restore has lost.</summary>
    public long GetLastId(DatabaseState state) => Math.Max(Decode(state.GetTree(counterTable).Find(_counterKey)), (long)state.SkippedTo);

    public long Next(TransactionAttempt attempt)
    {
        var state = (DatabaseState)attempt.CommittedState;
        var last = Decode(attempt.ReadHotRow(counterTable, _counterKey));

        // Clients may still hold the ids that a restore has lost, so the ids skip as the revisions do.
        last = Math.Max(last, Math.Max(start - 1, (long)state.SkippedTo));

        // Imported rows have keys that the counter has not issued. This read needs no condition, because the loop validates the chosen key.
        var rows = state.GetTree(table);
        if (rows.FindPosition(EndOfIds) is > 0 and var end)
            last = Math.Max(last, CanonicalCodec<long>.Instance.DecodeKey(rows[end - 1].GetPart(0), codec.ValueCodec.Store));
        do
        {
            if (last >= MaxId)
            {
                throw new InvalidOperationException(
                    $"The sequence of the table {name} has reached 2^53 - 1, the largest id that JavaScript reads exactly. Nothing was written. "
                    + "Remove the rows with such keys, and lower the table's counter in the table $sequences.");
            }
        }
        while (attempt.Read(table, EncodeId(++last)) is not null);

        attempt.AddWrite(counterTable, codec.EncodeSet(_counterKey, name, last, lifetime: default));
        return last;
    }

    private static byte[] EncodeId(long id) => TableKeyEncoder.Create<long>().EncodeBound(CanonicalCodec<long>.Instance.Converter.Encode(in id)).SortKey;

    private long Decode(TableItem? counter) => counter is null ? 0 : codec.ValueCodec.Decode(counter.GetPart(1), name);
}
