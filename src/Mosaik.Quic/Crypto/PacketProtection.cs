namespace Mosaik.Quic.Crypto;

/// <summary>
/// Applies and removes packet protection in place (RFC 9001 §5.3, §5.4). The sender encrypts the payload and then masks the header. The
/// receiver reverses these steps.
/// </summary>
internal static class PacketProtection
{
    /// <summary>Length of the authentication tag of every suite.</summary>
    internal const int TagLength = Aead.TagLength;

    /// <summary>
    /// The offset of the header protection sample from the start of the packet number field. It does not depend on the field's length.
    /// </summary>
    internal const int SampleOffset = 4;

    /// <summary>The minimum combined length of packet number and plaintext that leaves enough bytes to sample (RFC 9001 §5.4.2).</summary>
    internal const int MinPacketNumberAndPayload = SampleOffset + HeaderProtection.SampleLength - TagLength;

    private const byte LongHeaderForm = 0x80;
    private const byte LongHeaderMask = 0x0f;
    private const byte ShortHeaderMask = 0x1f;
    private const byte PacketNumberLengthBits = 0x03;

    /// <summary>
    /// Encrypts <paramref name="packet"/> and then applies header protection. The buffer contains the header, the packet number, the
    /// payload and 16 bytes reserved for the tag.
    /// </summary>
    /// <exception cref="ArgumentException">
    /// The packet is too short for the header protection sample. The caller must pad short packets.
    /// </exception>
    internal static void Seal(
        PacketKeys keys,
        Span<byte> packet,
        int packetNumberOffset,
        int packetNumberLength,
        ulong packetNumber,
        uint pathId = 0)
    {
        var headerLength = packetNumberOffset + packetNumberLength;
        if (packet.Length - packetNumberOffset < SampleOffset + HeaderProtection.SampleLength)
            throw new ArgumentException("The packet is too short for a header-protection sample.", nameof(packet));
        keys.Seal(packetNumber, packet[..headerLength], packet[headerLength..], pathId);
        Span<byte> mask = stackalloc byte[HeaderProtection.MaskLength];
        keys.HeaderProtection.ComputeMask(
            packet.Slice(packetNumberOffset + SampleOffset, HeaderProtection.SampleLength), mask);
        packet[0] ^= (byte)(mask[0] & GetFirstByteMask(packet[0]));
        for (var i = 0; i < packetNumberLength; i++)
            packet[packetNumberOffset + i] ^= mask[i + 1];
    }

    /// <summary>
    /// Removes header protection in place and reads the truncated packet number. Returns false, leaving the packet unchanged, if the packet
    /// is too short to contain a sample.
    /// </summary>
    internal static bool TryRemoveHeaderProtection(
        HeaderProtection headerProtection,
        Span<byte> packet,
        int packetNumberOffset,
        out int packetNumberLength,
        out uint truncatedPacketNumber)
    {
        packetNumberLength = 0;
        truncatedPacketNumber = 0;
        if (packetNumberOffset < 1
            || packet.Length - packetNumberOffset < SampleOffset + HeaderProtection.SampleLength)
        {
            return false;
        }
        Span<byte> mask = stackalloc byte[HeaderProtection.MaskLength];
        headerProtection.ComputeMask(packet.Slice(packetNumberOffset + SampleOffset, HeaderProtection.SampleLength), mask);
        packet[0] ^= (byte)(mask[0] & GetFirstByteMask(packet[0]));
        packetNumberLength = (packet[0] & PacketNumberLengthBits) + 1;
        var number = packet.Slice(packetNumberOffset, packetNumberLength);
        for (var i = 0; i < number.Length; i++)
        {
            number[i] ^= mask[i + 1];
            truncatedPacketNumber = (truncatedPacketNumber << 8) | number[i];
        }
        return true;
    }

    // The header form bit is not protected, so this works on both protected and unprotected bytes.
    private static byte GetFirstByteMask(byte firstByte) =>
        (firstByte & LongHeaderForm) != 0 ? LongHeaderMask : ShortHeaderMask;
}
