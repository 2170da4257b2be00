using System.Diagnostics.CodeAnalysis;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>Data that is sent once and arrives or does not (RFC 9221). Exists only where it is wanted.</summary>
internal sealed class DatagramExchange(int queueLength, ConnectionHandshake handshake, NumberedPath path)
{
    /// <summary>Largest header of a 1-RTT packet but for the connection id: flags and packet number.</summary>
    private const int ShortHeaderRest = 1 + 4;

    private readonly DatagramQueue _outgoing = new(queueLength);
    private readonly DatagramQueue _incoming = new(queueLength);

    /// <summary>The path that carries the data.</summary>
    public NumberedPath Path { get; set; } = path;

    /// <summary>Bytes of the largest datagram that can be sent now; 0 if the peer takes none.</summary>
    public int MaxLength
    {
        get
        {
            var accepted = handshake.PeerParameters?.MaxDatagramFrameSize ?? 0;
            var room = Path.Addresses.Current.MaxDatagramSize - ShortHeaderRest - Path.Ids.Remote.Current.Length - PacketProtection.TagLength;
            var frame = (int)Math.Min(accepted, (ulong)room);
            return Math.Max(0, frame - FrameWriter.DatagramHeaderLength(frame));
        }
    }

    /// <summary>Datagrams of both directions that were given up here, because too many waited or the path became too narrow.</summary>
    public long Dropped => _outgoing.Dropped + _incoming.Dropped;

    /// <summary>Whether any wait to be written.</summary>
    public bool HasPendingFrames => _outgoing.Count > 0;

    /// <summary>Queues a datagram; false if it is too long for now.</summary>
    public bool TrySend(ReadOnlySpan<byte> datagram)
    {
        if (MaxLength is var most && (most == 0 || datagram.Length > most))
            return false;
        _outgoing.Add(datagram);
        return true;
    }

    /// <summary>DATAGRAM.</summary>
    public void OnReceived(ReadOnlySpan<byte> datagram) => _incoming.Add(datagram);

    /// <summary>Takes the oldest datagram received.</summary>
    public bool TryRead([NotNullWhen(true)] out byte[]? datagram) => _incoming.TryTake(out datagram);

    /// <summary>Writes what fits.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        while (_outgoing.TryPeek(out var datagram))
        {
            if (datagram.Length > MaxLength)
            {
                _outgoing.Drop();
                continue;
            }
            if (!writer.TryWriteDatagram(datagram))
                return;     // the next packet has more room
            _outgoing.TryTake(out _);
            frames.Add(new SentFrame(SentFrameKind.Datagram));
        }
    }
}
