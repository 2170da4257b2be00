using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Wire;

/// <summary>
/// The packet header fields that are readable before header protection is removed (RFC 9000 §17, RFC 8999). All offsets are relative to the
/// start of the datagram.
/// </summary>
/// <remarks>
/// <para>A datagram holds one or more packets (RFC 9000 §12.2). Initial, 0-RTT and Handshake packets have a length field; all others extend
/// to the end of the datagram. If <see cref="TryParse"/> fails, drop the rest of the datagram. If only decryption fails, continue at
/// <see cref="End"/>.</para>
/// <para>Parsing checks the fixed bit and the 20-byte id limit (version 1 only), all lengths, the presence of a Retry's tag, and that a
/// version list has complete entries. The caller checks <see cref="HasSample"/>, <see cref="HasReservedBits"/>, the minimum size of Initial
/// datagrams, and that coalesced packets have the same destination id.</para>
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly struct PacketHeader
{
    /// <summary>QUIC version 1, the only supported version.</summary>
    public const uint Version1 = 1;

    /// <summary>The minimum size of a datagram that contains a client's Initial packet (RFC 9000 §14.1).</summary>
    public const int MinInitialDatagramSize = 1200;

    public const byte LongHeaderBit = 0x80;

    /// <summary>The bit that is 1 in every packet of version 1.</summary>
    public const byte FixedBit = 0x40;

    private const int SampleOffset = 4;   // the sample starts 4 bytes after the start of the packet number (RFC 9001 §5.4.2)
    private const int SampleLength = 16;
    private const int RetryTagLength = 16;

    public PacketType Type { get; private init; }

    /// <summary>The version of a long header; 0 for Version Negotiation and short headers.</summary>
    public uint Version { get; private init; }

    /// <summary>
    /// The destination connection id. Empty if an unknown version uses more than 20 bytes; see <see cref="DestinationIdRange"/>.
    /// </summary>
    public ConnectionId DestinationConnectionId { get; private init; }

    /// <summary>
    /// The source connection id of a long header. Empty when an unknown version uses more than 20 bytes.
    /// </summary>
    public ConnectionId SourceConnectionId { get; private init; }

    /// <summary>The location of the destination connection id. In other QUIC versions, the id can be up to 255 bytes long.</summary>
    public (int Offset, int Length) DestinationIdRange { get; private init; }

    /// <summary>The location of the source connection id. In other QUIC versions, the id can be up to 255 bytes long.</summary>
    public (int Offset, int Length) SourceIdRange { get; private init; }

    /// <summary>The token of an Initial or Retry packet.</summary>
    public (int Offset, int Length) TokenRange { get; private init; }

    /// <summary>The list of versions in a Version Negotiation packet, four bytes each.</summary>
    public (int Offset, int Length) VersionsRange { get; private init; }

    public int Start { get; private init; }

    /// <summary>Where the (protected) packet number starts; 0 for packets without one.</summary>
    public int PacketNumberOffset { get; private init; }

    /// <summary>The offset just past this packet, where the next coalesced packet starts.</summary>
    public int End { get; private init; }

    /// <summary>Whether the packet has a packet number and an encrypted payload.</summary>
    public bool IsProtected => Type is PacketType.Initial or PacketType.ZeroRtt or PacketType.Handshake or PacketType.OneRtt;

    /// <summary>
    /// False when the packet is too short for the header-protection sample; such a packet is skipped.
    /// </summary>
    public bool HasSample => IsProtected && End - PacketNumberOffset >= SampleOffset + SampleLength;

    /// <summary>
    /// Whether an unprotected first byte has a reserved bit set. In an authenticated packet, that is a PROTOCOL_VIOLATION (RFC 9000 §17.2,
    /// §17.3.1).
    /// </summary>
    public static bool HasReservedBits(byte firstByte) => (firstByte & ((firstByte & LongHeaderBit) != 0 ? 0x0c : 0x18)) != 0;

    /// <summary>The key phase in the first byte of a short header, after header protection was removed.</summary>
    public static bool GetKeyPhase(byte firstByte) => (firstByte & 0x04) != 0;

    /// <summary>
    /// Reads the header of the packet that starts at <paramref name="offset"/>; false when it is malformed.
    /// </summary>
    public static bool TryParse(ReadOnlySpan<byte> datagram, int offset, out PacketHeader header)
    {
        header = default;
        if ((uint)offset >= (uint)datagram.Length)
            return false;
        return (datagram[offset] & LongHeaderBit) == 0
            ? TryParseShort(datagram, offset, out header)
            : TryParseLong(datagram, offset, out header);
    }

    private static bool TryParseShort(ReadOnlySpan<byte> datagram, int offset, out PacketHeader header)
    {
        header = default;
        if ((datagram[offset] & FixedBit) == 0
            || !ConnectionId.TryRead(datagram[(offset + 1)..], ConnectionId.LocalLength, out var destination))
        {
            return false;
        }
        header = new PacketHeader
        {
            Type = PacketType.OneRtt,
            DestinationConnectionId = destination,
            DestinationIdRange = (offset + 1, ConnectionId.LocalLength),
            Start = offset,
            PacketNumberOffset = offset + 1 + ConnectionId.LocalLength,
            End = datagram.Length,
        };
        return true;
    }

    private static bool TryParseLong(ReadOnlySpan<byte> datagram, int offset, out PacketHeader header)
    {
        header = default;
        var position = offset + 1;
        if (datagram.Length - position < sizeof(uint) + 1) // the version and the length of the destination id
            return false;
        var version = BinaryPrimitives.ReadUInt32BigEndian(datagram[position..]);
        position += 4;
        if (!TryReadIdRange(datagram, ref position, out var destinationRange)
            || !TryReadIdRange(datagram, ref position, out var sourceRange))
        {
            return false;
        }
        var idsFit = destinationRange.Length <= ConnectionId.MaxLength && sourceRange.Length <= ConnectionId.MaxLength;
        if (version == Version1 && (!idsFit || (datagram[offset] & FixedBit) == 0))
            return false;
        header = new PacketHeader
        {
            Type = version switch
            {
                0 => PacketType.VersionNegotiation,
                Version1 => (PacketType)((datagram[offset] >> 4) & 0x03),
                _ => PacketType.UnknownVersion,
            },
            Version = version,
            DestinationIdRange = destinationRange,
            SourceIdRange = sourceRange,
            DestinationConnectionId = idsFit ? new(datagram.Slice(destinationRange.Offset, destinationRange.Length)) : default,
            SourceConnectionId = idsFit ? new(datagram.Slice(sourceRange.Offset, sourceRange.Length)) : default,
            Start = offset,
            End = datagram.Length,
        };
        return header.Type switch
        {
            PacketType.UnknownVersion => true,
            PacketType.VersionNegotiation => TryParseVersions(datagram, position, ref header),
            PacketType.Retry => TryParseRetry(datagram, position, ref header),
            _ => TryParseProtected(datagram, position, ref header),
        };
    }

    private static bool TryReadIdRange(ReadOnlySpan<byte> datagram, ref int position, out (int Offset, int Length) range)
    {
        range = default;
        if (position >= datagram.Length)
            return false;
        int length = datagram[position++];
        if (length > datagram.Length - position)
            return false;
        range = (position, length);
        position += length;
        return true;
    }

    private static bool TryParseVersions(ReadOnlySpan<byte> datagram, int position, ref PacketHeader header)
    {
        var length = datagram.Length - position;
        if (length == 0 || length % 4 != 0)
            return false;
        header = header with { VersionsRange = (position, length) };
        return true;
    }

    private static bool TryParseRetry(ReadOnlySpan<byte> datagram, int position, ref PacketHeader header)
    {
        // Clients must discard a Retry packet with an empty token (RFC 9000 §17.2.5.2).
        var length = datagram.Length - position - RetryTagLength;
        if (length <= 0)
            return false;
        header = header with { TokenRange = (position, length) };
        return true;
    }

    private static bool TryParseProtected(ReadOnlySpan<byte> datagram, int position, ref PacketHeader header)
    {
        (int Offset, int Length) token = default;
        if (header.Type == PacketType.Initial)
        {
            if (!VarInt.TryRead(datagram, ref position, out var tokenLength)
                || tokenLength > (ulong)(datagram.Length - position))
            {
                return false;
            }
            token = (position, (int)tokenLength);
            position += (int)tokenLength;
        }
        if (!VarInt.TryRead(datagram, ref position, out var length) || length > (ulong)(datagram.Length - position))
            return false;
        header = header with { TokenRange = token, PacketNumberOffset = position, End = position + (int)length };
        return true;
    }
}
