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
        var index = rows.FindPosition(key.SortKey);
        foreach (var offset in key.SignedEnumOffsets)
        {
            var (start, negativeStart, end) = GetBlockBounds(key, offset);
            index += rows.FindPosition(IsLess(key.SortKey, negativeStart) ? end : start) - rows.FindPosition(negativeStart);
        }

        return index;
    }

    public static StoredItem GetRowByIndex(this Tree<StoredItem> rows, int index, TableKeyEncoder encoder)
    {
        for (var i = 0; encoder.EncodeBound(rows[index].GetPart(0)) is var key && i < key.SignedEnumOffsets.Length; i++)
        {
            var block = GetBlockBounds(key, key.SignedEnumOffsets[i]);
            var (start, negativeStart, end) = (rows.FindPosition(block.Start), rows.FindPosition(block.Negative), rows.FindPosition(block.End));
            index += negativeStart - (index - start < end - negativeStart ? start : end);
        }

        return rows[index];
    }

    /// <summary>Splits a range in key order into the corresponding ranges in stored order.</summary>
    public static (byte[] From, byte[] To)[] GetStoredRanges(KeyBound from, KeyBound to)
    {
        if (from.SignedEnumOffsets.Length + to.SignedEnumOffsets.Length == 0)
            return [(from.SortKey, to.SortKey)];
        var boundaries = GetBoundaries(from).Union(GetBoundaries(to), EncodedKeyComparer.Instance).ToList();
        boundaries.Sort(static (left, right) => left.AsSpan().SequenceCompareTo(right));
        return [.. boundaries.Zip(boundaries.Skip(1)).Where(range => Precedes(range.First, to) && !Precedes(range.First, from))];
    }

    private static bool IsLess(byte[] left, byte[] right) => left.AsSpan().SequenceCompareTo(right) < 0;

    // An encoded number starts with 0x80 plus its length. A negative value has eight bytes and its top bit set, so it sorts at or after
    // 0x88 0x80.
    private static (byte[] Start, byte[] Negative, byte[] End) GetBlockBounds(KeyBound key, int offset) =>
        ([.. key.SortKey.AsSpan(0, offset), 0x80], [.. key.SortKey.AsSpan(0, offset), 0x88, 0x80], [.. key.SortKey.AsSpan(0, offset), 0x89]);

    private static IEnumerable<byte[]> GetBoundaries(KeyBound key) =>
        key.SignedEnumOffsets.Select(offset => GetBlockBounds(key, offset)).SelectMany(static block => new[] { block.Start, block.Negative, block.End }).Append(key.SortKey);

    private static bool Precedes(byte[] sortKey, KeyBound key) => IsLess(sortKey, key.SortKey) != key.SignedEnumOffsets.Select(offset => GetBlockBounds(key, offset))
        .Any(block => !IsLess(sortKey, block.Start) && IsLess(sortKey, block.End) && IsLess(sortKey, block.Negative) != IsLess(key.SortKey, block.Negative));
}

/// <summary>A sort key, with the byte offsets of its enum fields that can be negative.</summary>
internal readonly record struct KeyBound(byte[] SortKey, int[] SignedEnumOffsets);
