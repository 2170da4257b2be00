using System.Buffers.Binary;
using System.Net;
using System.Numerics;
using System.Runtime.InteropServices;
using Mosaik.Quic;

namespace Mosaik.Mainline.Protocol;

/// <summary>A 160-bit value in the DHT key space: a node id, an item's target, or the distance between two such values.</summary>
/// <param name="High">The first 16 bytes.</param>
/// <param name="Low">The last 4 bytes.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct NodeId(UInt128 High, uint Low)
{
    /// <summary>The size in bytes.</summary>
    public const int Length = 20;

    private const int SecurePrefixBits = 21;
    private const uint AddressMask = 0x030f3fff;

    public (UInt128 High, uint Low) SortKey => (High, Low);

    /// <summary>Parses an id. Returns null unless the input has 20 bytes.</summary>
    public static NodeId? Read(ReadOnlyMemory<byte>? bytes) => bytes is { Length: Length } id
        ? new NodeId(BinaryPrimitives.ReadUInt128BigEndian(id.Span), BinaryPrimitives.ReadUInt32BigEndian(id.Span[16..]))
        : null;

    public static NodeId CreateRandom(RandomSource random)
    {
        var bytes = new byte[Length];
        random.Fill(bytes);
        return Read(bytes)!.Value; // 20 bytes
    }

    /// <summary>
    /// Creates a random id that is valid for an IP address. BEP 42 derives the id's prefix from the address, so that an attacker cannot
    /// choose a position in the key space.
    /// </summary>
    public static NodeId CreateSecure(IPAddress address, RandomSource random)
    {
        var randomId = CreateRandom(random);
        var prefix = (UInt128)ComputeSecurePrefix(address, (byte)randomId.Low) << 96;
        var mask = UInt128.MaxValue << (128 - SecurePrefixBits);
        return randomId with { High = (prefix & mask) | (randomId.High & ~mask) };
    }

    /// <summary>Whether the id is valid for the address (BEP 42). Every id is valid for a private address.</summary>
    public bool IsSecureFor(IPAddress address) =>
        IsPrivate(address) || (uint)(High >> 96) >> (32 - SecurePrefixBits) == ComputeSecurePrefix(address, (byte)Low) >> (32 - SecurePrefixBits);

    /// <summary>Whether both ids have the same first 21 bits, which BEP 42 derives from the IP address.</summary>
    public bool HasSameSecurePrefix(NodeId other) => (High ^ other.High) >> (128 - SecurePrefixBits) == 0;

    /// <summary>Returns the XOR distance.</summary>
    public NodeId DistanceTo(NodeId other) => new(High ^ other.High, Low ^ other.Low);

    /// <summary>
    /// Returns the index of the routing table bucket for <paramref name="other"/>: 160 minus the number of leading bits that the two ids
    /// share.
    /// </summary>
    public int GetBucketIndex(NodeId other)
    {
        var distance = DistanceTo(other);
        return distance.High != 0
            ? 160 - (int)UInt128.LeadingZeroCount(distance.High)
            : 32 - BitOperations.LeadingZeroCount(distance.Low);
    }

    public byte[] ToArray()
    {
        var bytes = new byte[Length];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, High);
        BinaryPrimitives.WriteUInt32BigEndian(bytes.AsSpan(16), Low);
        return bytes;
    }

    /// <summary>Computes the BEP 42 id prefix: the CRC32C of the masked IP address combined with 3 bits from the id's last byte.</summary>
    internal static uint ComputeSecurePrefix(IPAddress address, byte lastIdByte)
    {
        var masked = BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes()) & AddressMask;
        Span<byte> bytes = stackalloc byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, masked | ((uint)(lastIdByte & 7) << 29));
        return ComputeCrc32C(bytes);
    }

    internal static uint ComputeCrc32C(ReadOnlySpan<byte> bytes)
    {
        var crc = uint.MaxValue;
        foreach (var value in bytes)
            crc = BitOperations.Crc32C(crc, value);
        return ~crc;
    }

    /// <summary>Whether the address is a private, loopback or link-local address.</summary>
    internal static bool IsPrivate(IPAddress address) => address.GetAddressBytes() switch
    {
        [10 or 127, ..] or [192, 168, ..] or [169, 254, ..] => true,
        [172, var second, ..] => second is >= 16 and < 32,
        _ => false,
    };
}
