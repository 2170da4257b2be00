using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Quic.Wire;

/// <summary>
/// Writes frames (RFC 9000 §19) into a packet's payload without allocating. Each method writes a complete frame and returns true, or writes
/// nothing and returns false if the frame does not fit. Integers use their shortest encoding.
/// </summary>
internal ref struct FrameWriter
{
    private readonly Span<byte> _destination;
    private int _position;

    public FrameWriter(Span<byte> destination) => _destination = destination;

    public readonly int Written => _position;

    public readonly int Remaining => _destination.Length - _position;

    public readonly ReadOnlySpan<byte> WrittenSpan => _destination[.._position];

    public static int StreamHeaderLength(ulong streamId, ulong offset, int length, bool withLength) =>
        1 + VarInt.Length(streamId) + (offset == 0 ? 0 : VarInt.Length(offset))
        + (withLength ? VarInt.Length((ulong)length) : 0);

    public static int CryptoHeaderLength(ulong offset, int length) =>
        1 + VarInt.Length(offset) + VarInt.Length((ulong)length);

    /// <summary>
    /// Returns the largest data length, up to <paramref name="wanted"/>, for which a frame fits in <paramref name="available"/> bytes. The
    /// frame consists of <paramref name="fixedLength"/> header bytes, a varint length field and the data. Returns −1 if not even an empty
    /// frame fits.
    /// </summary>
    public static int MaxDataLength(int available, int fixedLength, int wanted)
    {
        var left = available - fixedLength;
        if (left < 1)
            return -1;
        // Try length fields of 1, 2 and 4 bytes. A longer field leaves less space for data but can encode a larger length.
        var best = Math.Min(left - 1, 63);
        if (left >= 2)
            best = Math.Max(best, Math.Min(left - 2, VarInt.MaxTwoByteValue));
        if (left >= 4)
            best = Math.Max(best, left - 4);
        return Math.Min(best, wanted);
    }

    /// <summary>Fills <paramref name="length"/> bytes with PADDING.</summary>
    public bool TryWritePadding(int length)
    {
        if (Remaining < length)
            return false;
        _destination.Slice(_position, length).Clear();
        _position += length;
        return true;
    }

    public bool TryWritePing() => TryWriteType(FrameType.Ping);

    public bool TryWriteHandshakeDone() => TryWriteType(FrameType.HandshakeDone);

    /// <summary>Writes an ACK with any ECN counts and as many ranges as fit, newest first. Fails if the first range does not fit.</summary>
    /// <param name="newestFirst">Disjoint ranges, descending, never adjacent.</param>
    /// <param name="ackDelay">The delay, already scaled by our ack_delay_exponent.</param>
    /// <param name="ecn">The ECN counts of received packets.</param>
    /// <param name="path">The path id of the acknowledged packets. A nonzero id selects PATH_ACK.</param>
    /// <param name="reserved">The number of bytes to keep free for later frames, by omitting older ranges if necessary.</param>
    public bool TryWriteAck(
        scoped ReadOnlySpan<PacketNumberRange> newestFirst, ulong ackDelay, in EcnCounts ecn = default, uint path = 0, int reserved = 0)
    {
        var hasCounts = ecn != default;
        var first = newestFirst[0];
        var length = (path == 0 ? 1 : 1 + VarInt.Length(path)) + VarInt.Length(first.Largest) + VarInt.Length(ackDelay)
            + VarInt.Length((ulong)newestFirst.Length - 1) + VarInt.Length(first.Largest - first.Smallest);
        if (hasCounts)
            length += VarInt.Length(ecn.Ect0) + VarInt.Length(ecn.Ect1) + VarInt.Length(ecn.CongestionExperienced);
        if (length > Remaining)
            return false;
        var count = 1;
        for (; count < newestFirst.Length; count++)
        {
            var gap = newestFirst[count - 1].Smallest - newestFirst[count].Largest - 2;
            var more = VarInt.Length(gap) + VarInt.Length(newestFirst[count].Largest - newestFirst[count].Smallest);
            if (length + more > Remaining - reserved)
                break;
            length += more;
        }
        PutType(hasCounts ? FrameType.AckEcn : FrameType.Ack, hasCounts ? ExtensionFrames.PathAck + 1 : ExtensionFrames.PathAck, path);
        Put(first.Largest);
        Put(ackDelay);
        Put((ulong)count - 1);
        Put(first.Largest - first.Smallest);
        for (var i = 1; i < count; i++)
        {
            Put(newestFirst[i - 1].Smallest - newestFirst[i].Largest - 2);
            Put(newestFirst[i].Largest - newestFirst[i].Smallest);
        }
        if (hasCounts)
        {
            Put(ecn.Ect0);
            Put(ecn.Ect1);
            Put(ecn.CongestionExperienced);
        }
        return true;
    }

    public bool TryWriteResetStream(ulong streamId, ulong errorCode, ulong finalSize) =>
        TryWriteNumbers(FrameType.ResetStream, streamId, errorCode, finalSize);

    public bool TryWriteStopSending(ulong streamId, ulong errorCode) =>
        TryWriteNumbers(FrameType.StopSending, streamId, errorCode);

    public bool TryWriteMaxData(ulong limit) => TryWriteNumbers(FrameType.MaxData, limit);

    public bool TryWriteMaxStreamData(ulong streamId, ulong limit) =>
        TryWriteNumbers(FrameType.MaxStreamData, streamId, limit);

    public bool TryWriteMaxStreams(bool bidirectional, ulong limit) => TryWriteNumbers(
        bidirectional ? FrameType.MaxStreamsBidirectional : FrameType.MaxStreamsUnidirectional, limit);

    public bool TryWriteDataBlocked(ulong limit) => TryWriteNumbers(FrameType.DataBlocked, limit);

    public bool TryWriteStreamDataBlocked(ulong streamId, ulong limit) =>
        TryWriteNumbers(FrameType.StreamDataBlocked, streamId, limit);

    public bool TryWriteStreamsBlocked(bool bidirectional, ulong limit) => TryWriteNumbers(
        bidirectional ? FrameType.StreamsBlockedBidirectional : FrameType.StreamsBlockedUnidirectional, limit);

    /// <summary>Writes RETIRE_CONNECTION_ID for path 0, or PATH_RETIRE_CONNECTION_ID for any other path.</summary>
    public bool TryWriteRetireConnectionId(ulong sequenceNumber, uint path = 0) => path == 0
        ? TryWriteNumbers(FrameType.RetireConnectionId, sequenceNumber)
        : TryWriteExtension(ExtensionFrames.PathRetireConnectionId, path, sequenceNumber);

    /// <summary>Writes an extension frame whose fields are all varints.</summary>
    public bool TryWriteExtension(ulong type, params scoped ReadOnlySpan<ulong> numbers)
    {
        var length = VarInt.Length(type);
        foreach (var number in numbers)
            length += VarInt.Length(number);
        if (length > Remaining)
            return false;
        Put(type);
        foreach (var number in numbers)
            Put(number);
        return true;
    }

    /// <summary>Writes an extension frame with a varint and an address.</summary>
    public bool TryWriteAddress(ulong ipv4Type, ulong number, IPEndPoint address)
    {
        Span<byte> bytes = stackalloc byte[16 + 2];
        address.Address.TryWriteBytes(bytes, out var length);
        BinaryPrimitives.WriteUInt16BigEndian(bytes[length..], (ushort)address.Port);
        if (VarInt.Length(ipv4Type) + VarInt.Length(number) + length + 2 > Remaining)
            return false;
        Put(length == 4 ? ipv4Type : ipv4Type + 1);
        Put(number);
        PutBytes(bytes[..(length + 2)]);
        return true;
    }

    public bool TryWritePathChallenge(ulong data) => TryWritePathData(FrameType.PathChallenge, data);

    public bool TryWritePathResponse(ulong data) => TryWritePathData(FrameType.PathResponse, data);

    /// <summary>
    /// Writes NEW_CONNECTION_ID for path 0, or PATH_NEW_CONNECTION_ID for any other path. The reset token must be 16 bytes long.
    /// </summary>
    public bool TryWriteNewConnectionId(
        ulong sequenceNumber, ulong retirePriorTo, in ConnectionId id, scoped ReadOnlySpan<byte> statelessResetToken, uint path = 0)
    {
        var length = 2 + VarInt.Length(sequenceNumber) + VarInt.Length(retirePriorTo) + id.Length + statelessResetToken.Length;
        if (length + (path == 0 ? 0 : 1 + VarInt.Length(path)) > Remaining)
            return false;
        PutType(FrameType.NewConnectionId, ExtensionFrames.PathNewConnectionId, path);
        Put(sequenceNumber);
        Put(retirePriorTo);
        _destination[_position++] = (byte)id.Length;
        _position += id.CopyTo(_destination[_position..]);
        PutBytes(statelessResetToken);
        return true;
    }

    public bool TryWriteNewToken(scoped ReadOnlySpan<byte> token)
    {
        if (1 + VarInt.Length((ulong)token.Length) + token.Length > Remaining)
            return false;
        PutType(FrameType.NewToken);
        Put((ulong)token.Length);
        PutBytes(token);
        return true;
    }

    public static int DatagramHeaderLength(int length) => 1 + VarInt.Length((ulong)length);

    public bool TryWriteDatagram(scoped ReadOnlySpan<byte> data)
    {
        const byte WithLength = (byte)FrameType.Datagram | 1;
        if (DatagramHeaderLength(data.Length) + data.Length > Remaining)
            return false;
        _destination[_position++] = WithLength;
        Put((ulong)data.Length);
        PutBytes(data);
        return true;
    }

    /// <summary>Writes a transport CONNECTION_CLOSE. A reason that does not fit is truncated at a UTF-8 character boundary.</summary>
    public bool TryWriteConnectionClose(ulong errorCode, ulong triggeringFrameType, scoped ReadOnlySpan<byte> reason)
    {
        var fixedLength = 1 + VarInt.Length(errorCode) + VarInt.Length(triggeringFrameType);
        var length = MaxDataLength(Remaining, fixedLength, reason.Length);
        if (length < 0)
            return false;
        PutType(FrameType.ConnectionClose);
        Put(errorCode);
        Put(triggeringFrameType);
        PutReason(reason, length);
        return true;
    }

    /// <summary>Writes an application CONNECTION_CLOSE. A reason that does not fit is truncated.</summary>
    public bool TryWriteApplicationClose(ulong errorCode, scoped ReadOnlySpan<byte> reason)
    {
        var length = MaxDataLength(Remaining, 1 + VarInt.Length(errorCode), reason.Length);
        if (length < 0)
            return false;
        PutType(FrameType.ApplicationClose);
        Put(errorCode);
        PutReason(reason, length);
        return true;
    }

    /// <summary>
    /// Writes a CRYPTO frame header and returns the buffer for its <paramref name="length"/> data bytes. Use <see cref="MaxDataLength"/> and
    /// <see cref="CryptoHeaderLength"/> to choose a length that fits.
    /// </summary>
    public bool TryBeginCrypto(ulong offset, int length, out Span<byte> data)
    {
        if (CryptoHeaderLength(offset, length) + length > Remaining)
        {
            data = default;
            return false;
        }
        PutType(FrameType.Crypto);
        Put(offset);
        Put((ulong)length);
        data = _destination.Slice(_position, length);
        _position += length;
        return true;
    }

    /// <summary>
    /// Writes a STREAM frame header and returns the buffer for its <paramref name="length"/> data bytes. A frame without a length field
    /// must be the last in the packet.
    /// </summary>
    public bool TryBeginStream(ulong streamId, ulong offset, int length, bool fin, bool withLength, out Span<byte> data)
    {
        if (StreamHeaderLength(streamId, offset, length, withLength) + length > Remaining)
        {
            data = default;
            return false;
        }
        _destination[_position++] = (byte)((int)FrameType.Stream | (fin ? 1 : 0) | (withLength ? 2 : 0) | (offset != 0 ? 4 : 0));
        Put(streamId);
        if (offset != 0)
            Put(offset);
        if (withLength)
            Put((ulong)length);
        data = _destination.Slice(_position, length);
        _position += length;
        return true;
    }

    private bool TryWriteType(FrameType type)
    {
        if (Remaining < 1)
            return false;
        PutType(type);
        return true;
    }

    private bool TryWriteNumbers(FrameType type, ulong first)
    {
        if (1 + VarInt.Length(first) > Remaining)
            return false;
        PutType(type);
        Put(first);
        return true;
    }

    private bool TryWriteNumbers(FrameType type, ulong first, ulong second)
    {
        if (1 + VarInt.Length(first) + VarInt.Length(second) > Remaining)
            return false;
        PutType(type);
        Put(first);
        Put(second);
        return true;
    }

    private bool TryWriteNumbers(FrameType type, ulong first, ulong second, ulong third)
    {
        if (1 + VarInt.Length(first) + VarInt.Length(second) + VarInt.Length(third) > Remaining)
            return false;
        PutType(type);
        Put(first);
        Put(second);
        Put(third);
        return true;
    }

    private bool TryWritePathData(FrameType type, ulong data)
    {
        if (Remaining < 9)
            return false;
        PutType(type);
        BinaryPrimitives.WriteUInt64BigEndian(_destination[_position..], data);
        _position += 8;
        return true;
    }

    private void PutReason(scoped ReadOnlySpan<byte> reason, int length)
    {
        while (length > 0 && length < reason.Length && (reason[length] & 0xc0) == 0x80)
            length--;   // do not split a UTF-8 character
        Put((ulong)length);
        PutBytes(reason[..length]);
    }

    private void PutType(FrameType type) => _destination[_position++] = (byte)type;

    private void PutType(FrameType standardType, ulong multipathType, uint path)
    {
        if (path == 0)
        {
            PutType(standardType);
            return;
        }
        Put(multipathType);
        Put(path);
    }

    private void Put(ulong value) => _position += VarInt.Write(_destination[_position..], value);

    private void PutBytes(scoped ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_destination[_position..]);
        _position += bytes.Length;
    }
}
