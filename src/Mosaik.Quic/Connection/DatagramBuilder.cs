using System.Buffers.Binary;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>Lays the packets of one datagram of a path side by side, pads, seals and records them (RFC 9000 §12.2, §14.1).</summary>
/// <remarks>
/// Method order, per level: <see cref="TryBegin"/>, frames into the writer and into <see cref="Frames"/>, then <see cref="Add"/>
/// or <see cref="Abandon"/>. Packets stay unsealed until <see cref="Seal"/>, so that the last one can still be padded.
/// </remarks>
internal sealed class DatagramBuilder(
    uint path, LevelState application, EncryptionLevels levels, LossDetector loss, ConnectionIds ids, ConnectionHandshake handshake,
    IdleTimer idle, uint version, ConnectionStatistics statistics, ConnectionTrace? trace)
{
    /// <summary>ACK Delay is sent in units of 2^3 µs, the default exponent.</summary>
    private const int AckDelayExponent = 3;

    private readonly PendingPacket[] _packets = new PendingPacket[3];
    private int _count;

    /// <summary>Bytes of the packets so far, once sealed.</summary>
    public int Length { get; private set; }

    /// <summary>What to remember of the frames of the packet that was begun.</summary>
    public ref SentFrameList Frames => ref _packets[_count].Frames;

    /// <summary>Writes the header of the next packet and gives the room for its frames; false when not even a small one fits.</summary>
    public bool TryBegin(Span<byte> datagram, LevelState state, scoped in ConnectionId destination, out Span<byte> payload)
    {
        const int LengthSize = 2;       // a packet never needs more than 14 bits of length
        const int SmallestUsefulPayload = 32;
        var room = datagram[Length..];
        var number = state.Space.NextPacketNumber;
        var numberLength = PacketNumber.EncodedLength(number, state.Space.LargestAcknowledged);
        var isApplication = state.Level == EncryptionLevel.OneRtt;
        var headerLength = isApplication
            ? PacketHeaderWriter.ShortHeaderLength(destination.Length, numberLength)
            : PacketHeaderWriter.LongHeaderLength(
                state.PacketType, destination.Length, ConnectionId.LocalLength, handshake.Token.Length, LengthSize, numberLength);
        payload = default;
        if (room.Length < headerLength + SmallestUsefulPayload + PacketProtection.TagLength)
            return false;
        // The list of frames is empty: they moved out with the packet before, or were released.
        ref var packet = ref _packets[_count];
        packet.State = state;
        packet.Start = Length;
        packet.Number = number;
        packet.Layout = isApplication
            ? PacketHeaderWriter.WriteShort(room, destination, levels.OneRtt.WritePhase, number, numberLength)
            : PacketHeaderWriter.WriteLong(
                room, state.PacketType, destination, ids.LocalInitial,
                state.Level == EncryptionLevel.Initial ? handshake.Token : default, LengthSize, number, numberLength);
        if (!isApplication && handshake.IsClient && version != PacketHeader.Version1)
            BinaryPrimitives.WriteUInt32BigEndian(room[1..], version);
        payload = room[packet.Layout.HeaderLength..^PacketProtection.TagLength];
        return true;
    }

    /// <summary>Acknowledges what the level of the packet has received, if there is room.</summary>
    public void WriteAck(TimeSpan now, ref FrameWriter writer, int reserved = 0)
    {
        ref var packet = ref _packets[_count];
        var space = packet.State.Space;
        if (space.Received.Count == 0)
        {
            // The peer claims to know of everything already, also of what it has just sent: nothing is owed to it.
            space.Acks.OnAckSent();
            return;
        }
        var isApplication = packet.State.Level == EncryptionLevel.OneRtt;
        var delay = isApplication ? (ulong)(space.Acks.AckDelay(now).Ticks / TimeSpan.TicksPerMicrosecond) >> AckDelayExponent : 0;
        if (!writer.TryWriteAck(space.Received.NewestFirst, delay, space.ReceivedMarks, path, reserved))
            return;
        var largest = space.Received.NewestFirst[0].Largest;
        packet.Frames.Add(new SentFrame(SentFrameKind.Ack, path, largest));
        space.Acks.OnAckSent();
        if (isApplication)
            levels.OneRtt.OnAckSent(largest);
    }

    /// <summary>The frames of the packet are written.</summary>
    public void Add(ref FrameWriter writer, bool ackEliciting)
    {
        ref var packet = ref _packets[_count++];
        // RFC 9001 §5.4.2: the header-protection sample needs these bytes.
        var missing = PacketProtection.MinPacketNumberAndPayload - packet.Layout.PacketNumberLength - writer.Written;
        packet.Padded = missing > 0 && writer.TryWritePadding(missing);
        packet.AckEliciting = ackEliciting;
        packet.PayloadLength = writer.Written;
        Length += packet.SealedLength;
    }

    /// <summary>The packet that was begun is not sent.</summary>
    public void Abandon() => Frames.Release();

    /// <summary>Lengthens the last packet with PADDING until the datagram has so many bytes, or is full.</summary>
    public void PadTo(Span<byte> datagram, int target)
    {
        var missing = Math.Min(target, datagram.Length) - Length;
        if (missing <= 0)
            return;
        ref var last = ref _packets[_count - 1];
        datagram.Slice(last.Start + last.Layout.HeaderLength + last.PayloadLength, missing).Clear();
        last.PayloadLength += missing;
        last.Padded = true;
        Length += missing;
    }

    /// <summary>Seals and records all packets, and returns the length of the datagram. The next one can begin.</summary>
    /// <param name="now">The time of sending.</param>
    /// <param name="datagram">Where they were written.</param>
    /// <param name="isOffPath">It takes another path than the one in use: its fate says nothing of that one.</param>
    public int Seal(TimeSpan now, Span<byte> datagram, bool isOffPath = false)
    {
        var sentHandshake = false;
        foreach (ref var pending in _packets.AsSpan(0, _count))
        {
            var state = pending.State;
            var size = pending.SealedLength;
            var packet = datagram.Slice(pending.Start, size);
            PacketKeys keys;
            if (state.Level == EncryptionLevel.OneRtt)
            {
                keys = levels.OneRtt.Write;
                levels.OneRtt.OnSealed();
            }
            else
            {
                PacketHeaderWriter.PatchLength(packet, pending.Layout, size);
                keys = state.Write!;    // no packet is begun without
                sentHandshake |= state.Level == EncryptionLevel.Handshake;
            }
            PacketProtection.Seal(keys, packet, pending.Layout.PacketNumberOffset, pending.Layout.PacketNumberLength, pending.Number, path);
            if (pending.AckEliciting)
                idle.OnAckElicitingSent(now);
            if (isOffPath)
                loss.OnOffPathPacketSent(now, size, ref pending.Frames);
            else
                loss.OnPacketSent(now, state.Space.Id, size, pending.AckEliciting, pending.AckEliciting || pending.Padded, ref pending.Frames);
            statistics.PacketsSent++;
            trace?.PacketSent(now, state.Level, path, pending.Number, size, pending.AckEliciting);
        }
        if (sentHandshake && handshake.IsClient)
            levels.Discard(now, EncryptionLevel.Initial);    // RFC 9001 §4.9.1
        var length = Length;
        (_count, Length) = (0, 0);
        statistics.BytesSent += (ulong)length;
        return length;
    }

    /// <summary>Fills a datagram with one 1-RTT packet: a path frame or else a PING, a further challenge if there is one, and padding.</summary>
    public bool TryBuildProbe(
        TimeSpan now, Span<byte> datagram, in ConnectionId destination, in SentFrame frame, bool isOffPath, ulong? challenge = null)
    {
        if (!TryBegin(datagram, application, destination, out var payload))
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
        Add(ref writer, ackEliciting: true);
        PadTo(datagram, datagram.Length);
        Seal(now, datagram, isOffPath);
        return true;
    }
}
