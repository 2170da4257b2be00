using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A read-only handle to a replicated list: <c>network.Collections.VecReader&lt;Message&gt;("messages")</c>.
/// </summary>
/// <inheritdoc cref="VecSnapshot{T}" path="/remarks"/>
/// <typeparam name="T">The type of the elements.</typeparam>
public class VecReader<T> : CollectionReader, IReadOnlyList<T>
{
    internal VecReader(CollectionHandleContext handle)
        : base(handle)
    {
    }

    [AllowNull]
    private protected ValueCodec<T> Codec => (field ??= GetFixedValueCodec<T>()) ?? GetValueCodec<T>();

    /// <inheritdoc/>
    public T this[int index] => Snapshot()[index];

    /// <summary>Returns an immutable snapshot of this node's current state, with its revision.</summary>
    /// <returns>An immutable list.</returns>
    public VecSnapshot<T> Snapshot() => GetSnapshot(State);

    /// <inheritdoc cref="VecSnapshot{T}.TryGet"/>
    public bool TryGet(long index, [MaybeNullWhen(false)] out T element) => Snapshot().TryGet(index, out element);

    /// <summary>Gets the first element.</summary>
    /// <param name="element">The element, if there is one.</param>
    /// <returns>False if the list is empty.</returns>
    public bool TryGetFirst([MaybeNullWhen(false)] out T element) => Snapshot().TryGet(0, out element);

    /// <summary>Gets the last element.</summary>
    /// <param name="element">The element, if there is one.</param>
    /// <returns>False if the list is empty.</returns>
    public bool TryGetLast([MaybeNullWhen(false)] out T element)
    {
        var state = Snapshot();
        return state.TryGet(state.Count - 1, out element);
    }

    /// <summary>Returns whether the list contains an element, by a linear search.</summary>
    /// <param name="element">The element.</param>
    /// <returns>True if the element is found.</returns>
    public bool Contains(T element) => IndexOf(element) >= 0;

    /// <inheritdoc cref="VecSnapshot{T}.IndexOf"/>
    public int IndexOf(T element) => Snapshot().IndexOf(element);

    /// <summary>Reads the current element at an index: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="index">The index.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A copy of the element, which the caller may change, or no value if the index is out of range.</returns>
    /// <exception cref="CollectionDecodingException">This version of the application cannot decode the value.</exception>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/remarks|/exception"/>
    public async ValueTask<Optional<T>> GetAsync(long index, CancellationToken cancellationToken = default)
    {
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return FindCurrentAt(index) is { } item ? new Optional<T>(Codec.Decode(item.GetPart(0), (int)index)) : default;
    }

    /// <inheritdoc cref="MapReader{TKey, TValue}.WatchAsync"/>
    public IAsyncEnumerable<VecUpdate<T>> WatchAsync(CancellationToken cancellationToken = default) =>
        WatchUpdatesAsync<VecUpdate<T>>((before, after) => new(before is null ? null : GetSnapshot(before), GetSnapshot(after)), cancellationToken);

    /// <inheritdoc cref="MapReader{TKey, TValue}.DivergencesAsync"/>
    public IAsyncEnumerable<VecDivergence<T>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.Reports.ReadAsync((report, missedCount) => new VecDivergence<T>(report, missedCount, Codec), cancellationToken);

    /// <summary>Enumerates a snapshot of the elements. Later writes do not affect the enumeration.</summary>
    /// <returns>An enumerator over the elements.</returns>
    public IEnumerator<T> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private VecSnapshot<T> GetSnapshot(CollectionState state) =>
        state.GetOrCreateView(Codec, static (s, codec) => new VecSnapshot<T>(s, codec));
}
