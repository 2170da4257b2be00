using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// An immutable snapshot of a map. Taking a snapshot copies nothing, and keeping one costs only memory.
/// </summary>
/// <remarks>
/// Entries are not sorted by key, but their order is the same on all members. Keys and values of a reference type are
/// shared by all readers on this node, so do not modify them.
/// </remarks>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class MapSnapshot<TKey, TValue> : IReadOnlyDictionary<TKey, TValue>
    where TKey : notnull
{
    private readonly CollectionState _state; // each item has two parts: key (0) and value (1)
    private readonly ValueCodec<TValue> _codec;

    internal MapSnapshot(CollectionState state, ValueCodec<TValue> codec) => (_state, _codec) = (state, codec);

    /// <summary>Gets the revision of this snapshot.</summary>
    public Revision Revision => new(_state.Revision);

    /// <inheritdoc/>
    public int Count => _state.Items.Count;

    /// <inheritdoc/>
    public IEnumerable<TKey> Keys
    {
        get
        {
            foreach (var item in _state.Items)
                yield return DecodeKey(item, _codec);
        }
    }

    /// <inheritdoc/>
    public IEnumerable<TValue> Values
    {
        get
        {
            foreach (var item in _state.Items)
                yield return DecodeValue(item, _codec);
        }
    }

    /// <inheritdoc/>
    public TValue this[TKey key] => TryGetValue(key, out var value)
        ? value
        : throw new KeyNotFoundException($"There is no entry with the key '{key}'.");

    /// <inheritdoc/>
    public bool ContainsKey(TKey key) => StoredItemReader.TryFind(_state, key, out _);

    /// <inheritdoc/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var isFound = StoredItemReader.TryFind(_state, key, out var item);
        value = isFound ? DecodeValue(item!, _codec) : default; // it was found
        return isFound;
    }

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator()
    {
        foreach (var item in _state.Items)
            yield return KeyValuePair.Create(DecodeKey(item, _codec), DecodeValue(item, _codec));
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    internal bool TryGetValue(ReadOnlySpan<char> key, [MaybeNullWhen(false)] out TValue value)
    {
        var isFound = StoredItemReader.TryFind(_state, key, out var item);
        value = isFound ? DecodeValue(item!, _codec) : default; // it was found
        return isFound;
    }

    /// <summary>Returns the changes since <paramref name="previousSnapshot"/>, or all entries if it is null.</summary>
    internal IReadOnlyList<EntryChange<TKey, TValue>> GetChangesSince(MapSnapshot<TKey, TValue>? previousSnapshot) =>
        DecodeChanges(TreeDifference.EnumerateChanges(previousSnapshot?._state.Items ?? default, _state.Items, StoredItem.CompareKeys), _codec);

    internal static IReadOnlyList<EntryChange<TKey, TValue>> DecodeChanges(IEnumerable<TreeChange<StoredItem>> differences, ValueCodec<TValue> codec)
    {
        var changes = new List<EntryChange<TKey, TValue>>();
        foreach (var (oldItem, newItem) in differences)
        {
            if (oldItem is not null && newItem is not null && oldItem.GetPart(1).SequenceEqual(newItem.GetPart(1)))
                continue; // rewritten with the same value
            changes.Add(new EntryChange<TKey, TValue>(
                DecodeKey(newItem ?? oldItem!, codec), // at most one is null
                oldItem is null ? default(Optional<TValue>) : DecodeValue(oldItem, codec),
                newItem is null ? default(Optional<TValue>) : DecodeValue(newItem, codec)));
        }

        return changes;
    }

    private static TKey DecodeKey(StoredItem item, ValueCodec codec) => StoredItemReader.DecodeKey<TKey>(item, 0, codec.KeyCache, codec.Store);

    private static TValue DecodeValue(StoredItem item, ValueCodec<TValue> codec) =>
        StoredItemReader.TryGetValue(item, 1, codec, out var value) ? value : throw codec.CreateDecodingException(item.GetPart(1), DecodeKey(item, codec));
}
