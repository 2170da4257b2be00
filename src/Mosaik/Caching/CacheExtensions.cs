using System.Text;
using Mosaik.Caching.Protocol;
using Mosaik.Networking;

namespace Mosaik.Collections;

/// <summary>Operations on caches whose keys are strings.</summary>
public static class CacheExtensions
{
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>
    /// Removes all entries whose keys start with a prefix, including those that only other nodes have, and waits until all
    /// <see cref="Cache{TKey, TValue}.Members"/> have done so. Every node scans its entries once.
    /// </summary>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="cache">The cache.</param>
    /// <param name="prefix">The prefix, which is compared ordinally.</param>
    /// <param name="cancellationToken">Cancels the wait. The removal still takes effect.</param>
    /// <exception cref="ArgumentException">The prefix is empty, or contains half of a surrogate pair.</exception>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public static ValueTask RemoveByPrefixAsync<TValue>(this Cache<string, TValue> cache, string prefix, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(cache);
        ArgumentException.ThrowIfNullOrEmpty(prefix);

        // A prefix that exceeds the maximum key size cannot match any key.
        return StrictUtf8.GetByteCount(prefix) > CacheSettings.MaxKeyBytes
            ? default
            : cache.RemoveByPrefixAsync(StrictUtf8.GetBytes(prefix), cancellationToken);
    }
}
