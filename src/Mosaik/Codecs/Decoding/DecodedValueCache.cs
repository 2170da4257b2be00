namespace Mosaik.Codecs.Decoding;

/// <summary>A size-limited cache of the deserialized keys and values of a node's collections. This class is thread-safe.</summary>
/// <remarks>
/// <para>The cache is segmented, like 2Q. The first read puts an object into a small probation queue, so a full scan can flush only that
/// queue. A second read promotes the object to the hot queue. The collection item then references the object directly, so further reads
/// need no lock and no bookkeeping. When the cache is full, the oldest hot object is demoted to probation, where another read can promote
/// it again.</para>
/// <para>An object that is evicted from probation leaves an <i>eviction marker</i> in its item: a <see cref="ColdEntry"/> without a value,
/// which records the total size of all cache misses so far. On the next read, the marker shows how many bytes have been missed since. If that
/// amount is below the limit, the working set fits into the cache, so the object becomes hot immediately.</para>
/// </remarks>
internal sealed class DecodedValueCache(long maxBytes)
{
    private const int EntryOverheadBytes = 48, MaxProbationBytes = 1 << 20, MinSweepBytes = 4 << 20, EvictionMarkersPerCacheSize = 16;

    private readonly Lock _lock = new();
    private readonly Queue<(DecodedSlots Item, bool IsKey, ColdEntry Cold)> _probationQueue = [];

    // The references are weak, so that a replaced item and its decoded value can be garbage-collected. AddHot sweeps out the dead
    // references.
    private Queue<(WeakReference<DecodedSlots> Item, bool IsKey, int Bytes)> _hotQueue = [];
    private ColdEntry _evictionMarker = new(Value: null, Bytes: 0, MissedBytesAtEviction: 0);
    private long _maxBytes = maxBytes, _hotBytes, _probationBytes, _totalMissedBytes, _sweepThresholdBytes = MinSweepBytes;

    /// <summary>An estimate of the memory in use.</summary>
    public long Bytes => Volatile.Read(ref _hotBytes) + Volatile.Read(ref _probationBytes);

    /// <summary>The maximum of <see cref="Bytes"/>. Lowering the limit evicts objects immediately.</summary>
    public long MaxBytes
    {
        get => Volatile.Read(ref _maxBytes);
        set
        {
            lock (_lock)
            {
                _maxBytes = Math.Max(0, value);
                Evict();
                if (_hotQueue.Count < _hotQueue.Capacity / 4)
                    _hotQueue.TrimExcess();
            }
        }
    }

    private long ProbationLimit => Math.Min(_maxBytes / 8, MaxProbationBytes);

    /// <summary>
    /// Promotes an item's decoded key or value from probation to the hot queue and returns it. Returns null if it is not on probation.
    /// </summary>
    public object? Promote(DecodedSlots item, bool isKey)
    {
        if (item[isKey] is not ColdEntry { Value: { } value } coldEntry)
            return null;
        lock (_lock)
        {
            if (ReferenceEquals(item[isKey], coldEntry))
                AddHot(item, isKey, value, coldEntry.Bytes);
            Evict();
        }

        return value;
    }

    /// <summary>Caches a newly decoded object, unless its estimated size is too large.</summary>
    public void Add(DecodedSlots item, bool isKey, object value, long size)
    {
        var bytes = (int)Math.Min(size + EntryOverheadBytes, int.MaxValue);
        lock (_lock)
        {
            var slot = item[isKey];
            var isAlreadyCached = slot is not (null or ColdEntry { Value: null }); // by another thread
            if (isAlreadyCached || bytes > _maxBytes - ProbationLimit)
                return;
            // The hot queue holds _maxBytes - ProbationLimit. The second ProbationLimit is a margin: the marker omits misses during probation.
            var fitsWorkingSet = slot is ColdEntry marker && _totalMissedBytes - marker.MissedBytesAtEviction < _maxBytes - (2 * ProbationLimit);
            if (fitsWorkingSet)
                AddHot(item, isKey, value, bytes);
            else
                AddToProbation(item, isKey, value, bytes);
            _totalMissedBytes += bytes;
            Evict();
        }
    }

    private void AddHot(DecodedSlots item, bool isKey, object value, int bytes)
    {
        item[isKey] = value;
        _hotQueue.Enqueue((new(item), isKey, bytes));
        _hotBytes += bytes;
        if (_hotBytes < _sweepThresholdBytes)
            return;
        _hotQueue = new(_hotQueue.Where(static entry => entry.Item.TryGetTarget(out _)));
        _hotBytes = _hotQueue.Sum(static entry => (long)entry.Bytes);
        _sweepThresholdBytes = Math.Max(MinSweepBytes, 2 * _hotBytes);
    }

    private void AddToProbation(DecodedSlots item, bool isKey, object? value, int bytes)
    {
        var coldEntry = new ColdEntry(value, bytes, MissedBytesAtEviction: 0);
        item[isKey] = coldEntry;
        _probationQueue.Enqueue((item, isKey, coldEntry));
        _probationBytes += bytes;
    }

    private void Evict()
    {
        // Many evictions share one marker. Replace the marker when its count of missed bytes is too far out of date.
        if (_totalMissedBytes - _evictionMarker.MissedBytesAtEviction > _maxBytes / EvictionMarkersPerCacheSize)
            _evictionMarker = new ColdEntry(Value: null, Bytes: 0, _totalMissedBytes);

        // Alternate between trimming the probation queue and demoting the oldest hot object into it, until both queues fit.
        while (true)
        {
            while (_probationBytes > ProbationLimit)
            {
                var (owner, isKey, coldEntry) = _probationQueue.Dequeue();
                _probationBytes -= coldEntry.Bytes;
                if (ReferenceEquals(owner[isKey], coldEntry))
                    owner[isKey] = _evictionMarker;
            }

            if (_hotBytes <= _maxBytes - ProbationLimit)
                return;
            var oldest = _hotQueue.Dequeue();
            _hotBytes -= oldest.Bytes;
            if (oldest.Item.TryGetTarget(out var item))
                AddToProbation(item, oldest.IsKey, item[oldest.IsKey], oldest.Bytes);
        }
    }

    /// <summary>
    /// The content of a slot that is not hot. An object on probation uses <c>Value</c> and <c>Bytes</c>. An eviction marker uses only
    /// <c>MissedBytesAtEviction</c>, which is approximate because many evictions share one marker.
    /// </summary>
    internal sealed record ColdEntry(object? Value, int Bytes, long MissedBytesAtEviction);
}

/// <summary>The two slots in which a collection item caches its decoded key and value. Only <see cref="DecodedValueCache"/> modifies them.</summary>
internal abstract class DecodedSlots
{
    private object? _key, _value;

    /// <summary>Null, a hot object, or a <see cref="DecodedValueCache.ColdEntry"/>.</summary>
    public object? this[bool isKey]
    {
        get => isKey ? _key : _value;
        set => (isKey ? ref _key : ref _value) = value;
    }

    /// <summary>Returns the decoded key or value if it is hot, and null otherwise. This does not count as a read.</summary>
    public object? FindHot(bool isKey)
    {
        var slot = this[isKey];
        return slot is DecodedValueCache.ColdEntry ? null : slot;
    }
}
