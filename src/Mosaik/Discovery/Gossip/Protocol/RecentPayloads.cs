using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// Stores the ids of recent broadcasts to detect duplicates. Also caches their payloads for a shorter time, so that neighbors can request
/// payloads that they missed.
/// </summary>
/// <remarks>
/// This is a ring buffer in age order, indexed by a chained hash table. It avoids per-entry allocations, because a process may host many
/// nodes with tens of thousands of entries each. A position counts insertions; its slot is the position modulo the ring's length.
/// Reinserting an id leaves its old slot vacant. A vacant slot is reclaimed when it becomes the oldest slot or when the ring is full.
/// </remarks>
internal sealed class RecentPayloads
{
    private const int MinCapacity = 16;
    private const int EndOfChain = -1, Vacant = -2; // special values of Entry.NextInChain, which is otherwise a slot index

    private Entry[] _ring = [];
    private int[] _buckets = []; // the 1-based slot index of each chain's first entry, or 0 if the chain is empty
    private long _oldestPosition;
    private long _oldestCachedPosition;
    private long _nextPosition;

    public int IdCount { get; private set; }

    public int CachedCount { get; private set; }

    public long CachedBytes { get; private set; }

    internal int Capacity => _ring.Length;

    public bool Contains(MessageId id) => FindSlot(id) >= 0;

    /// <summary>Returns a cached payload and its <paramref name="round"/>: the hop count to forward it with.</summary>
    public bool TryGet(MessageId id, out ReadOnlyMemory<byte> content, out ushort round)
    {
        var slot = FindSlot(id);
        var isCached = slot >= 0 && _ring[slot].IsCached;
        content = isCached ? _ring[slot].Content : default;
        round = isCached ? _ring[slot].Round : default;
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
        if (_oldestPosition == _nextPosition)
            return;
        Remove(GetSlot(_oldestPosition++));
    }

    /// <summary>Evicts the oldest cached payload but keeps its id.</summary>
    public void DropOldestPayload()
    {
        _oldestCachedPosition = Math.Max(_oldestCachedPosition, _oldestPosition);
        while (_oldestCachedPosition < _nextPosition && !_ring[GetSlot(_oldestCachedPosition)].IsCached)
            _oldestCachedPosition++;
        if (_oldestCachedPosition < _nextPosition)
            DropPayload(ref _ring[GetSlot(_oldestCachedPosition)]);
    }

    /// <summary>Evicts the payloads and ids that have reached the given ages.</summary>
    public void RemoveOlderThan(TimeSpan payloadAge, TimeSpan idAge, TimeSpan now)
    {
        _oldestCachedPosition = Math.Max(_oldestCachedPosition, _oldestPosition);
        for (; _oldestCachedPosition < _nextPosition; _oldestCachedPosition++)
        {
            ref var entry = ref _ring[GetSlot(_oldestCachedPosition)];
            if (entry.NextInChain == Vacant)
                continue;
            if (now - entry.AddedAt < payloadAge)
                break;
            DropPayload(ref entry);
        }

        SkipVacant();
        while (_oldestPosition < _nextPosition && now - _ring[GetSlot(_oldestPosition)].AddedAt >= idAge)
        {
            Remove(GetSlot(_oldestPosition++));
            SkipVacant();
        }
    }

    private int GetSlot(long position) => (int)(position % _ring.Length);

    /// <summary>Returns the head of the id's hash chain.</summary>
    private ref int GetBucket(MessageId id) => ref _buckets[(uint)id.GetHashCode() % (uint)_buckets.Length];

    private int FindSlot(MessageId id)
    {
        if (_ring.Length == 0)
            return EndOfChain;
        var slot = GetBucket(id) - 1;
        while (slot >= 0 && _ring[slot].Id != id)
            slot = _ring[slot].NextInChain;
        return slot;
    }

    private int Append(MessageId id, TimeSpan now)
    {
        var existing = FindSlot(id);
        if (existing >= 0)
            Remove(existing);
        if (_nextPosition - _oldestPosition == _ring.Length)
            Rebuild();
        var slot = GetSlot(_nextPosition++);
        ref var bucket = ref GetBucket(id);
        _ring[slot] = new Entry { Id = id, AddedAt = now, NextInChain = bucket - 1 };
        bucket = slot + 1;
        IdCount++;
        return slot;
    }

    /// <summary>Unlinks an entry from its chain and marks its slot as vacant.</summary>
    private void Remove(int slot)
    {
        ref var entry = ref _ring[slot];
        DropPayload(ref entry);
        ref var bucket = ref GetBucket(entry.Id);
        if (bucket - 1 == slot)
        {
            bucket = entry.NextInChain + 1;
        }
        else
        {
            var previousSlot = bucket - 1;
            while (_ring[previousSlot].NextInChain != slot)
                previousSlot = _ring[previousSlot].NextInChain;
            _ring[previousSlot].NextInChain = entry.NextInChain;
        }

        entry.NextInChain = Vacant;
        IdCount--;
    }

    private void DropPayload(ref Entry entry)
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
        while (_oldestPosition < _nextPosition && _ring[GetSlot(_oldestPosition)].NextInChain == Vacant)
            _oldestPosition++;
    }

    /// <summary>Removes the vacant slots from the ring. If the ring would still be more than 75% full, also grows it by 50%.</summary>
    private void Rebuild()
    {
        var existing = _ring;
        (var first, var end) = (_oldestPosition, _nextPosition);
        var capacity = Math.Max(MinCapacity, existing.Length);
        if (IdCount > capacity * 3L / 4)
            capacity += capacity / 2;
        _ring = new Entry[capacity];
        _buckets = new int[capacity];
        _oldestPosition = _oldestCachedPosition = _nextPosition = 0;
        for (var position = first; position < end; position++)
        {
            ref var entry = ref existing[(int)(position % existing.Length)];
            if (entry.NextInChain == Vacant)
                continue;
            var slot = GetSlot(_nextPosition++);
            ref var bucket = ref GetBucket(entry.Id);
            _ring[slot] = entry;
            _ring[slot].NextInChain = bucket - 1;
            bucket = slot + 1;
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Entry
    {
        public MessageId Id;
        public TimeSpan AddedAt;
        public ReadOnlyMemory<byte> Content;
        public int NextInChain;
        public ushort Round;
        public bool IsCached;
    }
}
