using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>The pending flushes of a subscription. Each waits until the messages queued before it have been written to the transport.</summary>
/// <remarks>
/// Flushes that wait for the same message share one entry. There are therefore never more entries than queued messages, regardless of how
/// many flushes are started and cancelled. Guarded by the producer's lock.
/// </remarks>
internal sealed class FlushWaiters(TaskScheduler scheduler)
{
    private readonly Queue<(long Position, Completion Written)> _entries = new();
    private (long Position, Completion Written) _lastEntry;

    /// <summary>The number of distinct positions being waited for.</summary>
    public int Count => _entries.Count;

    /// <summary>Returns a completion that is set when the subscription's first <paramref name="position"/> messages have been written.</summary>
    public Completion GetOrAddWaiter(long position)
    {
        if (_entries.Count == 0 || _lastEntry.Position != position)
            _entries.Enqueue(_lastEntry = (position, new Completion(scheduler)));
        return _lastEntry.Written;
    }

    /// <summary>Completes the flushes that were waiting for at most <paramref name="count"/> messages to be written.</summary>
    public void OnWritten(long count)
    {
        while (_entries.TryPeek(out var first) && first.Position <= count)
            _entries.Dequeue().Written.TrySetResult();
    }

    /// <summary>Completes all flushes when the subscription closes.</summary>
    public void CompleteAll() => OnWritten(long.MaxValue);
}
