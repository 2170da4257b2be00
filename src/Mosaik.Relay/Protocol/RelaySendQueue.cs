namespace Mosaik.Relay.Protocol;

/// <summary>A bounded queue of outgoing datagrams. When it is full, new datagrams are dropped, and QUIC retransmits their data.</summary>
/// <param name="maxDatagrams">The maximum number of queued datagrams.</param>
/// <param name="maxBytes">The maximum total size of the queued buffers.</param>
/// <param name="maxAge">The maximum time that a datagram stays queued before it is dropped.</param>
/// <param name="budget">The memory limit shared by all queues of a relay.</param>
internal sealed class RelaySendQueue(int maxDatagrams, int maxBytes, TimeSpan maxAge, RelayBudget? budget = null)
{
    private readonly Queue<(RelayMessage Message, int Datagrams, TimeSpan Since)> _queue = new();
    private int _datagrams;
    private long _bytes;

    /// <summary>The number of queued datagrams.</summary>
    public int Count => _datagrams;

    public long Dropped { get; private set; }

    /// <summary>Queues a message and takes ownership of it. The per-queue limits do not apply if the queue is empty.</summary>
    /// <returns>False if a limit was reached, in which case the message is released.</returns>
    public bool TryAdd(RelayMessage message, int datagrams, TimeSpan now)
    {
        if (_queue.Count > 0)
            DropOld(now);
        var isFull = _queue.Count > 0 && (_datagrams + datagrams > maxDatagrams || _bytes + message.Buffer.Length > maxBytes);
        if (isFull || budget?.TryReserve(message.Buffer.Length) == false)
        {
            Dropped += datagrams;
            message.Release();
            return false;
        }

        _queue.Enqueue((message, datagrams, now));
        _datagrams += datagrams;
        _bytes += message.Buffer.Length;
        return true;
    }

    /// <summary>Dequeues the next message and transfers its ownership to the caller.</summary>
    public bool TryTake(TimeSpan now, out RelayMessage message)
    {
        DropOld(now);
        message = default;
        if (_queue.Count == 0)
            return false;
        message = Take().Message;
        return true;
    }

    public void Clear()
    {
        while (_queue.Count > 0)
            DropFirst();
    }

    private void DropOld(TimeSpan now)
    {
        while (_queue.TryPeek(out var first) && now - first.Since > maxAge)
            DropFirst();
    }

    private void DropFirst()
    {
        var (message, datagrams) = Take();
        Dropped += datagrams;
        message.Release();
    }

    private (RelayMessage Message, int Datagrams) Take()
    {
        var (message, datagrams, _) = _queue.Dequeue();
        _datagrams -= datagrams;
        _bytes -= message.Buffer.Length;
        budget?.Release(message.Buffer.Length);
        return (message, datagrams);
    }
}
