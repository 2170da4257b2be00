using System.Numerics;

namespace Mosaik.Collections;

/// <summary>Provides atomic counters for maps with numeric values.</summary>
public static class MapExtensions
{
    /// <summary>
    /// Atomically adds an amount to the value of a key, treating a missing key as 0. Concurrent additions from
    /// different nodes do not overwrite each other.
    /// </summary>
    /// <inheritdoc cref="Map{TKey, TValue}.UpdateAsync" path="/remarks"/>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The numeric type of the values.</typeparam>
    /// <param name="map">The map.</param>
    /// <param name="key">The key.</param>
    /// <param name="amount">The amount to add, which may be negative.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An addition that is already in flight may still be applied.
    /// </param>
    /// <returns>The value immediately after this addition.</returns>
    /// <exception cref="OverflowException">The sum overflows the type. The value is unchanged.</exception>
    /// <exception cref="CollectionOfflineException{TArguments}">
    /// The addition was not applied, or its outcome is unknown.
    /// </exception>
    public static ValueTask<TValue> AddAsync<TKey, TValue>(
        this Map<TKey, TValue> map, TKey key, TValue amount, CancellationToken cancellationToken = default)
        where TKey : notnull
        where TValue : struct, INumber<TValue>
    {
        ArgumentNullException.ThrowIfNull(map);
        return map.UpdateAsync(key, old => checked(old + amount), cancellationToken);
    }
}
