using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>A replicated map to read and write: <c>network.Collections.Map&lt;string, double&gt;("prices")</c>.</summary>
/// <remarks>
/// Every member applies the writes of all writers in one order. A write is submitted at the call and returns when it is
/// applied here: the awaiting caller reads it. It returns a revision also where it had no effect.
/// </remarks>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public sealed partial class Map<TKey, TValue> : MapReader<TKey, TValue>
    where TKey : notnull
{
    internal Map(CollectionHandle handle)
        : base(handle) => _updates = new KeyUpdates<TKey>(handle.Collections.Context, EncodedValueOf, ExchangeEncodedAsync);

    /// <summary>Gives a key a value, on all members: returns when that is committed, and is read here.</summary>
    /// <remarks>Without a leader it waits for one, for <see cref="CollectionOptions.WriteTimeout"/>.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision that contains it.</returns>
    /// <exception cref="CollectionOfflineException{TArguments}">It was not carried out, or it is not known whether.</exception>
    /// <exception cref="CollectionEncodingException{TArguments}">It cannot be encoded, or is too large.</exception>
    /// <exception cref="NetworkClosedException">The collection was left, or the node stops.</exception>
    public ValueTask<Revision> SetAsync(TKey key, TValue value, CancellationToken cancellationToken = default) =>
        SubmitAsync(MapCommands<TKey, TValue>.SetOne, Codec, KeyValuePair.Create(key, value), cancellationToken);

    /// <summary>Gives several keys values, all at once.</summary>
    /// <param name="entries">The keys and their values; of several for one key the last one counts.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision that contains them.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> entries, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(MapCommands<TKey, TValue>.SetAll, Codec, entries, cancellationToken);

    /// <summary>Removes a key, if it is there.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without it.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        SubmitAsync(MapCommands<TKey, TValue>.RemoveOne, key, cancellationToken);

    /// <summary>Removes a key, and says whether it was there: of all that remove it one is told so.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>Whether this call has removed it.</returns>
    /// <inheritdoc cref="TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryRemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        TryAsync(MapCommands<TKey, TValue>.RemoveOne, key, cancellationToken);

    /// <summary>Removes several keys, all at once.</summary>
    /// <param name="keys">The keys.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without them.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveManyAsync(IEnumerable<TKey> keys, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(MapCommands<TKey, TValue>.RemoveAll, keys, cancellationToken);

    /// <summary>Replaces the value of a key if it is the expected one.</summary>
    /// <remarks><see cref="TryCompareExchangeAsync"/> says whether it was.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="expected">The value it must have; <c>default</c> or a null reference = it must not be there.</param>
    /// <param name="replacement">The value it gets; <c>default</c> or a null reference = it is removed.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> CompareExchangeAsync(
        TKey key, Optional<TValue> expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        RevisionOf(ExchangeAsync(key, expected, replacement, cancellationToken));

    /// <summary>Replaces the value of a key if it is the expected one, and says whether it was.</summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The value it must have; <c>default</c> or a null reference = it must not be there.</param>
    /// <param name="replacement">The value it gets; <c>default</c> or a null reference = it is removed.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>Whether it was, when the write had its turn.</returns>
    /// <exception cref="CollectionOfflineException{TArguments}">
    /// It was not carried out, or it is not known whether, or what it found there.
    /// </exception>
    /// <exception cref="CollectionEncodingException{TArguments}">It cannot be encoded, or is too large.</exception>
    /// <exception cref="NetworkClosedException">The collection was left, or the node stops.</exception>
    public ValueTask<bool> TryCompareExchangeAsync(
        TKey key, Optional<TValue> expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        OutcomeOf(ExchangeAsync(key, expected, replacement, cancellationToken));

    /// <summary>Removes everything.</summary>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without anything.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(MapCommands<TKey, TValue>.ClearAll, default(Unit), cancellationToken);

    private ValueTask<ReplyAt<bool>> ExchangeAsync(TKey key, Optional<TValue> expected, Optional<TValue> replacement, CancellationToken cancellationToken) =>
        ExchangeAsync(
            (key, expected, replacement), expected, replacement, () => EncodedValueOf(key),
            (old, bytes) => MapCommands<TKey, TValue>.Exchange(key, old, bytes, Codec), cancellationToken);
}
