using System.Collections.Concurrent;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// The entries of one node within their bound. They stand in a line; when room is needed the oldest goes, unless it was read: then it goes
/// to the back, with one use less (generalized CLOCK). So a read changes no structure. Tombstones have their own queue, and displace values only
/// up to a small share of the bound.
/// </summary>
/// <remarks><see cref="Find"/> may be called by any thread at any time; all else by one at a time.</remarks>
internal sealed class CacheTable
{
    private const int BeatsPerSweep = 40, LeastSwept = 1024, TombstoneShare = 64;

    private readonly ConcurrentDictionary<byte[], CacheEntry> _entries = new(concurrencyLevel: 1, capacity: 31, KeyBytes.Comparer);
    private readonly ConcurrentDictionary<byte[], CacheEntry>.AlternateLookup<ReadOnlySpan<byte>> _bySpan;
    private readonly long _maxBytes;
    private readonly Action<CacheVersion> _dropped;
    private Chain<CacheEntry> _line, _tombstones;
    private CacheEntry? _nextSwept;
    private long _tombstoneBytes;
    private long _doubtedUpTo = -1;

    /// <summary>Makes an empty one.</summary>
    /// <param name="maxBytes">The bound.</param>
    /// <param name="dropped">Told of each entry that leaves no trace.</param>
    public CacheTable(long maxBytes, Action<CacheVersion> dropped) =>
        (_bySpan, _maxBytes, _dropped) = (_entries.GetAlternateLookup<ReadOnlySpan<byte>>(), maxBytes, dropped);

    public long Bytes { get; private set; }

    /// <summary>Entries with a value; those that have expired count until they are swept.</summary>
    public int Values { get; private set; }

    /// <summary>The values that are not doubted, which a copy from this node would contain.</summary>
    public int ValidValues { get; private set; }

    /// <summary>Values that have had to make room, ever.</summary>
    public long Evictions { get; private set; }

    /// <summary>No value has an earlier stamp, but those that are doubted.</summary>
    public long EarliestStamp { get; private set; } = long.MaxValue;

    public CacheEntry? Find(ReadOnlySpan<byte> key) => _bySpan.TryGetValue(key, out var entry) ? entry : null;

    /// <summary>Whether an entry has a value that others may be given.</summary>
    public bool IsSound(CacheEntry entry, TimeSpan now) => entry.IsLiveAt(now) && !entry.IsDoubted && entry.Version.Stamp > _doubtedUpTo;

    /// <summary>Adds an entry, in place of the one that its key has.</summary>
    public void Put(CacheEntry entry, CacheEntry? replaced, TimeSpan now)
    {
        if (replaced is not null)
        {
            Unlink(replaced);
            entry.Uses = entry.Value is null ? default : replaced.Uses;
        }

        while (Bytes + entry.Bytes > _maxBytes)
        {
            var hasTooManyTombstones = _tombstoneBytes + (entry.Value is null ? entry.Bytes : 0) > _maxBytes / TombstoneShare;
            if ((hasTooManyTombstones ? _tombstones.First ?? _line.First : _line.First ?? _tombstones.First) is not { } oldest)
                break;
            if (oldest.Uses > 0 && oldest.IsLiveAt(now))
            {
                oldest.Uses--;
                Unlink(oldest);
                Link(oldest);
                continue;
            }

            Evictions += oldest.IsLiveAt(now) ? 1 : 0;
            Drop(oldest);
        }

        Link(entry);
        _entries[entry.Key] = entry;
        if (entry.Value is not null)
            EarliestStamp = Math.Min(EarliestStamp, entry.Version.Stamp);
    }

    /// <summary>Writes up to a stamp were missed. Costs nothing, for it may come with each message: <see cref="Forget"/> does the work.</summary>
    public void Doubt(long stamp)
    {
        if (stamp >= EarliestStamp)
            _doubtedUpTo = Math.Max(_doubtedUpTo, stamp);
    }

    /// <summary>Gives each value that was doubted since the last call an end within some time, evenly spread.</summary>
    /// <returns>How many.</returns>
    public int Forget(TimeSpan now, TimeSpan within)
    {
        const double GoldenRatio = 0.6180339887498949;
        if (_doubtedUpTo < 0)
            return 0;
        var count = 0;
        for (var entry = _line.First; entry is not null; entry = entry.Next)
        {
            if (entry.IsDoubted || entry.Version.Stamp > _doubtedUpTo)
                continue;
            var end = now + (within * (++count * GoldenRatio % 1));
            (entry.IsDoubted, entry.EndsAt) = (true, end < entry.EndsAt ? end : entry.EndsAt);
        }

        ValidValues -= count;
        (EarliestStamp, _doubtedUpTo) = (_doubtedUpTo + 1, -1);
        return count;
    }

    /// <summary>Looks at the next part of the line: frees what has expired, and drops entries without a value from before a stamp.</summary>
    public void Sweep(TimeSpan now, long keptFrom)
    {
        while (_tombstones.First is { } tombstone && tombstone.Version.Stamp < keptFrom)
            Drop(tombstone);
        _nextSwept ??= _line.First;
        for (var left = Math.Max(LeastSwept, Values / BeatsPerSweep); left > 0 && _nextSwept is { } entry; left--)
        {
            _nextSwept = entry.Next;
            if (entry.IsLiveAt(now))
                continue;
            if (entry.Version.Stamp < keptFrom)
                Drop(entry);
            else
                Put(new CacheEntry(entry.Key, entry.Version, null), entry, now);
        }
    }

    /// <summary>The keys that have a value, the next to go first.</summary>
    public Queue<byte[]> Keys()
    {
        var keys = new Queue<byte[]>(Values);
        for (var entry = _line.First; entry is not null; entry = entry.Next)
            keys.Enqueue(entry.Key);
        return keys;
    }

    /// <summary>All entries, including tombstones. Any thread may enumerate them while the table changes.</summary>
    public IEnumerable<CacheEntry> Entries() => _entries.Select(static pair => pair.Value);

    /// <summary>Drops the values that match a condition, without leaving tombstones.</summary>
    public void DropAll(Predicate<CacheEntry> matches)
    {
        for (CacheEntry? entry = _line.First, next; entry is not null; entry = next)
        {
            next = entry.Next;
            if (matches(entry))
                Drop(entry);
        }
    }

    private void Drop(CacheEntry entry)
    {
        Unlink(entry);
        _entries.TryRemove(entry.Key, out _);
        _dropped(entry.Version);
    }

    private void Link(CacheEntry entry)
    {
        QueueOf(entry).Add(entry);
        Count(entry, 1);
    }

    private void Unlink(CacheEntry entry)
    {
        if (_nextSwept == entry)
            _nextSwept = entry.Next;
        QueueOf(entry).Remove(entry);
        Count(entry, -1);
    }

    private ref Chain<CacheEntry> QueueOf(CacheEntry entry) => ref entry.Value is null ? ref _tombstones : ref _line;

    private void Count(CacheEntry entry, int sign)
    {
        _tombstoneBytes += entry.Value is null ? sign * entry.Bytes : 0;
        Bytes += sign * entry.Bytes;
        Values += entry.Value is null ? 0 : sign;
        ValidValues += entry.Value is null || entry.IsDoubted ? 0 : sign;
    }
}
