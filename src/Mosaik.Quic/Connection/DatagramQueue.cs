using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Quic.Connection;

/// <summary>A bounded datagram queue. When full, it drops the oldest datagram, which is the least useful.</summary>
internal sealed class DatagramQueue(int capacity)
{
    private readonly Queue<byte[]> _queue = new();

    public int Count => _queue.Count;

    public long DroppedCount { get; private set; }

    public void Add(ReadOnlySpan<byte> datagram)
    {
        if (_queue.Count == capacity)
            DropOldest();
        _queue.Enqueue(datagram.ToArray());
    }

    public bool TryPeek([NotNullWhen(true)] out byte[]? datagram) => _queue.TryPeek(out datagram);

    public bool TryTake([NotNullWhen(true)] out byte[]? datagram) => _queue.TryDequeue(out datagram);

    public void DropOldest()
    {
        _queue.Dequeue();
        DroppedCount++;
    }
}
