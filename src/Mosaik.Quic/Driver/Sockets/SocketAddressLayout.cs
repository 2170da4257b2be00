using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// A platform's layout of sockaddr_in and sockaddr_in6. Platforms differ only in the first two bytes, which hold the address family, on
/// some platforms preceded by the length.
/// </summary>
/// <param name="Ipv4Prefix">The first two bytes for IPv4, in host byte order.</param>
/// <param name="Ipv6Prefix">The first two bytes for IPv6, in host byte order.</param>
/// <param name="FamilyMask">The bits of those bytes that hold the family.</param>
internal sealed record SocketAddressLayout(ushort Ipv4Prefix, ushort Ipv6Prefix, ushort FamilyMask = ushort.MaxValue)
{
    /// <summary>The longest address: sizeof(sockaddr_in6).</summary>
    public const int MaxLength = 28;

    private const int Ipv4Length = 16;
    private const int PortOffset = 2;
    private const int Ipv4AddressOffset = 4;
    private const int Ipv6AddressOffset = 8;
    private const int ScopeOffset = 24;

    private static ReadOnlySpan<byte> MappedPrefix => [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

    /// <summary>Reads an address of 4 or 16 bytes. An IPv4-mapped address is returned as 4 bytes.</summary>
    public bool TryRead(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> address, out uint scope, out ushort port)
    {
        (scope, port) = (0, 0);
        address = default;
        if (bytes.Length < Ipv4AddressOffset + 4)
            return false;
        var family = MemoryMarshal.Read<ushort>(bytes) & FamilyMask;
        if (family == (Ipv4Prefix & FamilyMask))
        {
            address = bytes.Slice(Ipv4AddressOffset, 4);
        }
        else if (family == (Ipv6Prefix & FamilyMask) && bytes.Length >= MaxLength)
        {
            address = Unmap(bytes.Slice(Ipv6AddressOffset, 16));
            if (address.Length == 16)
                scope = MemoryMarshal.Read<uint>(bytes[ScopeOffset..]);
        }
        else
        {
            return false;
        }

        port = BinaryPrimitives.ReadUInt16BigEndian(bytes[PortOffset..]);
        return true;
    }

    /// <summary>Writes an address and returns its length. For an IPv6 socket, an IPv4 address is mapped.</summary>
    public int Write(Span<byte> bytes, IPEndPoint endPoint, AddressFamily socketFamily)
    {
        bytes[..MaxLength].Clear();
        BinaryPrimitives.WriteUInt16BigEndian(bytes[PortOffset..], (ushort)endPoint.Port);
        var address = endPoint.Address;
        if (socketFamily == AddressFamily.InterNetwork)
        {
            MemoryMarshal.Write(bytes, Ipv4Prefix);
            address.TryWriteBytes(bytes[Ipv4AddressOffset..], out _);
            return Ipv4Length;
        }

        MemoryMarshal.Write(bytes, Ipv6Prefix);
        if (address.AddressFamily == AddressFamily.InterNetwork)
        {
            MappedPrefix.CopyTo(bytes[Ipv6AddressOffset..]);
            address.TryWriteBytes(bytes[(Ipv6AddressOffset + MappedPrefix.Length)..], out _);
        }
        else
        {
            address.TryWriteBytes(bytes[Ipv6AddressOffset..], out _);
            MemoryMarshal.Write(bytes[ScopeOffset..], (uint)address.ScopeId);
        }

        return MaxLength;
    }

    /// <summary>Extracts the IPv4 address from an IPv4-mapped address. Returns other addresses unchanged.</summary>
    public static ReadOnlySpan<byte> Unmap(ReadOnlySpan<byte> address) =>
        address.Length == 16 && address.StartsWith(MappedPrefix) ? address[MappedPrefix.Length..] : address;
}
