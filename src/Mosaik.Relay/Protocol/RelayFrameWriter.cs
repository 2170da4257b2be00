using System.Buffers.Binary;
using System.Text;
using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>Writes frames (docs/protocol/relay.md#frames).</summary>
internal static class RelayFrameWriter
{
    /// <summary>The maximum header size of a datagram frame, in bytes.</summary>
    public const int MaxDatagramHeaderLength = 1 + RelayFrame.IdLength + 1 + sizeof(ushort);

    // The largest length that fits in a one-byte prefix, which is enough for a human-readable reason.
    private const int MaxReasonLength = 127;

    public static byte[] EncodeChallenge(ReadOnlySpan<byte> challenge) => [(byte)RelayFrameType.ServerChallenge, .. challenge];

    public static byte[] EncodeClientAuth(ReadOnlySpan<byte> publicKey, ReadOnlySpan<byte> signature) =>
        [(byte)RelayFrameType.ClientAuth, .. publicKey, RelayAuthentication.SignatureLength, .. signature];

    public static byte[] EncodeAuthConfirmation() => [(byte)RelayFrameType.ServerConfirmsAuth];

    public static byte[] EncodeAuthDenial(string reason)
    {
        var text = Encoding.UTF8.GetBytes(reason);
        if (text.Length > MaxReasonLength)
            throw new ArgumentException($"The reason must be at most {MaxReasonLength} bytes long.", nameof(reason));
        return [(byte)RelayFrameType.ServerDeniesAuth, (byte)text.Length, .. text];
    }

    public static byte[] EncodeEndpointGone(ReadOnlySpan<byte> id) => [(byte)RelayFrameType.EndpointGone, .. id];

    public static byte[] EncodePing(ReadOnlySpan<byte> data) => [(byte)RelayFrameType.Ping, .. data[..RelayFrame.PingLength]];

    public static byte[] EncodePong(ReadOnlySpan<byte> data) => [(byte)RelayFrameType.Pong, .. data[..RelayFrame.PingLength]];

    /// <summary>Encodes the connection's status for protocol version 1.</summary>
    public static byte[] EncodeHealth(string text) => [(byte)RelayFrameType.Health, .. Encoding.UTF8.GetBytes(text)];

    /// <summary>Encodes the connection's status for protocol version 2.</summary>
    public static byte[] EncodeStatus(RelayStatus status) => [(byte)RelayFrameType.Status, (byte)status];

    public static byte[] EncodeRestarting(TimeSpan reconnectDelay, TimeSpan retryDuration)
    {
        var frame = new byte[1 + (2 * sizeof(uint))];
        frame[0] = (byte)RelayFrameType.Restarting;
        BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(1), (uint)reconnectDelay.TotalMilliseconds);
        BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(1 + sizeof(uint)), (uint)retryDuration.TotalMilliseconds);
        return frame;
    }

    /// <summary>Writes datagrams from a client to its relay.</summary>
    /// <param name="buffer">The output buffer, at least <see cref="MaxDatagramHeaderLength"/> bytes longer than the datagrams.</param>
    /// <param name="destination">The id of the destination node.</param>
    /// <param name="ecn">The ECN bits of the datagrams.</param>
    /// <param name="segmentSize">
    /// The length of every datagram except the last. Zero, or a value of at least the total length, means a single datagram.
    /// </param>
    /// <param name="datagrams">The datagrams; at most <see cref="RelayFrame.MaxDatagramBytes"/> bytes, and not empty.</param>
    /// <returns>The length of the frame.</returns>
    public static int WriteDatagrams(Span<byte> buffer, ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
    {
        var isBatch = segmentSize > 0 && segmentSize < datagrams.Length;
        buffer[0] = (byte)(isBatch ? RelayFrameType.ClientToRelayDatagramBatch : RelayFrameType.ClientToRelayDatagram);
        destination.CopyTo(buffer[1..]);
        var offset = 1 + RelayFrame.IdLength;
        buffer[offset++] = (byte)ecn;
        if (isBatch)
        {
            BinaryPrimitives.WriteUInt16BigEndian(buffer[offset..], (ushort)segmentSize);
            offset += sizeof(ushort);
        }

        datagrams.CopyTo(buffer[offset..]);
        return offset + datagrams.Length;
    }
}
