using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A read-only handle to a replicated priority queue: <c>network.Collections.PriorityQueueReader&lt;int, string,
/// Job&gt;("jobs")</c>.
/// </summary>
/// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}" path="/remarks"/>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public class PriorityQueueReader<TPriority, TKey, TValue> : CollectionReader, IReadOnlyCollection<PriorityEntry<TPriority, TKey, TValue>>
    where TPriority : notnull
    where TKey : notnull
{
    internal PriorityQueueReader(CollectionHandleContext handle, ulong capacity)
        : base(handle) => Capacity = capacity;

    [AllowNull]
    private protected ValueCodec<TValue> Codec => (field ??= GetFixedValueCodec<TValue>()) ?? GetValueCodec<TValue>();

    /// <summary>Gets the maximum number of entries. When the queue exceeds this number, the entry with the lowest priority is dropped.</summary>
    public ulong Capacity { get; }

    /// <summary>Gets the lowest priority, or no value if the queue is empty.</summary>
    public Optional<TPriority> MinPriority => State.ByPriority is { Count: > 0 } items ? DecodePriority(items[0]) : default(Optional<TPriority>);

    /// <summary>Gets the highest priority, or no value if the queue is empty.</summary>
    public Optional<TPriority> MaxPriority => State.ByPriority is { Count: > 0 } items
        ? DecodePriority(items[items.Count - 1])
        : default(Optional<TPriority>);

    /// <summary>Returns an immutable snapshot of this node's current state, with its revision.</summary>
    /// <returns>An immutable queue.</returns>
    public PriorityQueueSnapshot<TPriority, TKey, TValue> Snapshot() => GetSnapshot(State);

    /// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}.ContainsKey"/>
    public bool ContainsKey(TKey key) => Snapshot().ContainsKey(key);

    /// <summary>Gets the value of a key from this node's state.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, if the key exists.</param>
    /// <returns>True if the key exists.</returns>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var isFound = Snapshot().TryGet(key, out var entry);
        value = entry.Value;
        return isFound;
    }

    /// <summary>Reads the current entry of a key: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>
    /// The entry, with a copy of the value that the caller may change, or no value if the key does not exist.
    /// </returns>
    /// <exception cref="CollectionDecodingException">This version of the application cannot decode the value.</exception>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/remarks|/exception"/>
    public async ValueTask<Optional<PriorityEntry<TPriority, TKey, TValue>>> GetAsync(TKey key, CancellationToken cancellationToken = default)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return FindCurrent(key) is { } item
            ? new Optional<PriorityEntry<TPriority, TKey, TValue>>(new(DecodePriority(item), key, Codec.Decode(item.GetPart(2), key))) // part 2 is the value
            : default;
    }

    /// <summary>Gets the priority of a key from this node's state.</summary>
    /// <param name="key">The key.</param>
    /// <param name="priority">The priority, if the key exists.</param>
    /// <returns>True if the key exists.</returns>
    public bool TryGetPriority(TKey key, [MaybeNullWhen(false)] out TPriority priority)
    {
        var isFound = StoredItemReader.TryFind(State, key, out var item);
        priority = isFound ? DecodePriority(item!) : default; // it was found
        return isFound;
    }

    /// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}.TryPeekMin"/>
    public bool TryPeekMin(out PriorityEntry<TPriority, TKey, TValue> entry) => Snapshot().TryPeekMin(out entry);

    /// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}.TryPeekMax"/>
    public bool TryPeekMax(out PriorityEntry<TPriority, TKey, TValue> entry) => Snapshot().TryPeekMax(out entry);

    /// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}.Ascending"/>
    public IEnumerable<PriorityEntry<TPriority, TKey, TValue>> Ascending() => Snapshot().Ascending();

    /// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}.Descending"/>
    public IEnumerable<PriorityEntry<TPriority, TKey, TValue>> Descending() => Snapshot().Descending();

    /// <inheritdoc cref="MapReader{TKey, TValue}.WatchAsync"/>
    public IAsyncEnumerable<PriorityQueueUpdate<TPriority, TKey, TValue>> WatchAsync(CancellationToken cancellationToken = default) =>
        WatchUpdatesAsync<PriorityQueueUpdate<TPriority, TKey, TValue>>(
            (before, after) => new(before is null ? null : GetSnapshot(before), GetSnapshot(after)), cancellationToken);

    /// <inheritdoc cref="MapReader{TKey, TValue}.DivergencesAsync"/>
    public IAsyncEnumerable<PriorityQueueDivergence<TPriority, TKey, TValue>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.Reports.ReadAsync(
            (report, missedCount) => new PriorityQueueDivergence<TPriority, TKey, TValue>(report, missedCount, Codec), cancellationToken);

    /// <summary>
    /// Enumerates a snapshot of the entries, lowest priority first. Later writes do not affect the enumeration.
    /// </summary>
    /// <returns>The entries.</returns>
    public IEnumerator<PriorityEntry<TPriority, TKey, TValue>> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static TPriority DecodePriority(StoredItem item) => PriorityQueueSnapshot<TPriority, TKey, TValue>.DecodePriority(item);

    private PriorityQueueSnapshot<TPriority, TKey, TValue> GetSnapshot(CollectionState state) =>
        state.GetOrCreateView(Codec, static (s, codec) => new PriorityQueueSnapshot<TPriority, TKey, TValue>(s, codec));
}
