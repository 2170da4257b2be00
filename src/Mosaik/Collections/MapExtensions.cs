using System.Numerics;

namespace Mosaik.Collections;

/// <summary>Counting in maps of numbers.</summary>
public static class MapExtensions
{
    /// <summary>Adds to the value of a key, which counts as 0 if it is not there. No addition of any node is lost.</summary>
    /// <inheritdoc cref="Map{TKey, TValue}.UpdateAsync" path="/remarks"/>
    /// <typeparam name="TKey">The keys.</typeparam>
    /// <typeparam name="TValue">The numbers.</typeparam>
    /// <param name="map">The map.</param>
    /// <param name="key">The key.</param>
    /// <param name="amount">What is added; it may be negative.</param>
    /// <param name="cancellationToken">Stops the wait, and the addition unless it is under way.</param>
    /// <returns>The value right after this addition.</returns>
    /// <exception cref="OverflowException">The type cannot hold the sum; nothing was added.</exception>
    /// <exception cref="CollectionOfflineException{TArguments}">It was not carried out, or it is not known whether.</exception>
    public static ValueTask<TValue> AddAsync<TKey, TValue>(
        this Map<TKey, TValue> map, TKey key, TValue amount, CancellationToken cancellationToken = default)
        where TKey : notnull
        where TValue : struct, INumber<TValue>
    {
        ArgumentNullException.ThrowIfNull(map);
        return map.UpdateAsync(key, old => checked(old + amount), cancellationToken);
    }
}
