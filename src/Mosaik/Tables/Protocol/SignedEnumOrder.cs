using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>Corrects the row order of tables whose keys contain an enum with negative values (docs/protocol/tables.md#sort-keys).</summary>
/// <remarks>
/// Sort keys encode enums as unsigned numbers. Within each block of rows whose earlier key fields are equal, negative values are therefore
/// stored last, and readers must move them to the front. In this class, "index" means a row's place in the correct key order, and
/// "position" means its place in the stored order.
/// </remarks>
internal static class SignedEnumOrder
{
    /// <summary>Returns the number of rows that precede a key in key order.</summary>
    public static int IndexOf(this Tree<StoredItem> rows, KeyBound key)
    {
        var index = rows.PositionOf(key.SortKey);
        foreach (var offset in key.SignedEnums)
        {
            var (start, negative, end) = BlockOf(key, offset);
            index += rows.PositionOf(IsLess(key.SortKey, negative) ? end : start) - rows.PositionOf(negative);
        }

        return index;
    }

    public static StoredItem RowAt(this Tree<StoredItem> rows, int index, KeyOrder order)
    {
        for (var i = 0; order.BoundOf(rows[index].Part(0)) is var key && i < key.SignedEnums.Length; i++)
        {
            var block = BlockOf(key, key.SignedEnums[i]);
            var (start, negative, end) = (rows.PositionOf(block.Start), rows.PositionOf(block.Negative), rows.PositionOf(block.End));
            index += negative - (index - start < end - negative ? start : end);
        }

        return rows[index];
    }

    /// <summary>Splits a range in key order into the corresponding ranges in stored order.</summary>
    public static (byte[] From, byte[] To)[] StoredRanges(KeyBound from, KeyBound to)
    {
        if (from.SignedEnums.Length + to.SignedEnums.Length == 0)
            return [(from.SortKey, to.SortKey)];
        var cuts = CutsOf(from).Union(CutsOf(to), KeyBytes.Comparer).ToList();
        cuts.Sort(static (one, other) => one.AsSpan().SequenceCompareTo(other));
        return [.. cuts.Zip(cuts.Skip(1)).Where(range => Precedes(range.First, to) && !Precedes(range.First, from))];
    }

    private static bool IsLess(byte[] one, byte[] other) => one.AsSpan().SequenceCompareTo(other) < 0;

    // An encoded number starts with 0x80 plus its length. A negative value has eight bytes and its top bit set, so it sorts at or after
    // 0x88 0x80.
    private static (byte[] Start, byte[] Negative, byte[] End) BlockOf(KeyBound key, int offset) =>
        ([.. key.SortKey.AsSpan(0, offset), 0x80], [.. key.SortKey.AsSpan(0, offset), 0x88, 0x80], [.. key.SortKey.AsSpan(0, offset), 0x89]);

    private static IEnumerable<byte[]> CutsOf(KeyBound key) =>
        key.SignedEnums.Select(offset => BlockOf(key, offset)).SelectMany(static block => new[] { block.Start, block.Negative, block.End }).Append(key.SortKey);

    private static bool Precedes(byte[] sortKey, KeyBound key) => IsLess(sortKey, key.SortKey) != key.SignedEnums.Select(offset => BlockOf(key, offset))
        .Any(block => !IsLess(sortKey, block.Start) && IsLess(sortKey, block.End) && IsLess(sortKey, block.Negative) != IsLess(key.SortKey, block.Negative));
}

/// <summary>A sort key, with the byte offsets of its enum fields that can be negative.</summary>
internal readonly record struct KeyBound(byte[] SortKey, int[] SignedEnums);
