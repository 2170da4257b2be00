using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Values;

namespace Mosaik.Collections;

/// <summary>A state of a sequence, which later writes leave alone. Costs nothing to take or to keep but memory.</summary>
/// <remarks>Elements that are objects are shared by all readers: treat them as immutable.</remarks>
/// <typeparam name="T">The elements.</typeparam>
public sealed class VecSnapshot<T> : IReadOnlyList<T>
{
    private readonly CollectionState _state;
    private readonly ValueCodec<T> _values;

    internal VecSnapshot(CollectionState state, ValueCodec<T> values) => (_state, _values) = (state, values);

    /// <summary>Which state it is.</summary>
    public Revision Revision => new(_state.Revision);

    /// <inheritdoc/>
    public int Count => _state.Items.Count;

    /// <inheritdoc/>
    public T this[int index] => ElementOf(_state.Items[index], index);

    /// <summary>The element at a position.</summary>
    /// <param name="index">The position.</param>
    /// <param name="element">The element, if there is one.</param>
    /// <returns>Whether there is one.</returns>
    public bool TryGet(long index, [MaybeNullWhen(false)] out T element)
    {
        var isThere = index >= 0 && index < Count;
        element = isThere ? this[(int)index] : default;
        return isThere;
    }

    /// <summary>The position of the first element that is equal to a given one; -1 = there is none.</summary>
    /// <param name="element">The element.</param>
    /// <returns>The position.</returns>
    public int IndexOf(T element)
    {
        var bytes = _values.Encode(element);
        if (_values.HasOneEncoding)
            return _state.Items.IndexOf(KeyProbe.RankOf(bytes), item => item.Part(0).SequenceEqual(bytes));
        var index = 0;
        foreach (var item in _state.Items)
        {
            if (_values.IsEquivalent(item.Part(0), bytes))
                return index;
            index++;
        }

        return -1;
    }

    /// <inheritdoc/>
    public IEnumerator<T> GetEnumerator()
    {
        var index = 0;
        foreach (var item in _state.Items)
            yield return ElementOf(item, index++);
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>The first position at which it differs from an earlier state, or from nothing.</summary>
    internal int? FirstChangeSince(VecSnapshot<T>? before) => TreeDifference.FirstBetween(
        before?._state.Items ?? default, _state.Items, static (a, b) => a.Bytes.SequenceEqual(b.Bytes));

    private T ElementOf(StoredItem item, int index) =>
        Stored.TryGetValue(item, 0, _values, out var element) ? element : throw _values.Undecodable(item.Part(0), index);
}
