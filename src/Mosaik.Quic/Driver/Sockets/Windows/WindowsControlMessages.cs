using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Windows;

/// <summary>Reads and writes socket control messages (ancillary data) on 64-bit Windows.</summary>
internal static class WindowsControlMessages
{
    private const int PacketInfoLength = 8;
    private const int Ipv6PacketInfoLength = 20;

    public static readonly ControlLayout Layout = new(HeaderLength: 16, Alignment: 8);

    /// <summary>The layout of socket addresses, which start with the address family: AF_INET or AF_INET6.</summary>
    public static readonly SocketAddressLayout AddressLayout = new(Ipv4Prefix: 2, Ipv6Prefix: 23);

    public static DatagramInfo Read(ReadOnlySpan<byte> control)
    {
        var result = default(DatagramInfo);
        while (Layout.TryReadNext(ref control, out var level, out var type, out var data))
        {
            switch (level, type)
            {
                case (WindowsOption.LevelUdp, WindowsOption.CoalescedInfo) when data.Length >= sizeof(int):
                    result.SegmentSize = Math.Max(0, MemoryMarshal.Read<int>(data));
                    break;
                case (WindowsOption.LevelIp or WindowsOption.LevelIpv6, WindowsOption.Ecn) when data.Length >= sizeof(int):
                    result.Ecn = (Ecn)(data[0] & 3);
                    break;

                // IN_PKTINFO and IN6_PKTINFO: the address, then the interface.
                case (WindowsOption.LevelIp, WindowsOption.PacketInfo) when data.Length >= PacketInfoLength:
                    result.LocalAddress = data[..4];
                    break;
                case (WindowsOption.LevelIpv6, WindowsOption.PacketInfo) when data.Length >= 16:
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
        var level = isIpv6 ? WindowsOption.LevelIpv6 : WindowsOption.LevelIp;
        var length = ecn == Ecn.NotEct ? 0 : Layout.Write(buffer, level, WindowsOption.Ecn, (int)ecn);
        if (source is null)
            return length;
        // Leave the interface index at 0, so that the OS chooses the interface.
        Span<byte> data = stackalloc byte[Ipv6PacketInfoLength];
        data.Clear();
        source.TryWriteBytes(data, out _);
        return length + Layout.Write(
            buffer[length..], level, WindowsOption.PacketInfo, data[..(isIpv6 ? Ipv6PacketInfoLength : PacketInfoLength)]);
    }
}
