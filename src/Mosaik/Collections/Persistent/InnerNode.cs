using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A node of nodes of one height, with the number of items below each.</summary>
internal sealed class InnerNode(object owner) : TreeNode(owner)
{
    private NodeCounts _counts;
    private int _count;

    /// <inheritdoc/>
    public override int Count => _count;

    /// <summary>A node below.</summary>
    public TreeNode Child(int at) => Unsafe.As<TreeNode>(this[at]); // inner nodes have nothing else in their slots

    /// <summary>A node below that the owner of this one may change.</summary>
    public TreeNode OwnChild(int at)
    {
        var child = Child(at);
        var own = child.For(Owner!); // inner nodes are made for an owner
        if (own != child)
            Set(at, Ranks[at], own);
        return own;
    }

    /// <summary>The child that an item is below; the index becomes that inside the child.</summary>
    /// <param name="index">Of an item of this node, or one behind the last.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Seek(ref int index)
    {
        var at = 0;
        while (index >= _counts[at] && at < Length - 1)
            index -= _counts[at++];
        return at;
    }

    /// <summary>How many items are before a child.</summary>
    public int CountBefore(int at)
    {
        var count = 0;
        foreach (var below in ((ReadOnlySpan<int>)_counts)[..at])
            count += below;
        return count;
    }

    /// <summary>Puts a node behind the others.</summary>
    public void Add(TreeNode child) => Insert(Length, child.Ranks[0], child);

    /// <summary>A child will have so many items more.</summary>
    public void Grow(int at, int count)
    {
        _counts[at] += count;
        _count += count;
    }

    /// <summary>A child has changed.</summary>
    public void Refresh(int at)
    {
        var child = Child(at);
        Set(at, child.Length > 0 ? child.Ranks[0] : 0, child);
        OnSet(at);
    }

    /// <inheritdoc/>
    public override TreeNode CreateEmpty(object owner) => new InnerNode(owner);

    /// <inheritdoc/>
    public override void Open(int at, int length)
    {
        Span<int> counts = _counts;
        counts[at..Length].CopyTo(counts[(at + length)..]);
        counts.Slice(at, length).Clear();
        base.Open(at, length);
    }

    /// <inheritdoc/>
    public override void Close(int at, int length)
    {
        Span<int> counts = _counts;
        foreach (var gone in counts.Slice(at, length))
            _count -= gone;
        counts[(at + length)..Length].CopyTo(counts[at..]);
        base.Close(at, length);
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
