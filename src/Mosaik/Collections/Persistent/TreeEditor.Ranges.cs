using System.Runtime.InteropServices;

namespace Mosaik.Collections.Persistent;

// Removes a range from a copy-on-write B+tree in O(log n): it splits the tree at both ends of the range, and joins the two outer parts.
// A node's slots hold items in a leaf, and children in an inner node.
internal sealed partial class TreeEditor<T>
{
    public void RemoveRange(int start, int length)
    {
        var removedRange = DetachRange(start, length);
        if (_weight is not null)
            _weight -= ComputeWeight(removedRange); // visits each removed item
    }

    /// <summary>Removes and returns a range without visiting its items. The caller must subtract them from <see cref="Weight"/>.</summary>
    public Tree<T> DetachRange(int start, int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(start);
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, Count - start);
        if (length == 0)
            return default;
        var (left, rest) = Split(Current, start);
        var (removedRange, right) = Split(rest, length);
        var weight = _weight; // Reset clears the weight
        Reset(Join(left, right));
        _weight = weight;
        return removedRange;
    }

    /// <summary>Inserts the items of a tree that no editor changes any more, without visiting them.</summary>
    public void InsertRange(int index, Tree<T> items)
    {
        var (left, right) = Split(Current, index);
        Reset(Join(Join(left, items), right));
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
        var (leftNode, rightNode) = (left.Root, right.Root);

        // Give both trees the same height by adding single-child parents. CollapseRoot removes those that remain at the top.
        var heightDifference = GetHeight(leftNode) - GetHeight(rightNode);
        for (; heightDifference > 0; heightDifference--)
            rightNode = CreateParent(rightNode);
        for (; heightDifference < 0; heightDifference++)
            leftNode = CreateParent(leftNode);
        var (joinedNode, overflowNode) = JoinNodes(leftNode, rightNode);
        return new Tree<T>(CollapseRoot(overflowNode is null ? joinedNode : CreateParent(joinedNode, overflowNode)));
    }

    private static int GetHeight(TreeNode node)
    {
        var height = 0;
        for (; node is InnerNode inner; node = inner.GetChild(0))
            height++;
        return height;
    }

    private InnerNode CreateParent(params ReadOnlySpan<TreeNode> children)
    {
        var node = new InnerNode(_owner); // the owner token lets this editor modify the node in place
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

        var slotIndex = inner.FindChildSlot(ref index); // makes the index relative to that child
        left.InsertFrom(0, node, 0, slotIndex);
        if (index == 0)
        {
            right.InsertFrom(0, node, slotIndex, node.Length - slotIndex);
            return (left, right);
        }

        var (first, second) = SplitNode(inner.GetChild(slotIndex), index);
        ((InnerNode)left).Add(first);
        ((InnerNode)right).Add(second);
        right.InsertFrom(1, node, slotIndex + 1, node.Length - slotIndex - 1);
        return (left, right);
    }

    /// <summary>
    /// Joins adjacent subtrees of equal height into one or two nodes. Underfull nodes are allowed only at the edges of a tree, so the nodes
    /// along the seam are joined recursively, from the leaves up. A node that is still underfull is then merged with its neighbor.
    /// </summary>
    private (TreeNode Joined, TreeNode? Overflow) JoinNodes(TreeNode left, TreeNode right)
    {
        if (left is not InnerNode leftNode || right is not InnerNode rightNode)
            return JoinLeaves(left, right);
        var children = new List<TreeNode>(2 * TreeNode.Capacity);
        for (var i = 0; i < leftNode.Length - 1; i++)
            children.Add(leftNode.GetChild(i));
        var seam = children.Count;
        var (joinedNode, overflowNode) = JoinNodes(leftNode.GetChild(leftNode.Length - 1), rightNode.GetChild(0));
        children.Add(joinedNode);
        if (overflowNode is not null)
            children.Add(overflowNode);
        for (var i = 1; i < rightNode.Length; i++)
            children.Add(rightNode.GetChild(i));

        // Merge an underfull seam node with its left neighbor or, if it has none, its right neighbor.
        if (overflowNode is null && joinedNode.Length < TreeNode.MinLength && children.Count > 1)
        {
            var slotIndex = seam > 0 ? seam - 1 : seam;
            (children[slotIndex], overflowNode) = JoinNodes(children[slotIndex], children[slotIndex + 1]);
            if (overflowNode is null)
                children.RemoveAt(slotIndex + 1);
            else
                children[slotIndex + 1] = overflowNode;
        }

        var childSpan = CollectionsMarshal.AsSpan(children);
        if (childSpan.Length <= TreeNode.Capacity)
            return (CreateParent(childSpan), null);
        return (CreateParent(childSpan[..(childSpan.Length / 2)]), CreateParent(childSpan[(childSpan.Length / 2)..]));
    }

    private (TreeNode Joined, TreeNode? Overflow) JoinLeaves(TreeNode left, TreeNode right)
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

        // Distribute the items evenly over two leaves.
        var half = total / 2;
        var second = new TreeNode(_owner);
        var fromLeft = Math.Min(half, left.Length);
        var fromRight = half - fromLeft;
        first.InsertFrom(0, left, 0, fromLeft);
        first.InsertFrom(fromLeft, right, 0, fromRight);
        second.InsertFrom(0, left, fromLeft, left.Length - fromLeft);
        second.InsertFrom(left.Length - fromLeft, right, fromRight, right.Length - fromRight);
        return (first, second);
    }
}
