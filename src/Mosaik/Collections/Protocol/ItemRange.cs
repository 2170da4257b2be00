using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// A run of consecutive snapshot items for one message or one file chunk. The first item is always included, even if it exceeds the size
/// limit.
/// </summary>
/// <remarks>
/// <para>The items come from a tree. A <i>packed</i> leaf of that tree holds its items serialized in one block, which can be sent as it is.
/// The range is therefore a list of <i>segments</i>. Each is either a single item or such a block (<see cref="PackedItems"/>).</para>
/// <para>One instance is reused for all chunks, because garbage collections are slow on a node with a large state.</para>
/// </remarks>
internal sealed class ItemRange
{
    /// <summary>
    /// The number of items that are measured in one batch. Items are scattered across the heap, and reading many in a tight loop lets the
    /// CPU overlap the cache misses.
    /// </summary>
    private const int ReadAheadCount = 256;

    private readonly List<StoredItem> _segments = [];
    private readonly StoredItem[] _readAheadBuffer = new StoredItem[ReadAheadCount + TreeNode.Capacity];

    public ReadOnlySpan<StoredItem> Segments => CollectionsMarshal.AsSpan(_segments);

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
        var segments = _readAheadBuffer.AsSpan();
        var bufferedCount = 0;
        for (var end = Math.Min(start + count, items.Count); start < end;)
        {
            var slotIndex = start;
            var leaf = items.FindLeaf(ref slotIndex); // converts the index in the tree to the index in the leaf
            var takeCount = Math.Min(leaf.Length - slotIndex, end - start);
            start += takeCount;
            var takesWholeLeaf = takeCount == leaf.Length;
            if (takesWholeLeaf && leaf.PackedItems is PackedItems packedItems && packedItems.Count == leaf.Length && packedItems.Bytes.Length <= maxBytes)
            {
                segments[bufferedCount++] = packedItems;
            }
            else
            {
                foreach (var item in leaf.Slots.Slice(slotIndex, takeCount))
                    segments[bufferedCount++] = Unsafe.As<StoredItem>(item)!; // leaves hold only items
            }

            // Collect leaves until the buffer is full or the items run out, and only then check the size limit.
            if (bufferedCount < ReadAheadCount && start < end)
                continue;
            if (!AddWhileFitting(segments[..bufferedCount], maxBytes))
                break;
            bufferedCount = 0;
        }

        return this;
    }

    /// <summary>Refills this instance with as many leading items as fit into the size limit, and returns it.</summary>
    public ItemRange Fill(ReadOnlySpan<StoredItem> items, long maxBytes)
    {
        Clear();
        AddWhileFitting(items, maxBytes);
        return this;
    }

    private void Clear()
    {
        _segments.Clear();
        (Count, Bytes) = (0, 0);
    }

    /// <summary>Appends the segments that fit, and returns whether all of them did.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool AddWhileFitting(ReadOnlySpan<StoredItem> segments, long maxBytes)
    {
        // Total all segments first, then drop segments from the end until the rest fits. The range's first segment always stays.
        var count = Count;
        var bytes = Bytes;
        var fittingCount = segments.Length;
        foreach (var segment in segments)
            count += GetItemCount(segment);
        foreach (var segment in segments)
            bytes += segment.Bytes.Length;
        while (bytes > maxBytes && fittingCount > 0 && _segments.Count + fittingCount > 1)
        {
            var segment = segments[--fittingCount];
            count -= GetItemCount(segment);
            bytes -= segment.Bytes.Length;
        }

        _segments.AddRange(segments[..fittingCount]);
        (Count, Bytes) = (count, bytes);
        return fittingCount == segments.Length;
    }

    private static int GetItemCount(StoredItem segment) => segment is PackedItems packedItems ? packedItems.Count : 1;
}
