using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>
/// The outgoing messages of one gossip connection. The gossip event loop enqueues without blocking, and a single sender task dequeues.
/// </summary>
/// <remarks>
/// <para>Gossip has two kinds of messages. Broadcasts may be delayed or dropped (<c>IsDroppable</c>). Membership messages are urgent. The queue
/// can also hold finish markers, which make the sender close its streams.</para>
/// <para>The sender dequeues all messages together, so that they share a write and packets. The first message after an idle period is sent
/// immediately. Further broadcasts are batched until the interval elapses, the queue is half full, or a membership message arrives.</para>
/// </remarks>
internal sealed class GossipSendQueue(int capacity, TimeSpan interval, TaskScheduler scheduler, TimeProvider timeProvider)
{
    private readonly Lock _lock = new();
    private readonly Queue<Item> _items = new();
    private readonly Signal _signal = new(scheduler, timeProvider);
    private SenderState _senderState;
    private long? _dequeuedAt;
    private int _messageCount;
    private bool _isUrgent;
    private bool _endsWithMarker;
    private long _dequeuedCount;
    private bool _isCompleted;

    private enum SenderState
    {
        /// <summary>The sender is writing, and will check the queue before it waits.</summary>
        Busy,

        /// <summary>The sender is waiting for any item.</summary>
        Idle,

        /// <summary>The sender is waiting for the end of the interval or for an urgent item.</summary>
        Batching,
    }

    public bool IsFull
    {
        get
        {
            lock (_lock)
                return _messageCount >= capacity;
        }
    }

    /// <summary>The total number of dequeued messages. It stops growing if the peer stalls.</summary>
    public long DequeuedCount
    {
        get
        {
            lock (_lock)
                return _dequeuedCount;
        }
    }

    /// <summary>Enqueues a message. In a full queue, a membership message evicts the oldest broadcast message.</summary>
    /// <returns>False if the queue was full, so that either the new message or an older message was dropped.</returns>
    public bool Enqueue(OutboundGossip message)
    {
        bool nothingDropped = true, shouldWake;
        lock (_lock)
        {
            if (_isCompleted)
                return true; // the closed connection is reported separately
            if (_messageCount >= capacity)
            {
                nothingDropped = false;
                if (message.IsDroppable || !RemoveOldestDroppable())
                    return false;
            }

            _items.Enqueue(new Item(message, null));
            _endsWithMarker = false;
            _messageCount++;
            _isUrgent |= !message.IsDroppable || 2 * _messageCount >= capacity;
            shouldWake = TryClaimWakeUp();
        }

        if (shouldWake)
            _signal.Set();
        return nothingDropped;
    }

    /// <summary>Queues a marker that makes the sender gracefully close all outbound streams. Later messages open new streams.</summary>
    /// <param name="ackCompletion">Completed when the peer has acknowledged all data or the connection has closed.</param>
    public void EnqueueFinishMarker(Completion? ackCompletion = null)
    {
        lock (_lock)
        {
            if (_isCompleted)
            {
                ackCompletion?.TrySetResult();
                return;
            }

            if (ackCompletion is null && _endsWithMarker && _items.Count > 0)
                return; // a marker is already queued
            _items.Enqueue(new Item(null, ackCompletion));
            _endsWithMarker = true;
            _isUrgent = true;
            if (!TryClaimWakeUp())
                return;
        }

        _signal.Set();
    }

    /// <summary>Waits for the next batch and dequeues it. Returns false when the connection has closed.</summary>
    /// <param name="batch">An empty list that receives the items.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))] // pooled: called per write and awaited once
    public async ValueTask<bool> DequeueBatchAsync(List<Item> batch)
    {
        while (true)
        {
            var timeout = Timeout.InfiniteTimeSpan;
            lock (_lock)
            {
                _senderState = SenderState.Busy;
                if (_isCompleted)
                    return false;
                if (_items.Count > 0)
                {
                    timeout = _isUrgent || _dequeuedAt is not { } lastDequeuedAt
                        ? TimeSpan.Zero
                        : interval - timeProvider.GetElapsedTime(lastDequeuedAt);
                    if (timeout <= TimeSpan.Zero)
                    {
                        DequeueAll(batch);
                        return true;
                    }
                }

                _senderState = _items.Count > 0 ? SenderState.Batching : SenderState.Idle;
            }

            await _signal.WaitAsync(timeout).ConfigureAwait(false);
        }
    }

    /// <summary>Discards all items and releases their waiters, after the connection has closed.</summary>
    public void Complete()
    {
        lock (_lock)
        {
            _isCompleted = true;
            foreach (var item in _items)
                item.AckCompletion?.TrySetResult();
            _items.Clear();
            _messageCount = 0;
        }

        _signal.Set();
    }

    private void DequeueAll(List<Item> batch)
    {
        batch.AddRange(_items);
        _items.Clear();
        _dequeuedCount += _messageCount;
        _messageCount = 0;
        _isUrgent = false;
        _dequeuedAt = timeProvider.GetTimestamp();
    }

    /// <summary>Returns whether the caller must signal the sender. Marks the sender as busy, so that each wait is signaled only once.</summary>
    private bool TryClaimWakeUp()
    {
        if (_senderState == SenderState.Busy || (_senderState == SenderState.Batching && !_isUrgent))
            return false;
        _senderState = SenderState.Busy;
        return true;
    }

    private bool RemoveOldestDroppable()
    {
        var hasRemoved = false;
        for (var remainingCount = _items.Count; remainingCount > 0; remainingCount--)
        {
            var item = _items.Dequeue();
            if (hasRemoved || item.Message is not { IsDroppable: true })
                _items.Enqueue(item);
            else
                hasRemoved = true;
        }

        if (hasRemoved)
            _messageCount--;
        return hasRemoved;
    }

    /// <summary>A message or, if the message is null, a marker that finishes the streams.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Item(OutboundGossip? Message, Completion? AckCompletion);
}
