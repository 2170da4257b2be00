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
    private readonly CollectionState _state;
    private readonly ValueCodec<TValue> _values;

    internal MapSnapshot(CollectionState state, ValueCodec<TValue> values) => (_state, _values) = (state, values);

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
                yield return KeyOf(item, _values);
        }
    }

    /// <inheritdoc/>
    public IEnumerable<TValue> Values
    {
        get
        {
            foreach (var item in _state.Items)
                yield return ValueOf(item, _values);
        }
    }

    /// <inheritdoc/>
    public TValue this[TKey key] => TryGetValue(key, out var value)
        ? value
        : throw new KeyNotFoundException($"There is no entry with the key '{key}'.");

    /// <inheritdoc/>
    public bool ContainsKey(TKey key) => StoredItems.TryFind(_state.Items, key, out _);

    /// <inheritdoc/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var isFound = StoredItems.TryFind(_state.Items, key, out var item);
        value = isFound ? ValueOf(item!, _values) : default; // it was found
        return isFound;
    }

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator()
    {
        foreach (var item in _state.Items)
            yield return KeyValuePair.Create(KeyOf(item, _values), ValueOf(item, _values));
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    internal bool TryGetValue(ReadOnlySpan<char> key, [MaybeNullWhen(false)] out TValue value)
    {
        var isFound = StoredItems.TryFind(_state.Items, key, out var item);
        value = isFound ? ValueOf(item!, _values) : default; // it was found
        return isFound;
    }

    /// <summary>Returns the changes since <paramref name="before"/>, or all entries if it is null.</summary>
    internal IReadOnlyList<EntryChange<TKey, TValue>> ChangesSince(MapSnapshot<TKey, TValue>? before) =>
        ChangesOf(TreeDifference.Between(before?._state.Items ?? default, _state.Items, StoredItem.CompareKeys), _values);

    internal static IReadOnlyList<EntryChange<TKey, TValue>> ChangesOf(IEnumerable<TreeChange<StoredItem>> differences, ValueCodec<TValue> values)
    {
        var changes = new List<EntryChange<TKey, TValue>>();
        foreach (var (old, current) in differences)
        {
            if (old is not null && current is not null && old.Part(1).SequenceEqual(current.Part(1)))
                continue; // rewritten with the same value
            changes.Add(new EntryChange<TKey, TValue>(
                KeyOf(current ?? old!, values), // at most one is null
                old is null ? default(Optional<TValue>) : ValueOf(old, values),
                current is null ? default(Optional<TValue>) : ValueOf(current, values)));
        }

        return changes;
    }

    private static TKey KeyOf(StoredItem item, ValueCodec values) => StoredItems.Key<TKey>(item, 0, values.Cache);

    private static TValue ValueOf(StoredItem item, ValueCodec<TValue> values) =>
        StoredItems.TryGetValue(item, 1, values, out var value) ? value : throw values.Undecodable(item.Part(1), KeyOf(item, values));
}
