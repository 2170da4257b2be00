using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Issues the keys of a table from a counter, which is an ordinary row. Concurrent inserts all set that row, so they commit in chains.
/// A migration's source and target have the same ids, so both counters advance together. No rollback or later deployment then repeats an id.
/// </summary>
/// <remarks>
/// A key that the counter has not issued, such as an imported one, leaves a watermark (<i>mark</i>): the row <c>NAME/ID</c> beside the counter. Only the
/// highest mark matters, so writers need no condition, and neither conflict nor lose their order (docs/protocol/databases.md#chains-and-sequences).
/// </remarks>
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
    private readonly (byte[] From, byte[] To) _marks = GetMarks(codec, name);
    private Tuple<Catalog, (string Name, byte[] Key)[]>? _relatives; // threads that race to fill this cache create equivalent objects

    public ulong TableId => table;

    /// <summary>Returns the highest id that the sequence may have issued or has marked, including the ids that a restore has lost.</summary>
    public long GetLastId(DatabaseState state) => GetRelatives(state.Catalog).Select(static relative => relative.Key).Append(_counterKey)
        .Select(key => Decode(state.GetTree(counterTable).Find(key))).Append(FindHighestMark(state)).Append((long)state.SkippedTo).Max();

    public long Next(TransactionAttempt attempt)
    {
        var state = (DatabaseState)attempt.CommittedState;
        var counter = attempt.ReadHotRow(counterTable, _counterKey);
        var last = Decode(counter);
        var relatives = GetRelatives(state.Catalog);
        foreach (var (_, key) in relatives)
            last = Math.Max(last, Decode(attempt.Read(counterTable, key)));

        // Clients may still hold the ids that a restore has lost, so the ids skip as the revisions do.
        last = Math.Max(last, Math.Max(start - 1, (long)state.SkippedTo));

        // Imported rows have keys that the counter has not issued. These reads need no condition, because the loop validates the chosen key,
        // and a new mark touches the counter.
        last = Math.Max(last, Math.Max(FindHighestKey(state), FindHighestMark(state)));
        do
        {
            if (last >= MaxId)
            {
                throw new InvalidOperationException(
                    $"The sequence of the table {name} has reached 2^53 - 1, the largest id that JavaScript reads exactly. Nothing was written. "
                    + $"Remove the rows with such keys. In the table $sequences, then lower the row {name}, and remove the rows that start with {name}/.");
            }
        }
        while (attempt.Read(table, EncodeId(++last)) is not null);

        if (counter is null) // there is no row that a mark could touch
            attempt.ReadUnchanged(counterTable, codec.EncodeSortKey(GetMarkName(last)), _marks.To);
        attempt.AddWrite(counterTable, codec.EncodeSet(_counterKey, name, last, lifetime: default));
        foreach (var (relative, key) in relatives)
            attempt.AddWrite(counterTable, codec.EncodeSet(key, relative, last, lifetime: default));
        return last;
    }

    /// <summary>
    /// Returns the writes that must follow a transaction, so that its keys are never issued. There are none if the counter or a mark covers the
    /// keys. The stored keys count too, because migrated and old data have no mark for the rows that the transaction may remove.
    /// </summary>
    public RowWrite[] CreateMark(DatabaseState state, Proposal proposal)
    {
        var (isWritten, highest, covered) = (false, 0L, 0L);
        foreach (var write in proposal.Writes)
        {
            var id = write.Kind == WriteKind.Enqueue ? 0 : WireKey.ReadId(write.SortKey);
            isWritten |= id == table;
            if (write.Kind != WriteKind.Set || (id != table && id != counterTable))
                continue;
            var sortKey = write.SortKey.AsSpan(WireKey.IdBytes);
            var content = new PostcardReader(write.Content);
            var key = content.ReadBytes();
            if (id == table && sortKey.SequenceCompareTo(EndOfIds) < 0)
                highest = Math.Max(highest, DecodeId(key));
            else if (id == counterTable && sortKey.SequenceEqual(_counterKey))
                covered = codec.ValueCodec.Decode(content.ReadBytes(), name);
        }

        if (!isWritten || state.FindTable(counterTable) is not { } counters || state.FindTable(table) is null)
            return [];
        highest = Math.Max(highest, FindHighestKey(state));
        if (highest <= covered || highest <= Decode(counters.Items.Find(_counterKey)) || highest <= FindHighestMark(state))
            return [];
        var markName = GetMarkName(highest);
        var mark = codec.EncodeSet(codec.EncodeSortKey(markName), markName, highest, lifetime: default);
        RowWrite[] writes = [new(WriteKind.RemoveRange, _marks.From, mark.SortKey), mark, new(WriteKind.Touch, _counterKey, [])];
        return Array.ConvertAll(writes, write => WireKey.Prefix(counterTable, write));
    }

    private static byte[] EncodeId(long id) => TableKeyEncoder.Create<long>().EncodeBound(CanonicalCodec<long>.Instance.Converter.Encode(in id)).SortKey;

    // The name of a table has no slash, and the digit 0 is the next character.
    private static (byte[] From, byte[] To) GetMarks(RowCodec<string, long> codec, string name) => (codec.EncodeSortKey(name + "/"), codec.EncodeSortKey(name + "0"));

    private string GetMarkName(long id) => FormattableString.Invariant($"{name}/{id:D16}");

    private long DecodeId(ReadOnlySpan<byte> key) => CanonicalCodec<long>.Instance.DecodeKey(key, codec.ValueCodec.Store);

    private long FindHighestKey(DatabaseState state) =>
        state.GetTree(table) is var rows && rows.FindPosition(EndOfIds) is > 0 and var end ? DecodeId(rows[end - 1].GetPart(0)) : 0;

    private long FindHighestMark(DatabaseState state)
    {
        var highest = Find(_marks);
        foreach (var (relative, _) in GetRelatives(state.Catalog))
            highest = Math.Max(highest, Find(GetMarks(codec, relative)));
        return highest;

        long Find((byte[] From, byte[] To) marks) => state.GetTree(counterTable) is var rows && rows.FindPosition(marks.To) is > 0 and var end
            && rows[end - 1].KeyBytes.SequenceCompareTo(marks.From) > 0 ? Decode(rows[end - 1].AsRow()) : 0;
    }

    private (string Name, byte[] Key)[] GetRelatives(Catalog catalog) =>
        (_relatives is { } cached && cached.Item1 == catalog ? cached : _relatives = new(catalog, FindRelatives(catalog))).Item2;

    private (string Name, byte[] Key)[] FindRelatives(Catalog catalog) =>
    [
        .. getLineage(catalog).FindRelatives(table).Where(other => other.KeyType == catalog.FindTable(table)?.KeyType)
            .Select(other => (other.Name, codec.EncodeSortKey(other.Name))),
    ];

    private long Decode(TableItem? counter) => counter is null ? 0 : codec.ValueCodec.Decode(counter.GetPart(1), name);
}
