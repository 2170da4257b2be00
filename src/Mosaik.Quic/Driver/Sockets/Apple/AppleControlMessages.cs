using System.Net;
using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets.Apple;

/// <summary>Reads and writes socket control messages (ancillary data) on macOS.</summary>
internal static class AppleControlMessages
{
    private const int PacketInfoLength = 12;
    private const int Ipv6PacketInfoLength = 20;

    public static readonly ControlLayout Layout = new(HeaderLength: 12, Alignment: 4);

    /// <summary>The layout of socket addresses, which start with a length byte and an address family byte.</summary>
    public static readonly SocketAddressLayout AddressLayout = new(Ipv4Prefix: 0x0210, Ipv6Prefix: 0x1e1c, FamilyMask: 0xff00);

    public static DatagramInfo Read(ReadOnlySpan<byte> control)
    {
        var result = default(DatagramInfo);
        while (Layout.TryReadNext(ref control, out var level, out var type, out var data))
        {
            switch (level, type)
            {
                // The value is a byte or a little-endian int. In both cases, the first byte contains the ECN bits.
                case (AppleOption.LevelIp, AppleOption.ReceiveTos or AppleOption.Tos) when data.Length >= 1:
                case (AppleOption.LevelIpv6, AppleOption.Ipv6TrafficClass) when data.Length >= 1:
                    result.Ecn = (Ecn)(data[0] & 3);
                    break;

                // struct in_pktinfo: interface index, local address for replies, destination address from the IP header.
                case (AppleOption.LevelIp, AppleOption.PacketInfo) when data.Length >= PacketInfoLength:
                    result.LocalAddress = data.Slice(8, 4);
                    break;

                // On a dual-stack socket this also covers IPv4 datagrams, with an IPv4-mapped address.
                case (AppleOption.LevelIpv6, AppleOption.Ipv6PacketInfo) when data.Length >= 16:
                    result.LocalAddress = data[..16];
                    break;
            }
        }

        return result;
    }

    /// <summary>Writes the optional source address and ECN mark, and returns the bytes written.</summary>
    public static int Write(Span<byte> buffer, AddressFamily family, IPAddress? source, Ecn ecn)
    {
        var isIpv6 = family == AddressFamily.InterNetworkV6;
        var length = 0;
        if (ecn != Ecn.NotEct)
        {
            length = isIpv6
                ? Layout.Write(buffer, AppleOption.LevelIpv6, AppleOption.Ipv6TrafficClass, (int)ecn)
                : Layout.Write(buffer, AppleOption.LevelIp, AppleOption.Tos, (int)ecn);
        }

        if (source is null)
            return length;
        // Leave the interface index at 0, so that the OS chooses the interface.
        Span<byte> data = stackalloc byte[Ipv6PacketInfoLength];
        data.Clear();
        source.TryWriteBytes(isIpv6 ? data : data[4..], out _);
        return length + (isIpv6
            ? Layout.Write(buffer[length..], AppleOption.LevelIpv6, AppleOption.Ipv6PacketInfo, data)
            : Layout.Write(buffer[length..], AppleOption.LevelIp, AppleOption.PacketInfo, data[..PacketInfoLength]));
    }
}
