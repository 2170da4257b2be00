using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A read-write handle to a replicated dictionary: <c>network.Collections.Map&lt;string, double&gt;("prices")</c>.
/// </summary>
/// <remarks>
/// Every member applies all writes in the same order. A write is submitted when you call the method and completes when
/// it is applied on this node, so you can read your own writes. A write returns a revision (its position in that order)
/// even if it changed nothing.
/// </remarks>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed partial class Map<TKey, TValue> : MapReader<TKey, TValue>
    where TKey : notnull
{
    internal Map(CollectionHandleContext handle)
        : base(handle) => _updateBatcher = new(handle.Collections.Context, () => Codec, FindEncodedValue, CompareExchangeEncodedAsync);

    /// <summary>
    /// Sets the value of a key. The task completes when the write is committed and visible on this node.
    /// </summary>
    /// <remarks>
    /// If there is no leader, the write waits for one for up to <see cref="CollectionOptions.WriteTimeout"/>.
    /// </remarks>
    /// <param name="key">The key.</param>
    /// <param name="value">The new value.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <exception cref="CollectionOfflineException{TArguments}">
    /// The write was not applied, or its outcome is unknown.
    /// </exception>
    /// <exception cref="CollectionEncodingException{TArguments}">
    /// The write cannot be serialized or is too large.
    /// </exception>
    /// <exception cref="NetworkClosedException">The collection was closed, or the node is shutting down.</exception>
    public ValueTask<Revision> SetAsync(TKey key, TValue value, CancellationToken cancellationToken = default) =>
        SubmitAsLogEntryAsync(MapCommands<TKey, TValue>.EncodeSetAsLogEntry, Codec, KeyValuePair.Create(key, value), cancellationToken);

    /// <summary>Sets the values of several keys in one atomic write.</summary>
    /// <param name="entries">The keys and their values. If a key occurs more than once, its last value wins.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> entries, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(MapCommands<TKey, TValue>.EncodeSetMany, Codec, entries, cancellationToken);

    /// <summary>Removes a key if it exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        SubmitAsync(MapCommands<TKey, TValue>.EncodeRemove, key, cancellationToken);

    /// <summary>
    /// Removes a key and returns whether it existed. If several callers remove the same key concurrently, only one gets
    /// true.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if this call removed the key.</returns>
    /// <inheritdoc cref="TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryRemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        SubmitConditionalAsync(MapCommands<TKey, TValue>.EncodeRemove, key, cancellationToken);

    /// <summary>Removes several keys in one atomic write.</summary>
    /// <param name="keys">The keys to remove.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveManyAsync(IEnumerable<TKey> keys, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(MapCommands<TKey, TValue>.EncodeRemoveMany, keys, cancellationToken);

    /// <summary>Replaces the value of a key if it equals the expected value (compare-and-swap).</summary>
    /// <remarks>Use <see cref="TryCompareExchangeAsync"/> to find out whether the value matched.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="expected">
    /// The expected value. Pass <c>default</c> or null to require that the key does not exist.
    /// </param>
    /// <param name="replacement">The new value. Pass <c>default</c> or null to remove the key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> CompareExchangeAsync(
        TKey key, Optional<TValue> expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        GetRevisionAsync(CompareExchangeCoreAsync(key, expected, replacement, cancellationToken));

    /// <summary>
    /// Replaces the value of a key if it equals the expected value (compare-and-swap), and returns whether it did.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">
    /// The expected value. Pass <c>default</c> or null to require that the key does not exist.
    /// </param>
    /// <param name="replacement">The new value. Pass <c>default</c> or null to remove the key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if the value matched when the write was applied.</returns>
    /// <exception cref="CollectionOfflineException{TArguments}">
    /// The write was not applied, its outcome is unknown, or it was applied but its result is not available on this
    /// node.
    /// </exception>
    /// <exception cref="CollectionEncodingException{TArguments}">
    /// The write cannot be serialized or is too large.
    /// </exception>
    /// <exception cref="NetworkClosedException">The collection was closed, or the node is shutting down.</exception>
    public ValueTask<bool> TryCompareExchangeAsync(
        TKey key, Optional<TValue> expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        GetReplyAsync(CompareExchangeCoreAsync(key, expected, replacement, cancellationToken));

    /// <summary>Removes all items.</summary>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(MapCommands<TKey, TValue>.EncodeClear, default(Unit), cancellationToken);

    private ValueTask<ReplyAt<bool>> CompareExchangeCoreAsync(TKey key, Optional<TValue> expected, Optional<TValue> replacement, CancellationToken cancellationToken) =>
        RunCompareExchangeAsync(
            (key, expected, replacement), expected, replacement, () => FindEncodedValue(key),
            (expectedBytes, replacementBytes) => MapCommands<TKey, TValue>.EncodeCompareExchange(key, expectedBytes, replacementBytes, Codec), cancellationToken);
}
