using System.Diagnostics.CodeAnalysis;
using Mosaik.Waiting;

namespace Mosaik.Primitives;

/// <summary>A bounded queue for one subscriber. It never blocks the publisher: when it is full, the oldest event is dropped and counted.</summary>
internal class EventQueue<T>(int capacity, TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private readonly Queue<T> _queue = new();
    private readonly Signal _signal = new(scheduler);
    private long _droppedCount;
    private bool _isCompleted;

    public void Post(T item)
    {
        lock (_lock)
        {
            if (_isCompleted)
                return;
            if (_queue.Count == capacity)
            {
                _queue.Dequeue();
                _droppedCount++;
            }

            _queue.Enqueue(item);
        }

        _signal.Set();
    }

    /// <summary>Accepts no further events. The queued events remain readable.</summary>
    public void Complete()
    {
        lock (_lock)
            _isCompleted = true;
        _signal.Set();
    }

    /// <summary>
    /// Dequeues the next event. If events were dropped since the last read, instead returns a notification that <paramref name="createLagEvent"/>
    /// creates from the number of dropped events.
    /// </summary>
    public bool TryRead(Func<long, T> createLagEvent, [MaybeNullWhen(false)] out T item)
    {
        lock (_lock)
        {
            if (_droppedCount == 0)
                return _queue.TryDequeue(out item);
            item = createLagEvent(Interlocked.Exchange(ref _droppedCount, 0));
            return true;
        }
    }

    /// <summary>
    /// Waits for the next event, and returns it with the number of events that were dropped before it. Returns null once the queue is
    /// completed and empty.
    /// </summary>
    public async ValueTask<(T Item, long Missed)?> ReadNextAsync(CancellationToken cancellationToken)
    {
        if (!await WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            return null;
        lock (_lock)
            return (_queue.Dequeue(), Interlocked.Exchange(ref _droppedCount, 0));
    }

    /// <summary>Waits until an event is queued. Returns false if the queue is completed and empty.</summary>
    public async ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            lock (_lock)
            {
                if (_queue.Count > 0 || _isCompleted)
                    return _queue.Count > 0;
            }

            await _signal.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    protected void Clear()
    {
        lock (_lock)
        {
            _queue.Clear();
            _droppedCount = 0;
        }
    }
}
