using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Quic.Connection;

/// <summary>A bounded datagram queue. When full, it drops the oldest datagram, which is the least useful.</summary>
internal sealed class DatagramQueue(int capacity)
{
    private readonly Queue<byte[]> _waiting = new();

    public int Count => _waiting.Count;

    public long Dropped { get; private set; }

    /// <summary>Adds a copy.</summary>
    public void Add(ReadOnlySpan<byte> datagram)
    {
        if (_waiting.Count == capacity)
            Drop();
        _waiting.Enqueue(datagram.ToArray());
    }

    public bool TryPeek([NotNullWhen(true)] out byte[]? datagram) => _waiting.TryPeek(out datagram);

    public bool TryTake([NotNullWhen(true)] out byte[]? datagram) => _waiting.TryDequeue(out datagram);

    public void Drop()
    {
        _waiting.Dequeue();
        Dropped++;
    }
}
