using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// A run of consecutive snapshot items for one message or one file chunk. The first item is always included, even if it exceeds the size
/// limit.
/// </summary>
/// <remarks>
/// One instance is reused for all chunks to avoid allocations, because garbage collections are slow on a node with a large state.
/// </remarks>
internal sealed class ItemRange
{
    /// <summary>
    /// The number of items that are measured in one batch. Items are scattered across the heap, and reading many in a tight loop lets the
    /// CPU overlap the cache misses.
    /// </summary>
    private const int ReadAhead = 256;

    private readonly List<StoredItem> _parts = [];
    private readonly StoredItem[] _next = new StoredItem[ReadAhead + TreeNode.Capacity];

    /// <summary>The items in order. Each element is either one item or the <see cref="PackedItems"/> of a whole tree leaf.</summary>
    public ReadOnlySpan<StoredItem> Parts => CollectionsMarshal.AsSpan(_parts);

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    /// <summary>
    /// Refills this instance with up to <paramref name="count"/> items of a tree, and returns it. Packed leaves are not unpacked unless
    /// necessary.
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

    /// <summary>Refills this instance with as many leading items as fit into the size limit, and returns it.</summary>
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
