using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The key for per-source handshake limits: an IPv4 address, or an IPv6 /64, the smallest block that one attacker usually controls.
/// </summary>
internal readonly record struct SourceKey(ulong Value, bool IsIpv6)
{
    public static SourceKey FromAddress(IPAddress address)
    {
        Span<byte> bytes = stackalloc byte[16];
        if (!address.TryWriteBytes(bytes, out var length))
            throw new ArgumentException("The address must be an IPv4 or IPv6 address.", nameof(address));
        return address.AddressFamily == AddressFamily.InterNetworkV6 && length == 16
            ? new SourceKey(BinaryPrimitives.ReadUInt64BigEndian(bytes), IsIpv6: true)
            : new SourceKey(BinaryPrimitives.ReadUInt32BigEndian(bytes), IsIpv6: false);
    }
}
