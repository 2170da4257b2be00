namespace Mosaik.Primitives;

/// <summary>
/// Grows dictionaries and sets in small increments to save memory. Each node has several collections with one item per peer, and a process
/// may run many nodes.
/// </summary>
internal static class DictionaryGrowth
{
    private const int GrowthDivisor = 4;

    /// <summary>Grows a full dictionary by 25 % instead of letting it double. Call it before adding a key.</summary>
    public static void GrowIfFull<TKey, TValue>(this Dictionary<TKey, TValue> dictionary)
        where TKey : notnull
    {
        var capacity = dictionary.EnsureCapacity(0);
        if (dictionary.Count == capacity)
            dictionary.EnsureCapacity(capacity + (capacity / GrowthDivisor) + 1);
    }

    /// <summary>Grows a full set by 25 %. Call it before adding an element.</summary>
    public static void GrowIfFull<T>(this HashSet<T> set)
    {
        var capacity = set.EnsureCapacity(0);
        if (set.Count == capacity)
            set.EnsureCapacity(capacity + (capacity / GrowthDivisor) + 1);
    }
}
