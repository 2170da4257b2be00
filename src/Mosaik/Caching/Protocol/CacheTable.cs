using System.Collections.Concurrent;
using Mosaik.Collections.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Stores one node's cache entries within a memory limit, using generalized CLOCK eviction. The oldest entry in the queue is evicted if its
/// use count is zero. Otherwise, the count is decremented and the entry moves to the back. A read only increments the count, so it does not
/// modify the queue.
/// </summary>
/// <remarks>
/// <para>A tombstone is an entry without a value, which keeps the version of a removed or expired key. Tombstones have a separate queue, and
/// are evicted before values once they exceed a small share of the limit.</para>
/// <para>If this node has missed another node's writes, it does not know their keys, so all older values <i>may be stale</i>. Such values are
/// not sent to other nodes, and expire early.</para>
/// <para>Only <see cref="Find"/> and <see cref="GetEntries"/> are thread-safe.</para>
/// </remarks>
internal sealed class CacheTable
{
    private const int TimerTicksPerFullSweep = 40, MinSweptPerTick = 1024;
    private const int TombstoneShareDivisor = 64; // the tombstones' share is 1/64 of the memory limit

    private readonly ConcurrentDictionary<byte[], CacheEntry> _entries = new(concurrencyLevel: 1, capacity: 31, EncodedKeyComparer.Instance);
    private readonly ConcurrentDictionary<byte[], CacheEntry>.AlternateLookup<ReadOnlySpan<byte>> _spanLookup;
    private readonly long _configuredMaxBytes;
    private readonly Action<CacheVersion> _onDropped;
    private IntrusiveList<CacheEntry> _values, _tombstones;
    private CacheEntry? _sweepCursor;
    private long _tombstoneBytes, _currentMaxBytes;
    private long _staleUpToTimestamp = -1; // -1 if no scan for stale values is pending

    /// <summary>Creates an empty table.</summary>
    /// <param name="maxBytes">The configured memory limit, which <see cref="SetMemoryLimit"/> can lower.</param>
    /// <param name="onDropped">Receives the version of each entry that the table forgets entirely, without leaving a tombstone.</param>
    public CacheTable(long maxBytes, Action<CacheVersion> onDropped)
    {
        _spanLookup = _entries.GetAlternateLookup<ReadOnlySpan<byte>>();
        _configuredMaxBytes = _currentMaxBytes = maxBytes;
        _onDropped = onDropped;
    }

    public long Bytes { get; private set; }

    /// <summary>The number of entries with a value, including expired entries that are not swept yet.</summary>
    public int ValueCount { get; private set; }

    /// <summary>The number of values that are not marked as possibly stale after a missed write. Other nodes can copy only these.</summary>
    public int ValidValueCount { get; private set; }

    /// <summary>The total number of values that were evicted before they expired.</summary>
    public long EvictionCount { get; private set; }

    /// <summary>A lower bound on the timestamps of the values that are not marked as possibly stale.</summary>
    public long EarliestTimestamp { get; private set; } = long.MaxValue;

    public CacheEntry? Find(ReadOnlySpan<byte> key) => _spanLookup.TryGetValue(key, out var entry) ? entry : null;

    /// <summary>Whether an entry may be sent to other nodes: it has an unexpired value that no missed write can have changed.</summary>
    public bool CanServe(CacheEntry entry, TimeSpan now) => entry.IsLiveAt(now) && !entry.MayBeStale && entry.Version.Timestamp > _staleUpToTimestamp;

    /// <summary>Sets how much memory the node can spare for this cache, and evicts entries until the table fits.</summary>
    public void SetMemoryLimit(long bytes, TimeSpan now)
    {
        _currentMaxBytes = Math.Min(bytes, _configuredMaxBytes);
        EvictToFit(0, isTombstone: false, now);
    }

    /// <summary>Adds or replaces the entry of a key, and evicts other entries as needed.</summary>
    public void Put(CacheEntry entry, CacheEntry? replacedEntry, TimeSpan now)
    {
        if (replacedEntry is not null)
        {
            Unlink(replacedEntry);
            entry.UseCount = entry.Value is null ? default : replacedEntry.UseCount;
        }

        EvictToFit(entry.Bytes, entry.Value is null, now);
        Link(entry);
        _entries[entry.Key] = entry;
        if (entry.Value is not null)
            EarliestTimestamp = Math.Min(EarliestTimestamp, entry.Version.Timestamp);
    }

    /// <summary>
    /// Records that this node has missed writes up to a timestamp. This can happen for every received message, so the expensive scan for
    /// affected values is deferred to <see cref="ScheduleStaleExpiration"/>.
    /// </summary>
    public void MarkStaleUpTo(long timestamp)
    {
        if (timestamp >= EarliestTimestamp)
            _staleUpToTimestamp = Math.Max(_staleUpToTimestamp, timestamp);
    }

