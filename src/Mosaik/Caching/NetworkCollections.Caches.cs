using Mosaik.Caching.Driver;
using Mosaik.Codecs.Protocol;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver;

namespace Mosaik.Collections;

/// <content>
/// Opens and closes caches. A cache replicates over a broadcast channel instead of a Raft group. The channel's name includes the wire names
/// of the key and value types, that is, the names by which other nodes identify these types.
/// </content>
public sealed partial class NetworkCollections
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, CacheDriver> _caches = new(StringComparer.Ordinal);

    /// <summary>
    /// Opens a distributed cache, for data that may be lost. A cache needs no leader and is usable immediately. Its
    /// entries can expire or be evicted.
    /// </summary>
    /// <remarks>
    /// All nodes that open a cache with the same name and types share it. Opening it again on the same node returns
    /// another handle to the same cache, with the options of the first handle; only <see cref="CacheOptions.Lifetime"/>
    /// applies per handle.
    /// </remarks>
    /// <example>
    /// <code>
    /// await using var pages = network.Collections.Cache&lt;string, byte[]&gt;("pages");
    /// pages.Set("home", [1, 2, 3], lifetime: TimeSpan.FromMinutes(1));
    /// var page = await pages.GetOrAddAsync("about", RenderAsync);
    /// </code>
    /// </example>
    /// <typeparam name="TKey">The type of the keys. Two keys are equal if their serialized members are equal.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="name">The name of the cache.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <returns>A handle. The method returns without waiting for other nodes.</returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or a type cannot be used in this collection.
    /// </exception>
    /// <exception cref="NotSupportedException">
    /// The key or value type cannot be serialized. The exception message names the unsupported type, field or property.
    /// </exception>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public Cache<TKey, TValue> Cache<TKey, TValue>(string name, CacheOptions? options = null)
        where TKey : notnull
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        options ??= new CacheOptions();
        options.Validate();
        ValidateKeyType<TKey>(nameof(TKey));
        var valueCodec = CreateValueCodec<TValue>(StoreId.From(name), options.Format);
        var channel = GetCacheChannel(name, GetTypeNames([typeof(TKey), typeof(TValue)], valueCodec.Format));
        lock (_lock)
        {
            if (!_caches.TryGetValue(channel, out var driver))
            {
                var postcardChannel = GetPostcardChannel(name, typeof(TKey), valueCodec, usesNodeFormat: options.Format is null);
                driver = new CacheDriver(
                    name, channel, options, CanonicalCodec<TKey>.Instance.Converter, valueCodec, postcardChannel, _streams, _context, _logger);
                _caches.Add(channel, driver);
            }
            else if (driver.Codec.Type != typeof(TValue))
            {
                throw new MosaikConfigurationException(
                    typeof(TValue).GetDisplayName(), "has the same wire name as the type that the cache is already open with, but "
                        + "is a different type");
            }
            else if (!driver.Options.Tickets.Select(static t => t.Class).SequenceEqual(options.Tickets.Select(static t => t.Class)))
            {
                throw new MosaikConfigurationException(nameof(options.Tickets), "must be the same as when the cache "
                    + "was first opened on this node");
            }

            driver.HandleCount++;
            return new Cache<TKey, TValue>(this, driver, options.Lifetime);
        }
    }

    internal ValueTask ReleaseHandleAsync(CacheDriver driver)
    {
        lock (_lock)
        {
            if (--driver.HandleCount > 0)
                return default;
            _caches.Remove(driver.ChannelName);
            return driver.DisposeAsync(); // disposal starts under the lock, so the channel is released before the cache can be reopened
        }
    }

    private static string GetCacheChannel(string name, string[] typeNames) => $"cache/1/{name}/{string.Join('/', typeNames)}";

    /// <summary>
    /// Identifies the channel that this cache would have with postcard, the default serialization format. If a peer uses that channel, a
    /// format mismatch is reported. Returns null if the cache itself uses postcard.
    /// </summary>
    private static FormatMismatch? GetPostcardChannel(string name, Type keyType, ValueCodec valueCodec, bool usesNodeFormat)
    {
        if (valueCodec.Format.IsPostcard)
            return null;
        try
        {
            var channel = GetCacheChannel(name, [WireNames.Of(keyType), WireNames.Of(valueCodec.Type)]);
            return new FormatMismatch(NetworkStreams.GetBroadcastId(channel), DatumFormat.Postcard.Name, valueCodec.Format.Name, usesNodeFormat);
        }
        catch (NotSupportedException)
        {
            return null; // the value type has no wire name, so no node can have opened the cache with postcard
        }
    }
}
