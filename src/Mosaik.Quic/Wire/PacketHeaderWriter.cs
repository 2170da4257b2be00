using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Wire;

/// <summary>The offsets and sizes of a written header's fields, relative to the start of the packet.</summary>
/// <param name="LengthOffset">The offset of the length field; 0 in short headers.</param>
/// <param name="LengthSize">The size of the length field, 2 or 4; 0 in short headers.</param>
/// <param name="PacketNumberOffset">The offset of the packet number.</param>
/// <param name="PacketNumberLength">The size of the packet number, 1 to 4.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PacketHeaderLayout(
    int LengthOffset, int LengthSize, int PacketNumberOffset, int PacketNumberLength)
{
    /// <summary>The length of the whole header, including the packet number. The header is the AEAD's associated data.</summary>
    public int HeaderLength => PacketNumberOffset + PacketNumberLength;
}

/// <summary>
/// Writes unprotected packet headers (RFC 9000 §17). The fixed bit is always 1, and the reserved bits and the spin bit are always 0. In a
/// long header, the length field is left for <see cref="PatchLength"/> to fill in when the packet is complete.
/// </summary>
internal static class PacketHeaderWriter
{
    /// <summary>The bytes a long header needs, packet number included.</summary>
    public static int GetLongHeaderLength(
        PacketType type, int destinationLength, int sourceLength, int tokenLength, int lengthSize, int packetNumberLength) =>
        1 + 4 + 1 + destinationLength + 1 + sourceLength // the first byte, the version and two length-prefixed ids
        + (type == PacketType.Initial ? VarInt.GetLength((ulong)tokenLength) + tokenLength : 0) + lengthSize + packetNumberLength;

    /// <summary>The bytes a short header needs, packet number included.</summary>
    public static int GetShortHeaderLength(int destinationLength, int packetNumberLength) =>
        1 + destinationLength + packetNumberLength;

    /// <summary>
    /// Writes an Initial, 0-RTT or Handshake header with a length field of <paramref name="lengthSize"/> (2 or 4)
    /// bytes.
    /// </summary>
    public static PacketHeaderLayout WriteLong(
        Span<byte> packet, PacketType type, in ConnectionId destination, in ConnectionId source, ReadOnlySpan<byte> token,
        int lengthSize, ulong packetNumber, int packetNumberLength)
    {
        if (type is not (PacketType.Initial or PacketType.ZeroRtt or PacketType.Handshake))
            throw new ArgumentOutOfRangeException(nameof(type));
        var position = WriteLongStart(packet, type, packetNumberLength - 1, destination, source);
        if (type == PacketType.Initial)
        {
            position += VarInt.Write(packet[position..], (ulong)token.Length);
            token.CopyTo(packet[position..]);
            position += token.Length;
        }
        var lengthOffset = position;
        VarInt.WriteFixed(packet[position..], 0, lengthSize);
        position += lengthSize;
        PacketNumber.Write(packet[position..], packetNumber, packetNumberLength);
        return new PacketHeaderLayout(lengthOffset, lengthSize, position, packetNumberLength);
    }

    /// <summary>Fills in a long header's length field. <paramref name="packetEnd"/> is the offset just past the AEAD tag.</summary>
    public static void PatchLength(Span<byte> packet, in PacketHeaderLayout layout, int packetEnd) =>
        VarInt.WriteFixed(packet[layout.LengthOffset..], (ulong)(packetEnd - layout.PacketNumberOffset), layout.LengthSize);

    /// <summary>Writes a 1-RTT header.</summary>
    public static PacketHeaderLayout WriteShort(
        Span<byte> packet, in ConnectionId destination, bool keyPhase, ulong packetNumber, int packetNumberLength)
    {
        packet[0] = (byte)(PacketHeader.FixedBit | (keyPhase ? 0x04 : 0) | (packetNumberLength - 1));
        var position = 1 + destination.CopyTo(packet[1..]);
        PacketNumber.Write(packet[position..], packetNumber, packetNumberLength);
        return new PacketHeaderLayout(LengthOffset: 0, LengthSize: 0, position, packetNumberLength);
    }

    /// <summary>Writes a Retry packet up to its integrity tag (RFC 9001 §5.8) and returns the length so far.</summary>
    public static int WriteRetry(Span<byte> packet, in ConnectionId destination, in ConnectionId source, ReadOnlySpan<byte> token)
    {
        var position = WriteLongStart(packet, PacketType.Retry, lowBits: 0, destination, source);
        token.CopyTo(packet[position..]);
        return position + token.Length;
    }

    /// <summary>
    /// Writes a Version Negotiation packet and returns its length. The packet echoes the received connection ids, with source and
    /// destination swapped. Each id can be up to 255 bytes long (RFC 8999 §6).
    /// </summary>
    /// <param name="packet">The output buffer. It needs 7 bytes, plus the length of both ids, plus 4 bytes per version.</param>
    /// <param name="randomBits">Seven unpredictable bits for the first byte.</param>
    /// <param name="destination">The received packet's source id.</param>
    /// <param name="source">The received packet's destination id.</param>
    /// <param name="versions">The versions offered.</param>
    public static int WriteVersionNegotiation(
        Span<byte> packet, byte randomBits, ReadOnlySpan<byte> destination, ReadOnlySpan<byte> source, ReadOnlySpan<uint> versions)
    {
        // The fixed bit is optional in this packet. Set it so that receivers can distinguish QUIC from other protocols on the same port
        // (RFC 9000 §17.2.1).
        packet[0] = (byte)(PacketHeader.LongHeaderBit | PacketHeader.FixedBit | randomBits);
        BinaryPrimitives.WriteUInt32BigEndian(packet[1..], 0); // version 0 identifies this packet type
        var position = 5; // after the first byte and the version
        packet[position++] = checked((byte)destination.Length);
        destination.CopyTo(packet[position..]);
        position += destination.Length;
        packet[position++] = checked((byte)source.Length);
        source.CopyTo(packet[position..]);
        position += source.Length;
        foreach (var version in versions)
        {
            BinaryPrimitives.WriteUInt32BigEndian(packet[position..], version);
            position += 4;
        }
        return position;
    }

    private static int WriteLongStart(
        Span<byte> packet, PacketType type, int lowBits, in ConnectionId destination, in ConnectionId source)
    {
        packet[0] = (byte)(PacketHeader.LongHeaderBit | PacketHeader.FixedBit | ((int)type << 4) | lowBits);
        BinaryPrimitives.WriteUInt32BigEndian(packet[1..], PacketHeader.Version1);
        var position = 5; // after the first byte and the version
        packet[position++] = (byte)destination.Length;
        position += destination.CopyTo(packet[position..]);
        packet[position++] = (byte)source.Length;
        return position + source.CopyTo(packet[position..]);
    }
}
