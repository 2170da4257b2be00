using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>Binary search in a sorted tree.</summary>
internal static class TreeSearch<T>
    where T : class
{
    /// <summary>Returns the leaf that contains the matching item or its insertion point.</summary>
    /// <param name="node">The root.</param>
    /// <param name="probe">The search key.</param>
    /// <param name="path">Receives the path, including the slot in the leaf.</param>
    /// <param name="at">The slot in the leaf.</param>
    /// <param name="isFound">Whether the item exists.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static TreeNode Find<TProbe>(
        TreeNode node, scoped in TProbe probe, scoped ref TreePath path, out int at, out bool isFound)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        var level = 0;
        while (node is InnerNode inner)
        {
            at = LowerBound(inner, in probe, out isFound);
            if (!isFound && at > 0)
                at--; // the key precedes that child's first item, so it belongs to the previous child
            path[level++] = at;
            node = inner.Child(at);
        }

        at = LowerBound(node, in probe, out isFound);
        path[level] = at;
        return node;
    }

    /// <summary>Returns the first slot whose first item is not less than the search key.</summary>
    private static int LowerBound<TProbe>(TreeNode node, scoped in TProbe probe, out bool isFound)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        isFound = false;
        var ranks = node.Ranks;
        var at = node.CountBelow(probe.Rank);
        var end = at;
        while (end < ranks.Length && ranks[end] == probe.Rank)
            end++;
        while (at < end)
        {
            var middle = (at + end) / 2;
            var order = probe.CompareTo(FirstItem(node, middle));
            if (order == 0)
            {
                isFound = true;
                return middle;
            }

            if (order > 0)
                at = middle + 1;
            else
                end = middle;
        }

        return at;
    }

    private static T FirstItem(TreeNode node, int at)
    {
        while (node is InnerNode inner)
            (node, at) = (inner.Child(at), 0);
        return Unsafe.As<T>(node[at]); // leaves hold only items
    }
}
