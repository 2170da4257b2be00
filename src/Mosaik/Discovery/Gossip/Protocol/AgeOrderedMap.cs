using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A dictionary that tracks insertion order, for entries that all have the same time to live.</summary>
/// <remarks>
/// The map may hold tens of thousands of entries, so it avoids per-entry allocations by combining a hash table with a queue of keys.
/// Removing or replacing an entry leaves a stale slot in the queue, whose insertion number matches no entry. Stale slots are discarded when
/// they reach the front, and the queue is compacted when they outnumber the live entries.
/// </remarks>
internal sealed class AgeOrderedMap<TKey, TValue>
    where TKey : notnull
{
    private const int MinSlotsToCompact = 16;

    private readonly Dictionary<TKey, Entry> _entries = [];
    private Queue<(TKey Key, long Number)> _slotsByAge = new();
    private long _lastInsertionNumber;

    public int Count => _entries.Count;

    /// <summary>The queue length, including stale slots.</summary>
    internal int SlotCount => _slotsByAge.Count;

    public bool Contains(TKey key) => _entries.ContainsKey(key);

    public bool TryGet(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var found = _entries.TryGetValue(key, out var entry);
        value = entry.Value;
        return found;
    }

    /// <summary>Adds or replaces an entry, making it the newest.</summary>
    public void Put(TKey key, TValue value, TimeSpan now)
    {
        _entries[key] = new Entry(value, now, ++_lastInsertionNumber);
        _slotsByAge.Enqueue((key, _lastInsertionNumber));
        if (_slotsByAge.Count > MinSlotsToCompact && _slotsByAge.Count > 2 * _entries.Count)
            _slotsByAge = new Queue<(TKey, long)>(_slotsByAge.Where(IsCurrent));
    }

    public bool Remove(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var found = _entries.Remove(key, out var entry);
        value = entry.Value;
        return found;
    }

    public bool TryPeekOldest([MaybeNullWhen(false)] out TKey key, out TimeSpan addedAt)
    {
        while (_slotsByAge.TryPeek(out var slot))
        {
            if (IsCurrent(slot))
            {
                key = slot.Key;
                addedAt = _entries[slot.Key].AddedAt;
                return true;
            }

            _slotsByAge.Dequeue();
        }

        key = default;
        addedAt = default;
        return false;
    }

    /// <summary>Removes the entries whose age is at least <paramref name="age"/>.</summary>
    public void RemoveOlderThan(TimeSpan age, TimeSpan now)
    {
        while (TryPeekOldest(out var key, out var addedAt) && now - addedAt >= age)
            Remove(key, out _);
    }

    /// <summary>The entries, oldest first. Do not modify the map during enumeration.</summary>
    public IEnumerable<KeyValuePair<TKey, TValue>> Entries =>
        _slotsByAge.Where(IsCurrent).Select(slot => KeyValuePair.Create(slot.Key, _entries[slot.Key].Value));

    private bool IsCurrent((TKey Key, long Number) slot) =>
        _entries.TryGetValue(slot.Key, out var entry) && entry.Number == slot.Number;

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(TValue Value, TimeSpan AddedAt, long Number);
}
