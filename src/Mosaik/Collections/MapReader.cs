using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A read-only handle to a replicated dictionary: <c>network.Collections.MapReader&lt;string, double&gt;("prices")</c>.
/// </summary>
/// <inheritdoc cref="MapSnapshot{TKey, TValue}" path="/remarks"/>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public class MapReader<TKey, TValue> : CollectionReader, IReadOnlyDictionary<TKey, TValue>
    where TKey : notnull
{
    internal MapReader(CollectionHandleContext handle)
        : base(handle)
    {
    }

    [AllowNull]
    private protected ValueCodec<TValue> Codec => (field ??= GetFixedValueCodec<TValue>()) ?? GetValueCodec<TValue>();

    /// <inheritdoc/>
    public IEnumerable<TKey> Keys => Snapshot().Keys;

    /// <inheritdoc/>
    public IEnumerable<TValue> Values => Snapshot().Values;

    /// <inheritdoc/>
    public TValue this[TKey key] => Snapshot()[key];

    /// <summary>Returns an immutable snapshot of this node's current state, with its revision.</summary>
    /// <returns>An immutable map.</returns>
    public MapSnapshot<TKey, TValue> Snapshot() => GetSnapshot(State);

    /// <inheritdoc/>
    public bool ContainsKey(TKey key) => Snapshot().ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value) => Snapshot().TryGetValue(key, out value);

    /// <summary>Reads the current value of a key: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A copy of the value, which the caller may change, or no value if the key does not exist.</returns>
    /// <exception cref="CollectionDecodingException">This version of the application cannot decode the value.</exception>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/remarks|/exception"/>
    public async ValueTask<Optional<TValue>> GetAsync(TKey key, CancellationToken cancellationToken = default)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return FindCurrent(key) is { } item ? new Optional<TValue>(Codec.Decode(item.GetPart(1), key)) : default; // part 1 is the value
    }

    /// <summary>
    /// Watches the collection for changes. The first update contains the current state, and a further update follows each change. A slow
    /// reader receives the changes of several writes in one update.
    /// </summary>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <returns>The updates. The enumeration throws when the collection is closed.</returns>
    public IAsyncEnumerable<MapUpdate<TKey, TValue>> WatchAsync(CancellationToken cancellationToken = default) =>
        WatchUpdatesAsync<MapUpdate<TKey, TValue>>((before, after) => new(before is null ? null : GetSnapshot(before), GetSnapshot(after)), cancellationToken);

    /// <summary>
    /// Reports the merges that follow network partitions, from this call on. When a partition heals, one side's history is kept and the
    /// other side's changes are merged into it. If this node's changes were merged, it receives a report that lists the conflicts: the keys
    /// whose local values were discarded.
    /// </summary>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <returns>
    /// The reports. The sequence can be enumerated only once, and ends when the collection is closed.
    /// </returns>
    public IAsyncEnumerable<MapDivergence<TKey, TValue>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.Reports.ReadAsync((report, missedCount) => new MapDivergence<TKey, TValue>(report, missedCount, Codec), cancellationToken);

    /// <summary>Enumerates a snapshot of the entries. Later writes do not affect the enumeration.</summary>
    /// <returns>The entries.</returns>
    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private MapSnapshot<TKey, TValue> GetSnapshot(CollectionState state) =>
        state.GetOrCreateView(Codec, static (s, codec) => new MapSnapshot<TKey, TValue>(s, codec));
}
