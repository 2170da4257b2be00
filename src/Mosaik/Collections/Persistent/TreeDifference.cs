namespace Mosaik.Collections.Persistent;

/// <summary>
/// Compares two versions of a copy-on-write tree. Shared subtrees are skipped, so the cost is proportional to the number of changed nodes.
/// </summary>
internal static class TreeDifference
{
    /// <summary>Returns the differences between two sorted trees, in sort order.</summary>
    /// <param name="before">The old tree.</param>
    /// <param name="after">The new tree.</param>
    /// <param name="order">
    /// Orders items that have the same rank (64-bit sort key). An old and a new item that compare as equal are reported as one replacement.
    /// </param>
    /// <typeparam name="T">The items.</typeparam>
    public static List<TreeChange<T>> Between<T>(Tree<T> before, Tree<T> after, Comparison<T> order)
        where T : class => [.. Enumerate(before, after, order)];

    /// <summary>Enumerates the differences lazily.</summary>
    /// <inheritdoc cref="Between"/>
    public static IEnumerable<TreeChange<T>> Enumerate<T>(Tree<T> before, Tree<T> after, Comparison<T> order)
        where T : class
    {
        var (old, current) = (new TreeWalk<T>(before), new TreeWalk<T>(after));
        while (!old.IsAtEnd || !current.IsAtEnd)
        {
            if (!old.IsAtEnd && !current.IsAtEnd && ReferenceEquals(old.Head, current.Head))
            {
                old.Skip();
                current.Skip();
                continue;
            }

            var comparison = Compare(old, current, order);
            if (comparison == 0 && old.Height != current.Height)
                comparison = old.Height > current.Height ? -1 : 1; // the taller subtree may contain the shorter one
            if (comparison <= 0 && old.Height > 0)
                Descend(ref old, ref current, comparison);
            else if (comparison >= 0 && current.Height > 0)
                current.Descend();
            else
                yield return TakeChange(ref old, ref current, comparison);
        }
    }

    /// <summary>Returns the first index at which two trees differ, or null if they are equal.</summary>
    /// <param name="before">The old tree.</param>
    /// <param name="after">The new tree.</param>
    /// <param name="isEqual">Compares two items.</param>
    /// <typeparam name="T">The items.</typeparam>
    public static int? FirstBetween<T>(Tree<T> before, Tree<T> after, Func<T, T, bool> isEqual)
        where T : class
    {
        var position = 0;
        var (old, current) = (new TreeWalk<T>(before), new TreeWalk<T>(after));
        while (!old.IsAtEnd && !current.IsAtEnd)
        {
            var (oldHeight, newHeight) = (old.Height, current.Height);
            if (ReferenceEquals(old.Head, current.Head) || (oldHeight == 0 && newHeight == 0 && isEqual(old.First, current.First)))
            {
                position += old.Count;
                old.Skip();
                current.Skip();
                continue;
            }

            if (oldHeight == 0 && newHeight == 0)
                return position;
            if (oldHeight >= newHeight)
                old.Descend();
            if (newHeight >= oldHeight)
                current.Descend();
        }

        return old.IsAtEnd && current.IsAtEnd ? null : position;
    }

    private static int Compare<T>(in TreeWalk<T> old, in TreeWalk<T> current, Comparison<T> order)
        where T : class
    {
        if (old.IsAtEnd || current.IsAtEnd)
            return old.IsAtEnd ? 1 : -1;
        var comparison = old.Rank.CompareTo(current.Rank);
        return comparison != 0 ? comparison : order(old.First, current.First);
    }

    // If both subtrees have the same height and the same first item, descend into both, so that the two cursors stay aligned.
    private static void Descend<T>(ref TreeWalk<T> old, ref TreeWalk<T> current, int comparison)
        where T : class
    {
        old.Descend();
        if (comparison == 0)
            current.Descend();
    }

    private static TreeChange<T> TakeChange<T>(ref TreeWalk<T> old, ref TreeWalk<T> current, int comparison)
        where T : class
    {
        var change = new TreeChange<T>(comparison <= 0 ? old.First : null, comparison >= 0 ? current.First : null);
        if (comparison <= 0)
            old.Skip();
        if (comparison >= 0)
            current.Skip();
        return change;
    }
}
