namespace Mosaik.Collections.Persistent;

/// <summary>One difference between two trees: a removed, added or replaced item.</summary>
/// <typeparam name="T">The items.</typeparam>
/// <param name="Before">The old item, or null if the item was added.</param>
/// <param name="After">The new item, or null if the item was removed.</param>
internal readonly record struct TreeChange<T>(T? Before, T? After)
    where T : class
{
    /// <summary>The new item, or the old item if it was removed.</summary>
    public T LatestItem => After ?? Before!; // at most one is null
}
