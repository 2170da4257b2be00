using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A replicated priority queue to read and write:
/// <c>network.Collections.PriorityQueue&lt;int, string, Job&gt;("jobs")</c>.
/// </summary>
/// <inheritdoc cref="Map{TKey, TValue}" path="/remarks"/>
/// <typeparam name="TPriority">The priorities.</typeparam>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public sealed class PriorityQueue<TPriority, TKey, TValue> : PriorityQueueReader<TPriority, TKey, TValue>
    where TPriority : notnull
    where TKey : notnull
{
    internal PriorityQueue(CollectionHandle handle, ulong capacity)
        : base(handle, capacity)
    {
    }

    /// <summary>Gives a key a priority and a value. Above its capacity the queue loses its lowest entry.</summary>
    /// <param name="priority">The priority.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> SetAsync(
        TPriority priority, TKey key, TValue value, CancellationToken cancellationToken = default) => SubmitAsync(
        QueueCommands<TPriority, TKey, TValue>.SetOne, Codec, new PriorityEntry<TPriority, TKey, TValue>(priority, key, value), cancellationToken);

    /// <summary>The same for several entries, one after the other in one write.</summary>
    /// <param name="entries">The entries.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after them.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> SetManyAsync(
        IEnumerable<PriorityEntry<TPriority, TKey, TValue>> entries, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(QueueCommands<TPriority, TKey, TValue>.SetAll, Codec, entries, cancellationToken);

    /// <summary>Changes the priority of a key, if it is there.</summary>
    /// <param name="key">The key.</param>
    /// <param name="priority">Its new priority.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> UpdatePriorityAsync(TKey key, TPriority priority, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.Move, (key, priority), cancellationToken);

    /// <summary>Changes the value of a key, if it is there.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> UpdateValueAsync(TKey key, TValue value, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.Change, Codec, (key, value), cancellationToken);

    /// <summary>Replaces the value of a key, or removes its entry, if the value is the expected one.</summary>
    /// <remarks><see cref="TryCompareExchangeValueAsync"/> says whether it was.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="expected">The value it must have.</param>
    /// <param name="replacement">The value it gets; <c>default</c> or a null reference = the entry is removed.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> CompareExchangeValueAsync(
        TKey key, TValue expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        RevisionOf(ExchangeAsync(key, expected, replacement, cancellationToken));

    /// <summary>
    /// Replaces the value of a key, or removes its entry, if the value is the expected one, and says whether it was.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The value it must have.</param>
    /// <param name="replacement">The value it gets; <c>default</c> or a null reference = the entry is removed.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>Whether it was, when the write had its turn.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryCompareExchangeValueAsync(
        TKey key, TValue expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        OutcomeOf(ExchangeAsync(key, expected, replacement, cancellationToken));

    /// <summary>Removes a key, if it is there.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.RemoveOne, key, cancellationToken);

    /// <summary>Removes a key, and says whether it was there: of all that take an entry out of the queue one is told so.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>Whether this call has removed it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryRemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        TryAsync(QueueCommands<TPriority, TKey, TValue>.RemoveOne, key, cancellationToken);

    /// <summary>Removes several keys, all at once.</summary>
    /// <param name="keys">The keys.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without them.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveManyAsync(IEnumerable<TKey> keys, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(QueueCommands<TPriority, TKey, TValue>.RemoveAll, keys, cancellationToken);

    /// <summary>Removes all entries whose priorities are in a range.</summary>
    /// <param name="range">The range: <c>PriorityRange.Below(25)</c>.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without them.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveRangeAsync(PriorityRange<TPriority> range, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.RemoveBetween, range, cancellationToken);

    /// <inheritdoc cref="Map{TKey, TValue}.ClearAsync"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.ClearAll, default(Unit), cancellationToken);

    private ValueTask<ReplyAt<bool>> ExchangeAsync(TKey key, TValue expected, Optional<TValue> replacement, CancellationToken cancellationToken) =>
        ExchangeAsync(
            (key, expected, replacement), new Optional<TValue>(expected), replacement,
            () => Stored.TryFind(Instance.State.Items, key, out var item) ? item.Part(2).ToArray() : null,
            (old, bytes) => QueueCommands<TPriority, TKey, TValue>.Exchange(
                key, old ?? throw new InvalidDataException("The expected value must not be null."), bytes, Codec),
            cancellationToken);
}
