using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Values;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>A replicated map to read: <c>network.Collections.MapReader&lt;string, double&gt;("prices")</c>.</summary>
/// <inheritdoc cref="MapSnapshot{TKey, TValue}" path="/remarks"/>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public class MapReader<TKey, TValue> : CollectionReader, IReadOnlyDictionary<TKey, TValue>
    where TKey : notnull
{
    internal MapReader(CollectionHandle handle)
        : base(handle) => Codec = ValuesOf<TValue>();

    private protected ValueCodec<TValue> Codec { get; }

    /// <inheritdoc/>
    public IEnumerable<TKey> Keys => Snapshot().Keys;

    /// <inheritdoc/>
    public IEnumerable<TValue> Values => Snapshot().Values;

    /// <inheritdoc/>
    public TValue this[TKey key] => Snapshot()[key];

    /// <summary>The state as it is now, with its revision.</summary>
    /// <returns>An immutable map.</returns>
    public MapSnapshot<TKey, TValue> Snapshot() => ViewOf(State);

    /// <inheritdoc/>
    public bool ContainsKey(TKey key) => Snapshot().ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value) => Snapshot().TryGetValue(key, out value);

    /// <summary>Reads the current value of a key: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A copy of the value, which the caller may change; none if the key does not exist.</returns>
    /// <exception cref="CollectionDecodingException">This release cannot decode the value.</exception>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/remarks|/exception"/>
    public async ValueTask<Optional<TValue>> GetAsync(TKey key, CancellationToken cancellationToken = default)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        var state = await CurrentStateAsync(cancellationToken).ConfigureAwait(false);
        return Stored.TryFind(state.Items, key, out var item) ? new Optional<TValue>(Codec.Decode(item.Part(1), key)) : default;
    }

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
                before is null ? null : ViewOf(before), ViewOf(after));
        }
    }

    /// <summary>
    /// From this call on, every time this node was in a part of a divided network whose history has given way, once its changes are merged:
    /// what both parts have changed, and is not as this node had it any more.
    /// </summary>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <returns>The divergences; can be enumerated once. Ends when the collection was left.</returns>
    public IAsyncEnumerable<MapDivergence<TKey, TValue>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.ReportsAsync((report, missed) => new MapDivergence<TKey, TValue>(report, missed, Codec), cancellationToken);

    /// <summary>The entries of the state as it is now; later writes do not show.</summary>
    /// <returns>The entries.</returns>
    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private MapSnapshot<TKey, TValue> ViewOf(CollectionState state) =>
        state.View(Codec, static (s, values) => new MapSnapshot<TKey, TValue>(s, values));
}
