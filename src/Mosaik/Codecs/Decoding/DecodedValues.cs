namespace Mosaik.Codecs.Decoding;

/// <summary>A size-limited cache of the deserialized keys and values of a node's collections. This class is thread-safe.</summary>
/// <remarks>
/// <para>The cache is segmented, like 2Q. The first read puts an object into a small probation queue, so a full scan can flush only that
/// queue. A second read promotes the object to the hot queue. The collection item then references the object directly, so further reads
/// need no lock and no bookkeeping. When the cache is full, the oldest hot object is demoted to probation, where another read can promote
/// it again.</para> <para>An object that is evicted from probation leaves a marker, which records the total size of all cache misses so
/// far. On the next read, the marker shows how many bytes have been missed since the eviction. If that amount is below the limit, the
/// working set fits into the cache, so the object becomes hot immediately.</para>
/// </remarks>
internal sealed class DecodedValues(long limit)
{
    private const int EntryBytes = 48, MaxProbationBytes = 1 << 20, MinSweepBytes = 4 << 20, MarkersPerLimit = 16;

    private readonly Lock _lock = new();
    private readonly Queue<(DecodedSlots Item, bool IsKey, Cold Cold)> _probation = [];

    // The references are weak, so that a replaced item can be garbage-collected together with its decoded value.
    private Queue<(WeakReference<DecodedSlots> Item, bool IsKey, int Bytes)> _hot = [];
    private Cold _marker = new(null, 0, 0);
    private long _limit = limit, _hotBytes, _probationBytes, _missedBytes, _sweepAt = MinSweepBytes;

    /// <summary>An estimate of the memory in use.</summary>
    public long Bytes => Volatile.Read(ref _hotBytes) + Volatile.Read(ref _probationBytes);

    /// <summary>The maximum of <see cref="Bytes"/>. Lowering the limit evicts objects immediately.</summary>
    public long Limit
    {
        get => Volatile.Read(ref _limit);
        set
        {
            lock (_lock)
            {
                _limit = Math.Max(0, value);
                Evict();
                if (_hot.Count < _hot.Capacity / 4)
                    _hot.TrimExcess();
            }
        }
    }

    private long ProbationLimit => Math.Min(_limit / 8, MaxProbationBytes);

    /// <summary>
    /// Promotes an item's decoded key or value from probation to the hot queue and returns it. Returns null if it is not on probation.
    /// </summary>
    public object? Promote(DecodedSlots item, bool isKey)
    {
        if (item[isKey] is not Cold { Value: { } value } cold)
            return null;
        lock (_lock)
        {
            if (ReferenceEquals(item[isKey], cold))
                AddHot(item, isKey, value, cold.Bytes);
            Evict();
        }

        return value;
    }

    /// <summary>Caches a newly decoded object, unless its estimated size is too large.</summary>
    public void Add(DecodedSlots item, bool isKey, object value, long size)
    {
        var bytes = (int)Math.Min(size + EntryBytes, int.MaxValue);
        lock (_lock)
        {
            // Another thread may already have cached the object.
            var slot = item[isKey];
            if (slot is not (null or Cold { Value: null }) || bytes > _limit - ProbationLimit)
                return;
            if (slot is Cold marker && _missedBytes - marker.MissedBytes < _limit - (2 * ProbationLimit))
                AddHot(item, isKey, value, bytes);
            else
                AddOnProbation(item, isKey, value, bytes);
            _missedBytes += bytes;
            Evict();
        }
    }

    private void AddHot(DecodedSlots item, bool isKey, object value, int bytes)
    {
        item[isKey] = value;
        _hot.Enqueue((new(item), isKey, bytes));
        if ((_hotBytes += bytes) < _sweepAt)
            return;
        _hot = new(_hot.Where(static entry => entry.Item.TryGetTarget(out _)));
        _hotBytes = _hot.Sum(static entry => (long)entry.Bytes);
        _sweepAt = Math.Max(MinSweepBytes, 2 * _hotBytes);
    }

    private void AddOnProbation(DecodedSlots item, bool isKey, object? value, int bytes)
    {
        var cold = new Cold(value, bytes, 0);
        item[isKey] = cold;
        _probation.Enqueue((item, isKey, cold));
        _probationBytes += bytes;
    }

    private void Evict()
    {
        if (_missedBytes - _marker.MissedBytes > _limit / MarkersPerLimit)
            _marker = new Cold(null, 0, _missedBytes);
        while (true)
        {
            while (_probationBytes > ProbationLimit)
            {
                var (owner, isKey, cold) = _probation.Dequeue();
                _probationBytes -= cold.Bytes;
                if (ReferenceEquals(owner[isKey], cold))
                    owner[isKey] = _marker;
            }

            if (_hotBytes <= _limit - ProbationLimit)
                return;
            var oldest = _hot.Dequeue();
            _hotBytes -= oldest.Bytes;
            if (oldest.Item.TryGetTarget(out var item))
                AddOnProbation(item, oldest.IsKey, item[oldest.IsKey], oldest.Bytes);
        }
    }

    /// <summary>
    /// The content of a slot that is not hot. An object on probation uses <c>Value</c> and <c>Bytes</c>. An eviction marker uses only
    /// <c>MissedBytes</c>, the total size of all misses at the time of the eviction.
    /// </summary>
    internal sealed record Cold(object? Value, int Bytes, long MissedBytes);
}

/// <summary>The two slots in which a collection item caches its decoded key and value. Only <see cref="DecodedValues"/> modifies them.</summary>
internal abstract class DecodedSlots
{
    private object? _key, _value;

    /// <summary>Null, a hot object, or a <see cref="DecodedValues.Cold"/>.</summary>
    public object? this[bool isKey]
    {
        get => isKey ? _key : _value;
        set => (isKey ? ref _key : ref _value) = value;
    }
}
