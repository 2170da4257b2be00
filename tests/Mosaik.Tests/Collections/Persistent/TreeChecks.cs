using Mosaik.Collections.Persistent;

namespace Mosaik.Tests.Collections.Persistent;

/// <summary>The structural invariants of a tree.</summary>
internal static class TreeChecks
{
    public static void Holds<T>(Tree<T> tree, IReadOnlyList<T> model)
        where T : class
    {
        Assert.Equal(model.Count, tree.Count);
        var items = new List<T>();
        foreach (var item in tree)
            items.Add(item);
        Assert.True(model.Zip(items).All(pair => ReferenceEquals(pair.First, pair.Second)));
        if (tree.Root is InnerNode root)
            Assert.True(root.Length > 1, "A root with one child is a level too many.");
        var heights = new HashSet<int>();
        Check(tree.Root, 0, isFirst: true, isLast: true, heights);
        Assert.Single(heights);
    }

    private static (int Count, ulong Rank) Check(TreeNode node, int depth, bool isFirst, bool isLast, HashSet<int> heights)
    {
        if (!isFirst && !isLast)
            Assert.InRange(node.Length, TreeNode.MinLength, TreeNode.Capacity);
        if (node is not InnerNode inner)
        {
            heights.Add(depth);
            return (node.Length, node.Length == 0 ? 0 : node.Ranks[0]);
        }

        Assert.InRange(node.Length, 1, TreeNode.Capacity);
        var total = 0;
        for (var i = 0; i < inner.Length; i++)
        {
            Assert.Equal(total, inner.CountBefore(i));
            var (count, rank) = Check(
                inner.GetChild(i), depth + 1, isFirst && i == 0, isLast && i == inner.Length - 1, heights);
            Assert.True(count > 0);
            Assert.Equal(rank, inner.Ranks[i]);
            total += count;
        }

        Assert.Equal(total, inner.Count);
        return (total, inner.Ranks[0]);
    }
}
