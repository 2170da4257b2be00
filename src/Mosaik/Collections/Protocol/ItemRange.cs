using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Consecutive items of a snapshot, for one message or one file chunk. It has at least one item, even if that exceeds the size limit.
/// </summary>
/// <remarks>One instance is refilled for all chunks, because garbage collections are slow on a node with a large state.</remarks>
internal sealed class ItemRange
{
    /// <summary>The items are scattered over the heap. The processor overlaps their cache misses if a short loop reads this many.</summary>
    private const int ReadAhead = 256;

    private readonly List<StoredItem> _parts = [];
    private readonly StoredItem[] _next = new StoredItem[ReadAhead + TreeNode.Capacity];

    /// <summary>The items in order. A part is one item or the <see cref="PackedItems"/> of a whole leaf.</summary>
    public ReadOnlySpan<StoredItem> Parts => CollectionsMarshal.AsSpan(_parts);

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    /// <summary>
    /// Replaces the content by up to <paramref name="count"/> items of a tree, leaving leaves packed where possible. Returns itself.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // a node serves a million items before tiered compilation would optimize this
    public ItemRange Fill(Tree<StoredItem> items, int start, int count, long maxBytes)
    {
        Clear();
        var parts = _next.AsSpan();
        var filled = 0;
        for (var end = Math.Min(start + count, items.Count); start < end;)
        {
            var at = start;
            var leaf = items.LeafOf(ref at);
            var taken = Math.Min(leaf.Length - at, end - start);
            start += taken;
            if (leaf.Packed is PackedItems packed && packed.Count == leaf.Length && taken == leaf.Length && packed.Bytes.Length <= maxBytes)
            {
                parts[filled++] = packed;
            }
            else
            {
                foreach (var item in leaf.Slots.Slice(at, taken))
                    parts[filled++] = Unsafe.As<StoredItem>(item)!; // leaves hold only items
            }

            if (filled < ReadAhead && start < end)
                continue;
            if (!TryAdd(parts[..filled], maxBytes))
                break;
            filled = 0;
        }

        return this;
    }

    /// <summary>Replaces the content by the first items that fit. Returns itself.</summary>
    public ItemRange Fill(ReadOnlySpan<StoredItem> items, long maxBytes)
    {
        Clear();
        TryAdd(items, maxBytes);
        return this;
    }

    private void Clear()
    {
        _parts.Clear();
        (Count, Bytes) = (0, 0);
    }

    /// <summary>Appends the parts that fit, and returns whether all of them did.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryAdd(ReadOnlySpan<StoredItem> parts, long maxBytes)
    {
        var (count, bytes, fitting) = (Count, Bytes, parts.Length);
        foreach (var part in parts)
            count += CountOf(part);
        foreach (var part in parts)
            bytes += part.Bytes.Length;
        while (bytes > maxBytes && fitting > 0 && _parts.Count + fitting > 1)
        {
            var part = parts[--fitting];
            (count, bytes) = (count - CountOf(part), bytes - part.Bytes.Length);
        }

        _parts.AddRange(parts[..fitting]);
        (Count, Bytes) = (count, bytes);
        return fitting == parts.Length;
    }

    private static int CountOf(StoredItem part) => part is PackedItems packed ? packed.Count : 1;
}
