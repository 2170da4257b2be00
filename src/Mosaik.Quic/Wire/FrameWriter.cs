using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Quic.Wire;

/// <summary>
/// Writes frames (RFC 9000 §19) into a packet's payload without allocating. Each method writes a complete frame and returns true, or writes
/// nothing and returns false if the frame does not fit. Integers use their shortest encoding.
/// </summary>
internal ref struct FrameWriter(Span<byte> destination)
{
    private readonly Span<byte> _destination = destination;
    private int _position;

    public readonly int BytesWritten => _position;

    public readonly int RemainingBytes => _destination.Length - _position;

    public readonly ReadOnlySpan<byte> WrittenSpan => _destination[.._position];

    public static int GetStreamHeaderLength(ulong streamId, ulong offset, int length, bool withLength) =>
        1 + VarInt.GetLength(streamId) + (offset == 0 ? 0 : VarInt.GetLength(offset))
        + (withLength ? VarInt.GetLength((ulong)length) : 0);

    public static int GetCryptoHeaderLength(ulong offset, int length) =>
        1 + VarInt.GetLength(offset) + VarInt.GetLength((ulong)length);

    /// <summary>
    /// Returns the largest data length, up to <paramref name="desiredLength"/>, for which a frame fits in <paramref name="availableBytes"/> bytes. The
    /// frame consists of <paramref name="fixedLength"/> header bytes, a varint length field and the data. Returns −1 if not even an empty
    /// frame fits.
    /// </summary>
    public static int GetMaxDataLength(int availableBytes, int fixedLength, int desiredLength)
    {
        var remainingBytes = availableBytes - fixedLength;
        if (remainingBytes < 1)
            return -1;
        // Try length fields of 1, 2 and 4 bytes. A longer field leaves less space for data but can encode a larger length.
        const int MaxOneByteVarInt = 63;
        var maxLength = Math.Min(remainingBytes - 1, MaxOneByteVarInt);
        if (remainingBytes >= 2)
            maxLength = Math.Max(maxLength, Math.Min(remainingBytes - 2, VarInt.MaxTwoByteValue));
        if (remainingBytes >= 4)
            maxLength = Math.Max(maxLength, remainingBytes - 4);
        return Math.Min(maxLength, desiredLength);
    }

    public bool TryWritePadding(int length)
    {
        if (RemainingBytes < length)
            return false;
        _destination.Slice(_position, length).Clear();
        _position += length;
        return true;
    }

    public bool TryWritePing() => TryWriteVarIntFrame(FrameType.Ping);

    public bool TryWriteHandshakeDone() => TryWriteVarIntFrame(FrameType.HandshakeDone);

    /// <summary>Writes an ACK with any ECN counts and as many ranges as fit, newest first. Fails if the first range does not fit.</summary>
    /// <param name="newestFirst">Disjoint ranges, descending, never adjacent.</param>
    /// <param name="ackDelay">The delay, already scaled by our ack_delay_exponent.</param>
    /// <param name="ecn">The ECN counts of received packets.</param>
    /// <param name="pathId">The path id of the acknowledged packets. A nonzero id selects PATH_ACK.</param>
    /// <param name="reservedBytes">The number of bytes to keep free for later frames, by omitting older ranges if necessary.</param>
    public bool TryWriteAck(
        scoped ReadOnlySpan<PacketNumberRange> newestFirst, ulong ackDelay, in EcnCounts ecn = default, uint pathId = 0, int reservedBytes = 0)
    {
        // First measure the mandatory fields, then count the further ranges that fit, and finally write the frame.
        var hasCounts = ecn != default;
        var first = newestFirst[0];
        var length = (pathId == 0 ? 1 : 1 + VarInt.GetLength(pathId)) + VarInt.GetLength(first.Largest) + VarInt.GetLength(ackDelay)
            + VarInt.GetLength((ulong)newestFirst.Length - 1) + VarInt.GetLength(first.Largest - first.Smallest);
        if (hasCounts)
            length += VarInt.GetLength(ecn.Ect0) + VarInt.GetLength(ecn.Ect1) + VarInt.GetLength(ecn.CongestionExperienced);
        if (length > RemainingBytes)
            return false;
        var count = 1;
        for (; count < newestFirst.Length; count++)
        {
            var gap = newestFirst[count - 1].Smallest - newestFirst[count].Largest - 2; // RFC 9000 §19.3.1
            var rangeSize = VarInt.GetLength(gap) + VarInt.GetLength(newestFirst[count].Largest - newestFirst[count].Smallest);
            if (length + rangeSize > RemainingBytes - reservedBytes)
                break;
            length += rangeSize;
        }
        var multipathType = hasCounts ? ExtensionFrames.PathAck + 1 : ExtensionFrames.PathAck; // + 1 is PATH_ACK_ECN
        WriteType(hasCounts ? FrameType.AckEcn : FrameType.Ack, multipathType, pathId);
        WriteVarInt(first.Largest);
        WriteVarInt(ackDelay);
        WriteVarInt((ulong)count - 1);
        WriteVarInt(first.Largest - first.Smallest);
        for (var i = 1; i < count; i++)
        {
            WriteVarInt(newestFirst[i - 1].Smallest - newestFirst[i].Largest - 2);
            WriteVarInt(newestFirst[i].Largest - newestFirst[i].Smallest);
        }
        if (hasCounts)
        {
            WriteVarInt(ecn.Ect0);
            WriteVarInt(ecn.Ect1);
            WriteVarInt(ecn.CongestionExperienced);
        }
        return true;
    }

    public bool TryWriteResetStream(ulong streamId, ulong errorCode, ulong finalSize) =>
        TryWriteVarIntFrame(FrameType.ResetStream, streamId, errorCode, finalSize);

    public bool TryWriteStopSending(ulong streamId, ulong errorCode) =>
        TryWriteVarIntFrame(FrameType.StopSending, streamId, errorCode);

    public bool TryWriteMaxData(ulong limit) => TryWriteVarIntFrame(FrameType.MaxData, limit);

    public bool TryWriteMaxStreamData(ulong streamId, ulong limit) =>
        TryWriteVarIntFrame(FrameType.MaxStreamData, streamId, limit);

    public bool TryWriteMaxStreams(bool bidirectional, ulong limit) => TryWriteVarIntFrame(
        bidirectional ? FrameType.MaxStreamsBidirectional : FrameType.MaxStreamsUnidirectional, limit);

    public bool TryWriteDataBlocked(ulong limit) => TryWriteVarIntFrame(FrameType.DataBlocked, limit);

    public bool TryWriteStreamDataBlocked(ulong streamId, ulong limit) =>
        TryWriteVarIntFrame(FrameType.StreamDataBlocked, streamId, limit);

    public bool TryWriteStreamsBlocked(bool bidirectional, ulong limit) => TryWriteVarIntFrame(
        bidirectional ? FrameType.StreamsBlockedBidirectional : FrameType.StreamsBlockedUnidirectional, limit);

    /// <summary>Writes RETIRE_CONNECTION_ID for path 0, or PATH_RETIRE_CONNECTION_ID for any other path.</summary>
    public bool TryWriteRetireConnectionId(ulong sequenceNumber, uint pathId = 0) => pathId == 0
        ? TryWriteVarIntFrame(FrameType.RetireConnectionId, sequenceNumber)
        : TryWriteExtension(ExtensionFrames.PathRetireConnectionId, pathId, sequenceNumber);

    /// <summary>Writes an extension frame whose fields are all varints.</summary>
    public bool TryWriteExtension(ulong type, params scoped ReadOnlySpan<ulong> numbers)
    {
        var length = VarInt.GetLength(type);
        foreach (var number in numbers)
            length += VarInt.GetLength(number);
        if (length > RemainingBytes)
            return false;
        WriteVarInt(type);
        foreach (var number in numbers)
            WriteVarInt(number);
        return true;
    }

    /// <summary>Writes an extension frame with a varint and an address. The frame type for IPv6 is the IPv4 type plus 1.</summary>
    public bool TryWriteAddress(ulong ipv4Type, ulong number, IPEndPoint address)
    {
        Span<byte> bytes = stackalloc byte[16 + 2];
        address.Address.TryWriteBytes(bytes, out var length);
        BinaryPrimitives.WriteUInt16BigEndian(bytes[length..], (ushort)address.Port);
        if (VarInt.GetLength(ipv4Type) + VarInt.GetLength(number) + length + 2 > RemainingBytes)
            return false;
        WriteVarInt(length == 4 ? ipv4Type : ipv4Type + 1);
        WriteVarInt(number);
        WriteBytes(bytes[..(length + 2)]);
        return true;
    }

    public bool TryWritePathChallenge(ulong data) => TryWritePathData(FrameType.PathChallenge, data);

    public bool TryWritePathResponse(ulong data) => TryWritePathData(FrameType.PathResponse, data);

    /// <summary>
    /// Writes NEW_CONNECTION_ID for path 0, or PATH_NEW_CONNECTION_ID for any other path. The reset token must be 16 bytes long.
    /// </summary>
    public bool TryWriteNewConnectionId(
        ulong sequenceNumber, ulong retirePriorTo, in ConnectionId id, scoped ReadOnlySpan<byte> statelessResetToken, uint pathId = 0)
    {
        var prefixLength = pathId == 0 ? 1 : 2 + VarInt.GetLength(pathId); // the multipath frame has a two-byte type and a path id
        var bodyLength = VarInt.GetLength(sequenceNumber) + VarInt.GetLength(retirePriorTo) + 1 + id.Length + statelessResetToken.Length;
        if (prefixLength + bodyLength > RemainingBytes)
            return false;
        WriteType(FrameType.NewConnectionId, ExtensionFrames.PathNewConnectionId, pathId);
        WriteVarInt(sequenceNumber);
        WriteVarInt(retirePriorTo);
        _destination[_position++] = (byte)id.Length;
        _position += id.CopyTo(_destination[_position..]);
        WriteBytes(statelessResetToken);
        return true;
    }

    public bool TryWriteNewToken(scoped ReadOnlySpan<byte> token) => TryWriteWithLength((byte)FrameType.NewToken, token);

    public static int GetDatagramHeaderLength(int length) => 1 + VarInt.GetLength((ulong)length);

    public bool TryWriteDatagram(scoped ReadOnlySpan<byte> data) => TryWriteWithLength((byte)FrameType.Datagram | 1, data);   // bit 0: has a length

    /// <summary>Writes a transport CONNECTION_CLOSE. A reason that does not fit is truncated at a UTF-8 character boundary.</summary>
    public bool TryWriteConnectionClose(ulong errorCode, ulong triggeringFrameType, scoped ReadOnlySpan<byte> reason)
    {
        var fixedLength = 1 + VarInt.GetLength(errorCode) + VarInt.GetLength(triggeringFrameType);
        var length = GetMaxDataLength(RemainingBytes, fixedLength, reason.Length);
        if (length < 0)
            return false;
        WriteType(FrameType.ConnectionClose);
        WriteVarInt(errorCode);
        WriteVarInt(triggeringFrameType);
        WriteReason(reason, length);
        return true;
    }

    /// <summary>Writes an application CONNECTION_CLOSE. A reason that does not fit is truncated.</summary>
    public bool TryWriteApplicationClose(ulong errorCode, scoped ReadOnlySpan<byte> reason)
    {
        var length = GetMaxDataLength(RemainingBytes, 1 + VarInt.GetLength(errorCode), reason.Length);
        if (length < 0)
            return false;
        WriteType(FrameType.ApplicationClose);
        WriteVarInt(errorCode);
        WriteReason(reason, length);
        return true;
    }

    /// <summary>
    /// Writes a CRYPTO frame header and returns the buffer for its <paramref name="length"/> data bytes. Use <see cref="GetMaxDataLength"/> and
    /// <see cref="GetCryptoHeaderLength"/> to choose a length that fits.
    /// </summary>
    public bool TryBeginCrypto(ulong offset, int length, out Span<byte> data)
    {
        if (GetCryptoHeaderLength(offset, length) + length > RemainingBytes)
        {
            data = default;
            return false;
        }
        WriteType(FrameType.Crypto);
        WriteVarInt(offset);
        WriteVarInt((ulong)length);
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
        if (GetStreamHeaderLength(streamId, offset, length, withLength) + length > RemainingBytes)
        {
            data = default;
            return false;
        }
        // The type's low bits are the FIN, LEN and OFF flags (RFC 9000 §19.8).
        _destination[_position++] = (byte)((int)FrameType.Stream | (fin ? 1 : 0) | (withLength ? 2 : 0) | (offset != 0 ? 4 : 0));
        WriteVarInt(streamId);
        if (offset != 0)
            WriteVarInt(offset);
        if (withLength)
            WriteVarInt((ulong)length);
        data = _destination.Slice(_position, length);
        _position += length;
        return true;
    }

    private bool TryWriteVarIntFrame(FrameType type, params scoped ReadOnlySpan<ulong> numbers) => TryWriteExtension((ulong)type, numbers);

    private bool TryWriteWithLength(byte type, scoped ReadOnlySpan<byte> data)
    {
        if (1 + VarInt.GetLength((ulong)data.Length) + data.Length > RemainingBytes)
            return false;
        _destination[_position++] = type;
        WriteVarInt((ulong)data.Length);
        WriteBytes(data);
        return true;
    }

    private bool TryWritePathData(FrameType type, ulong data)
    {
        if (RemainingBytes < 1 + sizeof(ulong))
            return false;
        WriteType(type);
        BinaryPrimitives.WriteUInt64BigEndian(_destination[_position..], data);
        _position += sizeof(ulong);
        return true;
    }

    private void WriteReason(scoped ReadOnlySpan<byte> reason, int length)
    {
        while (length > 0 && length < reason.Length && (reason[length] & 0xc0) == 0x80)
            length--;   // do not split a UTF-8 character
        WriteVarInt((ulong)length);
        WriteBytes(reason[..length]);
    }

    private void WriteType(FrameType type) => _destination[_position++] = (byte)type;

    private void WriteType(FrameType standardType, ulong multipathType, uint pathId)
    {
        if (pathId == 0)
        {
            WriteType(standardType);
            return;
        }
        WriteVarInt(multipathType);
        WriteVarInt(pathId);
    }

    private void WriteVarInt(ulong value) => _position += VarInt.Write(_destination[_position..], value);

    private void WriteBytes(scoped ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_destination[_position..]);
        _position += bytes.Length;
    }
}
