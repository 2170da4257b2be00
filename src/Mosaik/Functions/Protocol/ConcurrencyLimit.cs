using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>
/// Lowers a handler's capacity when its calls time out in a queue inside the handler, such as that of a connection pool
/// (docs/protocol/functions.md#adaptive-concurrency-limit).
/// </summary>
/// <remarks>
/// The sign of such a queue is that every successful call has become slow, and that callers abandon many calls that are only slightly slower.
/// A slow dependency looks the same, so a new limit is an experiment: it is lifted unless the calls become faster.
/// </remarks>
internal sealed class ConcurrencyLimit
{
    /// <summary>Successful calls are evaluated in batches of this size.</summary>
    private const int BatchSize = 8;

    private const int MinAbandonedCalls = BatchSize / 2;

    private (int Count, TimeSpan Total, TimeSpan Shortest, long Running) _batch, _lastBatch;
    private TimeSpan _lowestMean = TimeSpan.MaxValue, _abandonedAfter, _limitedAt, _reachedAt, _retryAt, _grownAt, _wastedTime;
    private int _abandonedCount;
    private bool _isConfirmed;

    /// <summary>The number of calls that may run concurrently.</summary>
    public int Value { get; private set; } = int.MaxValue;

    private bool IsActive => Value < int.MaxValue;

    /// <summary>Lifts a limit that has not been needed for as long as a call may take.</summary>
    public void OnArrival(int running, TimeSpan now)
    {
        if (running + 1 >= Value)
            _reachedAt = now;
        else if (IsActive && now - _reachedAt > _abandonedAfter)
            Value = int.MaxValue;
    }

    /// <summary>Records a call that has returned a result. <paramref name="running"/> is the number of calls that were running at its start.</summary>
    public void OnSucceeded(TimeSpan startedAt, int running, TimeSpan now)
    {
        if (startedAt < _limitedAt)
            return;
        var duration = now - startedAt;
        _wastedTime = TimeMath.Max(TimeSpan.Zero, _wastedTime - duration);
        _batch = (_batch.Count + 1, _batch.Total + duration, _batch.Count == 0 ? duration : TimeMath.Min(_batch.Shortest, duration), _batch.Running + running);
        if (_batch.Count < BatchSize)
            return;
        (_lastBatch, _batch, _abandonedCount) = (_batch, default, 0);
        var mean = _lastBatch.Total / BatchSize;
        _lowestMean = TimeMath.Min(_lowestMean, mean);
        if (!IsActive)
            return;
        if (!_isConfirmed && mean > _abandonedAfter * 0.75)
            Lift(now);
        else if (mean < TimeMath.Max(_abandonedAfter / 2, _lowestMean * 1.25))
            Grow(mean < _abandonedAfter / 4 ? BatchSize : 1, now);
        else if (now - _grownAt > 4 * _abandonedAfter)
            Grow(1 + (Value / 8), now); // the calls may have become long without any queue
        _isConfirmed = true;
    }

    /// <summary>
    /// Records a call that has ended without a result, even an abandoned one. Lifts a limit whose slots are mostly occupied by such calls,
    /// because they may be waiting for nested calls that the limit blocks.
    /// </summary>
    public void OnFailed(TimeSpan startedAt, TimeSpan now)
    {
        if (!IsActive || startedAt < _limitedAt)
            return;
        _wastedTime += now - startedAt;
        if (_wastedTime / Value > _abandonedAfter)
            Lift(now);
    }

    /// <summary>Records a call that its caller has canceled, or that has timed out. Returns true if the limit has been lowered.</summary>
    public bool OnAbandoned(TimeSpan startedAt, TimeSpan now)
    {
        var duration = now - startedAt;
        var isQueued = _lastBatch.Count > 0 && _lastBatch.Shortest / 2 > _lowestMean
            && duration >= _lastBatch.Total / BatchSize && duration < 2 * _lastBatch.Shortest;
        if (!isQueued || startedAt < _limitedAt || ++_abandonedCount < MinAbandonedCalls || now < _retryAt)
            return false;
        Value = (int)Math.Max(1, _lastBatch.Running / BatchSize / 2);
        (_abandonedAfter, _limitedAt, _reachedAt, _grownAt, _isConfirmed) = (duration, now, now, now, false);
        (_batch, _lastBatch, _abandonedCount, _wastedTime) = (default, default, 0, TimeSpan.Zero);
        return true;
    }

    private void Grow(int calls, TimeSpan now) => (Value, _grownAt) = ((int)Math.Min((long)Value + calls, int.MaxValue), now);

    private void Lift(TimeSpan now) => (Value, _retryAt) = (int.MaxValue, now + (4 * _abandonedAfter));
}
