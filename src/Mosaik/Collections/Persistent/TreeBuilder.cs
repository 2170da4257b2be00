using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// Bulk-loads a B+tree from items that are already in order. It fills the leaves one by one and adds each full node to its parent, so
/// adding an item is almost as cheap as appending to a list.
/// </summary>
/// <remarks>Not thread-safe. An instance builds one tree.</remarks>
internal sealed class TreeBuilder<T>
    where T : class
{
    private readonly object _owner; // copy-on-write token: only the owner of a node may modify it in place
    private readonly int _nodeLength;

    // The rightmost node of every level above the leaves, lowest level first.
    private readonly List<InnerNode> _rightEdge = [];
    private TreeNode _leaf;

    public TreeBuilder()
        : this(owner: new(), TreeNode.Capacity)
    {
    }

    public TreeBuilder(object owner, int nodeLength) => (_owner, _nodeLength, _leaf) = (owner, nodeLength, new TreeNode(owner));

    public int Count { get; private set; }

    public int NodeLength => _nodeLength;

    /// <inheritdoc cref="TreeNode.Owner"/>
    public object Owner => _owner;

    /// <summary>Appends an item with its rank (sort key). A null item reserves a slot, which <see cref="SetPackedItems"/> fills later.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Add(ulong rank, T? item)
    {
        if (_leaf.Length == _nodeLength)
        {
            AddToParent(_leaf, 0);
            _leaf = new TreeNode(_owner);
        }

        _leaf.Append(rank, item);
        Count++;
    }

    /// <summary>
    /// Supplies the serialized items for the reserved slots of the current leaf. Call it when that leaf is full, and after the last item.
    /// </summary>
    public void SetPackedItems(IPackedItems items) => _leaf.SetPackedItems(items);

    /// <summary>Returns the tree. No items can be added afterwards.</summary>
    public Tree<T> Build()
    {
        if (Count == 0)
            return default;
        var rightmostNode = _leaf;
        for (var level = 0; level < _rightEdge.Count; level++)
        {
            AddToParent(rightmostNode, level);
            rightmostNode = _rightEdge[level];
        }

        return new Tree<T>(rightmostNode);
    }

    private void AddToParent(TreeNode node, int level)
    {
        if (level == _rightEdge.Count)
        {
            _rightEdge.Add(new InnerNode(_owner));
        }
        else if (_rightEdge[level].Length == _nodeLength)
        {
            AddToParent(_rightEdge[level], level + 1);
            _rightEdge[level] = new InnerNode(_owner);
        }

        _rightEdge[level].Add(node);
    }
}
