using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// An immutable snapshot of a list. Taking a snapshot copies nothing, and keeping one costs only memory.
/// </summary>
/// <remarks>Elements of a reference type are shared by all readers on this node, so do not modify them.</remarks>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class VecSnapshot<T> : IReadOnlyList<T>
{
    private readonly CollectionState _state;
    private readonly ValueCodec<T> _codec;

    internal VecSnapshot(CollectionState state, ValueCodec<T> codec) => (_state, _codec) = (state, codec);

    /// <summary>Gets the revision of this snapshot.</summary>
    public Revision Revision => new(_state.Revision);

    /// <inheritdoc/>
    public int Count => _state.Items.Count;

    /// <inheritdoc/>
    public T this[int index] => DecodeElement(_state.Items[index], index);

    /// <summary>Gets the element at an index.</summary>
    /// <param name="index">The zero-based index.</param>
    /// <param name="element">The element, if there is one.</param>
    /// <returns>False if the index is out of range.</returns>
    public bool TryGet(long index, [MaybeNullWhen(false)] out T element)
    {
        var isFound = index >= 0 && index < Count;
        element = isFound ? this[(int)index] : default;
        return isFound;
    }

    /// <summary>Returns the index of the first element that equals the given one.</summary>
    /// <param name="element">The element.</param>
    /// <returns>The zero-based index, or -1 if the element is not found.</returns>
    public int IndexOf(T element)
    {
        var bytes = _codec.Encode(element); // an item's part 0 is its encoded element, and its rank is a hash of those bytes
        if (_codec.HasUniqueEncoding)
            return _state.Items.IndexOf(KeyProbe.ComputeRank(bytes), item => item.GetPart(0).SequenceEqual(bytes));
        var index = 0;
        foreach (var item in _state.Items)
        {
            if (_codec.IsEquivalent(item.GetPart(0), bytes))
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
            yield return DecodeElement(item, index++);
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>A null <paramref name="previousSnapshot"/> is treated as an empty list.</summary>
    internal int? FindFirstChangeSince(VecSnapshot<T>? previousSnapshot) => TreeDifference.FindFirstDifference(
        previousSnapshot?._state.Items ?? default, _state.Items, StoredItem.AreEqual);

    private T DecodeElement(StoredItem item, int index) =>
        StoredItemReader.TryGetValue(item, 0, _codec, out var element) ? element : throw _codec.CreateDecodingException(item.GetPart(0), index);
}
