namespace Mosaik.Quic.Driver.Sockets.Linux;

/// <summary>The Linux constants for socket options and control messages.</summary>
internal static class LinuxOption
{
    /// <summary>Options that disable IP fragmentation (RFC 9000 §14). A dual-stack socket needs both.</summary>
    public static readonly (int Level, int Name, int Value)[] DontFragmentOptions =
        [(LevelIp, MtuDiscover, MtuDiscoverProbe), (LevelIpv6, Ipv6MtuDiscover, MtuDiscoverProbe)];

    public const int LevelIp = 0;
    public const int LevelSocket = 1;
    public const int LevelUdp = 17;
    public const int LevelIpv6 = 41;

    // LevelSocket
    public const int SendBufferForce = 32;
    public const int ReceiveBufferForce = 33;
    public const int MemoryInfo = 55;

    // LevelIp
    public const int Tos = 1;
    public const int PacketInfo = 8;
    private const int MtuDiscover = 10;
    public const int ReceiveErrors = 11;
    public const int ReceiveTos = 13;

    // LevelIpv6
    private const int Ipv6MtuDiscover = 23;
    public const int Ipv6ReceiveErrors = 25;
    public const int Ipv6ReceivePacketInfo = 49;
    public const int Ipv6PacketInfo = 50;
    public const int Ipv6ReceiveTrafficClass = 66;
    public const int Ipv6TrafficClass = 67;

    // LevelUdp (linux/udp.h)
    public const int UdpSegment = 103;
    public const int UdpGro = 104;

    /// <summary>IP_PMTUDISC_PROBE: sets the Don't Fragment bit and ignores the kernel's path MTU estimate.</summary>
    private const int MtuDiscoverProbe = 3;
}
