using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>Corrects the row order of tables whose keys contain an enum with negative values (docs/protocol/tables.md#sort-keys).</summary>
/// <remarks>
/// <para>Rows are stored in the order of their encoded keys (sort keys). Enums are encoded as unsigned, so negative values come last, although
/// readers expect them first. For keys of the form (string, enum):</para>
/// <code>
/// stored order:  (a, 0)  (a, 1) (a, -1) | (b, 0)  (b, -1)     a row's place here is its "position"
/// key order:     (a, -1) (a, 0) (a, 1)  | (b, -1) (b, 0)      a row's place here is its "index"
/// </code>
/// <para>A <i>block</i> consists of the rows that are equal in all fields before the enum, such as the rows with "a". Swapping the non-negative
/// and the negative rows of each block converts one order into the other. A second enum field forms smaller blocks within each block.</para>
/// </remarks>
internal static class SignedEnumOrder
{
    /// <summary>Returns the number of rows that precede a key in key order.</summary>
    public static int IndexOf(this Tree<StoredItem> rows, KeyBound key)
    {
        var index = rows.FindPosition(key.SortKey);
        foreach (var offset in key.SignedEnumOffsets)
        {
            // A non-negative key moves past the block's negative rows. A negative key moves in front of the non-negative rows.
            var (start, negativeStart, end) = GetBlockBounds(key, offset);
            if (IsLess(key.SortKey, negativeStart))
                index += rows.FindPosition(end) - rows.FindPosition(negativeStart);
            else
                index -= rows.FindPosition(negativeStart) - rows.FindPosition(start);
        }

        return index;
    }

    public static StoredItem GetRowByIndex(this Tree<StoredItem> rows, int index, TableKeyEncoder encoder)
    {
        // A block occupies the same places in both orders, so the row stored at this index is in the wanted row's block. Find that block
        // from the row's key, and undo the swap within it. Repeat with the smaller block of each further enum field.
        var position = index;
        var key = encoder.EncodeBound(rows[position].GetPart(0)); // part 0 of a row is its key
        for (var i = 0; i < key.SignedEnumOffsets.Length; i++)
        {
            var block = GetBlockBounds(key, key.SignedEnumOffsets[i]);
            var start = rows.FindPosition(block.Start);
            var negativeStart = rows.FindPosition(block.Negative);
            var negativeCount = rows.FindPosition(block.End) - negativeStart;
            var indexInBlock = position - start; // in key order, where the negative rows come first
            position = indexInBlock < negativeCount ? negativeStart + indexInBlock : start + indexInBlock - negativeCount;
            key = encoder.EncodeBound(rows[position].GetPart(0));
        }

        return rows[position];
    }

    /// <summary>Splits a range in key order into the corresponding ranges in stored order.</summary>
    public static (byte[] From, byte[] To)[] GetStoredRanges(KeyBound from, KeyBound to)
    {
        if (from.SignedEnumOffsets.Length + to.SignedEnumOffsets.Length == 0)
            return [(from.SortKey, to.SortKey)];

        // Cut the stored order at both keys and at the bounds of their blocks. Each piece is then entirely inside or entirely outside the
        // requested range, so keep the pieces whose start satisfies from <= start < to in key order.
        var boundaries = GetBoundaries(from).Union(GetBoundaries(to), EncodedKeyComparer.Instance).ToList();
        boundaries.Sort(static (left, right) => left.AsSpan().SequenceCompareTo(right));
        return [.. boundaries.Zip(boundaries.Skip(1)).Where(range => Precedes(range.First, to) && !Precedes(range.First, from))];
    }

    private static bool IsLess(byte[] left, byte[] right) => left.AsSpan().SequenceCompareTo(right) < 0;

    // Returns the sort keys at which a block starts, turns negative, and ends. An encoded number starts with 0x80 plus its length (0 to 8).
    // A negative value has eight bytes and its top bit set, so it sorts at or after 0x88 0x80.
    private static (byte[] Start, byte[] Negative, byte[] End) GetBlockBounds(KeyBound key, int offset)
    {
        var earlierFields = key.SortKey.AsSpan(0, offset);
        return (Start: [.. earlierFields, 0x80], Negative: [.. earlierFields, 0x88, 0x80], End: [.. earlierFields, 0x89]);
    }

    private static IEnumerable<byte[]> GetBoundaries(KeyBound key) => key.SignedEnumOffsets.Select(offset => GetBlockBounds(key, offset))
        .SelectMany(static block => new[] { block.Start, block.Negative, block.End }).Append(key.SortKey);

    /// <summary>Compares in key order, which is the opposite of the stored order if the keys share a block but differ in sign.</summary>
    private static bool Precedes(byte[] sortKey, KeyBound key)
    {
        var isSwapped = key.SignedEnumOffsets.Select(offset => GetBlockBounds(key, offset))
            .Where(block => !IsLess(sortKey, block.Start) && IsLess(sortKey, block.End))
            .Any(sharedBlock => IsLess(sortKey, sharedBlock.Negative) != IsLess(key.SortKey, sharedBlock.Negative));
        return IsLess(sortKey, key.SortKey) != isSwapped;
    }
}

/// <summary>A sort key, with the byte offsets of its enum fields that can be negative.</summary>
internal readonly record struct KeyBound(byte[] SortKey, int[] SignedEnumOffsets);
