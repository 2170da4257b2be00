using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// An immutable counted B+tree, created by a <see cref="TreeEditor{T}"/> or a <see cref="TreeBuilder{T}"/>. It supports lookup by index, and by
/// key if its items are sorted by rank (a 64-bit sort key, such as the hash of a map key).
/// </summary>
/// <remarks>
/// Versions of a tree share their unchanged nodes. A lookup by index or key costs O(log n). Enumerating a range costs O(log n) for the
/// first item and O(1) for each further item. The default value is the empty tree.
/// </remarks>
internal readonly struct Tree<T>(TreeNode root)
    where T : class
{
    private readonly TreeNode? _root = root;

    public int Count => Root.Count;

    internal TreeNode Root => _root ?? TreeNode.Empty;

    public T this[int index]
    {
        get
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((uint)index, (uint)Count, nameof(index));
            var leaf = FindLeaf(ref index);
            return Unsafe.As<T>(leaf[index]); // leaves hold only items
        }
    }

    /// <summary>Finds the item that matches a probe (a search key) in a sorted tree.</summary>
    [SkipLocalsInit]
    public bool TryFind<TProbe>(scoped in TProbe probe, [MaybeNullWhen(false)] out T item)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        Unsafe.SkipInit(out TreePath path); // each level is written before it is read
        var leaf = TreeSearch<T>.FindLeaf(Root, in probe, ref path, out var slotIndex, out var isFound);
        item = isFound ? Unsafe.As<T>(leaf[slotIndex]) : null;
        return isFound;
    }

    /// <summary>Returns the index of the matching item, or the index at which it would be inserted.</summary>
    [SkipLocalsInit, MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public int FindPosition<TProbe>(scoped in TProbe probe, out bool isFound)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        Unsafe.SkipInit(out TreePath path); // each level is written before it is read
        TreeSearch<T>.FindLeaf(Root, in probe, ref path, out var slotIndex, out isFound);
        var index = 0;
        var node = Root;
        for (var level = 0; node is InnerNode inner; level++) // counts the items to the left of the path
        {
            index += inner.CountBefore(path[level]);
            node = inner.GetChild(path[level]);
        }

        return index + slotIndex;
    }

    /// <summary>Returns the index of the first item that has the rank and satisfies the predicate, or -1. This is a linear scan.</summary>
    public int IndexOf(ulong rank, Func<T, bool> predicate)
    {
        for (var start = 0; start < Count;)
        {
            var slotIndex = start;
            var leaf = FindLeaf(ref slotIndex);
            for (var slot = leaf.Ranks.IndexOf(rank); (uint)slot < (uint)leaf.Length; slot++) // the cast also rejects -1 (not found)
            {
                if (leaf.Ranks[slot] == rank && predicate(Unsafe.As<T>(leaf[slot]))) // leaves hold only items
                    return start + slot;
            }

            start += leaf.Length;
        }

        return -1;
    }

    public TreeRange<T> GetRange(int start, int length) => new(this, start, length, step: 1);

    public TreeRange<T> Reverse() => new(this, Count - 1, Count, step: -1);

    public TreeRange<T> GetEnumerator() => GetRange(0, Count);

    /// <summary>Enumerates the items without unpacking any leaf. An item may be a temporary copy, so the caller must not depend on its identity.</summary>
    public IEnumerable<T> Peek()
    {
        var items = new object?[TreeNode.Capacity];
        for (var start = 0; start < Count;)
        {
            var slotIndex = start;
            var leaf = FindLeaf(ref slotIndex);
            leaf.CopyItemsTo(items);
            for (; slotIndex < leaf.Length; slotIndex++, start++)
                yield return Unsafe.As<T>(items[slotIndex])!; // the leaf has filled every used slot
        }
    }

    /// <summary>Returns the leaf that contains an item, and makes <paramref name="index"/> relative to that leaf.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal TreeNode FindLeaf(ref int index)
    {
        var node = Root;
        while (node is InnerNode inner)
            node = inner.GetChild(inner.FindChildSlot(ref index));
        return node;
    }
}
