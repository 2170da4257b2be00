using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// Stores the ids of recent broadcasts to detect duplicates. Also caches their payloads for a shorter time, so that neighbors can request
/// payloads that they missed.
/// </summary>
/// <remarks>
/// This is a ring buffer in age order, indexed by a chained hash table. It avoids per-entry allocations, because a process may host many
/// nodes with tens of thousands of entries each. Reinserting an id leaves its old slot vacant. A vacant slot is reclaimed when it becomes
/// the oldest slot or when the ring is full.
/// </remarks>
internal sealed class RecentPayloads
{
    private const int SmallestCapacity = 16;
    private const int EndOfChain = -1;
    private const int Vacant = -2;

    private Entry[] _ring = [];
    private int[] _buckets = []; // the 1-based slot index of each chain's first entry, or 0 if the chain is empty
    private long _oldest;
    private long _oldestCached;
    private long _next;

    /// <summary>The number of ids.</summary>
    public int Count { get; private set; }

    public int CachedCount { get; private set; }

    public long CachedBytes { get; private set; }

    internal int Capacity => _ring.Length;

    public bool Contains(MessageId id) => Find(id) >= 0;

    /// <summary>Returns a cached payload and the hop count to forward it with.</summary>
    public bool TryGet(MessageId id, out ReadOnlyMemory<byte> content, out ushort round)
    {
        var slot = Find(id);
        var isCached = slot >= 0 && _ring[slot].IsCached;
        (content, round) = isCached ? (_ring[slot].Content, _ring[slot].Round) : default;
        return isCached;
    }

    /// <summary>Adds an id as the newest entry and caches its payload.</summary>
    public void Put(MessageId id, ReadOnlyMemory<byte> content, ushort round, TimeSpan now)
    {
        var slot = Append(id, now);
        ref var entry = ref _ring[slot];
        (entry.Content, entry.Round, entry.IsCached) = (content, round, true);
        CachedCount++;
        CachedBytes += content.Length;
    }

    /// <summary>Adds an id as the newest entry, without a payload.</summary>
    public void Put(MessageId id, TimeSpan now) => Append(id, now);

    public void RemoveOldest()
    {
        SkipVacant();
        if (_oldest == _next)
            return;
        Remove(SlotOf(_oldest++));
    }

    /// <summary>Evicts the oldest cached payload but keeps its id.</summary>
    public void DropOldestPayload()
    {
        _oldestCached = Math.Max(_oldestCached, _oldest);
        while (_oldestCached < _next && !_ring[SlotOf(_oldestCached)].IsCached)
            _oldestCached++;
        if (_oldestCached < _next)
            Drop(ref _ring[SlotOf(_oldestCached)]);
    }

    /// <summary>Evicts the payloads and ids that have reached the given ages.</summary>
    public void RemoveOlderThan(TimeSpan payloadAge, TimeSpan idAge, TimeSpan now)
    {
        _oldestCached = Math.Max(_oldestCached, _oldest);
        for (; _oldestCached < _next; _oldestCached++)
        {
            ref var entry = ref _ring[SlotOf(_oldestCached)];
            if (entry.NextInChain == Vacant)
                continue;
            if (now - entry.Since < payloadAge)
                break;
            Drop(ref entry);
        }

        for (SkipVacant(); _oldest < _next && now - _ring[SlotOf(_oldest)].Since >= idAge; SkipVacant())
            Remove(SlotOf(_oldest++));
    }

    private int SlotOf(long number) => (int)(number % _ring.Length);

    /// <summary>Returns the head of the id's hash chain.</summary>
    private ref int BucketOf(MessageId id) => ref _buckets[(uint)id.GetHashCode() % (uint)_buckets.Length];

    private int Find(MessageId id)
    {
        if (_ring.Length == 0)
            return EndOfChain;
        var slot = BucketOf(id) - 1;
        while (slot >= 0 && _ring[slot].Id != id)
            slot = _ring[slot].NextInChain;
        return slot;
    }

    private int Append(MessageId id, TimeSpan now)
    {
        var former = Find(id);
        if (former >= 0)
            Remove(former);
        if (_next - _oldest == _ring.Length)
            Rebuild();
        var slot = SlotOf(_next++);
        ref var bucket = ref BucketOf(id);
        _ring[slot] = new Entry { Id = id, Since = now, NextInChain = bucket - 1 };
        bucket = slot + 1;
        Count++;
        return slot;
    }

    /// <summary>Unlinks an entry from its chain and marks its slot as vacant.</summary>
    private void Remove(int slot)
    {
        ref var entry = ref _ring[slot];
        Drop(ref entry);
        ref var bucket = ref BucketOf(entry.Id);
        if (bucket - 1 == slot)
        {
            bucket = entry.NextInChain + 1;
        }
        else
        {
            var before = bucket - 1;
            while (_ring[before].NextInChain != slot)
                before = _ring[before].NextInChain;
            _ring[before].NextInChain = entry.NextInChain;
        }

        entry.NextInChain = Vacant;
        Count--;
    }

    private void Drop(ref Entry entry)
    {
        if (!entry.IsCached)
            return;
        CachedCount--;
        CachedBytes -= entry.Content.Length;
        entry.IsCached = false;
        entry.Content = default;
    }

    private void SkipVacant()
    {
        while (_oldest < _next && _ring[SlotOf(_oldest)].NextInChain == Vacant)
            _oldest++;
    }

    /// <summary>Removes the vacant slots from the ring. If the ring would still be more than 75% full, also grows it by 50%.</summary>
    private void Rebuild()
    {
        var former = _ring;
        (var first, var end) = (_oldest, _next);
        var capacity = Math.Max(SmallestCapacity, former.Length);
        if (Count > capacity * 3L / 4)
            capacity += capacity / 2;
        _ring = new Entry[capacity];
        _buckets = new int[capacity];
        (_oldest, _oldestCached, _next) = (0, 0, 0);
        for (var number = first; number < end; number++)
        {
            ref var entry = ref former[(int)(number % former.Length)];
            if (entry.NextInChain == Vacant)
                continue;
            var slot = SlotOf(_next++);
            ref var bucket = ref BucketOf(entry.Id);
            _ring[slot] = entry;
            _ring[slot].NextInChain = bucket - 1;
            bucket = slot + 1;
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Entry
    {
        public MessageId Id;
        public TimeSpan Since;
        public ReadOnlyMemory<byte> Content;
        public int NextInChain;
        public ushort Round;
        public bool IsCached;
    }
}
