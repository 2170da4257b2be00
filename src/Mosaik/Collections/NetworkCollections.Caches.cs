using Mosaik.Collections.Driver.Caching;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>Caches, which are no groups.</content>
public sealed partial class NetworkCollections
{
    private readonly Dictionary<string, CacheDriver> _caches = new(StringComparer.Ordinal);

    /// <summary>Opens a cache: for what may be lost. It has no leader, works at once, and its entries expire and make room.</summary>
    /// <remarks>
    /// All nodes that open it with the same name and types share it. Opened again on a node it is the same one, with the settings of its first
    /// handle; only <see cref="CacheOptions.Lifetime"/> is each handle's own.
    /// </remarks>
    /// <example>
    /// <code>
    /// await using var pages = network.Collections.Cache&lt;string, byte[]&gt;("pages");
    /// pages.Set("home", [1, 2, 3], lifetime: TimeSpan.FromMinutes(1));
    /// var page = await pages.GetOrAddAsync("about", RenderAsync);
    /// </code>
    /// </example>
    /// <typeparam name="TKey">The keys. Their encodings decide which are equal.</typeparam>
    /// <typeparam name="TValue">The values.</typeparam>
    /// <param name="name">Its name.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    /// <returns>A handle, at once.</returns>
    /// <exception cref="MosaikConfigurationException">A setting or a type cannot work.</exception>
    /// <exception cref="NotSupportedException">A type, or the member of it that is named, cannot be sent.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    public Cache<TKey, TValue> Cache<TKey, TValue>(string name, CacheOptions? options = null)
        where TKey : notnull
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        options ??= new CacheOptions();
        options.Validate();
        RequireKey<TKey>(nameof(TKey));
        var values = ValuesOf<TValue>(StoreId.From(name), options.Format);
        var channel = $"cache/1/{name}/{string.Join('/', NamesOf([typeof(TKey), typeof(TValue)], values))}";
        lock (_lock)
        {
            if (!_caches.TryGetValue(channel, out var driver))
            {
                driver = new CacheDriver(name, channel, options, values, _streams, _context, _logger);
                _caches.Add(channel, driver);
            }
            else if (driver.Values.Type != typeof(TValue))
            {
                throw new MosaikConfigurationException(
                    typeof(TValue).Name, "is not the type that the cache was opened with, though it has the same name on the wire");
            }
            else if (!driver.Options.Tickets.Select(static t => t.Class).SequenceEqual(options.Tickets.Select(static t => t.Class)))
            {
                throw new MosaikConfigurationException(nameof(options.Tickets), "are not those that the cache is open with on this node");
            }

            driver.Handles++;
            return new Cache<TKey, TValue>(this, driver, options.Lifetime);
        }
    }

    /// <summary>Closes a handle; the last one leaves the cache.</summary>
    internal ValueTask ReleaseAsync(CacheDriver driver)
    {
        lock (_lock)
        {
            if (--driver.Handles > 0)
                return default;
            _caches.Remove(driver.Channel);
            return driver.DisposeAsync(); // begun here, so that its channel is free for who opens the cache from now on
        }
    }
}
