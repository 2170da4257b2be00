using System.Buffers.Binary;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>Coalesces packets into one datagram, then pads, encrypts and records them (RFC 9000 §12.2, §14.1).</summary>
/// <remarks>
/// For each encryption level, call <see cref="TryBeginPacket"/>, write the frames and record them in <see cref="Frames"/>, then call
/// <see cref="CompletePacket"/> or <see cref="DiscardPacket"/>. Packets stay unencrypted until <see cref="Seal"/>, so that the last one can
/// still be padded.
/// </remarks>
internal sealed class DatagramBuilder(
    uint pathId, EncryptionLevelState applicationLevel, EncryptionLevels levels, LossDetector lossDetector, ConnectionIds ids,
    ConnectionHandshake handshake, IdleTimer idleTimer, uint version, ConnectionStatistics statistics, ConnectionTrace? trace)
{
    /// <summary>ACK Delay is sent in units of 2^3 µs, the default exponent.</summary>
    private const int AckDelayExponent = 3;

    private readonly PendingPacket[] _packets = new PendingPacket[3]; // at most one per encryption level
    private int _packetCount;

    /// <summary>The size that the packets added so far will have after encryption.</summary>
    public int Length { get; private set; }

    /// <summary>The loss recovery records of the current packet's frames.</summary>
    public ref SentFrameList Frames => ref _packets[_packetCount].Frames;

    /// <summary>Writes the next packet's header and returns its payload buffer. Returns false if not even a small packet fits.</summary>
    public bool TryBeginPacket(Span<byte> datagram, EncryptionLevelState state, scoped in ConnectionId destination, out Span<byte> payload)
    {
        const int LengthSize = 2;       // a packet never needs more than 14 bits of length
        const int MinPayloadLength = 32;
        var remaining = datagram[Length..];
        var number = state.Space.NextPacketNumber;
        var numberLength = PacketNumber.GetEncodedLength(number, state.Space.LargestAcknowledged);
        var isApplication = state.Level == EncryptionLevel.OneRtt;
        var headerLength = isApplication
            ? PacketHeaderWriter.GetShortHeaderLength(destination.Length, numberLength)
            : PacketHeaderWriter.GetLongHeaderLength(
                state.PacketType, destination.Length, ConnectionId.LocalLength, handshake.Token.Length, LengthSize, numberLength);
        payload = default;
        if (remaining.Length < headerLength + MinPayloadLength + PacketProtection.TagLength)
            return false;
        // The slot's frame list is empty: the previous packet's frames were moved to loss recovery or released.
        ref var packet = ref _packets[_packetCount];
        packet.LevelState = state;
        packet.Start = Length;
        packet.Number = number;
        packet.Layout = isApplication
            ? PacketHeaderWriter.WriteShort(remaining, destination, levels.OneRtt.WritePhase, number, numberLength)
            : PacketHeaderWriter.WriteLong(
                remaining, state.PacketType, destination, ids.InitialLocalId,
                state.Level == EncryptionLevel.Initial ? handshake.Token : default, LengthSize, number, numberLength);
        // The header writer always writes version 1. A client that tests version negotiation starts with another version.
        if (!isApplication && handshake.IsClient && version != PacketHeader.Version1)
            BinaryPrimitives.WriteUInt32BigEndian(remaining[1..], version);
        payload = remaining[packet.Layout.HeaderLength..^PacketProtection.TagLength];
        return true;
    }

    /// <summary>Writes an ACK frame for the current packet's number space, if it fits.</summary>
    public void WriteAck(TimeSpan now, ref FrameWriter writer, int reservedBytes = 0)
    {
        ref var packet = ref _packets[_packetCount];
        var space = packet.LevelState.Space;
        if (space.Received.Count == 0)
        {
            // Received ranges are dropped once the peer acknowledges the ACK frame that reported them. No range is left to report.
            space.Acks.OnAckSent();
            return;
        }
        var isApplication = packet.LevelState.Level == EncryptionLevel.OneRtt;
        var delay = isApplication ? (ulong)(space.Acks.GetAckDelay(now).Ticks / TimeSpan.TicksPerMicrosecond) >> AckDelayExponent : 0;
        if (!writer.TryWriteAck(space.Received.NewestFirst, delay, space.ReceivedEcnCounts, pathId, reservedBytes))
            return;
        var largest = space.Received.NewestFirst[0].Largest;
        packet.Frames.Add(new SentFrame(SentFrameKind.Ack, pathId, largest));
        space.Acks.OnAckSent();
        if (isApplication)
            levels.OneRtt.OnAckSent(largest);
    }

    /// <summary>Completes the current packet after its frames are written.</summary>
    public void CompletePacket(ref FrameWriter writer, bool ackEliciting)
    {
        ref var packet = ref _packets[_packetCount++];
        // RFC 9001 §5.4.2: the header-protection sample needs these bytes.
        var paddingLength = PacketProtection.MinPacketNumberAndPayload - packet.Layout.PacketNumberLength - writer.BytesWritten;
        packet.IsPadded = paddingLength > 0 && writer.TryWritePadding(paddingLength);
        packet.IsAckEliciting = ackEliciting;
        packet.PayloadLength = writer.BytesWritten;
        Length += packet.SealedLength;
    }

    public void DiscardPacket() => Frames.Release();

    /// <summary>Pads the last packet until the datagram has <paramref name="targetLength"/> bytes or is full.</summary>
    public void PadTo(Span<byte> datagram, int targetLength)
    {
        var paddingLength = Math.Min(targetLength, datagram.Length) - Length;
        if (paddingLength <= 0)
            return;
        ref var lastPacket = ref _packets[_packetCount - 1];
        datagram.Slice(lastPacket.Start + lastPacket.Layout.HeaderLength + lastPacket.PayloadLength, paddingLength).Clear();
        lastPacket.PayloadLength += paddingLength;
        lastPacket.IsPadded = true;
        Length += paddingLength;
    }

    /// <summary>Encrypts and records all packets, resets the builder, and returns the datagram's length.</summary>
    /// <param name="now">The time of sending.</param>
    /// <param name="datagram">The buffer that contains the packets.</param>
    /// <param name="isOffPath">
    /// Whether the datagram is sent on a path other than the current path. Its loss or acknowledgment then does not affect the current
    /// path's state.
    /// </param>
    public int Seal(TimeSpan now, Span<byte> datagram, bool isOffPath = false)
    {
        var sentHandshake = false;
        foreach (ref var pending in _packets.AsSpan(0, _packetCount))
        {
            var state = pending.LevelState;
            var size = pending.SealedLength;
            var packet = datagram.Slice(pending.Start, size);
            PacketKeys keys;
            if (state.Level == EncryptionLevel.OneRtt)
            {
                keys = levels.OneRtt.WriteKeys;
                levels.OneRtt.OnSealed();
            }
            else
            {
                PacketHeaderWriter.PatchLength(packet, pending.Layout, size);
                keys = state.WriteKeys!;    // packets are only built at levels that have write keys
                sentHandshake |= state.Level == EncryptionLevel.Handshake;
            }
            PacketProtection.Seal(keys, packet, pending.Layout.PacketNumberOffset, pending.Layout.PacketNumberLength, pending.Number, pathId);
            if (pending.IsAckEliciting)
                idleTimer.OnAckElicitingSent(now);
            var countsAsInFlight = pending.IsAckEliciting || pending.IsPadded;
            if (isOffPath)
                lossDetector.OnOffPathPacketSent(now, size, ref pending.Frames);
            else
                lossDetector.OnPacketSent(now, state.Space.Id, size, pending.IsAckEliciting, countsAsInFlight, ref pending.Frames);
            statistics.PacketsSent++;
            trace?.OnPacketSent(now, state.Level, pathId, pending.Number, size, pending.IsAckEliciting);
        }
        if (sentHandshake && handshake.IsClient)
            levels.Discard(now, EncryptionLevel.Initial);    // RFC 9001 §4.9.1
        var length = Length;
        (_packetCount, Length) = (0, 0);
        statistics.BytesSent += (ulong)length;
        return length;
    }

    /// <summary>
    /// Fills a datagram with one padded 1-RTT packet: PATH_CHALLENGE, PATH_RESPONSE or PING, plus an optional extra challenge. For a
    /// challenge or response, <paramref name="frame"/> reuses its <c>Offset</c> field for the eight data bytes.
    /// </summary>
    public bool TryBuildProbe(
        TimeSpan now, Span<byte> datagram, in ConnectionId destination, in SentFrame frame, bool isOffPath, ulong? challenge = null)
    {
        if (!TryBeginPacket(datagram, applicationLevel, destination, out var payload))
            return false;
        var writer = new FrameWriter(payload);
        _ = frame.Kind switch
        {
            SentFrameKind.PathChallenge => writer.TryWritePathChallenge(frame.Offset),
            SentFrameKind.PathResponse => writer.TryWritePathResponse(frame.Offset),
            _ => writer.TryWritePing(),
        };
        if (challenge is { } data)
            writer.TryWritePathChallenge(data);
        Frames.Add(frame);
        CompletePacket(ref writer, ackEliciting: true);
        PadTo(datagram, datagram.Length);
        Seal(now, datagram, isOffPath);
        return true;
    }
}
