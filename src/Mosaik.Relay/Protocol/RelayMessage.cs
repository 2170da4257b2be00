using System.Buffers;
using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>
/// A relay frame in a pooled buffer. A message has one owner at a time. The owner must either pass the message on or call
/// <see cref="Release"/>.
/// </summary>
internal readonly record struct RelayMessage(byte[] Buffer, int Length)
{
    public Span<byte> Span => Buffer.AsSpan(0, Length);

    public Memory<byte> Memory => Buffer.AsMemory(0, Length);

    /// <summary>Copies a frame into a pooled buffer.</summary>
    public static RelayMessage CopyFrom(ReadOnlySpan<byte> frame)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(frame.Length);
        frame.CopyTo(buffer);
        return new RelayMessage(buffer, frame.Length);
    }

    /// <summary>Creates a client-to-relay datagram frame in a pooled buffer (see <see cref="RelayFrameWriter.WriteDatagrams"/>).</summary>
    public static RelayMessage FromDatagrams(ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(datagrams.Length + RelayFrameWriter.MaxDatagramHeaderLength);
        return new RelayMessage(buffer, RelayFrameWriter.WriteDatagrams(buffer, destination, ecn, segmentSize, datagrams));
    }

    /// <summary>
    /// Rewrites a client's datagram frame in place for forwarding: changes the type, and replaces the destination id with
    /// <paramref name="source"/>.
    /// </summary>
    public RelayMessage RewriteForForwarding(RelayId source)
    {
        // The type is a QUIC variable-length integer, whose top two bits encode its length (RFC 9000 §16).
        var typeLength = 1 << (Buffer[0] >> 6);
        var isBatch = (Buffer[typeLength - 1] & 0x3f) == (int)RelayFrameType.ClientToRelayDatagramBatch;
        if (typeLength > 1)
            Span[typeLength..].CopyTo(Buffer.AsSpan(1));
        Buffer[0] = (byte)(isBatch ? RelayFrameType.RelayToClientDatagramBatch : RelayFrameType.RelayToClientDatagram);
        source.CopyTo(Buffer.AsSpan(1));
        return this with { Length = Length - typeLength + 1 };
    }

    /// <summary>Returns the buffer to the pool.</summary>
    public void Release() => ArrayPool<byte>.Shared.Return(Buffer);
}
