using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A dictionary that tracks insertion order, for entries that all have the same time to live.</summary>
/// <remarks>
/// The map may hold tens of thousands of entries, so it avoids per-entry allocations by combining a hash table with a queue of keys.
/// Removing or replacing an entry leaves a stale slot in the queue. Stale slots are discarded when they reach the front, and the queue is
/// compacted when they outnumber the live entries.
/// </remarks>
internal sealed class AgedMap<TKey, TValue>
    where TKey : notnull
{
    private const int MinSlotsToCompact = 16;

    private readonly Dictionary<TKey, Entry> _entries = [];
    private Queue<(TKey Key, long Number)> _byAge = new();
    private long _last;

    public int Count => _entries.Count;

    /// <summary>The queue length, including stale slots.</summary>
    internal int SlotCount => _byAge.Count;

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
        _entries[key] = new Entry(value, now, ++_last);
        _byAge.Enqueue((key, _last));
        if (_byAge.Count > MinSlotsToCompact && _byAge.Count > 2 * _entries.Count)
            _byAge = new Queue<(TKey, long)>(_byAge.Where(IsCurrent));
    }

    public bool Remove(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var found = _entries.Remove(key, out var entry);
        value = entry.Value;
        return found;
    }

    public bool TryPeekOldest([MaybeNullWhen(false)] out TKey key, out TimeSpan since)
    {
        while (_byAge.TryPeek(out var slot))
        {
            if (IsCurrent(slot))
            {
                key = slot.Key;
                since = _entries[slot.Key].Since;
                return true;
            }

            _byAge.Dequeue();
        }

        key = default;
        since = default;
        return false;
    }

    /// <summary>Removes the entries whose age is at least <paramref name="age"/>.</summary>
    public void RemoveOlderThan(TimeSpan age, TimeSpan now)
    {
        while (TryPeekOldest(out var key, out var since) && now - since >= age)
            Remove(key, out _);
    }

    /// <summary>The entries, oldest first. Do not modify the map during enumeration.</summary>
    public IEnumerable<KeyValuePair<TKey, TValue>> Entries =>
        _byAge.Where(IsCurrent).Select(slot => KeyValuePair.Create(slot.Key, _entries[slot.Key].Value));

    private bool IsCurrent((TKey Key, long Number) slot) =>
        _entries.TryGetValue(slot.Key, out var entry) && entry.Number == slot.Number;

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(TValue Value, TimeSpan Since, long Number);
}
