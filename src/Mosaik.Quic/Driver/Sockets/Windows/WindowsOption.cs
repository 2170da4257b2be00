namespace Mosaik.Quic.Driver.Sockets.Windows;

/// <summary>Numbers of socket options, of the control messages of the same names, and of requests to a socket.</summary>
internal static class WindowsOption
{
    /// <summary>Neither this host nor a router may cut a datagram (RFC 9000 §14). An IPv6 socket may serve IPv4, too.</summary>
    public static readonly (int Level, int Name, int Value)[] NoFragments = [(LevelIp, DontFragment, 1), (LevelIpv6, DontFragment, 1)];

    /// <summary>Otherwise another program can bind the same port, and take the datagrams.</summary>
    public static readonly (int Level, int Name, int Value) Exclusive = (LevelSocket, ExclusiveAddressUse, 1);

    public const int LevelIp = 0;
    public const int LevelUdp = 17;
    public const int LevelIpv6 = 41;
    private const int LevelSocket = 0xffff;

    // LevelSocket
    private const int ExclusiveAddressUse = ~4;

    // LevelIp and LevelIpv6
    public const int PacketInfo = 19;
    public const int Ecn = 50;
    private const int DontFragment = 14;

    // LevelUdp
    public const int SendMessageSize = 2;
    public const int CoalescedInfo = 3;

    // Whether an answer by ICMP is an error of the next call.
    public const int ReportPortUnreachable = unchecked((int)0x9800000C);
    public const int ReportTimeToLiveExceeded = unchecked((int)0x9800000F);

    /// <summary>Asks for the address of a call that has no name in the library.</summary>
    public const int GetCall = unchecked((int)0xC8000006);
}
