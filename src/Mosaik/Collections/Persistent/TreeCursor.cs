using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>
/// A cursor over a tree. Its current element, the head, is an item or a whole subtree, so a comparison of two versions can skip the
/// subtrees that they share.
/// </summary>
internal struct TreeCursor<T>
    where T : class
{
    private readonly Stack<(TreeNode Node, int At)> _path = new();

    public TreeCursor(Tree<T> tree)
    {
        for (var node = tree.Root; node is InnerNode inner; node = inner.GetChild(0))
            Height++;
        if (tree.Count > 0)
            _path.Push((tree.Root, 0));
    }

    /// <summary>The height of the head; 0 for an item.</summary>
    public int Height { get; private set; }

    public readonly bool IsAtEnd => _path.Count == 0;

    /// <summary>The current subtree or item.</summary>
    public readonly object Head => _path.Peek().Node[_path.Peek().At];

    /// <summary>The 64-bit sort key that the tree stores for the head.</summary>
    public readonly ulong Rank => _path.Peek().Node.Ranks[_path.Peek().At];

    public readonly int ItemCount => Height == 0 ? 1 : Unsafe.As<TreeNode>(Head).Count; // above height 0, the head is a node

    public readonly T FirstItem
    {
        get
        {
            var head = Head;
            for (var height = Height; height > 0; height--)
                head = Unsafe.As<TreeNode>(head)[0]; // above height 0, the head is a node
            return Unsafe.As<T>(head);
        }
    }

    /// <summary>Moves to the first child of the head.</summary>
    public void Descend()
    {
        _path.Push((Unsafe.As<TreeNode>(Head), 0)); // called for nodes only
        Height--;
    }

    /// <summary>Moves past the head.</summary>
    public void Skip()
    {
        while (_path.TryPop(out var frame))
        {
            if (frame.At + 1 < frame.Node.Length)
            {
                _path.Push((frame.Node, frame.At + 1));
                return;
            }

            Height++;
        }
    }
}
