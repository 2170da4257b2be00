using System.Collections;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// An immutable snapshot of a priority queue. Taking a snapshot copies nothing, and keeping one costs only memory.
/// </summary>
/// <remarks>
/// Entries are in ascending order of priority. Entries with equal priority have the same order on all members, but that is neither the
/// insertion order nor that of the keys' <c>IComparable</c>. Keys and values of a reference type are shared by all readers on this node, so do not modify them.
/// </remarks>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class PriorityQueueSnapshot<TPriority, TKey, TValue> : IReadOnlyCollection<PriorityEntry<TPriority, TKey, TValue>>
    where TPriority : notnull
    where TKey : notnull
{
    // The indexes of a stored item's three parts.
    private const int PriorityPart = 0, KeyPart = 1, ValuePart = 2;

    private readonly CollectionState _state;
    private readonly ValueCodec<TValue> _codec;

    internal PriorityQueueSnapshot(CollectionState state, ValueCodec<TValue> codec) => (_state, _codec) = (state, codec);

    /// <summary>Gets the revision of this snapshot.</summary>
    public Revision Revision => new(_state.Revision);

    /// <inheritdoc/>
    public int Count => _state.Items.Count;

    /// <summary>Returns whether the queue contains a key.</summary>
    /// <param name="key">The key.</param>
    /// <returns>True if the key exists.</returns>
    public bool ContainsKey(TKey key) => StoredItemReader.TryFind(_state, key, out _);

    /// <summary>Gets the entry of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="entry">The entry, if the key exists.</param>
    /// <returns>True if the key exists.</returns>
    public bool TryGet(TKey key, out PriorityEntry<TPriority, TKey, TValue> entry)
    {
        var isFound = StoredItemReader.TryFind(_state, key, out var item);
        entry = isFound ? DecodeEntry(item!, _codec) : default; // it was found
        return isFound;
    }

    /// <summary>Gets the entry with the lowest priority without removing it.</summary>
    /// <param name="entry">The entry, if there is one.</param>
    /// <returns>False if the queue is empty.</returns>
    public bool TryPeekMin(out PriorityEntry<TPriority, TKey, TValue> entry) => TryPeek(0, out entry);

    /// <summary>Gets the entry with the highest priority without removing it.</summary>
    /// <param name="entry">The entry, if there is one.</param>
    /// <returns>False if the queue is empty.</returns>
    public bool TryPeekMax(out PriorityEntry<TPriority, TKey, TValue> entry) => TryPeek(Count - 1, out entry);

    /// <summary>Enumerates the entries, lowest priority first.</summary>
    /// <returns>The entries.</returns>
    public IEnumerable<PriorityEntry<TPriority, TKey, TValue>> Ascending() => this;

    /// <summary>Enumerates the entries, highest priority first.</summary>
    /// <returns>The entries.</returns>
    public IEnumerable<PriorityEntry<TPriority, TKey, TValue>> Descending()
    {
        foreach (var item in _state.ByPriority.Reverse())
            yield return DecodeEntry(item, _codec);
    }

    /// <inheritdoc/>
    public IEnumerator<PriorityEntry<TPriority, TKey, TValue>> GetEnumerator()
    {
        foreach (var item in _state.ByPriority)
            yield return DecodeEntry(item, _codec);
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Decodes only an item's priority. This works even if the item's value cannot be decoded.</summary>
    internal static TPriority DecodePriority(StoredItem item) => CanonicalCodec<TPriority>.Instance.Decode(item.GetPart(PriorityPart));

    /// <summary>Returns the changes since <paramref name="previousSnapshot"/>, or all entries if it is null.</summary>
    internal IReadOnlyList<PriorityChange<TPriority, TKey, TValue>> GetChangesSince(
        PriorityQueueSnapshot<TPriority, TKey, TValue>? previousSnapshot) =>
        DecodeChanges(TreeDifference.EnumerateChanges(previousSnapshot?._state.Items ?? default, _state.Items, StoredItem.CompareKeys), _codec);

    internal static IReadOnlyList<PriorityChange<TPriority, TKey, TValue>> DecodeChanges(
        IEnumerable<TreeChange<StoredItem>> differences, ValueCodec<TValue> codec)
    {
        var changes = new List<PriorityChange<TPriority, TKey, TValue>>();
        foreach (var (oldItem, newItem) in differences)
        {
            if (StoredItem.AreEqual(oldItem, newItem))
                continue; // rewritten with the same content
            changes.Add(new PriorityChange<TPriority, TKey, TValue>(
                StoredItemReader.DecodeKey<TKey>(newItem ?? oldItem!, KeyPart, codec.KeyCache, codec.Store), // at most one is null
                oldItem is null ? default(Optional<PriorityEntry<TPriority, TKey, TValue>>) : DecodeEntry(oldItem, codec),
                newItem is null ? default(Optional<PriorityEntry<TPriority, TKey, TValue>>) : DecodeEntry(newItem, codec)));
        }

        return changes;
    }

    private static PriorityEntry<TPriority, TKey, TValue> DecodeEntry(StoredItem item, ValueCodec<TValue> codec) =>
        StoredItemReader.TryGetValue(item, ValuePart, codec, out var value)
            ? new(DecodePriority(item), StoredItemReader.DecodeKey<TKey>(item, KeyPart, codec.KeyCache, codec.Store), value)
            : throw codec.CreateDecodingException(item.GetPart(ValuePart), StoredItemReader.DecodeKey<TKey>(item, KeyPart, codec.KeyCache, codec.Store));

    private bool TryPeek(int position, out PriorityEntry<TPriority, TKey, TValue> entry)
    {
        entry = Count > 0 ? DecodeEntry(_state.ByPriority[position], _codec) : default;
        return Count > 0;
    }
}
