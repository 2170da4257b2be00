using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>Binary search in a B+tree whose items are sorted by rank (a 64-bit sort key). A probe is the key to search for.</summary>
internal static class TreeSearch<T>
    where T : class
{
    /// <summary>Returns the leaf and slot of the matching item or of its insertion point, and records the path from the root.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static TreeNode FindLeaf<TProbe>(
        TreeNode node, scoped in TProbe probe, scoped ref TreePath path, out int slotIndex, out bool isFound)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        var level = 0;
        while (node is InnerNode inner)
        {
            slotIndex = FindLowerBound(inner, in probe, out isFound);
            if (!isFound && slotIndex > 0)
                slotIndex--; // the key precedes that child's first item, so it belongs to the previous child
            path[level++] = slotIndex;
            node = inner.GetChild(slotIndex);
        }

        slotIndex = FindLowerBound(node, in probe, out isFound);
        path[level] = slotIndex;
        return node;
    }

    /// <summary>Returns the first slot whose first item is not less than the search key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static int FindLowerBound<TProbe>(TreeNode node, scoped in TProbe probe, out bool isFound)
        where TProbe : struct, ITreeProbe<T>, allows ref struct
    {
        isFound = false;
        var ranks = node.Ranks;
        var slotIndex = node.CountRanksBelow(probe.Rank);
        var end = slotIndex;
        while (end < ranks.Length && ranks[end] == probe.Rank)
            end++;
        while (slotIndex < end)
        {
            var middle = (slotIndex + end) / 2;
            var order = probe.CompareTo(GetFirstItem(node, middle));
            if (order == 0)
            {
                isFound = true;
                return middle;
            }

            if (order > 0)
                slotIndex = middle + 1;
            else
                end = middle;
        }

        return slotIndex;
    }

    private static T GetFirstItem(TreeNode node, int slotIndex)
    {
        while (node is InnerNode inner)
            (node, slotIndex) = (inner.GetChild(slotIndex), 0);
        return Unsafe.As<T>(node[slotIndex]); // leaves hold only items
    }
}

/// <summary>A search key for a tree. Items are ordered by a 64-bit rank, and the probe breaks ties between equal ranks.</summary>
internal interface ITreeProbe<in T>
{
    ulong Rank { get; }

    /// <summary>
    /// Compares the search key with an item of the same rank. The result is negative if the key sorts before the item, positive if it sorts
    /// after the item, and 0 for a match.
    /// </summary>
    int CompareTo(T item);
}

/// <summary>The slot index at each level, from the root to an item or an insertion point.</summary>
/// <remarks>Inner nodes have at least 8 children, except at the edges, so 11 levels hold <c>int.MaxValue</c> items.</remarks>
[InlineArray(MaxHeight)]
internal struct TreePath
{
    public const int MaxHeight = 12;

    private int _first;
}
