using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A read-write handle to a replicated priority queue: <c>network.Collections.PriorityQueue&lt;int, string,
/// Job&gt;("jobs")</c>.
/// </summary>
/// <inheritdoc cref="Map{TKey, TValue}" path="/remarks"/>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class PriorityQueue<TPriority, TKey, TValue> : PriorityQueueReader<TPriority, TKey, TValue>
    where TPriority : notnull
    where TKey : notnull
{
    internal PriorityQueue(CollectionHandleContext handle, ulong capacity)
        : base(handle, capacity)
    {
    }

    /// <summary>
    /// Adds or replaces the entry of a key. If the queue then exceeds its capacity, the entry with the lowest priority
    /// is dropped.
    /// </summary>
    /// <param name="priority">The priority.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> SetAsync(
        TPriority priority, TKey key, TValue value, CancellationToken cancellationToken = default) => SubmitAsync(
        QueueCommands<TPriority, TKey, TValue>.EncodeSet, Codec, new PriorityEntry<TPriority, TKey, TValue>(priority, key, value), cancellationToken);

    /// <summary>Adds or replaces several entries, in order, in one atomic write.</summary>
    /// <param name="entries">The entries.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> SetManyAsync(
        IEnumerable<PriorityEntry<TPriority, TKey, TValue>> entries, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(QueueCommands<TPriority, TKey, TValue>.EncodeSetMany, Codec, entries, cancellationToken);

    /// <summary>Changes the priority of a key if the key exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="priority">The new priority.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> UpdatePriorityAsync(TKey key, TPriority priority, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.EncodeUpdatePriority, (key, priority), cancellationToken);

    /// <summary>Changes the value of a key if the key exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The new value.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> UpdateValueAsync(TKey key, TValue value, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.EncodeUpdateValue, Codec, (key, value), cancellationToken);

    /// <summary>
    /// Replaces the value of a key, or removes its entry, if the value equals the expected value (compare-and-swap).
    /// </summary>
    /// <remarks>Use <see cref="TryCompareExchangeValueAsync"/> to find out whether the value matched.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="expected">The expected value.</param>
    /// <param name="replacement">The new value. Pass <c>default</c> or null to remove the entry.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> CompareExchangeValueAsync(
        TKey key, TValue expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        GetRevisionAsync(CompareExchangeCoreAsync(key, expected, replacement, cancellationToken));

    /// <summary>
    /// Replaces the value of a key, or removes its entry, if the value equals the expected value (compare-and-swap),
    /// and returns whether it did.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The expected value.</param>
    /// <param name="replacement">The new value. Pass <c>default</c> or null to remove the entry.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if the value matched when the write was applied.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryCompareExchangeValueAsync(
        TKey key, TValue expected, Optional<TValue> replacement, CancellationToken cancellationToken = default) =>
        GetReplyAsync(CompareExchangeCoreAsync(key, expected, replacement, cancellationToken));

    /// <summary>Removes a key if it exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.EncodeRemove, key, cancellationToken);

    /// <summary>
    /// Removes a key and returns whether it existed. If several workers dequeue the same entry concurrently, only one
    /// gets true.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if this call removed the key.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryRemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        SubmitConditionalAsync(QueueCommands<TPriority, TKey, TValue>.EncodeRemove, key, cancellationToken);

    /// <summary>Removes several keys in one atomic write.</summary>
    /// <param name="keys">The keys to remove.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveManyAsync(IEnumerable<TKey> keys, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(QueueCommands<TPriority, TKey, TValue>.EncodeRemoveMany, keys, cancellationToken);

    /// <summary>Removes all entries whose priorities are in a range.</summary>
    /// <param name="range">The range, for example <c>PriorityRange.Below(25)</c>.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveRangeAsync(PriorityRange<TPriority> range, CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.EncodeRemoveRange, range, cancellationToken);

    /// <inheritdoc cref="Map{TKey, TValue}.ClearAsync"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(QueueCommands<TPriority, TKey, TValue>.EncodeClear, default(Unit), cancellationToken);

    private ValueTask<ReplyAt<bool>> CompareExchangeCoreAsync(TKey key, TValue expected, Optional<TValue> replacement, CancellationToken cancellationToken) =>
        RunCompareExchangeAsync(
            (key, expected, replacement), new Optional<TValue>(expected), replacement,
            () => StoredItemReader.TryFind(Instance.State, key, out var item) ? item.GetPart(2).ToArray() : null, // part 2 is the value
            (expectedBytes, replacementBytes) => QueueCommands<TPriority, TKey, TValue>.EncodeCompareExchange(
                key, expectedBytes ?? throw new InvalidDataException("The expected value must not be null."), replacementBytes, Codec),
            cancellationToken);
}
