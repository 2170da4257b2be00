using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Caching.Driver;
using Mosaik.Caching.Protocol;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections;

/// <summary>
/// A distributed in-memory cache with expiration and eviction, which needs no leader and can lose entries:
/// <c>network.Collections.Cache&lt;string, byte[]&gt;("pages")</c>.
/// </summary>
/// <remarks>
/// <para>
/// Every node receives every write, keeps as many entries as fit into its memory limit, and asks other nodes on a miss.
/// The last write to a key wins, and a removal counts as a write. The synchronous methods never wait; the asynchronous
/// methods wait for the nodes that respond.
/// </para>
/// <para>
/// Values are stored serialized, so each read returns a new object. This class is thread-safe. When the node's last
/// handle is disposed, the node leaves the cache and drops its entries.
/// </para>
/// </remarks>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class Cache<TKey, TValue> : IAsyncDisposable, IDisposable
    where TKey : notnull
{
    private const int StackBufferSize = 256;

    private readonly NetworkCollections _collections;
    private readonly CacheDriver _driver;
    private readonly TimeSpan _defaultLifetime;
    private readonly PostcardConverter<TKey> _keyConverter = KeyForms<TKey>.Instance?.Converter ?? CanonicalCodec<TKey>.Instance.Converter;
    private readonly ValueCodec<TValue> _valueCodec;
    private int _disposed;

    internal Cache(NetworkCollections collections, CacheDriver driver, TimeSpan lifetime)
    {
        _collections = collections;
        _driver = driver;
        _defaultLifetime = lifetime;
        _valueCodec = (ValueCodec<TValue>)driver.Codec; // the caller has checked the type
    }

    /// <summary>Gets the name of the cache.</summary>
    public string Name => _driver.Name;

    /// <summary>Gets the number of values on this node. Expired values are still counted for a few seconds.</summary>
    public int Count => _driver.Count;

    /// <summary>Gets the number of bytes in use, out of <see cref="CacheOptions.MaxBytes"/>.</summary>
    public long Bytes => _driver.Bytes;

    /// <summary>Gets the other nodes that currently share the cache.</summary>
    public IReadOnlyList<PeerId> Members => _driver.Members;

    /// <summary>
    /// Gets whether this node has connected to the other nodes and copied their entries. It also becomes true if the copy is still
    /// incomplete after a minute. The cache is usable before it is warm. In a rolling update, however, entries survive only if each new
    /// node is warm before the next old node stops.
    /// </summary>
    public bool IsWarm => _driver.WarmupCompletion.IsCompletedSuccessfully;

    /// <summary>Gets awaitable conditions of the cache, as in <c>await pages.When.Online()</c>.</summary>
    public CacheWhen When => field ??= new(_driver);

    /// <summary>Waits until <see cref="IsWarm"/> is true.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="NetworkClosedException">The cache was closed, or the node is shutting down.</exception>
    public ValueTask WaitUntilWarmAsync(CancellationToken cancellationToken = default) => _driver.WarmupCompletion.WaitAsync(cancellationToken);

    /// <summary>Gets the value of a key from this node's memory, without locking or asking other nodes.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, if this node has it.</param>
    /// <returns>True if this node has a value for the key.</returns>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var entry = Find(key);
        if (entry is null)
            _driver.Metrics.RecordMiss();
        value = entry is null ? default : Read(entry);
        return entry is not null;
    }

    /// <summary>
    /// Gets the value of a key. On a local miss, it asks the other nodes and returns the first value found.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The value, or no value if none of the responding nodes has one.</returns>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public ValueTask<Optional<TValue>> GetAsync(TKey key, CancellationToken cancellationToken = default) =>
        Find(key) is { } entry ? new(new Optional<TValue>(Read(entry))) : FetchAsync(key, cancellationToken);

    /// <summary>
    /// Gets the value of a key, and computes it if no node has it. Only one caller among all connected nodes runs the
    /// value factory while the others wait, which prevents a cache stampede.
    /// </summary>
    /// <remarks>
    /// If the key is written or removed while the factory is running, the computed value is returned to the waiting callers but not cached.
    /// If the factory throws, the callers on the same node receive the exception. If the factory throws or its node crashes, another
    /// waiting node runs its own factory.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="make">
    /// The value factory. It receives its caller's cancellation token and must not request the same key.
    /// </param>
    /// <param name="lifetime">
    /// The absolute time to live (TTL) of a computed value. If null, <see cref="CacheOptions.Lifetime"/> applies.
    /// </param>
    /// <param name="slidingLifetime">
    /// The sliding expiration: the entry expires when no node has read it for this long. Null disables it.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The cached or computed value.</returns>
    /// <inheritdoc cref="Set" path="/exception"/>
    public ValueTask<TValue> GetOrAddAsync(
        TKey key,
        Func<TKey, CancellationToken, ValueTask<TValue>> make,
        TimeSpan? lifetime = null,
        TimeSpan? slidingLifetime = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        var expiry = CreateExpiry(lifetime, slidingLifetime);
        return Find(key) is { } entry ? new(Read(entry)) : FetchOrComputeAsync(key, make, expiry, cancellationToken);
    }

    /// <summary>
    /// Sets the value of a key on this node and replicates it in the background. This method never waits.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The new value.</param>
    /// <param name="lifetime">
    /// The absolute time to live (TTL), which may be infinite. If null, <see cref="CacheOptions.Lifetime"/> applies.
    /// </param>
    /// <param name="slidingLifetime">
    /// The sliding expiration: the entry expires when no node has read it for this long. Null disables it.
    /// </param>
    /// <exception cref="CollectionEncodingException{TArguments}">
    /// The entry cannot be serialized or is too large. The exception contains the key.
    /// </exception>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public void Set(TKey key, TValue value, TimeSpan? lifetime = null, TimeSpan? slidingLifetime = null)
    {
        var expiry = CreateExpiry(lifetime, slidingLifetime);
        var keyBytes = EncodeKey(key);
        _driver.Write(keyBytes, EncodeValue(key, keyBytes, value), expiry);
    }

    /// <summary>
    /// Sets the value of a key and waits until all <see cref="Members"/> have it, so that none of them returns an older
    /// value afterwards.
    /// </summary>
    /// <remarks>
    /// The call waits for a busy node as long as that node makes progress. After a node has been unresponsive for
    /// <see cref="CacheOptions.ResponseTimeout"/>, calls succeed without that node's acknowledgement. Such calls are logged and counted in
    /// the metric <c>mosaik.collections.cache.unconfirmed</c>.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="value">The new value.</param>
    /// <param name="lifetime">
    /// The absolute time to live (TTL), which may be infinite. If null, <see cref="CacheOptions.Lifetime"/> applies.
    /// </param>
    /// <param name="slidingLifetime">
    /// The sliding expiration: the entry expires when no node has read it for this long. Null disables it.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <inheritdoc cref="Set" path="/exception"/>
    public ValueTask SetAsync(
        TKey key, TValue value, TimeSpan? lifetime = null, TimeSpan? slidingLifetime = null, CancellationToken cancellationToken = default)
    {
        var expiry = CreateExpiry(lifetime, slidingLifetime);
        var keyBytes = EncodeKey(key);
        return _driver.WriteAsync(keyBytes, EncodeValue(key, keyBytes, value), expiry, cancellationToken);
    }

    /// <summary>
    /// Removes a key on this node and replicates the removal in the background. This method never waits.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <inheritdoc cref="Set" path="/exception"/>
    public void Remove(TKey key) => _driver.Write(EncodeKey(key), value: null, expiry: default);

    /// <summary>Removes a key and waits until all <see cref="Members"/> have removed it.</summary>
    /// <inheritdoc cref="SetAsync" path="/remarks"/>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait. The removal still takes effect.</param>
    /// <inheritdoc cref="Set" path="/exception"/>
    public ValueTask RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        _driver.WriteAsync(EncodeKey(key), value: null, expiry: default, cancellationToken);

    /// <summary>Removes all entries, including those that only other nodes have, and waits until all <see cref="Members"/> have done so.</summary>
    /// <inheritdoc cref="SetAsync" path="/remarks"/>
    /// <param name="cancellationToken">Cancels the wait. The removal still takes effect.</param>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public ValueTask ClearAsync(CancellationToken cancellationToken = default) => RemoveByPrefixAsync([], cancellationToken);

    /// <summary>
    /// Enumerates the entries in this node's memory, in no particular order. Entries that change during the enumeration
    /// may or may not be included. Enumerating does not extend a sliding expiration or protect an entry from eviction.
    /// </summary>
    /// <returns>The keys and values, which are deserialized as the enumeration advances.</returns>
    public IEnumerable<KeyValuePair<TKey, TValue>> GetLocalEntries()
    {
        ThrowIfDisposed();
        return Decode(_driver.GetLiveEntries());
    }

    /// <summary>Closes this handle. Other handles to the same cache stay open.</summary>
    /// <returns>
    /// A task that completes when the handle is closed. The last handle first sends pending writes and leaves the
    /// cache.
    /// </returns>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _disposed, 1) == 0 ? _collections.ReleaseHandleAsync(_driver) : default;

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    /// <summary>Enumerates the entries that this node had when the cache was closed. The values may be stale.</summary>
    internal IEnumerable<KeyValuePair<TKey, TValue>> GetFinalEntries() => Decode(_driver.GetLiveEntries(evenIfClosed: true));

    internal ValueTask RemoveByPrefixAsync(byte[] prefix, CancellationToken cancellationToken)
    {
        ThrowIfDisposed();
        return _driver.RemoveByPrefixAsync(prefix, cancellationToken);
    }

    /// <summary>Returns a lower bound on the serialized size, so that oversized input can be rejected before it is serialized.</summary>
    private static int GetMinEncodedSize<T>(T keyOrValue) => keyOrValue switch { string text => text.Length, byte[] bytes => bytes.Length, _ => 0 };

    private static TimeSpan ClampLifetime(TimeSpan lifetime, string paramName)
    {
        if (lifetime == Timeout.InfiniteTimeSpan || lifetime > CacheSettings.InfiniteLifetime)
            return CacheSettings.InfiniteLifetime;
        if (lifetime <= TimeSpan.Zero)
            throw new ArgumentOutOfRangeException(paramName, lifetime, "The lifetime must be positive or infinite.");
        return lifetime;
    }

    private IEnumerable<KeyValuePair<TKey, TValue>> Decode(IEnumerable<CacheEntry> entries)
    {
        foreach (var entry in entries)
        {
            // Keys from other nodes are not validated on arrival. Skip keys that cannot be decoded, because no local caller could look them
            // up.
            if (_keyConverter.TryDecode(entry.Key, out var key).IsSuccess)
                yield return new(key!, _valueCodec.Decode(entry.Value)); // decoding succeeded
        }
    }

    private TValue Read(CacheEntry entry) => _valueCodec.Copier is { } copier
        && (copier.TryCopy(entry, out var value) || copier.TryDecode(entry, entry.Value, out value)) ? value : _valueCodec.Decode(entry.Value);

    private Expiry CreateExpiry(TimeSpan? lifetime, TimeSpan? slidingLifetime) => new(
        ClampLifetime(lifetime ?? _defaultLifetime, nameof(lifetime)),
        slidingLifetime is { } sliding ? ClampLifetime(sliding, nameof(slidingLifetime)) : TimeSpan.Zero);

    [SkipLocalsInit]
    private CacheEntry? Find(TKey key)
    {
        ValidateKeyAndState(key);
        if (key is string { Length: > CacheSettings.MaxKeyBytes })
            return null;
        var writer = new PostcardWriter(stackalloc byte[StackBufferSize]);
        try
        {
            _keyConverter.Write(ref writer, in key);
            return _driver.Find(writer.Written);
        }
        finally
        {
            writer.Dispose();
        }
    }

    private async ValueTask<Optional<TValue>> FetchAsync(TKey key, CancellationToken cancellationToken)
    {
        if (GetMinEncodedSize(key) > CacheSettings.MaxKeyBytes)
            return default;
        var keyBytes = _keyConverter.Encode(in key);
        if (keyBytes.Length > CacheSettings.MaxKeyBytes)
            return default;
        var valueBytes = await _driver.FetchAsync(keyBytes, cancellationToken).ConfigureAwait(false);
        return valueBytes is { } value ? new Optional<TValue>(_valueCodec.Decode(value)) : default;
    }

    private async ValueTask<TValue> FetchOrComputeAsync(
        TKey key, Func<TKey, CancellationToken, ValueTask<TValue>> make, Expiry expiry, CancellationToken cancellationToken)
    {
        var bytes = EncodeKey(key);
        var value = await _driver.FetchOrComputeAsync(
            bytes,
            async () => EncodeValue(key, bytes, await make(key, cancellationToken).ConfigureAwait(false)),
            expiry,
            cancellationToken).ConfigureAwait(false);
        return _valueCodec.Decode(value);
    }

    private byte[] EncodeKey(TKey key)
    {
        ValidateKeyAndState(key);
        var maxBytes = Math.Min(CacheSettings.MaxKeyBytes, _driver.MaxEntryBytes);
        var bytes = Encode(key, key, CanonicalCodec<TKey>.Instance, static (codec, k, max) => codec.Encode(k, max), maxBytes);
        return KeyForms<TKey>.Instance?.Normalize(bytes) ?? bytes;
    }

    private byte[] EncodeValue(TKey key, byte[] keyBytes, TValue value) =>
        Encode(key, value, _valueCodec, static (codec, v, max) => codec.Encode(v, max), _driver.MaxEntryBytes - keyBytes.Length);

    private byte[] Encode<T, TCodec>(TKey key, T keyOrValue, TCodec codec, Func<TCodec, T, int, byte[]> encode, int maxBytes)
    {
        try
        {
            return encode(codec, keyOrValue, maxBytes);
        }
        catch (OutputLimitException e)
        {
            throw new CollectionEncodingException<TKey>(StoreId.From(Name), key, new InvalidDataException(
                $"The serialized size is at least {e.MinimumBytes} bytes, but the limit is {maxBytes}. A cache entry may use a "
                    + "quarter of MaxBytes and at most 16 MiB, and its key at most 16 KiB."));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            throw new CollectionEncodingException<TKey>(StoreId.From(Name), key, e);
        }
    }

    private void ValidateKeyAndState(TKey key)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        ThrowIfDisposed();
    }

    [SuppressMessage("Maintainability", "CA1513", Justification = "ThrowIf would report the generic type's name instead of the cache's name")]
    private void ThrowIfDisposed()
    {
        if (_disposed != 0)
            throw new ObjectDisposedException($"Cache {Name}");
    }
}
