using Mosaik.Quic;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Simulation.Quic;

/// <summary>Writes the frames of a packet that the core of <paramref name="sender"/> would not send.</summary>
internal delegate void FrameSource(ref FrameWriter writer, QuicEnd sender, QuicEnd receiver);

/// <summary>A correctly encrypted packet that violates the protocol.</summary>
/// <param name="Name">A description of the violation.</param>
/// <param name="Error">The error with which the receiver must close the connection.</param>
/// <param name="Write">Writes the packet's frames.</param>
internal sealed record ProtocolFault(string Name, QuicError Error, FrameSource Write)
{
    /// <summary>Sets the bits of the header that must be zero (RFC 9000 §17.3.1).</summary>
    public bool SetsReservedBits { get; init; }
}

/// <summary>Lists protocol violations and injects packets with a peer's keys. Used after both sides have finished their streams.</summary>
internal static class ProtocolFaults
{
    /// <summary>The violations that apply to any connection.</summary>
    public static IReadOnlyList<ProtocolFault> All { get; } =
    [
        new("data behind the end of a stream", QuicError.FinalSizeError, static (ref writer, sender, _) =>
        {
            WriteStream(ref writer, NewStream(sender), 0, 5, fin: true);
            WriteStream(ref writer, NewStream(sender), 5, 1, fin: false);
        }),
        new("a stream that is reset before its end", QuicError.FinalSizeError, static (ref writer, sender, _) =>
        {
            WriteStream(ref writer, NewStream(sender), 0, 5, fin: false);
            writer.TryWriteResetStream(NewStream(sender), 0, 2);
        }),
        new("data beyond the window of a stream", QuicError.FlowControlError, static (ref writer, sender, receiver) =>
            WriteStream(ref writer, NewStream(sender), receiver.Node.Plan.StreamWindow, 1, fin: false)),
        new("more streams than allowed", QuicError.StreamLimitError, static (ref writer, sender, receiver) => WriteStream(
            ref writer, StreamId.Create(NewStream(sender).Index + receiver.Node.Plan.MaxStreams, sender.IsServer, true), 0, 1, false)),
        new("data for a stream that the receiver did not open", QuicError.StreamStateError, static (ref writer, _, receiver) =>
            WriteStream(ref writer, NewStream(receiver), 0, 1, fin: false)),
        new("data for a stream that only the receiver sends on", QuicError.StreamStateError, static (ref writer, _, receiver) =>
            WriteStream(ref writer, StreamId.Create(0, receiver.IsServer, bidirectional: false), 0, 1, fin: false)),
        new("a limit for a stream that only the sender sends on", QuicError.StreamStateError, static (ref writer, sender, _) =>
            writer.TryWriteMaxStreamData(StreamId.Create(0, sender.IsServer, bidirectional: false), 1)),
        new("an impossible number of streams", QuicError.FrameEncodingError, static (ref writer, _, _) =>
            writer.TryWriteMaxStreams(bidirectional: true, FrameReader.MaxStreamCount + 1)),
        new("an acknowledgement of what was not sent", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            WriteAck(ref writer, receiver.Core.ActivePath.Id, Space(receiver).NextPacketNumber + 10)),
        new("an acknowledgement of a number that was left out", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            WriteAck(ref writer, receiver.Core.ActivePath.Id, Space(receiver).SkippedNumbers is [.., var last] ? last : Space(receiver).NextPacketNumber)),
        new("one connection id with two numbers", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            writer.TryWriteNewConnectionId(
                receiver.Core.RemoteIds.CurrentSequence + 100, 0, receiver.Core.RemoteIds.Current, new byte[16], receiver.Core.ActivePath.Id)),
        new("more connection ids than allowed", QuicError.ConnectionIdLimitError, static (ref writer, _, receiver) =>
        {
            for (var i = (ulong)receiver.Core.RemoteIds.Count; i <= RemoteConnectionIds.MaxActiveIds; i++)
            {
                writer.TryWriteNewConnectionId(
                    receiver.Core.RemoteIds.CurrentSequence + 95 + i, 0, ConnectionId.FromUInt64(0x0ffe4c9 + i), new byte[16], receiver.Core.ActivePath.Id);
            }
        }),
        new("a connection id that never was", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            writer.TryWriteRetireConnectionId(1_000_000, receiver.Core.ActivePath.Id)),
        new("handshake data beyond the buffer", QuicError.CryptoBufferExceeded, static (ref writer, _, _) =>
        {
            if (writer.TryBeginCrypto(1_000_000, 1, out var data))
                data.Clear();
        }),
        new("a packet without frames", QuicError.ProtocolViolation, static (ref _, _, _) => { }),
        new("reserved bits", QuicError.ProtocolViolation, static (ref writer, _, _) => writer.TryWritePing()) { SetsReservedBits = true },
    ];

