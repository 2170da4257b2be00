using System.Runtime.InteropServices;

namespace Mosaik.Collections.Persistent;

// Removes a range by splitting and concatenating trees, in O(log n). If Weight is tracked, updating it also visits each removed item.
internal sealed partial class TreeEditor<T>
{
    public void RemoveRange(int start, int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(start);
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, Count - start);
        if (length == 0)
            return;
        var (left, rest) = Split(new Tree<T>(FlushCounts()), start);
        var (removed, right) = Split(rest, length);
        var weight = _weight is null ? null : _weight - WeightOf(removed);
        Reset(Join(left, right));
        _weight = weight;
    }

    private (Tree<T> Left, Tree<T> Right) Split(Tree<T> tree, int index)
    {
        if (index == 0)
            return (default, tree);
        if (index == tree.Count)
            return (tree, default);
        var (left, right) = SplitNode(tree.Root, index);
        return (new Tree<T>(CollapseRoot(left)), new Tree<T>(CollapseRoot(right)));
    }

    private Tree<T> Join(Tree<T> left, Tree<T> right)
    {
        if (left.Count == 0)
            return right;
        if (right.Count == 0)
            return left;
        var (a, b) = (left.Root, right.Root);
        var difference = HeightOf(a) - HeightOf(b);
        for (; difference > 0; difference--)
            b = CreateParent(b);
        for (; difference < 0; difference++)
            a = CreateParent(a);
        var (one, other) = JoinNodes(a, b);
        return new Tree<T>(CollapseRoot(other is null ? one : CreateParent(one, other)));
    }

    private static int HeightOf(TreeNode node)
    {
        var height = 0;
        for (; node is InnerNode inner; node = inner.Child(0))
            height++;
        return height;
    }

    private InnerNode CreateParent(params ReadOnlySpan<TreeNode> children)
    {
        var node = new InnerNode(_owner);
        foreach (var child in children)
            node.Add(child);
        return node;
    }

    /// <summary>
    /// Splits a subtree before an index. The index must be strictly inside the subtree, so that neither half is empty. Only nodes along the
    /// cut can become underfull.
    /// </summary>
    private (TreeNode Left, TreeNode Right) SplitNode(TreeNode node, int index)
    {
        var (left, right) = (node.CreateEmpty(_owner), node.CreateEmpty(_owner));
        if (node is not InnerNode inner)
        {
            left.InsertFrom(0, node, 0, index);
            right.InsertFrom(0, node, index, node.Length - index);
            return (left, right);
        }

        var at = inner.Seek(ref index);
        left.InsertFrom(0, node, 0, at);
        if (index == 0)
        {
            right.InsertFrom(0, node, at, node.Length - at);
            return (left, right);
        }

        var (first, second) = SplitNode(inner.Child(at), index);
        ((InnerNode)left).Add(first);
        ((InnerNode)right).Add(second);
        right.InsertFrom(1, node, at + 1, node.Length - at - 1);
        return (left, right);
    }

    /// <summary>
    /// Joins adjacent subtrees of equal height into one or two nodes. Underfull nodes are allowed only at the edges of a tree, so the nodes
    /// along the seam are joined recursively, from the leaves up. A node that is still underfull is then merged with its neighbor.
    /// </summary>
    private (TreeNode One, TreeNode? Other) JoinNodes(TreeNode left, TreeNode right)
    {
        if (left is not InnerNode a || right is not InnerNode b)
            return JoinLeaves(left, right);
        var children = new List<TreeNode>(2 * TreeNode.Capacity);
        for (var i = 0; i < a.Length - 1; i++)
            children.Add(a.Child(i));
        var seam = children.Count;
        var (one, other) = JoinNodes(a.Child(a.Length - 1), b.Child(0));
        children.Add(one);
        if (other is not null)
            children.Add(other);
        for (var i = 1; i < b.Length; i++)
            children.Add(b.Child(i));
        if (other is null && one.Length < TreeNode.MinLength && children.Count > 1)
        {
            var at = seam > 0 ? seam - 1 : seam;
            (children[at], other) = JoinNodes(children[at], children[at + 1]);
            if (other is null)
                children.RemoveAt(at + 1);
            else
                children[at + 1] = other;
        }

        var all = CollectionsMarshal.AsSpan(children);
        if (all.Length <= TreeNode.Capacity)
            return (CreateParent(all), null);
        return (CreateParent(all[..(all.Length / 2)]), CreateParent(all[(all.Length / 2)..]));
    }

    private (TreeNode One, TreeNode? Other) JoinLeaves(TreeNode left, TreeNode right)
    {
        var total = left.Length + right.Length;
        if (total > TreeNode.Capacity && left.Length >= TreeNode.MinLength && right.Length >= TreeNode.MinLength)
            return (left, right);
        var first = new TreeNode(_owner);
        if (total <= TreeNode.Capacity)
        {
            first.InsertFrom(0, left, 0, left.Length);
            first.InsertFrom(left.Length, right, 0, right.Length);
            return (first, null);
        }

        var (half, second) = (total / 2, new TreeNode(_owner));
        var fromLeft = Math.Min(half, left.Length);
        first.InsertFrom(0, left, 0, fromLeft);
        first.InsertFrom(fromLeft, right, 0, half - fromLeft);
        second.InsertFrom(0, left, fromLeft, left.Length - fromLeft);
        second.InsertFrom(left.Length - fromLeft, right, half - fromLeft, right.Length - half + fromLeft);
        return (first, second);
    }
}
