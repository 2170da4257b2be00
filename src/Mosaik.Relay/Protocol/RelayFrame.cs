using System.Buffers.Binary;
using System.Text;
using Mosaik.Quic;
using Mosaik.Quic.Wire;

namespace Mosaik.Relay.Protocol;

/// <summary>A parsed frame (docs/protocol/relay.md#frames). Its spans point into the binary WebSocket message that carried it.</summary>
internal readonly ref struct RelayFrame
{
    /// <summary>The size in bytes of a node id, which is an Ed25519 public key.</summary>
    public const int IdLength = 32;

    public const int ChallengeLength = 16;

    /// <summary>The size of the payload that a pong echoes.</summary>
    public const int PingLength = 8;

    /// <summary>The maximum number of bytes after the frame type.</summary>
    public const int MaxPayloadLength = 64 * 1024;

    /// <summary>The maximum total size of the datagrams in one frame.</summary>
    public const int MaxDatagramBytes = MaxPayloadLength - IdLength - EcnLength - SegmentSizeLength;

    /// <summary>
    /// The maximum frame size. The type is a QUIC variable-length integer (RFC 9000 §16) of up to 8 bytes, though all known types fit in
    /// one.
    /// </summary>
    public const int MaxLength = 8 + MaxPayloadLength;

    private const int EcnLength = 1, SegmentSizeLength = 2;

    // Text is only logged, so it is truncated to this many bytes.
    private const int MaxTextLength = 256;

    public RelayFrameType Type { get; private init; }

    /// <summary>
    /// A node id, whose meaning depends on the frame type: the destination or source of datagrams, the authenticating client, or the node
    /// that disconnected. Empty in other frames. Do not trust the id, because only the QUIC handshake authenticates a peer.
    /// </summary>
    public ReadOnlySpan<byte> Id { get; private init; }

    public Ecn Ecn { get; private init; }

    /// <summary>The length of every datagram except the last; 0 for a single datagram.</summary>
    public int SegmentSize { get; private init; }

    /// <summary>The rest of the frame, such as datagrams, a challenge, a signature or text.</summary>
    public ReadOnlySpan<byte> Payload { get; private init; }

    /// <summary>The payload as a string that is safe to log: one line, possibly truncated, without control characters.</summary>
    public string Text => UntrustedText.SanitizeLine(Encoding.UTF8.GetString(Payload[..Math.Min(Payload.Length, MaxTextLength)]));

    /// <summary>In a <see cref="RelayFrameType.Restarting"/> frame, the delay before reconnecting.</summary>
    public TimeSpan ReconnectDelay => TimeSpan.FromMilliseconds(BinaryPrimitives.ReadUInt32BigEndian(Payload));

    /// <summary>In a <see cref="RelayFrameType.Restarting"/> frame, how long the relay may be unavailable.</summary>
    public TimeSpan RetryDuration => TimeSpan.FromMilliseconds(BinaryPrimitives.ReadUInt32BigEndian(Payload[sizeof(uint)..]));

    /// <summary>Parses a message.</summary>
    /// <returns>False if the message is too long, or too short for its type. An unknown type is not an error.</returns>
    public static bool TryRead(ReadOnlySpan<byte> message, out RelayFrame frame)
    {
        frame = default;
        if (!VarInt.TryRead(message, out var typeNumber, out var typeLength) || message.Length - typeLength > MaxPayloadLength)
            return false;
        var payload = message[typeLength..];
        const ulong HighestKnownType = (ulong)RelayFrameType.Status;
        var type = typeNumber <= HighestKnownType ? (RelayFrameType)typeNumber : RelayFrameType.Unknown;
        return type switch
        {
            RelayFrameType.ServerChallenge => TryReadPayload(type, payload, ChallengeLength, out frame),
            RelayFrameType.ClientAuth => TryReadAuth(payload, out frame),
            RelayFrameType.ServerDeniesAuth => TryReadReason(payload, out frame),
            RelayFrameType.ClientToRelayDatagram or RelayFrameType.RelayToClientDatagram =>
                TryReadDatagrams(type, payload, segmentSizeLength: 0, out frame),
            RelayFrameType.ClientToRelayDatagramBatch or RelayFrameType.RelayToClientDatagramBatch =>
                TryReadDatagrams(type, payload, SegmentSizeLength, out frame),
            RelayFrameType.EndpointGone => TryReadEndpointGone(payload, out frame),
            RelayFrameType.Ping or RelayFrameType.Pong => TryReadPayload(type, payload, PingLength, out frame),
            RelayFrameType.Restarting => TryReadPayload(type, payload, 2 * sizeof(uint), out frame),
            RelayFrameType.Status => TryReadPayload(type, payload, minLength: 1, out frame),
            _ => TryReadPayload(type, payload, minLength: 0, out frame),
        };
    }

    private static bool TryReadPayload(RelayFrameType type, ReadOnlySpan<byte> payload, int minLength, out RelayFrame frame)
    {
        frame = payload.Length < minLength ? default : new RelayFrame { Type = type, Payload = payload };
        return payload.Length >= minLength;
    }

    private static bool TryReadAuth(ReadOnlySpan<byte> payload, out RelayFrame frame)
    {
        frame = default;
        const int SignatureOffset = IdLength + 1; // after the id and the signature's length byte
        if (payload.Length < SignatureOffset + RelayAuthentication.SignatureLength || payload[IdLength] != RelayAuthentication.SignatureLength)
            return false;
        var signature = payload.Slice(SignatureOffset, RelayAuthentication.SignatureLength);
        frame = new RelayFrame { Type = RelayFrameType.ClientAuth, Id = payload[..IdLength], Payload = signature };
        return true;
    }

    /// <summary>Parses a rejection reason: a string with a LEB128 length prefix.</summary>
    private static bool TryReadReason(ReadOnlySpan<byte> payload, out RelayFrame frame)
    {
        frame = default;
        var length = 0;
        for (var i = 0; i < Math.Min(payload.Length, 3); i++) // three bytes cover the maximum frame size
        {
            length |= (payload[i] & 0x7f) << (7 * i);
            if (payload[i] >= 0x80)
                continue;
            if (length > payload.Length - i - 1)
                return false;
            frame = new RelayFrame { Type = RelayFrameType.ServerDeniesAuth, Payload = payload.Slice(i + 1, length) };
            return true;
        }

        return false;
    }

    private static bool TryReadDatagrams(RelayFrameType type, ReadOnlySpan<byte> payload, int segmentSizeLength, out RelayFrame frame)
    {
        frame = default;
        var start = IdLength + EcnLength + segmentSizeLength;
        if (payload.Length <= start)
            return false;
        var segmentSize = segmentSizeLength == 0 ? 0 : BinaryPrimitives.ReadUInt16BigEndian(payload[(IdLength + EcnLength)..]);
        if (segmentSizeLength > 0 && segmentSize == 0)
            return false;
        frame = new RelayFrame { Type = type, Id = payload[..IdLength], Ecn = (Ecn)(payload[IdLength] & 3), SegmentSize = segmentSize, Payload = payload[start..] };
        return true;
    }

    private static bool TryReadEndpointGone(ReadOnlySpan<byte> payload, out RelayFrame frame)
    {
        frame = payload.Length < IdLength ? default : new RelayFrame { Type = RelayFrameType.EndpointGone, Id = payload[..IdLength] };
        return payload.Length >= IdLength;
    }
}
