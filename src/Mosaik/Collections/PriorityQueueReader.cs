using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A replicated priority queue to read: <c>network.Collections.PriorityQueueReader&lt;int, string, Job&gt;("jobs")</c>.
/// </summary>
/// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}" path="/remarks"/>
/// <typeparam name="TPriority">The priorities.</typeparam>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public class PriorityQueueReader<TPriority, TKey, TValue> : CollectionReader, IReadOnlyCollection<PriorityEntry<TPriority, TKey, TValue>>
    where TPriority : notnull
    where TKey : notnull
{
    internal PriorityQueueReader(CollectionHandle handle, ulong capacity)
        : base(handle) => Capacity = capacity;

    /// <summary>How many entries there are at most; above that the lowest goes.</summary>
    public ulong Capacity { get; }

    /// <summary>The lowest priority, or none.</summary>
    public Optional<TPriority> MinPriority => TryPeekMin(out var entry) ? entry.Priority : default(Optional<TPriority>);

    /// <summary>The highest priority, or none.</summary>
    public Optional<TPriority> MaxPriority => TryPeekMax(out var entry) ? entry.Priority : default(Optional<TPriority>);

    /// <summary>The state as it is now, with its revision.</summary>
    /// <returns>An immutable queue.</returns>
    public PriorityQueueSnapshot<TPriority, TKey, TValue> Snapshot() =>
        State.View(static s => new PriorityQueueSnapshot<TPriority, TKey, TValue>(s));

    /// <inheritdoc cref="PriorityQueueSnapshot{TPriority, TKey, TValue}.ContainsKey"/>
    public bool ContainsKey(TKey key) => Snapshot().ContainsKey(key);

    /// <summary>The value of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its value, if it is there.</param>
    /// <returns>Whether it is there.</returns>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var isThere = Snapshot().TryGet(key, out var entry);
        value = entry.Value;
        return isThere;
    }

    /// <summary>The priority of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="priority">Its priority, if it is there.</param>
    /// <returns>Whether it is there.</returns>
    public bool TryGetPriority(TKey key, [MaybeNullWhen(false)] out TPriority priority)
    {
        var isThere = Snapshot().TryGet(key, out var entry);
        priority = entry.Priority;
        return isThere;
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
    public async IAsyncEnumerable<PriorityQueueUpdate<TPriority, TKey, TValue>> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var (before, after) in StatesAsync(cancellationToken).ConfigureAwait(false))
        {
            yield return new PriorityQueueUpdate<TPriority, TKey, TValue>(
                before?.View(static s => new PriorityQueueSnapshot<TPriority, TKey, TValue>(s)),
                after.View(static s => new PriorityQueueSnapshot<TPriority, TKey, TValue>(s)));
        }
    }

    /// <inheritdoc cref="MapReader{TKey, TValue}.DivergencesAsync"/>
    public IAsyncEnumerable<PriorityQueueDivergence<TPriority, TKey, TValue>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.ReportsAsync(static (report, missed) => new PriorityQueueDivergence<TPriority, TKey, TValue>(report, missed), cancellationToken);

    /// <summary>The entries of the state as it is now, the lowest priority first; later writes do not show.</summary>
    /// <returns>The entries.</returns>
    public IEnumerator<PriorityEntry<TPriority, TKey, TValue>> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
