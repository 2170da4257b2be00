using System.Buffers.Binary;
using System.Net;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Wire;

/// <summary>ECN counts of an ACK frame of type 0x03 (RFC 9000 §19.3.2).</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EcnCounts(ulong Ect0, ulong Ect1, ulong CongestionExperienced);

/// <summary>
/// A parsed frame, stored as a compact union. The properties share storage, so each property is valid only for the frame types named in its
/// comment. Spans point into the packet's payload.
/// </summary>
internal ref struct Frame
{
    internal ulong Field1;
    internal ulong Field2;
    internal ulong Field3;
    internal ReadOnlySpan<byte> ExtraData;

    /// <summary>The frame type. All STREAM variants map to <see cref="FrameType.Stream"/>.</summary>
    public FrameType Type { get; internal set; }

    /// <summary>STREAM: the data reaches the end of the stream.</summary>
    public bool Fin { get; internal set; }

    /// <summary>Multipath frames: the path id. 0 for other frames, which refer to the first path.</summary>
    public uint PathId { get; internal set; }

    /// <summary>The shared storage of <see cref="PaddingLength"/>, <see cref="AckRangeCount"/> and <see cref="DataOffset"/>.</summary>
    internal int CountOrOffset { get; set; }

    /// <summary>CRYPTO, STREAM, DATAGRAM: the data; NEW_TOKEN: the token; CONNECTION_CLOSE: the reason phrase.</summary>
    public ReadOnlySpan<byte> Data { get; internal set; }

    /// <summary>CRYPTO, STREAM, NEW_TOKEN, CONNECTION_CLOSE: where <see cref="Data"/> is in the payload.</summary>
    public readonly int DataOffset => CountOrOffset;

    /// <summary>RESET_STREAM, STOP_SENDING, STREAM, MAX_STREAM_DATA, STREAM_DATA_BLOCKED: the stream.</summary>
    public readonly ulong StreamId => Field1;

    /// <summary>CRYPTO, STREAM: the stream offset of the data.</summary>
    public readonly ulong Offset => Field2;

    /// <summary>MAX_DATA, MAX_STREAM_DATA, MAX_STREAMS and the *_BLOCKED frames: the limit.</summary>
    public readonly ulong Limit => Field2;

    /// <summary>RESET_STREAM, STOP_SENDING, CONNECTION_CLOSE, PATH_ABANDON: the code.</summary>
    public readonly ulong ErrorCode => Field2;

    /// <summary>RESET_STREAM: the length of the stream.</summary>
    public readonly ulong FinalSize => Field3;

    /// <summary>Transport CONNECTION_CLOSE: the type of the frame that caused the error, or 0 if unknown.</summary>
    public readonly ulong TriggeringFrameType => Field3;

    /// <summary>
    /// NEW_CONNECTION_ID, RETIRE_CONNECTION_ID, PATH_STATUS, ADD_ADDRESS, REMOVE_ADDRESS, OBSERVED_ADDRESS: the sequence number. REACH_OUT:
    /// the number of the hole-punching round.
    /// </summary>
    public readonly ulong SequenceNumber => Field1;

    /// <summary>ADD_ADDRESS, REACH_OUT, OBSERVED_ADDRESS: the address. Each access allocates a new object.</summary>
    public readonly IPEndPoint Address
    {
        get
        {
            var address = new IPAddress(Data[..^2]);
            return new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, BinaryPrimitives.ReadUInt16BigEndian(Data[^2..]));
        }
    }

    /// <summary>NEW_CONNECTION_ID: ids with a lower sequence number are to be retired.</summary>
    public readonly ulong RetirePriorTo => Field2;

    /// <summary>NEW_CONNECTION_ID: the id, 1 to 20 bytes.</summary>
    public readonly ConnectionId ConnectionId => new(Data);

    /// <summary>NEW_CONNECTION_ID: the 16-byte reset token of the id.</summary>
    public readonly ReadOnlySpan<byte> StatelessResetToken => ExtraData;

    /// <summary>PATH_CHALLENGE, PATH_RESPONSE: the eight bytes, big-endian.</summary>
    public readonly ulong PathData => Field1;

    /// <summary>PADDING: how many consecutive bytes.</summary>
    public readonly int PaddingLength => CountOrOffset;

    /// <summary>ACK: the largest packet number acknowledged.</summary>
    public readonly ulong LargestAcknowledged => Field1;

    /// <summary>ACK: the delay field as sent, to be scaled with the sender's ack_delay_exponent.</summary>
    public readonly ulong AckDelay => Field2;

    /// <summary>ACK: the number of ranges, at least 1.</summary>
    public readonly int AckRangeCount => CountOrOffset;

    /// <summary>ACK: the ranges, newest first.</summary>
    public readonly AckRangeEnumerator AckRanges => new(largest: Field1, firstLength: Field3, ranges: ExtraData);

    /// <summary>ACK of type 0x03: the ECN counts.</summary>
    public readonly EcnCounts EcnCounts
    {
        get
        {
            var position = 0;
            VarInt.TryRead(Data, ref position, out var ect0);
            VarInt.TryRead(Data, ref position, out var ect1);
            VarInt.TryRead(Data, ref position, out var ceCount);
            return new EcnCounts(ect0, ect1, ceCount);
        }
    }
}
