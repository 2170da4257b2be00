namespace Mosaik.Collections.Persistent;

/// <summary>
/// Compares two versions of a copy-on-write tree. Shared subtrees are skipped, so the cost is proportional to the number of changed nodes.
/// One cursor walks each tree. A cursor's <i>head</i> (its current element) is either an item, with height 0, or a whole subtree. <c>Skip</c>
/// moves past the head, and <c>Descend</c> replaces a subtree with its children.
/// </summary>
internal static class TreeDifference
{
    /// <summary>
    /// Yields the differences between two sorted trees, in sort order. <paramref name="tieBreaker"/> orders items that have the same rank
    /// (64-bit sort key). An old and a new item that compare as equal are reported as one replacement.
    /// </summary>
    public static IEnumerable<TreeChange<T>> EnumerateChanges<T>(Tree<T> oldTree, Tree<T> newTree, Comparison<T> tieBreaker)
        where T : class
    {
        var (oldCursor, newCursor) = (new TreeCursor<T>(oldTree), new TreeCursor<T>(newTree));
        while (!oldCursor.IsAtEnd || !newCursor.IsAtEnd)
        {
            if (!oldCursor.IsAtEnd && !newCursor.IsAtEnd && ReferenceEquals(oldCursor.Head, newCursor.Head))
            {
                oldCursor.Skip();
                newCursor.Skip();
                continue;
            }

            // Advance the cursor whose head sorts first (negative: old, positive: new, 0: both). Open a subtree, or report an item.
            var comparison = Compare(oldCursor, newCursor, tieBreaker);
            if (comparison == 0 && oldCursor.Height != newCursor.Height)
                comparison = oldCursor.Height > newCursor.Height ? -1 : 1; // the taller subtree may contain the shorter one
            if (comparison <= 0 && oldCursor.Height > 0)
                Descend(ref oldCursor, ref newCursor, comparison);
            else if (comparison >= 0 && newCursor.Height > 0)
                newCursor.Descend();
            else
                yield return TakeChange(ref oldCursor, ref newCursor, comparison);
        }
    }

    /// <summary>Returns the first index at which two trees differ, or null if they are equal.</summary>
    public static int? FindFirstDifference<T>(Tree<T> oldTree, Tree<T> newTree, Func<T, T, bool> isEqual)
        where T : class
    {
        var position = 0;
        var (oldCursor, newCursor) = (new TreeCursor<T>(oldTree), new TreeCursor<T>(newTree));
        while (!oldCursor.IsAtEnd && !newCursor.IsAtEnd)
        {
            var (oldHeight, newHeight) = (oldCursor.Height, newCursor.Height);
            if (ReferenceEquals(oldCursor.Head, newCursor.Head) || (oldHeight == 0 && newHeight == 0 && isEqual(oldCursor.FirstItem, newCursor.FirstItem)))
            {
                position += oldCursor.ItemCount;
                oldCursor.Skip();
                newCursor.Skip();
                continue;
            }

            if (oldHeight == 0 && newHeight == 0)
                return position;
            if (oldHeight >= newHeight)
                oldCursor.Descend();
            if (newHeight >= oldHeight)
                newCursor.Descend();
        }

        return oldCursor.IsAtEnd && newCursor.IsAtEnd ? null : position;
    }

    private static int Compare<T>(in TreeCursor<T> oldCursor, in TreeCursor<T> newCursor, Comparison<T> tieBreaker)
        where T : class
    {
        if (oldCursor.IsAtEnd || newCursor.IsAtEnd)
            return oldCursor.IsAtEnd ? 1 : -1;
        var comparison = oldCursor.Rank.CompareTo(newCursor.Rank);
        return comparison != 0 ? comparison : tieBreaker(oldCursor.FirstItem, newCursor.FirstItem);
    }

    // If both subtrees have the same height and the same first item, descend into both, so that the two cursors stay aligned.
    private static void Descend<T>(ref TreeCursor<T> oldCursor, ref TreeCursor<T> newCursor, int comparison)
        where T : class
    {
        oldCursor.Descend();
        if (comparison == 0)
            newCursor.Descend();
    }

    private static TreeChange<T> TakeChange<T>(ref TreeCursor<T> oldCursor, ref TreeCursor<T> newCursor, int comparison)
        where T : class
    {
        var change = new TreeChange<T>(comparison <= 0 ? oldCursor.FirstItem : null, comparison >= 0 ? newCursor.FirstItem : null);
        if (comparison <= 0)
            oldCursor.Skip();
        if (comparison >= 0)
            newCursor.Skip();
        return change;
    }
}

/// <summary>One difference between two trees: a removed, added or replaced item.</summary>
/// <param name="Before">The old item, or null if the item was added.</param>
/// <param name="After">The new item, or null if the item was removed.</param>
internal readonly record struct TreeChange<T>(T? Before, T? After)
    where T : class
{
    /// <summary>The new item, or the old item if it was removed.</summary>
    public T LatestItem => After ?? Before!; // at most one is null
}
