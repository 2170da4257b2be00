using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// An immutable counted B+tree, created by a <see cref="TreeEditor{T}"/> or a <see cref="TreeBuilder{T}"/>. It supports lookup by index, and by
/// key if its items are sorted by rank (a 64-bit sort key, such as the hash of a map key).
/// </summary>
/// <remarks>
/// Versions share the nodes they have in common. A position, a probe and the first item of a range cost O(log n), every
/// further item of a range O(1). The default value is the empty tree.
/// </remarks>
/// <typeparam name="T">The items.</typeparam>
internal readonly struct Tree<T>(TreeNode root)
    where T : class
{
    private readonly TreeNode? _root = root;

    /// <summary>How many items there are.</summary>
    public int Count => Root.Count;

    /// <summary>The root.</summary>
    internal TreeNode Root => _root ?? TreeNode.Empty;

    /// <summary>The item at a position.</summary>
    public T this[int index]
    {
        get
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((uint)index, (uint)Count, nameof(index));
            var leaf = LeafOf(ref index);
            return Unsafe.As<T>(leaf[index]); // only items are put in
        }
    }

    /// <summary>Finds an item of a tree in order.</summary>
    [SkipLocalsInit]
    public bool TryFind<TProbe>(scoped in TProbe probe, [MaybeNullWhen(false)] out T item)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        Unsafe.SkipInit(out TreePath path); // written as far as it is read
        var leaf = TreeSearch<T>.Find(Root, in probe, ref path, out var at, out var isFound);
        item = isFound ? Unsafe.As<T>(leaf[at]) : null;
        return isFound;
    }

    /// <summary>The position of what is looked for, or where it would be.</summary>
    [SkipLocalsInit]
    public int PositionOf<TProbe>(scoped in TProbe probe, out bool isFound)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        Unsafe.SkipInit(out TreePath path); // written as far as it is read
        TreeSearch<T>.Find(Root, in probe, ref path, out var at, out isFound);
        var (index, level, node) = (0, 0, Root);
        for (; node is InnerNode inner; node = inner.Child(path[level++]))
            index += inner.CountBefore(path[level]);
        return index + at;
    }

    /// <summary>The first position of an item of some rank that is accepted; -1 = there is none. Looks at all ranks.</summary>
    public int IndexOf(ulong rank, Func<T, bool> isIt)
    {
        for (var start = 0; start < Count;)
        {
            var at = start;
            var leaf = LeafOf(ref at);
            for (var slot = leaf.Ranks.IndexOf(rank); (uint)slot < (uint)leaf.Length; slot++)
            {
                if (leaf.Ranks[slot] == rank && isIt(Unsafe.As<T>(leaf[slot]))) // only items are put in
                    return start + slot;
            }

            start += leaf.Length;
        }

        return -1;
    }

    /// <summary>The items from a position on, at most so many.</summary>
    public TreeRange<T> Range(int start, int length) => new(this, start, length, 1);

    /// <summary>All items from the last to the first.</summary>
    public TreeRange<T> Reversed() => new(this, Count - 1, Count, -1);

    /// <summary>All items in order.</summary>
    public TreeRange<T>.Enumerator GetEnumerator() => Range(0, Count).GetEnumerator();

    /// <summary>The leaf that an item is in; the index becomes that inside the leaf.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal TreeNode LeafOf(ref int index)
    {
        var node = Root;
        while (node is InnerNode inner)
            node = inner.Child(inner.Seek(ref index));
        return node;
    }
}
