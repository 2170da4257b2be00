using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// A copy-on-write editor of a B+tree. It modifies nodes in place unless they are shared with a frozen version. A batch of changes is
/// therefore almost as cheap as in a mutable tree, and <see cref="Freeze"/> copies nothing.
/// </summary>
/// <remarks>
/// <para>Every node is at least half full, except on the tree's edges, so that appends and prepends can fill their leaves.</para>
/// <para>A rank is an item's 64-bit sort key. An inner node caches each child's item count and first rank.</para>
/// <para>The editor is not thread-safe. Frozen versions are.</para>
/// </remarks>
/// <param name="getWeight">Returns the weight of an item, such as its size in bytes. It may be null if <see cref="Weight"/> is not needed.</param>
internal sealed partial class TreeEditor<T>(Func<T, int>? getWeight = null)
    where T : class
{
    private TreeNode _root = TreeNode.Empty;
    private object _owner = new(); // only nodes that carry this token may be modified in place

    // Fast path for appends: items go directly into _lastLeaf, and updating the ancestors' counts is deferred.
    private TreeNode? _lastLeaf;
    private int _deferredCount;
    private long? _weight; // null until Weight is first used; += and -= leave it null

    /// <summary>
    /// The sum of the items' weights. The first read after a <see cref="Reset"/> visits every item. After that, the sum is updated
    /// incrementally.
    /// </summary>
    public long Weight
    {
        get => _weight ??= ComputeWeight(Current);
        set => _weight = value;
    }

    public int Count => _root.Count + _deferredCount;

    /// <summary>A view of the tree that is valid until the next change.</summary>
    public Tree<T> Current => new(FlushCounts());

    public T this[int index] => Current[index];

    /// <summary>Returns an immutable version. The editor takes a new owner token, so that later changes copy the existing nodes.</summary>
    public Tree<T> Freeze()
    {
        var root = FlushCounts();
        _lastLeaf = null;
        if (root.PackedItems is not null || ReferenceEquals(root.Owner, _owner)) // a packed leaf gets its owner later
            _owner = new object();
        return new Tree<T>(root);
    }

    public void Reset(Tree<T> tree)
    {
        _root = tree.Root;
        _lastLeaf = null;
        _deferredCount = 0;
        _weight = null;
    }

    /// <summary>
    /// Returns a builder of a tree for <see cref="Reset"/>, which this editor can modify in place. By default, its nodes are three quarters
    /// full, as after random inserts, because the first inserts would split every full node on their path.
    /// </summary>
    public TreeBuilder<T> CreateBuilder(int nodeLength = TreeNode.Capacity * 3 / 4) => new(_owner, nodeLength);

    public void Clear() => Reset(default);

    /// <summary>Finds a search key in a sorted tree. The path leads to the item or its insertion point, and is valid until the next change.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public bool TryFind<TProbe>(scoped in TProbe probe, out TreePath path, out T? item)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        path = default;
        var leaf = TreeSearch<T>.FindLeaf(FlushCounts(), in probe, ref path, out var slotIndex, out var isFound);
        item = isFound ? Unsafe.As<T>(leaf[slotIndex]) : null; // leaves hold only items
        return isFound;
    }

    /// <summary>Returns the index of the matching item, or the index at which it would be inserted.</summary>
    public int FindPosition<TProbe>(scoped in TProbe probe)
        where TProbe : struct, ITreeProbe<T>, allows ref struct => Current.FindPosition(in probe, out _);

    /// <summary>Returns the path to an index, which may equal <see cref="Count"/>.</summary>
    public TreePath GetPath(int index)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)index, (uint)Count, nameof(index));
        TreePath path = default;
        var level = 0;
        var node = FlushCounts();
        while (node is InnerNode inner)
        {
            path[level] = inner.FindChildSlot(ref index); // makes the index relative to that child
            node = inner.GetChild(path[level++]);
        }

        path[level] = index;
        return path;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Add(ulong rank, T item)
    {
        if (_lastLeaf is { Length: < TreeNode.Capacity } lastLeaf)
        {
            lastLeaf.Append(rank, item);
            _deferredCount++;
            _weight += getWeight?.Invoke(item);
            return;
        }

        Insert(GetPath(Count), rank, item);
        var node = _root;
        while (node is InnerNode inner)
            node = inner.GetChild(inner.Length - 1);
        _lastLeaf = node == _root ? null : node; // a root leaf has no ancestor counts to defer
    }

    /// <summary>Inserts an item at an index, which may equal <see cref="Count"/>.</summary>
    public void Insert(int index, ulong rank, T item)
    {
        if (index == Count)
            Add(rank, item);
        else
            Insert(GetPath(index), rank, item);
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Insert(in TreePath path, ulong rank, T item)
    {
        var root = GetMutableRoot();
        _weight += getWeight?.Invoke(item);
        var (leaf, slotIndex) = GetLeaf(root, path);
        if (slotIndex > 0 && leaf.Length < TreeNode.Capacity)
        {
            // The leaf neither splits nor gets a new first rank, so only the counts of the ancestors change.
            PrepareLeafForInsert(root, path).Insert(slotIndex, rank, item);
            return;
        }

        if (Insert(root, path, level: 0, rank, item, isLeftmost: true, isRightmost: true) is { } right)
            _root = CreateParent(root, right);
    }

    /// <summary>Inserts an item at the probe's position, or replaces the item there. Returns the replaced item, if any.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)] // in the caller, the exact type T is known and needs no runtime lookups
    public T? Upsert<TProbe>(scoped in TProbe probe, T item)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        var isFound = TryFind(in probe, out var path, out var existingItem);
        if (isFound)
            Replace(path, probe.Rank, item);
        else
            Insert(path, probe.Rank, item);
        return isFound ? existingItem : null;
    }

    public void Replace(in TreePath path, ulong rank, T item)
    {
        _weight += getWeight?.Invoke(item) - getWeight?.Invoke(GetItem(path));
        Replace(GetMutableRoot(), path, level: 0, rank, item);
    }

    public void Remove(in TreePath path)
    {
        var root = GetMutableRoot();
        _weight -= getWeight?.Invoke(GetItem(path));
        Remove(root, path, level: 0);
        _root = CollapseRoot(root);
    }

    private static (TreeNode Leaf, int SlotIndex) GetLeaf(TreeNode node, in TreePath path)
    {
        var level = 0;
        while (node is InnerNode inner)
            node = inner.GetChild(path[level++]);
        return (node, path[level]);
    }

    /// <summary>Makes the nodes on a path mutable, increments their counts, and returns the leaf.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static TreeNode PrepareLeafForInsert(TreeNode node, in TreePath path)
    {
        for (var level = 0; node is InnerNode inner; level++)
        {
            inner.AddToCount(path[level], 1);
            node = inner.GetMutableChild(path[level]);
        }

        return node;
    }

    private long ComputeWeight(Tree<T> tree) => getWeight is null ? 0 : tree.Root.ComputeWeight(getWeight);

    private T GetItem(in TreePath path)
    {
        var (leaf, slotIndex) = GetLeaf(_root, path);
        return Unsafe.As<T>(leaf[slotIndex]); // leaves hold only items
    }

    private TreeNode GetMutableRoot()
    {
        var root = FlushCounts();
        _lastLeaf = null;
        return _root = root.GetOrCreateMutable(_owner);
    }

    /// <summary>Adds the deferred appends to the ancestors' counts, and returns the root.</summary>
    private TreeNode FlushCounts()
    {
        for (var node = _root; _deferredCount > 0 && node is InnerNode inner; node = inner.GetChild(inner.Length - 1))
            inner.AddToCount(inner.Length - 1, _deferredCount);
        _deferredCount = 0;
        return _root;
    }

    private static TreeNode CollapseRoot(TreeNode root)
    {
        while (root is InnerNode { Length: 1 } inner)
            root = inner.GetChild(0);
        return root.Length == 0 ? TreeNode.Empty : root;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static void Replace(TreeNode node, in TreePath path, int level, ulong rank, T item)
    {
        var slotIndex = path[level];
        if (node is InnerNode inner)
        {
            Replace(inner.GetMutableChild(slotIndex), path, level + 1, rank, item);
            inner.RefreshChild(slotIndex);
        }
        else
        {
            node.Set(slotIndex, rank, item);
        }
    }

    /// <summary>Inserts an item into the subtree of a mutable node. Returns the new right sibling if the node was split.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private TreeNode? Insert(TreeNode node, in TreePath path, int level, ulong rank, T item, bool isLeftmost, bool isRightmost)
    {
        var slotIndex = path[level];
        if (node is not InnerNode inner)
            return InsertOrSplit(node, slotIndex, rank, item, isLeftmost, isRightmost);
        isRightmost &= slotIndex == inner.Length - 1;
        var right = Insert(inner.GetMutableChild(slotIndex), path, level + 1, rank, item, isLeftmost && slotIndex == 0, isRightmost);
        inner.RefreshChild(slotIndex);

        // A new sibling goes after the child that was split, so it is never leftmost.
        return right is null ? null : InsertOrSplit(inner, slotIndex + 1, right.Ranks[0], right, isLeftmost: false, isRightmost);
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private TreeNode? InsertOrSplit(TreeNode node, int slotIndex, ulong rank, object content, bool isLeftmost, bool isRightmost)
    {
        if (node.Length < TreeNode.Capacity)
        {
            node.Insert(slotIndex, rank, content);
            return null;
        }

        // Normally, split the node in half. For an append or prepend, leave the existing items in one full node, because further appends or
        // prepends would never fill a half-empty node.
        var splitIndex = TreeNode.MinLength;
        if (isRightmost && slotIndex == TreeNode.Capacity)
            splitIndex = TreeNode.Capacity;
        else if (isLeftmost && slotIndex == 0)
            splitIndex = 0;
        var right = node.CreateEmpty(_owner);
        right.InsertFrom(0, node, splitIndex, TreeNode.Capacity - splitIndex);
        node.RemoveSlots(splitIndex, TreeNode.Capacity - splitIndex);
        if (slotIndex > splitIndex || splitIndex == TreeNode.Capacity)
            right.Insert(slotIndex - splitIndex, rank, content);
        else
            node.Insert(slotIndex, rank, content);
        return right;
    }

    private static void Remove(TreeNode node, in TreePath path, int level)
    {
        var slotIndex = path[level];
        if (node is not InnerNode inner)
        {
            node.RemoveSlots(slotIndex, 1);
            return;
        }

        var child = inner.GetMutableChild(slotIndex);
        Remove(child, path, level + 1);
        inner.RefreshChild(slotIndex);
        if (child.Length < TreeNode.MinLength)
            Rebalance(inner, slotIndex);
    }

    /// <summary>Rebalances an underfull child by borrowing from a sibling or merging with it.</summary>
    private static void Rebalance(InnerNode node, int slotIndex)
    {
        if (node.Length == 1)
        {
            if (node.GetChild(0).Length == 0)
                node.RemoveSlots(0, 1);
            return;
        }

        var leftIndex = slotIndex > 0 ? slotIndex - 1 : slotIndex;
        var first = node.GetMutableChild(leftIndex);
        var second = node.GetChild(leftIndex + 1); // a merge only reads this node
        var total = first.Length + second.Length;
        if (total <= TreeNode.Capacity)
        {
            first.InsertFrom(first.Length, second, 0, second.Length);
            node.RefreshChild(leftIndex);
            node.RemoveSlots(leftIndex + 1, 1);
            return;
        }

        second = node.GetMutableChild(leftIndex + 1);
        var half = total / 2;
        if (first.Length > half)
        {
            second.InsertFrom(0, first, half, first.Length - half);
            first.RemoveSlots(half, first.Length - half);
        }
        else
        {
            var moveCount = half - first.Length;
            first.InsertFrom(first.Length, second, 0, moveCount);
            second.RemoveSlots(0, moveCount);
        }

        node.RefreshChild(leftIndex);
        node.RefreshChild(leftIndex + 1);
    }
}
