using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Linux;

/// <summary>Reads and writes socket control messages (ancillary data) on 64-bit Linux.</summary>
internal static class LinuxControlMessages
{
    private const int PacketInfoLength = 12;
    private const int Ipv6PacketInfoLength = 20;

    public static readonly ControlLayout Layout = new(HeaderLength: 16, Alignment: 8);

    public static readonly SocketAddressLayout AddressLayout = new(Ipv4Prefix: 2, Ipv6Prefix: 10);

    /// <summary>Reads the control messages of a datagram or of a coalesced (GRO) batch.</summary>
    public static DatagramInfo Read(ReadOnlySpan<byte> control)
    {
        var result = default(DatagramInfo);
        while (Layout.TryReadNext(ref control, out var level, out var type, out var data))
        {
            switch (level, type)
            {
                case (LinuxOption.LevelUdp, LinuxOption.UdpGro) when data.Length >= sizeof(int):
                    result.SegmentSize = Math.Max(0, MemoryMarshal.Read<int>(data));
                    break;

                // IP_TOS is one byte, and IPV6_TCLASS is an int. The two lowest bits of each are the ECN codepoint.
                case (LinuxOption.LevelIp, LinuxOption.Tos) when data.Length >= 1:
                    result.Ecn = (Ecn)(data[0] & 3);
                    break;
                case (LinuxOption.LevelIpv6, LinuxOption.Ipv6TrafficClass) when data.Length >= sizeof(int):
                    result.Ecn = (Ecn)(BinaryPrimitives.ReadInt32LittleEndian(data) & 3);
                    break;

                // struct in_pktinfo: interface index, local address for replies, destination address from the IP header.
                case (LinuxOption.LevelIp, LinuxOption.PacketInfo) when data.Length >= PacketInfoLength:
                    result.LocalAddress = data.Slice(8, 4);
                    break;
                case (LinuxOption.LevelIpv6, LinuxOption.Ipv6PacketInfo) when data.Length >= 16:
                    result.LocalAddress = data[..16];
                    break;
            }
        }

        return result;
    }

    /// <summary>Whether a message from the socket's error queue reports ICMP "port unreachable".</summary>
    public static bool IsPortUnreachable(ReadOnlySpan<byte> control)
    {
        while (Layout.TryReadNext(ref control, out var level, out var type, out var data))
        {
            // struct sock_extended_err starts with the error number.
            if ((level, type) is (LinuxOption.LevelIp, LinuxOption.ReceiveErrors) or (LinuxOption.LevelIpv6, LinuxOption.Ipv6ReceiveErrors))
                return MemoryMarshal.TryRead(data, out int errno) && errno == LinuxError.ConnectionRefused;
        }

        return false;
    }

    /// <summary>Writes the message that sets the source address. The OS chooses the interface.</summary>
    public static int WriteSource(Span<byte> buffer, IPAddress source)
    {
        Span<byte> data = stackalloc byte[Ipv6PacketInfoLength];
        data.Clear();
        if (source.AddressFamily == AddressFamily.InterNetworkV6)
        {
            source.TryWriteBytes(data, out _);
            return Layout.Write(buffer, LinuxOption.LevelIpv6, LinuxOption.Ipv6PacketInfo, data);
        }

        source.TryWriteBytes(data[4..], out _);
        return Layout.Write(buffer, LinuxOption.LevelIp, LinuxOption.PacketInfo, data[..PacketInfoLength]);
    }
}
