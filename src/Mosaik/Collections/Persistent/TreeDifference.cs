namespace Mosaik.Collections.Persistent;

/// <summary>Compares two versions of a tree, in time proportional to the nodes that they do not share.</summary>
internal static class TreeDifference
{
    /// <summary>Returns the differences between two sorted trees, in sort order.</summary>
    /// <param name="before">The old tree.</param>
    /// <param name="after">The new tree.</param>
    /// <param name="order">Orders items of equal rank. Items that compare as equal are reported as a replacement.</param>
    /// <typeparam name="T">The items.</typeparam>
    public static List<TreeChange<T>> Between<T>(Tree<T> before, Tree<T> after, Comparison<T> order)
        where T : class => [.. Enumerate(before, after, order)];

    /// <summary>Enumerates the differences lazily.</summary>
    /// <inheritdoc cref="Between"/>
    public static IEnumerable<TreeChange<T>> Enumerate<T>(Tree<T> before, Tree<T> after, Comparison<T> order)
        where T : class
    {
        var (old, now) = (new TreeWalk<T>(before), new TreeWalk<T>(after));
        while (!old.IsAtEnd || !now.IsAtEnd)
        {
            if (!old.IsAtEnd && !now.IsAtEnd && ReferenceEquals(old.Head, now.Head))
            {
                old.Skip();
                now.Skip();
                continue;
            }

            var place = Compare(old, now, order);
            if (place == 0 && old.Height != now.Height)
                place = old.Height > now.Height ? -1 : 1; // the taller subtree may contain the shorter one
            if (place <= 0 && old.Height > 0)
                Open(ref old, ref now, place);
            else if (place >= 0 && now.Height > 0)
                now.Open();
            else
                yield return Take(ref old, ref now, place);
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
        var (old, now) = (new TreeWalk<T>(before), new TreeWalk<T>(after));
        while (!old.IsAtEnd && !now.IsAtEnd)
        {
            var (high, low) = (old.Height, now.Height);
            if (ReferenceEquals(old.Head, now.Head) || (high == 0 && low == 0 && isEqual(old.First, now.First)))
            {
                position += old.Count;
                old.Skip();
                now.Skip();
                continue;
            }

            if (high == 0 && low == 0)
                return position;
            if (high >= low)
                old.Open();
            if (low >= high)
                now.Open();
        }

        return old.IsAtEnd && now.IsAtEnd ? null : position;
    }

    private static int Compare<T>(in TreeWalk<T> old, in TreeWalk<T> now, Comparison<T> order)
        where T : class
    {
        if (old.IsAtEnd || now.IsAtEnd)
            return old.IsAtEnd ? 1 : -1;
        var place = old.Rank.CompareTo(now.Rank);
        return place != 0 ? place : order(old.First, now.First);
    }

    // Descend into subtrees of equal height and equal first item together, so that the walks stay aligned.
    private static void Open<T>(ref TreeWalk<T> old, ref TreeWalk<T> now, int place)
        where T : class
    {
        old.Open();
        if (place == 0)
            now.Open();
    }

    private static TreeChange<T> Take<T>(ref TreeWalk<T> old, ref TreeWalk<T> now, int place)
        where T : class
    {
        var change = new TreeChange<T>(place <= 0 ? old.First : null, place >= 0 ? now.First : null);
        if (place <= 0)
            old.Skip();
        if (place >= 0)
            now.Skip();
        return change;
    }
}
