using System.Diagnostics.CodeAnalysis;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>Sends and receives unreliable datagrams (RFC 9221). Created only if datagrams are enabled.</summary>
internal sealed class DatagramExchange(int queueLength, ConnectionHandshake handshake, ConnectionPath path)
{
    /// <summary>The maximum 1-RTT header size without the connection id: flags and packet number.</summary>
    private const int ShortHeaderOverhead = 1 + 4;

    private readonly Queue<byte[]> _outgoing = new();
    private readonly Queue<byte[]> _incoming = new();

    /// <summary>The active path.</summary>
    public ConnectionPath Path { get; set; } = path;

    /// <summary>The size of the largest datagram that can be sent now; 0 if the peer does not support datagrams.</summary>
    public int MaxLength
    {
        get
        {
            var peerLimit = handshake.PeerParameters?.MaxDatagramFrameSize ?? 0;
            var capacity = Path.Addresses.Current.MaxDatagramSize - ShortHeaderOverhead - Path.Ids.Remote.Current.Length - PacketProtection.TagLength;
            var maxFrameLength = (int)Math.Min(peerLimit, (ulong)capacity);
            return Math.Max(0, maxFrameLength - FrameWriter.GetDatagramHeaderLength(maxFrameLength));
        }
    }

    /// <summary>Datagrams dropped locally, in either direction, because a queue was full or the path MTU decreased.</summary>
    public long DroppedCount { get; private set; }

    public bool HasPendingFrames => _outgoing.Count > 0;

    /// <summary>Queues a datagram. Returns false if it exceeds <see cref="MaxLength"/>.</summary>
    public bool TrySend(ReadOnlySpan<byte> datagram)
    {
        var maxLength = MaxLength;
        if (maxLength == 0 || datagram.Length > maxLength)
            return false;
        Enqueue(_outgoing, datagram);
        return true;
    }

    public void OnReceived(ReadOnlySpan<byte> datagram) => Enqueue(_incoming, datagram);

    public bool TryRead([NotNullWhen(true)] out byte[]? datagram) => _incoming.TryDequeue(out datagram);

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        while (_outgoing.TryPeek(out var datagram))
        {
            if (datagram.Length > MaxLength)
            {
                _outgoing.Dequeue();
                DroppedCount++;
                continue;
            }
            if (!writer.TryWriteDatagram(datagram))
                return;     // retry in the next packet
            _outgoing.Dequeue();
            frames.Add(new SentFrame(SentFrameKind.Datagram));
        }
    }

    /// <summary>Adds a copy of the datagram. A full queue drops its oldest datagram, because newer data is more useful.</summary>
    private void Enqueue(Queue<byte[]> queue, ReadOnlySpan<byte> datagram)
    {
        if (queue.Count == queueLength && queue.TryDequeue(out _))
            DroppedCount++;
        queue.Enqueue(datagram.ToArray());
    }
}
