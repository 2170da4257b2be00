using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// An inner node of a copy-on-write B+tree. All its children have the same height. For each child, it stores the number of items in the
/// subtree and the rank (64-bit sort key) of the first item.
/// </summary>
internal sealed class InnerNode(object owner) : TreeNode(owner)
{
    private NodeCounts _counts;
    private int _count;

    /// <inheritdoc/>
    public override int Count => _count;

    public TreeNode Child(int at) => Unsafe.As<TreeNode>(this[at]); // the slots of an inner node hold only nodes

    /// <summary>Returns a child that may be modified. A child that is shared with another version of the tree is copied first.</summary>
    public TreeNode MutableChild(int at)
    {
        var child = Child(at);
        var mutable = child.MutableFor(Owner!); // an inner node always has an owner
        if (mutable != child)
            Set(at, Ranks[at], mutable);
        return mutable;
    }

    /// <summary>Returns the slot of the child that contains an item, and makes <paramref name="index"/> relative to that child.</summary>
    /// <param name="index">The item's index in this subtree, or <see cref="Count"/> for the end.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Seek(ref int index)
    {
        var at = 0;
        while (index >= _counts[at] && at < Length - 1)
            index -= _counts[at++];
        return at;
    }

    /// <summary>Returns the number of items in the children before a slot.</summary>
    public int CountBefore(int at)
    {
        var count = 0;
        foreach (var childCount in ((ReadOnlySpan<int>)_counts)[..at])
            count += childCount;
        return count;
    }

    public void Add(TreeNode child) => Insert(Length, child.Ranks[0], child);

    public void AdjustCount(int at, int count)
    {
        _counts[at] += count;
        _count += count;
    }

    /// <summary>Updates the cached rank and item count of a child that has changed.</summary>
    public void Refresh(int at)
    {
        var child = Child(at);
        Set(at, child.Length > 0 ? child.Ranks[0] : 0, child);
        OnSet(at);
    }

    /// <inheritdoc/>
    public override TreeNode CreateEmpty(object owner) => new InnerNode(owner);

    /// <inheritdoc/>
    public override void InsertGap(int at, int length)
    {
        Span<int> counts = _counts;
        counts[at..Length].CopyTo(counts[(at + length)..]);
        counts.Slice(at, length).Clear();
        base.InsertGap(at, length);
    }

    /// <inheritdoc/>
    public override void RemoveSlots(int at, int length)
    {
        Span<int> counts = _counts;
        foreach (var removed in counts.Slice(at, length))
            _count -= removed;
        counts[(at + length)..Length].CopyTo(counts[at..]);
        base.RemoveSlots(at, length);
    }

    /// <inheritdoc/>
    public override void InsertFrom(int at, TreeNode source, int start, int length)
    {
        base.InsertFrom(at, source, start, length);
        var counts = ((ReadOnlySpan<int>)((InnerNode)source)._counts).Slice(start, length);
        counts.CopyTo(((Span<int>)_counts)[at..]);
        foreach (var count in counts)
            _count += count;
    }

    /// <inheritdoc/>
    protected override TreeNode CreateCopy(object owner) => new InnerNode(owner) { _counts = _counts, _count = _count };

    /// <inheritdoc/>
    protected override void OnSet(int at)
    {
        var count = Child(at).Count;
        _count += count - _counts[at];
        _counts[at] = count;
    }
}
