using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// An inner node of a copy-on-write B+tree, which only its <paramref name="owner"/> may modify in place. Its children have equal height.
/// For each child, it stores the number of items in the subtree and the rank (64-bit sort key) of the first item.
/// </summary>
internal sealed class InnerNode(object owner) : TreeNode(owner)
{
    private NodeSlots<int> _subtreeCounts;
    private int _itemCount;

    public override int Count => _itemCount;

    public TreeNode GetChild(int slotIndex) => Unsafe.As<TreeNode>(this[slotIndex]); // the slots of an inner node hold only nodes

    /// <summary>Returns a child that may be modified. A child that is shared with another version of the tree is copied first.</summary>
    public TreeNode GetMutableChild(int slotIndex)
    {
        var child = GetChild(slotIndex);
        var mutableChild = child.GetOrCreateMutable(Owner!); // an inner node always has an owner
        if (mutableChild != child)
            Set(slotIndex, Ranks[slotIndex], mutableChild);
        return mutableChild;
    }

    /// <summary>Returns the slot of the child that contains an item, and makes <paramref name="index"/> relative to that child.</summary>
    /// <param name="index">The item's index in this subtree, or <see cref="Count"/> for the end.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int FindChildSlot(ref int index)
    {
        var slotIndex = 0;
        while (index >= _subtreeCounts[slotIndex] && slotIndex < Length - 1)
            index -= _subtreeCounts[slotIndex++];
        return slotIndex;
    }

    public int CountBefore(int slotIndex)
    {
        var count = 0;
        foreach (var childCount in ((ReadOnlySpan<int>)_subtreeCounts)[..slotIndex])
            count += childCount;
        return count;
    }

    public void Add(TreeNode child) => Insert(Length, child.Ranks[0], child);

    public void AddToCount(int slotIndex, int count)
    {
        _subtreeCounts[slotIndex] += count;
        _itemCount += count;
    }

    /// <summary>Updates the cached rank and item count of a child that has changed.</summary>
    public void RefreshChild(int slotIndex)
    {
        var child = GetChild(slotIndex);
        Set(slotIndex, child.Length > 0 ? child.Ranks[0] : 0, child);
        OnSlotFilled(slotIndex);
    }

    public override TreeNode CreateEmpty(object owner) => new InnerNode(owner);

    public override void InsertGap(int slotIndex, int length)
    {
        Span<int> counts = _subtreeCounts;
        counts[slotIndex..Length].CopyTo(counts[(slotIndex + length)..]);
        counts.Slice(slotIndex, length).Clear();
        base.InsertGap(slotIndex, length);
    }

    public override void RemoveSlots(int slotIndex, int length)
    {
        Span<int> counts = _subtreeCounts;
        foreach (var removedCount in counts.Slice(slotIndex, length))
            _itemCount -= removedCount;
        counts[(slotIndex + length)..Length].CopyTo(counts[slotIndex..]);
        base.RemoveSlots(slotIndex, length);
    }

    public override void InsertFrom(int slotIndex, TreeNode source, int start, int length)
    {
        base.InsertFrom(slotIndex, source, start, length);
        var counts = ((ReadOnlySpan<int>)((InnerNode)source)._subtreeCounts).Slice(start, length);
        counts.CopyTo(((Span<int>)_subtreeCounts)[slotIndex..]);
        foreach (var count in counts)
            _itemCount += count;
    }

    protected override TreeNode CreateCopy(object owner) => new InnerNode(owner) { _subtreeCounts = _subtreeCounts, _itemCount = _itemCount };

    protected override void OnSlotFilled(int slotIndex)
    {
        var count = GetChild(slotIndex).Count;
        _itemCount += count - _subtreeCounts[slotIndex];
        _subtreeCounts[slotIndex] = count;
    }
}
