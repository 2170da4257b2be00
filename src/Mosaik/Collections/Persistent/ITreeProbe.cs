namespace Mosaik.Collections.Persistent;

/// <summary>A search key for a tree. Items are ordered by a 64-bit rank, and the probe breaks ties between equal ranks.</summary>
/// <typeparam name="T">The type of the items.</typeparam>
internal interface ITreeProbe<in T>
{
    ulong Rank { get; }

    /// <summary>
    /// Compares the search key with an item of the same rank. The result is negative if the key sorts before the item, positive if it sorts
    /// after the item, and 0 for a match.
    /// </summary>
    int CompareTo(T item);
}
