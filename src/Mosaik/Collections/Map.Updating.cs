using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Networking;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <content>Read-modify-write operations. They are built on compare-and-swap, which Rust nodes and all Mosaik versions support.</content>
public sealed partial class Map<TKey, TValue>
{
    private const int MaxConcurrentRemovals = 4096;

    private readonly KeyUpdateBatcher<TKey, TValue> _updateBatcher;

    /// <summary>
    /// Atomically computes a key's new value from its current value. If another write changes the key first, the update
    /// is retried, so concurrent updates are not lost.
    /// </summary>
    /// <remarks>
    /// Pending updates of one key on this handle are combined into one write, in call order. They are not ordered relative to other writes
    /// that you have not awaited. With <c>Safety.Available</c>, if both sides of a network partition update a key, only one side's updates
    /// survive. Unknown fields, which another version of the application has stored in the value, are preserved.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="update">
    /// Receives a copy of the current value, or <c>default</c> if the key does not exist, and returns the new value, or
    /// null to remove the key. It may be called several times and on another thread, so it must be fast and have no
    /// side effects. Its exceptions propagate to the caller.
    /// </param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An update that is already in flight may still be applied.
    /// </param>
    /// <returns>The new value, which is null only if the function has returned null.</returns>
    /// <exception cref="CollectionOfflineException{TArguments}">
    /// The update was not applied, or its outcome is unknown. The exception contains the key.
    /// </exception>
    /// <exception cref="CollectionDecodingException">
    /// This version of the application cannot decode the stored value. Nothing was written.
    /// </exception>
    /// <exception cref="CollectionEncodingException{TArguments}">
    /// The write cannot be serialized or is too large.
    /// </exception>
    /// <exception cref="NetworkClosedException">The collection was closed, or the node is shutting down.</exception>
    public async ValueTask<TValue> UpdateAsync(TKey key, Func<TValue?, TValue?> update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(update);

        byte[]? Transform(ValueCodec<TValue> codec, byte[]? oldBytes) =>
            EncodeValue(codec, key, update(DecodeOrDefault(codec, key, oldBytes))!, oldBytes); // null becomes a removal
        var (usedCodec, newValue) = await _updateBatcher.UpdateAsync(key, Transform, cancellationToken).ConfigureAwait(false);
        return DecodeOrDefault(usedCodec, key, newValue)!; // null only if the callback returned null
    }

    /// <summary>
    /// Gets the value of a key, and adds one if the key does not exist. If callers on several nodes race, one value is
    /// stored and all of them receive it.
    /// </summary>
    /// <remarks>
    /// If this node already has a value, it is returned immediately, like any local read. Several racing callers may
    /// each run their value factory.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="make">The value factory. It is called at most once and must not return null.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. A write that is already in flight may still be applied.
    /// </param>
    /// <returns>The existing or added value.</returns>
    /// <inheritdoc cref="TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<TValue> GetOrAddAsync(TKey key, Func<TKey, TValue> make, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        return TryGetValue(key, out var value) ? new(value) : AddIfAbsentAsync(key, make(key), cancellationToken);
    }

    /// <inheritdoc cref="GetOrAddAsync(TKey, Func{TKey, TValue}, CancellationToken)"/>
    public async ValueTask<TValue> GetOrAddAsync(
        TKey key, Func<TKey, CancellationToken, ValueTask<TValue>> make, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        return TryGetValue(key, out var value)
            ? value
            : await AddIfAbsentAsync(key, await make(key, cancellationToken).ConfigureAwait(false), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Removes each key only if it still has the given value. Use it to remove expired entries without removing those
    /// that were set again in the meantime.
    /// </summary>
    /// <remarks>
    /// The operation is not atomic: each key is a separate write, and thousands are in flight concurrently. Readers can
    /// see partial progress, and a failure can leave some keys unprocessed.
    /// </remarks>
    /// <param name="entries">The keys and their expected values.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. Writes that are already in flight may still be applied.
    /// </param>
    /// <returns>The number of keys that this call removed.</returns>
    /// <inheritdoc cref="TryCompareExchangeAsync" path="/exception"/>
    [OverloadResolutionPriority(-1)] // an empty collection expression binds to the overload for keys
    public async ValueTask<int> RemoveManyAsync(IEnumerable<KeyValuePair<TKey, TValue>> entries, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(entries);
        var removedCount = 0;
        foreach (var batch in entries.Chunk(MaxConcurrentRemovals))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var results = await Task.WhenAll(batch.Select(RemoveIfEqualAsync)).ConfigureAwait(false);
            removedCount += results.Count(static isRemoved => isRemoved);
        }

        return removedCount;

        // An empty Optional stands for an absent key, so the new value "default" removes the key. Entries with a null value are skipped.
        async Task<bool> RemoveIfEqualAsync(KeyValuePair<TKey, TValue> entry) =>
            (Optional<TValue>)entry.Value is { HasValue: true } expected
            && await TryCompareExchangeAsync(entry.Key, expected, default, cancellationToken).ConfigureAwait(false);
    }

    private static TValue? DecodeOrDefault(ValueCodec<TValue> codec, TKey key, byte[]? bytes) => bytes is null ? default : codec.Decode(bytes, key);

    private async ValueTask<TValue> AddIfAbsentAsync(TKey key, TValue newValue, CancellationToken cancellationToken)
    {
        if ((Optional<TValue>)newValue is not { HasValue: true } value)
            throw new InvalidOperationException("The value factory returned null, which a map cannot store.");

        // The expected value "default" requires an absent key. The loop repeats if a competing value is removed before it can be read.
        while (!await TryCompareExchangeAsync(key, default, value, cancellationToken).ConfigureAwait(false))
        {
            if (TryGetValue(key, out var existingValue))
                return existingValue;
        }

        return newValue;
    }

    private byte[]? EncodeValue(ValueCodec<TValue> codec, TKey key, TValue value, byte[]? oldBytes)
    {
        if (value is null && !typeof(TValue).IsValueType)
            return null;
        try
        {
            var bytes = codec.Encode(value, MaxCommandBytes);
            return oldBytes is null ? bytes : codec.PreserveUnknownMembers(oldBytes, bytes);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            throw CreateEncodingException(key, e);
        }
    }

    /// <summary>Returns the stored bytes of the value (part 1 of the item), because re-encoding a value may produce different bytes.</summary>
    private byte[]? FindEncodedValue(TKey key) => StoredItemReader.TryFind(Instance.State, key, out var item) ? item.GetPart(1).ToArray() : null;

    // The compare-and-swap that _updateBatcher uses. A lost command is normally resent. If one of its updates was canceled in the
    // meantime, shouldCancelResend returns true, and a no-op (the removal of no keys) is sent instead.
    private ValueTask<bool> CompareExchangeEncodedAsync(ValueCodec<TValue> codec, TKey key, byte[]? expected, byte[]? replacement, Func<bool>? shouldCancelResend)
    {
        byte[] command = [];
        byte[] EncodeFirstAttempt(TKey k) => command = MapCommands<TKey, TValue>.EncodeCompareExchange(k, expected, replacement, codec);
        return SubmitConditionalAsync(
            EncodeFirstAttempt, key, CancellationToken.None, codec.Format,
            rebuild: shouldCancelResend is null ? null : () => [shouldCancelResend() ? MapCommands<TKey, TValue>.EncodeRemoveMany([]) : command]);
    }
}
