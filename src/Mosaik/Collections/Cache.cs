using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver.Caching;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Caching;
using Mosaik.Collections.Protocol.Values;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Entries that may be lost, shared by all nodes without a leader: <c>network.Collections.Cache&lt;string, byte[]&gt;("pages")</c>.
/// </summary>
/// <remarks>
/// <para>Each node hears of every write, keeps what it has room for, and asks the others for what it lacks. Of two writes of a key the
/// later one wins, a removal like any other. The synchronous methods never wait; the asynchronous ones wait for the nodes that answer.</para>
/// <para>Values are kept encoded: each read gives an object of its own. Thread-safe. The node leaves the cache, and forgets it, when its
/// last handle is disposed.</para>
/// </remarks>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public sealed class Cache<TKey, TValue> : IAsyncDisposable
    where TKey : notnull
{
    private const int StackBuffer = 256;

    private readonly NetworkCollections _collections;
    private readonly CacheDriver _driver;
    private readonly TimeSpan _lifetime;
    private readonly PostcardConverter<TKey> _keys = ValueForm<TKey>.Instance.Converter;
    private readonly ValueCodec<TValue> _values;
    private int _disposed;

    internal Cache(NetworkCollections collections, CacheDriver driver, TimeSpan lifetime) =>
        (_collections, _driver, _lifetime, _values) = (collections, driver, lifetime, (ValueCodec<TValue>)driver.Values); // checked at opening

    /// <summary>The cache's name.</summary>
    public string Name => _driver.Name;

    /// <summary>How many values this node has. One that has expired counts for some seconds more.</summary>
    public int Count => _driver.Count;

    /// <summary>How much of <see cref="CacheOptions.MaxBytes"/> is taken.</summary>
    public long Bytes => _driver.Bytes;

    /// <summary>The other nodes that share the cache with this one now.</summary>
    public IReadOnlyList<PeerId> Members => _driver.Members;

    /// <summary>
    /// Whether this node has met the others and copied what they had, or has tried so for a minute. It works before; but when nodes are
    /// replaced one by one, entries survive only if each new one is warm before the next old one ends.
    /// </summary>
    public bool IsWarm => _driver.Warm.IsCompletedSuccessfully;

    /// <summary>Waits until <see cref="IsWarm"/>.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="NetworkClosedException">The cache was left, or the node stops.</exception>
    public ValueTask WaitUntilWarmAsync(CancellationToken cancellationToken = default) => _driver.Warm.WaitAsync(cancellationToken);

    /// <summary>The value of a key, if this node has it. Takes no lock, and asks nobody.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its value.</param>
    /// <returns>Whether there is one.</returns>
    public bool TryGet(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var bytes = Find(key);
        if (bytes is null)
            _driver.Metrics.Missed();
        value = bytes is null ? default : _values.Decode(bytes);
        return bytes is not null;
    }

    /// <summary>The value of a key: at once if this node has it, else from the first node that has.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The value; none if no node has it that answers.</returns>
    /// <exception cref="NetworkClosedException">The node stops.</exception>
    public ValueTask<Optional<TValue>> GetAsync(TKey key, CancellationToken cancellationToken = default) =>
        Find(key) is { } bytes ? new(new Optional<TValue>(_values.Decode(bytes))) : FetchAsync(key, cancellationToken);

    /// <summary>The value of a key; if no node has it, one caller on one of the nodes that reach each other makes it for all.</summary>
    /// <remarks>
    /// If the key is written or removed while its value is being made, that value is returned to those who wait for it and not kept. What the
    /// maker throws, the callers on its node get too; another node then makes the value, as it does when the maker's node dies.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="make">Makes the value. It gets the token of its caller, and must not ask for the same key.</param>
    /// <param name="lifetime">How long a value that is made lives; null = <see cref="CacheOptions.Lifetime"/>.</param>
    /// <param name="slidingLifetime">How long it lives without being read on any node; null = reading makes no difference.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The value.</returns>
    /// <inheritdoc cref="Set" path="/exception"/>
    public ValueTask<TValue> GetOrAddAsync(
        TKey key,
        Func<TKey, CancellationToken, ValueTask<TValue>> make,
        TimeSpan? lifetime = null,
        TimeSpan? slidingLifetime = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        var expiry = ExpiryOf(lifetime, slidingLifetime);
        return Find(key) is { } bytes ? new(_values.Decode(bytes)) : MakeAsync(key, make, expiry, cancellationToken);
    }

    /// <summary>Gives a key a value: here at once, on the other nodes a moment later. Never waits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="lifetime">How long it lives; null = <see cref="CacheOptions.Lifetime"/>. It may be infinite.</param>
    /// <param name="slidingLifetime">How long it lives without being read on any node; null = reading makes no difference.</param>
    /// <exception cref="CollectionEncodingException{TArguments}">The entry cannot be encoded, or is too large; it names the key.</exception>
    /// <exception cref="NetworkClosedException">The node stops.</exception>
    public void Set(TKey key, TValue value, TimeSpan? lifetime = null, TimeSpan? slidingLifetime = null)
    {
        var (expiry, bytes) = (ExpiryOf(lifetime, slidingLifetime), EncodeKey(key));
        _driver.Write(bytes, EncodeValue(key, bytes, value), expiry);
    }

    /// <summary>
    /// Gives a key a value, and returns when all <see cref="Members"/> have it: whichever of them is asked next, it does not give an older one.
    /// </summary>
    /// <remarks>A node that does not answer is waited for once, for <see cref="CacheOptions.AnswerTimeout"/>. That is no error.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="lifetime">How long it lives; null = <see cref="CacheOptions.Lifetime"/>. It may be infinite.</param>
    /// <param name="slidingLifetime">How long it lives without being read on any node; null = reading makes no difference.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <inheritdoc cref="Set" path="/exception"/>
    public ValueTask SetAsync(
        TKey key, TValue value, TimeSpan? lifetime = null, TimeSpan? slidingLifetime = null, CancellationToken cancellationToken = default)
    {
        var (expiry, bytes) = (ExpiryOf(lifetime, slidingLifetime), EncodeKey(key));
        return _driver.WriteAsync(bytes, EncodeValue(key, bytes, value), expiry, cancellationToken);
    }

    /// <summary>Removes a key: here at once, on the other nodes a moment later. Never waits.</summary>
    /// <param name="key">The key.</param>
    /// <inheritdoc cref="Set" path="/exception"/>
    public void Remove(TKey key) => _driver.Write(EncodeKey(key), null, default);

    /// <summary>Removes a key, and returns when all <see cref="Members"/> have.</summary>
    /// <inheritdoc cref="SetAsync" path="/remarks"/>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Stops the wait, not the removal.</param>
    /// <inheritdoc cref="Set" path="/exception"/>
    public ValueTask RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        _driver.WriteAsync(EncodeKey(key), null, default, cancellationToken);

    /// <summary>Closes the handle. Others to the same cache stay open.</summary>
    /// <returns>A task for that; the last handle sends what was written, and leaves.</returns>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _disposed, 1) == 0 ? _collections.ReleaseAsync(_driver) : default;

    private static TimeSpan Bounded(TimeSpan time, string name) =>
        time == Timeout.InfiniteTimeSpan || time > CacheSettings.Forever ? CacheSettings.Forever
        : time > TimeSpan.Zero ? time
        : throw new ArgumentOutOfRangeException(name, time, "A lifetime is longer than zero, or infinite.");

    private Expiry ExpiryOf(TimeSpan? lifetime, TimeSpan? slidingLifetime) => new(
        Bounded(lifetime ?? _lifetime, nameof(lifetime)),
        slidingLifetime is { } sliding ? Bounded(sliding, nameof(slidingLifetime)) : TimeSpan.Zero);

    [SkipLocalsInit]
    private byte[]? Find(TKey key)
    {
        Require(key);
        var writer = new PostcardWriter(stackalloc byte[StackBuffer]);
        try
        {
            _keys.Write(ref writer, in key);
            return _driver.Find(writer.Written);
        }
        finally
        {
            writer.Dispose();
        }
    }

    private async ValueTask<Optional<TValue>> FetchAsync(TKey key, CancellationToken cancellationToken)
    {
        var bytes = _keys.Encode(in key);
        return bytes.Length <= CacheSettings.MaxKeyBytes && await _driver.FetchAsync(bytes, cancellationToken).ConfigureAwait(false) is { } value
            ? new Optional<TValue>(_values.Decode(value))
            : default;
    }

    private async ValueTask<TValue> MakeAsync(
        TKey key, Func<TKey, CancellationToken, ValueTask<TValue>> make, Expiry expiry, CancellationToken cancellationToken)
    {
        var bytes = EncodeKey(key);
        var value = await _driver.FetchOrMakeAsync(
            bytes,
            async () => EncodeValue(key, bytes, await make(key, cancellationToken).ConfigureAwait(false)),
            expiry,
            cancellationToken).ConfigureAwait(false);
        return _values.Decode(value);
    }

    private byte[] EncodeKey(TKey key)
    {
        Require(key);
        return Encode(key, key, ValueForm<TKey>.Instance, static (form, k) => form.Encode(k), Math.Min(CacheSettings.MaxKeyBytes, _driver.MaxEntryBytes));
    }

    private byte[] EncodeValue(TKey key, byte[] keyBytes, TValue value) =>
        Encode(key, value, _values, static (codec, v) => codec.Encode(v), _driver.MaxEntryBytes - keyBytes.Length);

    private byte[] Encode<T, TCodec>(TKey key, T part, TCodec codec, Func<TCodec, T, byte[]> encode, int limit)
    {
        try
        {
            var bytes = encode(codec, part);
            return bytes.Length <= limit ? bytes : throw new InvalidDataException(
                $"It has {bytes.Length} bytes, and there is room for {limit}: an entry takes a quarter of MaxBytes and 16 MiB at most, its key 16 KiB.");
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            throw new CollectionEncodingException<TKey>(StoreId.From(Name), key, e);
        }
    }

    [SuppressMessage("Maintainability", "CA1513", Justification = "that would name the types with their assemblies, and not the cache")]
    private void Require(TKey key)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        if (_disposed != 0)
            throw new ObjectDisposedException($"Cache {Name}");
    }
}
