using System.Buffers.Binary;

namespace Mosaik.Quic.Wire;

/// <summary>Reads the frames of one decrypted packet (RFC 9000 §19) without allocating.</summary>
/// <remarks>
/// <para>Call <see cref="TryRead"/> until it returns false, then check <see cref="Error"/>: null means that the whole payload was read.
/// Frames before an error are valid, but the connection still closes. The caller checks stream state and limits.</para>
/// <para>PROTOCOL_VIOLATION is reported for an empty payload, a frame type that is not minimally encoded, or a frame not allowed for the
/// packet type or the sender's role. FRAME_ENCODING_ERROR is reported for an unknown type, truncation or an out-of-range field.</para>
/// <para>A private Read method that returns false without calling <see cref="Fail"/> has found a truncated frame.</para>
/// </remarks>
internal ref struct FrameReader
{
    /// <summary>The largest number of streams of one kind (RFC 9000 §4.6).</summary>
    public const ulong MaxStreamCount = 1UL << 60;

    private readonly ReadOnlySpan<byte> _payload;
    private readonly PacketType _packetType;
    private readonly bool _receiverIsServer;
    private readonly FrameExtensions _extensions;
    private int _position;

    // The frame being read. It is a field, because ref safety rules prevent an out parameter.
    // Frame is a union: Field1 to Field3, Data and ExtraData depend on the frame type, and callers read them through named properties.
    private Frame _frame;

    public FrameReader(ReadOnlySpan<byte> payload, PacketType packetType, bool receiverIsServer, FrameExtensions extensions = default)
    {
        _extensions = extensions;
        _payload = payload;
        _packetType = packetType;
        _receiverIsServer = receiverIsServer;
        if (payload.IsEmpty)
            Fail(QuicError.ProtocolViolation, "packet without frames");
    }

    /// <summary>The parse error, or null.</summary>
    public QuicError? Error { get; private set; }

    public string? Reason { get; private set; }

    /// <summary>The wire type of the most recent frame, even if that frame was invalid. Reported in CONNECTION_CLOSE.</summary>
    public ulong LastFrameType { get; private set; }

    /// <summary>Reads the next frame; false at the end and on an error.</summary>
    public bool TryRead(out Frame frame)
    {
        frame = default;
        if (Error is not null || _position >= _payload.Length)
            return false;
        _frame = default;
        if (!TryReadType(out var type))
            return false;
        _frame.Type = type;
        var isComplete = type switch
        {
            FrameType.Padding => ReadPadding(),
            FrameType.Ping or FrameType.HandshakeDone => true,
            FrameType.Ack or FrameType.AckEcn => ReadAck(),
            FrameType.Stream => ReadStream(),
            FrameType.Crypto => ReadCrypto(),
            FrameType.Datagram => ReadDatagram(),
            FrameType.NewConnectionId => ReadNewConnectionId(),
            FrameType.ConnectionClose or FrameType.ApplicationClose => ReadClose(),
            FrameType.NewToken => ReadNewToken(),
            FrameType.PathChallenge or FrameType.PathResponse => ReadPathChallengeOrResponse(),
            >= FrameType.PathAbandon => ReadExtension(), // multipath, NAT traversal and address discovery frames
            _ => ReadVarIntFields(),
        };
        if (!isComplete && Error is null)
            Fail(QuicError.FrameEncodingError, "truncated frame");
        if (isComplete)
            frame = _frame;
        return isComplete;
    }

    private bool TryReadType(out FrameType type)
    {
        type = default;
        var start = _position;
        if (!VarInt.TryRead(_payload, ref _position, out var value))
            return Fail(QuicError.FrameEncodingError, "truncated frame type");
        LastFrameType = value;
        if (!FrameTypes.IsKnown(value)) // the known types are the standard ones, which all fit into one byte
            return TryReadExtensionType(_position - start, out type);
        if (_position - start != 1)
            return Fail(QuicError.ProtocolViolation, "frame type not in its shortest form");
        type = value switch
        {
            >= (ulong)FrameType.Stream and < (ulong)FrameType.MaxData => FrameType.Stream, // the low three bits are flags
            >= (ulong)FrameType.Datagram => FrameType.Datagram, // the lowest bit is a flag
            _ => (FrameType)value,
        };
        if (!FrameTypes.IsAllowed(type, _packetType))
            return Fail(QuicError.ProtocolViolation, "frame not allowed in this packet");
        if (_receiverIsServer && FrameTypes.IsServerOnly(type))
            return Fail(QuicError.ProtocolViolation, "frame only servers may send");
        return true;
    }

    private bool TryReadExtensionType(int length, out FrameType type)
    {
        (type, var extension) = ExtensionFrames.MapWireType(LastFrameType);
        if ((extension & _extensions) == FrameExtensions.None)
            return Fail(QuicError.FrameEncodingError, "unknown frame type");
        if (length != VarInt.GetLength(LastFrameType))
            return Fail(QuicError.ProtocolViolation, "frame type not in its shortest form");
        if (_packetType != PacketType.OneRtt)
            return Fail(QuicError.ProtocolViolation, "frame not allowed in this packet");
        var isClientOnly = type == FrameType.ReachOut; // asks the server to probe a client address, for NAT traversal
        if (_receiverIsServer ? FrameTypes.IsServerOnly(type) : isClientOnly)
            return Fail(QuicError.ProtocolViolation, "frame of the other role");
        if (extension != FrameExtensions.Multipath)
            return true;
        if (!TryReadVarInt(out var pathId)) // every multipath frame starts with a path id
            return Fail(QuicError.FrameEncodingError, "truncated frame");
        _frame.PathId = (uint)pathId;
        return pathId <= uint.MaxValue || Fail(QuicError.ProtocolViolation, "path id beyond 2^32 - 1");
    }

    private bool ReadExtension()
    {
        if (_frame.Type is FrameType.MaxPathId or FrameType.PathsBlocked)
            return true; // the only field is the path id, which has already been read
        if (!TryReadVarInt(out var number))
            return false;
        _frame.Field1 = _frame.Field2 = number; // read as SequenceNumber or ErrorCode, depending on the type
        if (_frame.Type is not (FrameType.AddAddress or FrameType.ReachOut or FrameType.ObservedAddress))
            return true;
        var addressLength = (LastFrameType & 1) == 0 ? 4ul : 16ul; // even wire types carry IPv4, odd ones IPv6
        return TryReadData(addressLength + sizeof(ushort)); // a port follows the address
    }

    private bool ReadPadding()
    {
        var nonZeroIndex = _payload[_position..].IndexOfAnyExcept((byte)0);
        var count = nonZeroIndex < 0 ? _payload.Length - _position : nonZeroIndex;
        _position += count;
        _frame.CountOrOffset = count + 1; // the type byte is padding too
        return true;
    }

    private bool ReadAck()
    {
        if (!TryReadVarInt(out var largest) || !TryReadVarInt(out var delay) || !TryReadVarInt(out var count) || !TryReadVarInt(out var first))
            return false;
        if (first > largest)
            return Fail(QuicError.FrameEncodingError, "ACK range below zero");
        var start = _position;
        // Each range takes at least two bytes, so an impossible count is rejected before looping.
        if (count > (ulong)(_payload.Length - _position) / 2)
            return false;
        var smallest = largest - first;
        for (ulong i = 0; i < count; i++)
        {
            if (!TryReadVarInt(out var gap) || !TryReadVarInt(out var length))
                return false;
            if (smallest < gap + 2 || smallest - gap - 2 < length) // the next range ends at smallest - gap - 2 (RFC 9000 §19.3.1)
                return Fail(QuicError.FrameEncodingError, "ACK range below zero");
            smallest = smallest - gap - 2 - length;
        }
        _frame.Field1 = largest;
        _frame.Field2 = delay;
        _frame.Field3 = first;
        _frame.CountOrOffset = (int)count + 1; // the count on the wire excludes the first range
        _frame.ExtraData = _payload[start.._position]; // the other ranges, still encoded
        if (_frame.Type != FrameType.AckEcn)
            return true;
        start = _position;
        if (!TryReadVarInt(out _) || !TryReadVarInt(out _) || !TryReadVarInt(out _)) // the three ECN counts, which Data keeps encoded
            return false;
        _frame.Data = _payload[start.._position];
        return true;
    }

    private bool ReadStream()
    {
        const byte FinBit = 0x01, LengthBit = 0x02, OffsetBit = 0x04;
        var flags = (byte)LastFrameType;
        if (!TryReadVarInt(out var id))
            return false;
        ulong offset = 0;
        if ((flags & OffsetBit) != 0 && !TryReadVarInt(out offset))
            return false;
        var length = (ulong)(_payload.Length - _position);
        if ((flags & LengthBit) != 0 && !TryReadVarInt(out length))
            return false;
        _frame.Field1 = id;
        _frame.Field2 = offset;
        _frame.Fin = (flags & FinBit) != 0;
        if (!TryReadData(length))
            return false;
        return offset + length <= VarInt.MaxValue || Fail(QuicError.FrameEncodingError, "stream data beyond 2^62 - 1");
    }

    private bool ReadCrypto()
    {
        if (!TryReadVarInt(out var offset) || !TryReadVarInt(out var length))
            return false;
        _frame.Field2 = offset;
        if (!TryReadData(length))
            return false;
        return offset + length <= VarInt.MaxValue || Fail(QuicError.FrameEncodingError, "CRYPTO data beyond 2^62 - 1");
    }

    private bool ReadDatagram()
    {
        const ulong LengthBit = 0x01;
        var length = (ulong)(_payload.Length - _position);
        if ((LastFrameType & LengthBit) != 0 && !TryReadVarInt(out length))
            return false;
        return TryReadData(length);
    }

    private bool ReadNewToken()
    {
        if (!TryReadVarInt(out var length))
            return false;
        if (length == 0)
            return Fail(QuicError.FrameEncodingError, "empty token");
        return TryReadData(length);
    }

    private bool ReadNewConnectionId()
    {
        const int TokenLength = 16; // the stateless reset token
        if (!TryReadVarInt(out var sequence) || !TryReadVarInt(out var retirePriorTo) || _position >= _payload.Length)
            return false;
        int length = _payload[_position++];
        if (length is 0 or > ConnectionId.MaxLength)
            return Fail(QuicError.FrameEncodingError, "connection id length");
        if (retirePriorTo > sequence)
            return Fail(QuicError.FrameEncodingError, "Retire Prior To above the sequence number");
        if (_payload.Length - _position < length + TokenLength)
            return false;
        _frame.Field1 = sequence;
        _frame.Field2 = retirePriorTo;
        _frame.Data = _payload.Slice(_position, length);
        _frame.ExtraData = _payload.Slice(_position + length, TokenLength);
        _position += length + TokenLength;
        return true;
    }

    private bool ReadPathChallengeOrResponse()
    {
        if (_payload.Length - _position < 8)
            return false;
        _frame.Field1 = BinaryPrimitives.ReadUInt64BigEndian(_payload[_position..]);
        _position += 8;
        return true;
    }

    private bool ReadClose() =>
        TryReadVarInt(out _frame.Field2) // the error code
        && (_frame.Type != FrameType.ConnectionClose || TryReadVarInt(out _frame.Field3)) // the type of the frame that caused the error
        && TryReadVarInt(out var length)
        && TryReadData(length);

    /// <summary>Reads a frame of varints. Field1 is the stream id or sequence number, Field2 the limit or error code, Field3 the final size.</summary>
    private bool ReadVarIntFields() => _frame.Type switch
    {
        FrameType.ResetStream => TryReadVarInt(out _frame.Field1) && TryReadVarInt(out _frame.Field2) && TryReadVarInt(out _frame.Field3),
        FrameType.StopSending or FrameType.MaxStreamData or FrameType.StreamDataBlocked =>
            TryReadVarInt(out _frame.Field1) && TryReadVarInt(out _frame.Field2),
        FrameType.MaxStreamsBidirectional or FrameType.MaxStreamsUnidirectional
            or FrameType.StreamsBlockedBidirectional or FrameType.StreamsBlockedUnidirectional =>
            TryReadVarInt(out _frame.Field2) && (_frame.Limit <= MaxStreamCount || Fail(QuicError.FrameEncodingError, "more than 2^60 streams")),
        FrameType.RetireConnectionId => TryReadVarInt(out _frame.Field1),
        _ => TryReadVarInt(out _frame.Field2),   // MAX_DATA, DATA_BLOCKED
    };

    private bool TryReadVarInt(out ulong value) => VarInt.TryRead(_payload, ref _position, out value);

    private bool TryReadData(ulong length)
    {
        if (length > (ulong)(_payload.Length - _position))
            return false;
        _frame.CountOrOffset = _position;
        _frame.Data = _payload.Slice(_position, (int)length);
        _position += (int)length;
        return true;
    }

    private bool Fail(QuicError error, string reason)
    {
        Error = error;
        Reason = reason;
        return false;
    }
}
