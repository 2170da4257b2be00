namespace Mosaik.Relay.Protocol;

/// <summary>A bounded queue of outgoing datagrams. When it is full, new datagrams are dropped, and QUIC retransmits their data.</summary>
/// <param name="maxDatagrams">The maximum number of queued datagrams.</param>
/// <param name="maxBytes">The maximum total size of the queued buffers.</param>
/// <param name="maxAge">The maximum time that a datagram stays queued before it is dropped.</param>
/// <param name="budget">The memory limit shared by all queues of a relay.</param>
internal sealed class RelaySendQueue(int maxDatagrams, int maxBytes, TimeSpan maxAge, RelayMemoryBudget? budget = null)
{
    private readonly Queue<(RelayMessage Message, int Datagrams, TimeSpan Since)> _queue = new();
    private int _datagramCount;
    private long _queuedBytes;

    public int DatagramCount => _datagramCount;

    public long DroppedCount { get; private set; }

    /// <summary>Queues a message and takes ownership of it. The per-queue limits do not apply if the queue is empty.</summary>
    /// <returns>False if a limit was reached, in which case the message is released.</returns>
    public bool TryAdd(RelayMessage message, int datagramCount, TimeSpan now)
    {
        if (_queue.Count > 0)
            DropExpired(now);
        var isFull = _queue.Count > 0 && (_datagramCount + datagramCount > maxDatagrams || _queuedBytes + message.Buffer.Length > maxBytes);
        if (isFull || budget?.TryReserve(message.Buffer.Length) == false)
        {
            DroppedCount += datagramCount;
            message.Release();
            return false;
        }

        _queue.Enqueue((message, datagramCount, now));
        _datagramCount += datagramCount;
        _queuedBytes += message.Buffer.Length;
        return true;
    }

    /// <summary>Dequeues the next message and transfers its ownership to the caller.</summary>
    public bool TryDequeue(TimeSpan now, out RelayMessage message)
    {
        DropExpired(now);
        message = default;
        if (_queue.Count == 0)
            return false;
        message = Dequeue().Message;
        return true;
    }

    public void Clear()
    {
        while (_queue.Count > 0)
            DropFirst();
    }

    private void DropExpired(TimeSpan now)
    {
        while (_queue.TryPeek(out var first) && now - first.Since > maxAge)
            DropFirst();
    }

    private void DropFirst()
    {
        var (message, datagramCount) = Dequeue();
        DroppedCount += datagramCount;
        message.Release();
    }

    private (RelayMessage Message, int Datagrams) Dequeue()
    {
        var (message, datagramCount, _) = _queue.Dequeue();
        _datagramCount -= datagramCount;
        _queuedBytes -= message.Buffer.Length;
        budget?.Release(message.Buffer.Length);
        return (message, datagramCount);
    }
}
