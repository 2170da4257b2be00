using System.Collections;
using Mosaik.Codecs.Decoding;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// A read-only handle to a replicated set: <c>network.Collections.SetReader&lt;string&gt;("members")</c>.
/// </summary>
/// <inheritdoc cref="SetSnapshot{T}" path="/remarks"/>
/// <typeparam name="T">The type of the elements.</typeparam>
public class SetReader<T> : CollectionReader, IReadOnlySet<T>
    where T : notnull
{
    private readonly DecodedValueCache? _elementCache;

    internal SetReader(CollectionHandleContext handle)
        : base(handle) => _elementCache = handle.Collections.GetDecodedCache<T>();

    /// <summary>Returns an immutable snapshot of this node's current state, with its revision.</summary>
    /// <returns>An immutable set.</returns>
    public SetSnapshot<T> Snapshot() => GetSnapshot(State);

    /// <inheritdoc/>
    public bool Contains(T item) => Snapshot().Contains(item);

    /// <summary>
    /// Returns whether the set currently contains an element. The result reflects every write that was acknowledged
    /// before the call, on any node.
    /// </summary>
    /// <param name="item">The element.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>True if the set contains the element.</returns>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/remarks|/exception"/>
    public async ValueTask<bool> ContainsAsync(T item, CancellationToken cancellationToken = default)
    {
        if (item is null)
            throw new ArgumentNullException(nameof(item));
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return FindCurrent(item) is not null;
    }

    /// <inheritdoc/>
    public bool IsSubsetOf(IEnumerable<T> other) => Snapshot().IsSubsetOf(other);

    /// <inheritdoc/>
    public bool IsProperSubsetOf(IEnumerable<T> other) => Snapshot().IsProperSubsetOf(other);

    /// <inheritdoc/>
    public bool IsSupersetOf(IEnumerable<T> other) => Snapshot().IsSupersetOf(other);

    /// <inheritdoc/>
    public bool IsProperSupersetOf(IEnumerable<T> other) => Snapshot().IsProperSupersetOf(other);

    /// <inheritdoc/>
    public bool Overlaps(IEnumerable<T> other) => Snapshot().Overlaps(other);

    /// <inheritdoc/>
    public bool SetEquals(IEnumerable<T> other) => Snapshot().SetEquals(other);

    /// <inheritdoc cref="MapReader{TKey, TValue}.WatchAsync"/>
    public IAsyncEnumerable<SetUpdate<T>> WatchAsync(CancellationToken cancellationToken = default) =>
        WatchUpdatesAsync<SetUpdate<T>>((before, after) => new(before is null ? null : GetSnapshot(before), GetSnapshot(after)), cancellationToken);

    /// <inheritdoc cref="MapReader{TKey, TValue}.DivergencesAsync"/>
    public IAsyncEnumerable<CollectionDivergence> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.Reports.ReadAsync(static (report, missedCount) => new CollectionDivergence(report, missedCount), cancellationToken);

    /// <summary>Enumerates a snapshot of the elements. Later writes do not affect the enumeration.</summary>
    /// <returns>An enumerator over the elements.</returns>
    public IEnumerator<T> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private SetSnapshot<T> GetSnapshot(CollectionState state) =>
        state.GetOrCreateView(this, static (s, set) => new SetSnapshot<T>(s, set._elementCache, set.StoreId));
}