    /// <summary>The violations that apply only to multipath connections.</summary>
    public static IReadOnlyList<ProtocolFault> Multipath { get; } =
    [
        new("an acknowledgement for a path that was never opened", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            WriteAck(ref writer, receiver.Core.PathSlots[^1].Id, 0)),
        new("a connection id for a path beyond the limit", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            writer.TryWriteNewConnectionId(0, 0, ConnectionId.FromUInt64(0x0ffe4ce), new byte[16], receiver.Core.PathSlots[^1].Id + 1)),
        new("the end of a path beyond the limit", QuicError.ProtocolViolation, static (ref writer, _, receiver) =>
            writer.TryWriteExtension(ExtensionFrames.PathAbandon, receiver.Core.PathSlots[^1].Id + 1, 0)),
        new("an address in the frame of the other role", QuicError.ProtocolViolation, static (ref writer, sender, _) =>
            writer.TryWriteAddress(sender.IsServer ? ExtensionFrames.ReachOut : ExtensionFrames.AddAddress, 1, sender.Node.Address)),
    ];

    /// <summary>Builds a packet with the sender's keys and next packet number, and delivers it immediately.</summary>
    public static void Send(QuicEnd sender, QuicEnd receiver, FrameSource frames, bool setsReservedBits = false)
    {
        const int NumberLength = 4;
        const byte ReservedBits = 0x18;
        var core = sender.Core;
        var number = Space(sender).NextPacketNumber;
        var packet = new byte[1200];
        var layout = PacketHeaderWriter.WriteShort(
            packet, core.RemoteIds.Current, core.OneRttKeys.WritePhase, number, NumberLength);
        if (setsReservedBits)
            packet[0] |= ReservedBits;
        var writer = new FrameWriter(packet.AsSpan(layout.HeaderLength..^PacketProtection.TagLength));
        frames(ref writer, sender, receiver);
        var length = layout.HeaderLength + writer.BytesWritten + PacketProtection.TagLength;
        core.OneRttKeys.OnSealed();
        PacketProtection.Seal(
            core.OneRttKeys.WriteKeys, packet.AsSpan(0, length), layout.PacketNumberOffset, layout.PacketNumberLength, number, core.ActivePath.Id);
        var sent = default(SentFrameList);
        sent.Add(new SentFrame(SentFrameKind.Ping));
        core.Recovery.OnPacketSent(sender.Node.LocalNow, PacketSpaceId.Application, length, ackEliciting: true, inFlight: true, ref sent);
        sender.Oracle.OnPacketSent(sender.Node.LocalNow, EncryptionLevel.OneRtt, core.ActivePath.Id, number, length, ackEliciting: true);
        receiver.Node.Receive(new Datagram(
            receiver.Core.Path.Remote, sender.Core.PathSlots.IsEmpty ? receiver.Node.Address : core.Path.Remote, packet[..length], Ecn.NotEct, IsFlipped: false));
    }

    private static PacketSpace Space(QuicEnd end) => end.Core.Recovery[PacketSpaceId.Application];

    /// <summary>The next stream that an end may open.</summary>
    private static StreamId NewStream(QuicEnd end) => StreamId.Create(
        (ulong)end.Conversation.Streams[Conversation.KindOf(end.IsServer, bidirectional: true)], end.IsServer, bidirectional: true);

    private static void WriteStream(ref FrameWriter writer, ulong id, ulong offset, int length, bool fin)
    {
        if (writer.TryBeginStream(id, offset, length, fin, withLength: true, out var data))
            data.Clear();
    }

    private static void WriteAck(ref FrameWriter writer, uint path, ulong number) =>
        writer.TryWriteAck([new PacketNumberRange(number, number)], ackDelay: 0, pathId: path);
}
