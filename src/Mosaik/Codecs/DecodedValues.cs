namespace Mosaik.Codecs;

/// <summary>Bounds the decoded keys and values that a node's collections keep for their readers. Any thread may use it.</summary>
/// <remarks>
/// <para>This is a segmented cache in the manner of 2Q. A first read puts the object on probation, in a small queue that is all a scan can
/// flush. A second read makes it hot: the item then refers to it directly, so further reads neither lock nor write. When the cache is full,
/// the oldest hot object returns to probation, from which another read rescues it.</para>
/// <para>An object that leaves probation is replaced by a marker of its age. If it is read again before the misses since then add up to
/// the limit, it belongs to a working set that fits, and becomes hot at once.</para>
/// </remarks>
internal sealed class DecodedValues(long limit)
{
    private const int EntryBytes = 48, MaxProbationBytes = 1 << 20, MinSweepBytes = 4 << 20, MarkersPerLimit = 16;

    private readonly Lock _lock = new();
    private readonly Queue<(DecodedSlots Item, bool IsKey, Cold Cold)> _probation = [];

    // The references are weak, so that a row which was replaced is collected together with its value.
    private Queue<(WeakReference<DecodedSlots> Item, bool IsKey, int Bytes)> _hot = [];
    private Cold _marker = new(null, 0, 0);
    private long _limit = limit, _hotBytes, _probationBytes, _missedBytes, _sweepAt = MinSweepBytes;

    /// <summary>An estimate of the memory in use.</summary>
    public long Bytes => Volatile.Read(ref _hotBytes) + Volatile.Read(ref _probationBytes);

    /// <summary>The limit of <see cref="Bytes"/>. Lowering it evicts at once.</summary>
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

    /// <summary>Returns the object that is on probation for an item and makes it hot, or returns null.</summary>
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

    /// <summary>Offers an object that was just decoded, with its estimated size.</summary>
    public void Add(DecodedSlots item, bool isKey, object value, long size)
    {
        var bytes = (int)Math.Min(size + EntryBytes, int.MaxValue);
        lock (_lock)
        {
            // Another reader may have been faster.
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

    /// <summary>The content of a slot that is not hot: an object on probation with its size, or a marker with the misses before it.</summary>
    internal sealed record Cold(object? Value, int Bytes, long MissedBytes);
}

/// <summary>The places of an item's decoded key and value. Only <see cref="DecodedValues"/> writes them.</summary>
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
