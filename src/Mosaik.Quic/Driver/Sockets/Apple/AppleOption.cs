namespace Mosaik.Quic.Driver.Sockets.Apple;

/// <summary>The macOS constants for socket options and control messages.</summary>
internal static class AppleOption
{
    /// <summary>Options that disable IP fragmentation (RFC 9000 §14).</summary>
    public static readonly (int Level, int Name, int Value)[] DontFragmentOptions = [(LevelIp, DontFragment, 1), (LevelIpv6, Ipv6DontFragment, 1)];

    public const int LevelIp = 0;
    public const int LevelIpv6 = 41;

    // LevelIp
    public const int Tos = 3;
    public const int PacketInfo = 26;
    public const int ReceiveTos = 27;
    private const int DontFragment = 28;

    // LevelIpv6. On a dual-stack socket these also apply to IPv4 datagrams, and LevelIp options are rejected.
    public const int Ipv6ReceiveTrafficClass = 35;
    public const int Ipv6TrafficClass = 36;
    public const int Ipv6PacketInfo = 46;
    public const int Ipv6ReceivePacketInfo = 61;
    private const int Ipv6DontFragment = 62;
}