    /// <summary>
    /// Marks values as possibly stale if a missed write may have changed them, and lets them expire within <paramref name="spread"/>.
    /// </summary>
    /// <returns>The number of values marked.</returns>
    public int ScheduleStaleExpiration(TimeSpan now, TimeSpan spread)
    {
        const double GoldenRatio = 0.6180339887498949;
        if (_staleUpToTimestamp < 0)
            return 0;
        var count = 0;
        for (var entry = _values.First; entry is not null; entry = entry.Next)
        {
            if (entry.MayBeStale || entry.Version.Timestamp > _staleUpToTimestamp)
                continue;
            count++;

            // The fractional parts of the golden ratio's multiples spread the expirations evenly, however many values there are.
            var expiresAt = now + (spread * (count * GoldenRatio % 1));
            entry.MayBeStale = true;
            entry.ExpiresAt = expiresAt < entry.ExpiresAt ? expiresAt : entry.ExpiresAt;
        }

        ValidValueCount -= count;
        EarliestTimestamp = _staleUpToTimestamp + 1;
        _staleUpToTimestamp = -1;
        return count;
    }

    /// <summary>
    /// Scans the next batch of values and turns the expired ones into tombstones. Tombstones and expired values that were written before
    /// <paramref name="tombstoneCutoff"/> are removed entirely.
    /// </summary>
    public void Sweep(TimeSpan now, long tombstoneCutoff)
    {
        while (_tombstones.First is { } tombstone && tombstone.Version.Timestamp < tombstoneCutoff)
            Drop(tombstone);
        _sweepCursor ??= _values.First;
        var batchSize = Math.Max(MinSweptPerTick, ValueCount / TimerTicksPerFullSweep);
        for (var i = 0; i < batchSize && _sweepCursor is { } entry; i++)
        {
            _sweepCursor = entry.Next;
            if (entry.IsLiveAt(now))
                continue;
            if (entry.Version.Timestamp < tombstoneCutoff)
                Drop(entry);
            else
                Put(new CacheEntry(entry.Key, entry.Version, null), entry, now); // a tombstone
        }
    }

    /// <summary>Returns the keys that have a value, in eviction order.</summary>
    public Queue<byte[]> GetKeys()
    {
        var keys = new Queue<byte[]>(ValueCount);
        for (var entry = _values.First; entry is not null; entry = entry.Next)
            keys.Enqueue(entry.Key);
        return keys;
    }

    /// <summary>All entries, including tombstones. Any thread may enumerate them while the table changes.</summary>
    public IEnumerable<CacheEntry> GetEntries() => _entries.Select(static pair => pair.Value);

    public void DropWithoutTombstones(Predicate<CacheEntry> predicate)
    {
        for (CacheEntry? entry = _values.First, next; entry is not null; entry = next)
        {
            next = entry.Next;
            if (predicate(entry))
                Drop(entry);
        }
    }

    private void EvictToFit(int bytes, bool isTombstone, TimeSpan now)
    {
        while (Bytes + bytes > _currentMaxBytes)
        {
            var hasTooManyTombstones = _tombstoneBytes + (isTombstone ? bytes : 0) > _currentMaxBytes / TombstoneShareDivisor;
            var oldest = hasTooManyTombstones ? (_tombstones.First ?? _values.First) : (_values.First ?? _tombstones.First);
            if (oldest is null)
                break;
            if (oldest.UseCount > 0 && oldest.IsLiveAt(now))
            {
                oldest.UseCount--;
                Unlink(oldest);
                Link(oldest);
                continue;
            }

            EvictionCount += oldest.IsLiveAt(now) ? 1 : 0;
            Drop(oldest);
        }
    }

    private void Drop(CacheEntry entry)
    {
        Unlink(entry);
        _entries.TryRemove(entry.Key, out _);
        _onDropped(entry.Version);
    }

    private void Link(CacheEntry entry)
    {
        GetQueue(entry).Add(entry);
        UpdateTotals(entry, 1);
    }

    private void Unlink(CacheEntry entry)
    {
        if (_sweepCursor == entry)
            _sweepCursor = entry.Next;
        GetQueue(entry).Remove(entry);
        UpdateTotals(entry, -1);
    }

    private ref IntrusiveList<CacheEntry> GetQueue(CacheEntry entry) => ref entry.Value is null ? ref _tombstones : ref _values;

    private void UpdateTotals(CacheEntry entry, int sign)
    {
        _tombstoneBytes += entry.Value is null ? sign * entry.Bytes : 0;
        Bytes += sign * entry.Bytes;
        ValueCount += entry.Value is null ? 0 : sign;
        ValidValueCount += entry.Value is null || entry.MayBeStale ? 0 : sign;
    }
}
