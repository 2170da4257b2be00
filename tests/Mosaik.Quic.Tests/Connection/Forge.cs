using Mosaik.Quic.Crypto;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>Writes the frames of a forged packet.</summary>
internal delegate void FrameSource(ref FrameWriter writer);

/// <summary>Forges packets that a well-behaved peer would not send, protected with the real keys of one side of a connection.</summary>
internal static class Forge
{
    /// <summary>Keeps forged packet numbers far above those of the real sender, so that no number is used twice.</summary>
    private const ulong NumberOffset = 5000;

    private static ulong Next;

    /// <summary>Builds a packet as if <paramref name="from"/> had sent it.</summary>
    public static byte[] Packet(Peer from, ReadOnlySpan<byte> payload, EncryptionLevel level = EncryptionLevel.OneRtt,
        byte reservedBits = 0, int padTo = 0, ulong? number = null, bool? phase = null, PacketKeys? keys = null)
    {
        var state = from.Core.GetLevelState(level);
        keys ??= level == EncryptionLevel.OneRtt ? from.Core.OneRttKeys.WriteKeys : state.WriteKeys;
        Assert.NotNull(keys);
        var packetNumber = number ?? state.Space.NextPacketNumber + NumberOffset + Next++;
        var packet = new byte[2000];
        var layout = level == EncryptionLevel.OneRtt
            ? PacketHeaderWriter.WriteShort(
                packet, from.Core.RemoteIds.Current, phase ?? from.Core.OneRttKeys.WritePhase, packetNumber, 4)
            : PacketHeaderWriter.WriteLong(packet, state.PacketType, from.Core.RemoteIds.Current, from.Core.InitialLocalId,
                default, 2, packetNumber, 4);
        packet[0] |= reservedBits;
        payload.CopyTo(packet.AsSpan(layout.HeaderLength));
        var length = Math.Max(layout.HeaderLength + payload.Length + PacketProtection.TagLength, padTo);
        if (level != EncryptionLevel.OneRtt)
            PacketHeaderWriter.PatchLength(packet, layout, length);
        PacketProtection.Seal(keys, packet.AsSpan(0, length), layout.PacketNumberOffset, layout.PacketNumberLength, packetNumber);
        return packet[..length];
    }

    /// <summary>Returns the encoded frames that <paramref name="source"/> writes.</summary>
    public static byte[] Frames(FrameSource source)
    {
        var bytes = new byte[1400];
        var writer = new FrameWriter(bytes);
        source(ref writer);
        return bytes[..writer.BytesWritten];
    }
}
