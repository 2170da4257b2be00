using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Collections;

/// <summary>Provides lookups by character span for maps with string keys.</summary>
public static class MapReaderExtensions
{
    /// <summary>Gets the value of a key without allocating a string for the key.</summary>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="map">The map.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, if the key exists.</param>
    /// <returns>True if the key exists.</returns>
    public static bool TryGetValue<TValue>(
        this MapReader<string, TValue> map, ReadOnlySpan<char> key, [MaybeNullWhen(false)] out TValue value)
    {
        ArgumentNullException.ThrowIfNull(map);
        return map.Snapshot().TryGetValue(key, out value);
    }
}
