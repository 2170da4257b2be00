using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The outgoing messages of one connection. The loop enqueues without blocking, and a single sender task dequeues.</summary>
/// <remarks>
/// The sender dequeues all messages together, so that they share a write and packets. The first message after an idle period is sent
/// immediately. Further broadcasts are batched until the interval elapses or the queue is half full. A membership message flushes the queue
/// immediately.
/// </remarks>
internal sealed class GossipSendQueue
{
    private readonly Lock _lock = new();
    private readonly Queue<Item> _items = new();
    private readonly int _capacity;
    private readonly TimeSpan _interval;
    private readonly TimeProvider _timeProvider;
    private readonly Signal _signal;
    private Sender _sender;
    private long? _takenAt;
    private int _frames;
    private bool _isUrgent;
    private bool _endsWithMark;
    private long _taken;
    private bool _completed;

    /// <summary>Creates an empty queue.</summary>
    /// <param name="capacity">The maximum number of messages.</param>
    /// <param name="interval">How long broadcasts are batched.</param>
    /// <param name="scheduler">Runs the sender's continuations.</param>
    /// <param name="timeProvider">The clock of the interval.</param>
    public GossipSendQueue(int capacity, TimeSpan interval, TaskScheduler scheduler, TimeProvider timeProvider)
    {
        _capacity = capacity;
        _interval = interval;
        _timeProvider = timeProvider;
        _signal = new Signal(scheduler, timeProvider);
    }

    private enum Sender
    {
        /// <summary>The sender is writing, and will check the queue before it waits.</summary>
        Busy,

        /// <summary>The sender is waiting for any item.</summary>
        Idle,

        /// <summary>The sender is waiting for the end of the interval or for an urgent item.</summary>
        Gathering,
    }

    public bool IsFull
    {
        get
        {
            lock (_lock)
                return _frames >= _capacity;
        }
    }

    /// <summary>The total number of dequeued messages. It stops growing if the peer stalls.</summary>
    public long Taken
    {
        get
        {
            lock (_lock)
                return _taken;
        }
    }

    /// <summary>Enqueues a message. In a full queue, a membership message evicts the oldest broadcast message.</summary>
    /// <returns>False if this or another message was dropped.</returns>
    public bool Enqueue(Outgoing message)
    {
        bool isComplete = true, wakes;
        lock (_lock)
        {
            if (_completed)
                return true; // the closed connection is reported separately
            if (_frames >= _capacity)
            {
                isComplete = false;
                if (message.IsDispensable || !RemoveOldestDispensable())
                    return false;
            }

            _items.Enqueue(new Item(message, null));
            _endsWithMark = false;
            _frames++;
            _isUrgent |= !message.IsDispensable || 2 * _frames >= _capacity;
            wakes = Wakes();
        }

        if (wakes)
            _signal.Set();
        return isComplete;
    }

    /// <summary>Queues a marker that finishes all streams. Later messages open new streams.</summary>
    /// <param name="acknowledged">Completed when the peer has acknowledged all data or the connection has closed.</param>
    public void Finish(Completion? acknowledged = null)
    {
        lock (_lock)
        {
            if (_completed)
            {
                acknowledged?.TrySetResult();
                return;
            }

            if (acknowledged is null && _endsWithMark && _items.Count > 0)
                return; // a marker is already queued
            _items.Enqueue(new Item(null, acknowledged));
            _endsWithMark = true;
            _isUrgent = true;
            if (!Wakes())
                return;
        }

        _signal.Set();
    }

    /// <summary>Waits for the next batch and dequeues it. Returns false when the connection has closed.</summary>
    /// <param name="taken">An empty list that receives the items.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))] // pooled: called per write and awaited once
    public async ValueTask<bool> TakeAsync(List<Item> taken)
    {
        while (true)
        {
            var wait = Timeout.InfiniteTimeSpan;
            lock (_lock)
            {
                _sender = Sender.Busy;
                if (_completed)
                    return false;
                if (_items.Count > 0)
                {
                    wait = _isUrgent || _takenAt is not { } last
                        ? TimeSpan.Zero
                        : _interval - _timeProvider.GetElapsedTime(last);
                    if (wait <= TimeSpan.Zero)
                    {
                        TakeAll(taken);
                        return true;
                    }
                }

                _sender = _items.Count > 0 ? Sender.Gathering : Sender.Idle;
            }

            await _signal.WaitAsync(wait).ConfigureAwait(false);
        }
    }

    /// <summary>Discards all items and releases their waiters, after the connection has closed.</summary>
    public void Complete()
    {
        lock (_lock)
        {
            _completed = true;
            foreach (var item in _items)
                item.Acknowledged?.TrySetResult();
            _items.Clear();
            _frames = 0;
        }

        _signal.Set();
    }

    private void TakeAll(List<Item> taken)
    {
        taken.AddRange(_items);
        _items.Clear();
        _taken += _frames;
        _frames = 0;
        _isUrgent = false;
        _takenAt = _timeProvider.GetTimestamp();
    }

    /// <summary>Returns whether the caller must signal the sender. Marks the sender as busy, so that each wait is signaled only once.</summary>
    private bool Wakes()
    {
        if (_sender == Sender.Busy || (_sender == Sender.Gathering && !_isUrgent))
            return false;
        _sender = Sender.Busy;
        return true;
    }

    private bool RemoveOldestDispensable()
    {
        var removed = false;
        for (var left = _items.Count; left > 0; left--)
        {
            var item = _items.Dequeue();
            if (removed || item.Message is not { IsDispensable: true })
                _items.Enqueue(item);
            else
                removed = true;
        }

        if (removed)
            _frames--;
        return removed;
    }

    /// <summary>A message or, if the message is null, a marker that finishes the streams.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Item(Outgoing? Message, Completion? Acknowledged);
}
