namespace Mosaik.Quic.Driver.Sockets.Windows;

/// <summary>The Windows constants for socket options, control messages and ioctls.</summary>
internal static class WindowsOption
{
    /// <summary>Options that disable IP fragmentation (RFC 9000 §14). A dual-stack socket needs both.</summary>
    public static readonly (int Level, int Name, int Value)[] DontFragmentOptions = [(LevelIp, DontFragment, 1), (LevelIpv6, DontFragment, 1)];

    /// <summary>Prevents another process from binding the same port and stealing datagrams.</summary>
    public static readonly (int Level, int Name, int Value) ExclusiveAddressOption = (LevelSocket, ExclusiveAddressUse, 1);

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

    // Ioctls that control whether an ICMP error fails the next socket call.
    public const int ReportPortUnreachable = unchecked((int)0x9800000C);
    public const int ReportTimeToLiveExceeded = unchecked((int)0x9800000F);

    /// <summary>SIO_GET_EXTENSION_FUNCTION_POINTER: looks up a function that ws2_32 does not export.</summary>
    public const int GetExtensionFunction = unchecked((int)0xC8000006);
}
