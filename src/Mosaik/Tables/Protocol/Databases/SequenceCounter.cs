using Mosaik.Codecs.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Issues the keys of a table from a counter, which is an ordinary row. Concurrent inserts all set that row, so they commit in chains.
/// A migration's source and target have the same ids, so both counters advance together. No rollback or later deployment then repeats an id.
/// </summary>
/// <param name="counterTable">The id of the table that has the counters of all sequences.</param>
/// <param name="codec">The codec of that table.</param>
/// <param name="table">The id of the table whose keys are issued.</param>
/// <param name="name">The name of that table, which is the counter's key.</param>
/// <param name="start">The lowest id.</param>
/// <param name="getLineage">Returns the lineage of a catalog.</param>
internal sealed class SequenceCounter(ulong counterTable, RowCodec<string, long> codec, ulong table, string name, long start, Func<Catalog, TableLineage> getLineage)
{
    /// <summary>The largest integer that JavaScript can tell from its neighbors.</summary>
    public const long MaxId = (1L << 53) - 1;

    private static readonly byte[] EndOfIds = EncodeId(MaxId + 1);

    private readonly byte[] _counterKey = codec.EncodeSortKey(name);
    private Tuple<Catalog, (string Name, byte[] Key)[]>? _relatives; // threads that race to fill this cache create equivalent objects

    /// <summary>Returns the highest id that the sequence may have issued, including the ids that a restore has lost.</summary>
    public long GetLastId(DatabaseState state) => GetRelatives(state.Catalog).Select(static relative => relative.Key).Append(_counterKey)
        .Max(key => Math.Max(Decode(state.GetTree(counterTable).Find(key)), (long)state.SkippedTo));

    public long Next(TransactionAttempt attempt)
    {
        var state = (DatabaseState)attempt.CommittedState;
        var last = Decode(attempt.ReadHotRow(counterTable, _counterKey));
        var relatives = GetRelatives(state.Catalog);
        foreach (var (_, key) in relatives)
            last = Math.Max(last, Decode(attempt.Read(counterTable, key)));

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
        foreach (var (relative, key) in relatives)
            attempt.AddWrite(counterTable, codec.EncodeSet(key, relative, last, lifetime: default));
        return last;
    }

    private static byte[] EncodeId(long id) => TableKeyEncoder.Create<long>().EncodeBound(CanonicalCodec<long>.Instance.Converter.Encode(in id)).SortKey;

    private (string Name, byte[] Key)[] GetRelatives(Catalog catalog) =>
        (_relatives is { } cached && cached.Item1 == catalog ? cached : _relatives = new(catalog, FindRelatives(catalog))).Item2;

    private (string Name, byte[] Key)[] FindRelatives(Catalog catalog) =>
    [
        .. getLineage(catalog).FindRelatives(table).Where(other => other.KeyType == catalog.FindTable(table)?.KeyType)
            .Select(other => (other.Name, codec.EncodeSortKey(other.Name))),
    ];

    private long Decode(TableItem? counter) => counter is null ? 0 : codec.ValueCodec.Decode(counter.GetPart(1), name);
}
