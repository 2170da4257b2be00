namespace Mosaik.Collections.Persistent;

/// <summary>A search key for a tree. Items are ordered by a 64-bit rank, and the probe breaks ties between equal ranks.</summary>
/// <typeparam name="T">The type of the items.</typeparam>
internal interface ITreeProbe<in T>
{
    /// <summary>The rank of the search key.</summary>
    ulong Rank { get; }

    /// <summary>
    /// Compares the key with an item of the same rank: negative if the key sorts first, positive if it sorts last, 0 for a match.
    /// </summary>
    int CompareTo(T item);
}
