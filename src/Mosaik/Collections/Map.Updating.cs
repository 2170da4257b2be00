using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Networking;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <content>Writes that depend on what is there. All are made of comparisons, which members of Rust and of every version carry out.</content>
public sealed partial class Map<TKey, TValue>
{
    private const int RemovalsAtOnce = 4096;

    private readonly KeyUpdates<TKey> _updates;

    /// <summary>Computes the value of a key from the one it has. No update of any node is lost: if another write is faster, it begins again.</summary>
    /// <remarks>
    /// Updates of one key that wait on this handle are written together, in the order of their calls. They keep no order with other writes that
    /// were not awaited. With <c>Safety.Available</c> a key that both parts of a divided network have updated keeps the updates of one.
    /// Members of the stored value that this release does not know are kept.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="update">
    /// Gets a copy of the value, or <c>default</c> if there is none; a null reference that it returns removes the key. It may be called several
    /// times, on another thread: quick, and without other effects. What it throws, this call throws.
    /// </param>
    /// <param name="cancellationToken">Stops the wait, and the update unless it is under way.</param>
    /// <returns>The value that it has made.</returns>
    /// <exception cref="CollectionOfflineException{TArguments}">It was not carried out, or it is not known whether; it names the key.</exception>
    /// <exception cref="CollectionDecodingException">This release cannot decode the stored value; nothing was written.</exception>
    /// <exception cref="CollectionEncodingException{TArguments}">It cannot be encoded, or is too large.</exception>
    /// <exception cref="NetworkClosedException">The collection was left, or the node stops.</exception>
    public async ValueTask<TValue> UpdateAsync(TKey key, Func<TValue?, TValue> update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(update);
        var made = await _updates.UpdateAsync(key, old => EncodeValue(key, update(ValueOf(key, old)), old), cancellationToken).ConfigureAwait(false);
        return ValueOf(key, made)!; // null only where the caller has returned that
    }

    /// <summary>The value of a key; if it has none, it gets one. Of all callers on all nodes one adds its value, and all get that one.</summary>
    /// <remarks>A value that this node has is returned at once, as any read. Several callers may make one.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="make">Makes the value, which is no null reference; called once at most.</param>
    /// <param name="cancellationToken">Stops the wait, not a write that is under way.</param>
    /// <returns>The value.</returns>
    /// <inheritdoc cref="TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<TValue> GetOrAddAsync(TKey key, Func<TKey, TValue> make, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        return TryGetValue(key, out var value) ? new(value) : AddUnlessThereAsync(key, make(key), cancellationToken);
    }

    /// <inheritdoc cref="GetOrAddAsync(TKey, Func{TKey, TValue}, CancellationToken)"/>
    public async ValueTask<TValue> GetOrAddAsync(
        TKey key, Func<TKey, CancellationToken, ValueTask<TValue>> make, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        return TryGetValue(key, out var value)
            ? value
            : await AddUnlessThereAsync(key, await make(key, cancellationToken).ConfigureAwait(false), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes each of several keys if it still has a value: for sweeping out what has expired, and may have been set anew since.</summary>
    /// <remarks>Each is a write of its own, and thousands are under way together. So readers, and a failure, can find a part of them done.</remarks>
    /// <param name="entries">The keys, and the values that they must have.</param>
    /// <param name="cancellationToken">Stops the wait, not the writes that are under way.</param>
    /// <returns>How many this call has removed.</returns>
    /// <inheritdoc cref="TryCompareExchangeAsync" path="/exception"/>
    [OverloadResolutionPriority(-1)] // an empty collection expression goes on meaning keys
    public async ValueTask<int> RemoveManyAsync(IEnumerable<KeyValuePair<TKey, TValue>> entries, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(entries);
        var removed = 0;
        foreach (var some in entries.Chunk(RemovalsAtOnce))
        {
            cancellationToken.ThrowIfCancellationRequested();
            removed += (await Task.WhenAll(some.Select(RemoveIfEqualAsync)).ConfigureAwait(false)).Count(static isDone => isDone);
        }

        return removed;

        async Task<bool> RemoveIfEqualAsync(KeyValuePair<TKey, TValue> entry) =>
            (Optional<TValue>)entry.Value is { HasValue: true } expected
            && await TryCompareExchangeAsync(entry.Key, expected, default, cancellationToken).ConfigureAwait(false);
    }

    private TValue? ValueOf(TKey key, byte[]? bytes) => bytes is null ? default : Codec.Decode(bytes, key);

    private async ValueTask<TValue> AddUnlessThereAsync(TKey key, TValue made, CancellationToken cancellationToken)
    {
        if ((Optional<TValue>)made is not { HasValue: true } value)
            throw new InvalidOperationException("The value that was made is null, which a map cannot hold.");
        while (!await TryCompareExchangeAsync(key, default, value, cancellationToken).ConfigureAwait(false))
        {
            if (TryGetValue(key, out var other))
                return other;
        }

        return made;
    }

    private byte[]? EncodeValue(TKey key, TValue value, byte[]? old)
    {
        if (value is null && !typeof(TValue).IsValueType)
            return null;
        try
        {
            return old is null ? Codec.Encode(value) : Codec.KeepUnknownMembers(old, Codec.Encode(value));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            throw new CollectionEncodingException<TKey>(StoreId, key, e);
        }
    }

    /// <summary>The bytes as they are kept: a value that is decoded and encoded again need not have the same.</summary>
    private byte[]? EncodedValueOf(TKey key) => Stored.TryFind(Instance.State.Items, key, out var item) ? item.Part(1).ToArray() : null;

    private ValueTask<bool> ExchangeEncodedAsync(TKey key, byte[]? expected, byte[]? replacement) =>
        TryAsync(k => MapCommands<TKey, TValue>.Exchange(k, expected, replacement, Codec), key, CancellationToken.None);
}
