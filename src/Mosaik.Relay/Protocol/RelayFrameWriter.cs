using System.Buffers.Binary;
using System.Text;
using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>Writes frames (docs/protocol/relay.md#frames).</summary>
internal static class RelayFrameWriter
{
    /// <summary>Bytes that stand before datagrams, at most.</summary>
    public const int DatagramsOverhead = 1 + RelayFrame.IdLength + 1 + sizeof(ushort);

    // A reason is for people, and one byte says how long it is.
    private const int MaxReasonLength = 127;

    /// <summary>Asks a client for a signature.</summary>
    public static byte[] Challenge(ReadOnlySpan<byte> challenge) => [(byte)RelayFrameType.ServerChallenge, .. challenge];

    /// <summary>Who the client is.</summary>
    public static byte[] Auth(ReadOnlySpan<byte> publicKey, ReadOnlySpan<byte> signature) =>
        [(byte)RelayFrameType.ClientAuth, .. publicKey, RelayAuthentication.SignatureLength, .. signature];

    /// <summary>The client may send datagrams.</summary>
    public static byte[] ConfirmsAuth() => [(byte)RelayFrameType.ServerConfirmsAuth];

    /// <summary>The client may not.</summary>
    public static byte[] DeniesAuth(string reason)
    {
        var text = Encoding.UTF8.GetBytes(reason);
        if (text.Length > MaxReasonLength)
            throw new ArgumentException($"The reason must be at most {MaxReasonLength} bytes long.", nameof(reason));
        return [(byte)RelayFrameType.ServerDeniesAuth, (byte)text.Length, .. text];
    }

    /// <summary>A node has left.</summary>
    public static byte[] Gone(ReadOnlySpan<byte> id) => [(byte)RelayFrameType.EndpointGone, .. id];

    /// <summary>Asks whether the other side is there.</summary>
    public static byte[] Ping(ReadOnlySpan<byte> data) => [(byte)RelayFrameType.Ping, .. data[..RelayFrame.PingLength]];

    /// <summary>Answers a ping.</summary>
    public static byte[] Pong(ReadOnlySpan<byte> data) => [(byte)RelayFrameType.Pong, .. data[..RelayFrame.PingLength]];

    /// <summary>Tells something about the connection.</summary>
    public static byte[] Health(string text) => [(byte)RelayFrameType.Health, .. Encoding.UTF8.GetBytes(text)];

    /// <summary>Tells the same as a number.</summary>
    public static byte[] Status(RelayStatus status) => [(byte)RelayFrameType.Status, (byte)status];

    /// <summary>The relay is about to restart.</summary>
    public static byte[] Restarting(TimeSpan reconnectIn, TimeSpan tryFor)
    {
        var frame = new byte[1 + (2 * sizeof(uint))];
        frame[0] = (byte)RelayFrameType.Restarting;
        BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(1), (uint)reconnectIn.TotalMilliseconds);
        BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(1 + sizeof(uint)), (uint)tryFor.TotalMilliseconds);
        return frame;
    }

    /// <summary>Writes datagrams from a client to its relay.</summary>
    /// <param name="to">Has room for <see cref="DatagramsOverhead"/> bytes more than the datagrams have.</param>
    /// <param name="destination">The node that they are for.</param>
    /// <param name="ecn">Their ECN bits.</param>
    /// <param name="segmentSize">The length of each but the last; 0, or no less than all have, if there is only one.</param>
    /// <param name="datagrams">The datagrams; at most <see cref="RelayFrame.MaxDatagrams"/> bytes, and not empty.</param>
    /// <returns>The length of the frame.</returns>
    public static int Datagrams(Span<byte> to, ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
    {
        var isBatch = segmentSize > 0 && segmentSize < datagrams.Length;
        to[0] = (byte)(isBatch ? RelayFrameType.ClientToRelayDatagramBatch : RelayFrameType.ClientToRelayDatagram);
        destination.CopyTo(to[1..]);
        var at = 1 + RelayFrame.IdLength;
        to[at++] = (byte)ecn;
        if (isBatch)
        {
            BinaryPrimitives.WriteUInt16BigEndian(to[at..], (ushort)segmentSize);
            at += sizeof(ushort);
        }

        datagrams.CopyTo(to[at..]);
        return at + datagrams.Length;
    }
}
