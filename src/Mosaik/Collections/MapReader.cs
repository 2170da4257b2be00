using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;

namespace Mosaik.Collections;

/// <summary>A replicated map to read: <c>network.Collections.MapReader&lt;string, double&gt;("prices")</c>.</summary>
/// <inheritdoc cref="MapSnapshot{TKey, TValue}" path="/remarks"/>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public class MapReader<TKey, TValue> : CollectionReader, IReadOnlyDictionary<TKey, TValue>
    where TKey : notnull
{
    internal MapReader(CollectionHandle handle)
        : base(handle)
    {
    }

    /// <inheritdoc/>
    public IEnumerable<TKey> Keys => Snapshot().Keys;

    /// <inheritdoc/>
    public IEnumerable<TValue> Values => Snapshot().Values;

    /// <inheritdoc/>
    public TValue this[TKey key] => Snapshot()[key];

    /// <summary>The state as it is now, with its revision.</summary>
    /// <returns>An immutable map.</returns>
    public MapSnapshot<TKey, TValue> Snapshot() => State.View(static s => new MapSnapshot<TKey, TValue>(s));

    /// <inheritdoc/>
    public bool ContainsKey(TKey key) => Snapshot().ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value) => Snapshot().TryGetValue(key, out value);

    /// <summary>
    /// The state first, then an update whenever it has changed. A slow reader gets the changes of several writes at once.
    /// </summary>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <returns>The updates; ends by an exception when the collection was left.</returns>
    public async IAsyncEnumerable<MapUpdate<TKey, TValue>> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var (before, after) in StatesAsync(cancellationToken).ConfigureAwait(false))
        {
            yield return new MapUpdate<TKey, TValue>(
                before?.View(static s => new MapSnapshot<TKey, TValue>(s)), after.View(static s => new MapSnapshot<TKey, TValue>(s)));
        }
    }

    /// <summary>
    /// From this call on, every time this node was in a part of a divided network whose history has given way, once its changes are merged:
    /// what both parts have changed, and is not as this node had it any more.
    /// </summary>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <returns>The divergences; can be enumerated once. Ends when the collection was left.</returns>
    public IAsyncEnumerable<MapDivergence<TKey, TValue>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.ReportsAsync(static (report, missed) => new MapDivergence<TKey, TValue>(report, missed), cancellationToken);

    /// <summary>The entries of the state as it is now; later writes do not show.</summary>
    /// <returns>The entries.</returns>
    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
