using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Stores the ids of recent broadcasts for deduplication and, for a shorter time, their payloads for Graft requests.</summary>
/// <remarks>
/// This is a ring buffer in age order, indexed by a chained hash table. It allocates nothing per entry, because each of many nodes in a
/// process may hold tens of thousands. Reinserting an id leaves a vacant slot, which is reclaimed when it becomes the oldest or the ring is
/// full.
/// </remarks>
internal sealed class RecentPayloads
{
    private const int SmallestCapacity = 16;
    private const int EndOfChain = -1;
    private const int Void = -2;

    private Entry[] _ring = [];
    private int[] _buckets = []; // the first slot of each chain, plus one
    private long _oldest;
    private long _oldestKept;
    private long _next;

    /// <summary>The number of ids.</summary>
    public int Count { get; private set; }

    /// <summary>The number of cached payloads.</summary>
    public int Kept { get; private set; }

    public long KeptBytes { get; private set; }

    internal int Capacity => _ring.Length;

    public bool Contains(MessageId id) => Find(id) >= 0;

    /// <summary>Returns a cached payload and the hop count to forward it with.</summary>
    public bool TryGet(MessageId id, out ReadOnlyMemory<byte> content, out ushort round)
    {
        var place = Find(id);
        var isKept = place >= 0 && _ring[place].IsKept;
        (content, round) = isKept ? (_ring[place].Content, _ring[place].Round) : default;
        return isKept;
    }

    /// <summary>Adds an id as the newest entry and caches its payload.</summary>
    public void Put(MessageId id, ReadOnlyMemory<byte> content, ushort round, TimeSpan now)
    {
        var place = Append(id, now);
        ref var entry = ref _ring[place];
        (entry.Content, entry.Round, entry.IsKept) = (content, round, true);
        Kept++;
        KeptBytes += content.Length;
    }

    /// <summary>Adds an id as the newest entry, without a payload.</summary>
    public void Put(MessageId id, TimeSpan now) => Append(id, now);

    public void RemoveOldest()
    {
        SkipVoid();
        if (_oldest == _next)
            return;
        Remove(PlaceOf(_oldest++));
    }

    /// <summary>Evicts the oldest cached payload but keeps its id.</summary>
    public void DropOldestPayload()
    {
        _oldestKept = Math.Max(_oldestKept, _oldest);
        while (_oldestKept < _next && !_ring[PlaceOf(_oldestKept)].IsKept)
            _oldestKept++;
        if (_oldestKept < _next)
            Drop(ref _ring[PlaceOf(_oldestKept)]);
    }

    /// <summary>Evicts the payloads and ids that have reached the given ages.</summary>
    public void RemoveOlderThan(TimeSpan payloadAge, TimeSpan idAge, TimeSpan now)
    {
        _oldestKept = Math.Max(_oldestKept, _oldest);
        for (; _oldestKept < _next; _oldestKept++)
        {
            ref var entry = ref _ring[PlaceOf(_oldestKept)];
            if (entry.Chain == Void)
                continue;
            if (now - entry.Since < payloadAge)
                break;
            Drop(ref entry);
        }

        for (SkipVoid(); _oldest < _next && now - _ring[PlaceOf(_oldest)].Since >= idAge; SkipVoid())
            Remove(PlaceOf(_oldest++));
    }

    private int PlaceOf(long number) => (int)(number % _ring.Length);

    /// <summary>Returns the head of the id's hash chain.</summary>
    private ref int BucketOf(MessageId id) => ref _buckets[(uint)id.GetHashCode() % (uint)_buckets.Length];

    private int Find(MessageId id)
    {
        if (_ring.Length == 0)
            return EndOfChain;
        var place = BucketOf(id) - 1;
        while (place >= 0 && _ring[place].Id != id)
            place = _ring[place].Chain;
        return place;
    }

    private int Append(MessageId id, TimeSpan now)
    {
        var former = Find(id);
        if (former >= 0)
            Remove(former);
        if (_next - _oldest == _ring.Length)
            Rebuild();
        var place = PlaceOf(_next++);
        ref var bucket = ref BucketOf(id);
        _ring[place] = new Entry { Id = id, Since = now, Chain = bucket - 1 };
        bucket = place + 1;
        Count++;
        return place;
    }

    /// <summary>Unlinks an entry from its chain and marks its slot as vacant.</summary>
    private void Remove(int place)
    {
        ref var entry = ref _ring[place];
        Drop(ref entry);
        ref var bucket = ref BucketOf(entry.Id);
        if (bucket - 1 == place)
        {
            bucket = entry.Chain + 1;
        }
        else
        {
            var before = bucket - 1;
            while (_ring[before].Chain != place)
                before = _ring[before].Chain;
            _ring[before].Chain = entry.Chain;
        }

        entry.Chain = Void;
        Count--;
    }

    private void Drop(ref Entry entry)
    {
        if (!entry.IsKept)
            return;
        Kept--;
        KeptBytes -= entry.Content.Length;
        entry.IsKept = false;
        entry.Content = default;
    }

    private void SkipVoid()
    {
        while (_oldest < _next && _ring[PlaceOf(_oldest)].Chain == Void)
            _oldest++;
    }

    /// <summary>Compacts the ring, and grows it by half unless compaction frees a quarter of it.</summary>
    private void Rebuild()
    {
        var former = _ring;
        (var first, var end) = (_oldest, _next);
        var capacity = Math.Max(SmallestCapacity, former.Length);
        if (Count > capacity * 3L / 4)
            capacity += capacity / 2;
        _ring = new Entry[capacity];
        _buckets = new int[capacity];
        (_oldest, _oldestKept, _next) = (0, 0, 0);
        for (var number = first; number < end; number++)
        {
            ref var entry = ref former[(int)(number % former.Length)];
            if (entry.Chain == Void)
                continue;
            var place = PlaceOf(_next++);
            ref var bucket = ref BucketOf(entry.Id);
            _ring[place] = entry;
            _ring[place].Chain = bucket - 1;
            bucket = place + 1;
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Entry
    {
        public MessageId Id;
        public TimeSpan Since;
        public ReadOnlyMemory<byte> Content;
        public int Chain;
        public ushort Round;
        public bool IsKept;
    }
}
