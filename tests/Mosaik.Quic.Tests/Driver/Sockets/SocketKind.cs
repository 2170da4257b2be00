using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>The socket implementations under test.</summary>
public enum SocketKind
{
    /// <summary>The implementation for the current operating system.</summary>
    Native,

    /// <summary>The portable implementation, which runs on every system.</summary>
    Portable,

    /// <summary>The macOS implementation, with its system calls translated to Linux.</summary>
    Apple,

    /// <summary>The Windows implementation, with its system calls translated to Linux.</summary>
    Windows,
}

/// <summary>Lists and opens the socket kinds that are available on this machine.</summary>
internal static class SocketKinds
{
    /// <summary>The macOS and Windows stand-ins require 64-bit Linux.</summary>
    private static readonly bool HasStandIns = OperatingSystem.IsLinux() && Environment.Is64BitProcess;

    public static TheoryData<SocketKind> All => HasStandIns
        ? [SocketKind.Native, SocketKind.Portable, SocketKind.Apple, SocketKind.Windows]
        : [SocketKind.Native, SocketKind.Portable];

    /// <summary>The kinds that report the destination address and ECN mark of a received datagram.</summary>
    public static SocketKind[] WithPacketInfo => HasStandIns ? [SocketKind.Native, SocketKind.Apple, SocketKind.Windows] : [SocketKind.Native];

    public static UdpSocketDriver Open(
        this SocketKind kind, IPEndPoint local, bool dualStack = false, TimeSpan busyPolling = default) =>
        UdpSocketDriver.Open(local, dualStack, NullLogger.Instance, busyPolling, kind switch
        {
            SocketKind.Native => null,
            SocketKind.Portable => SystemSockets.WrapPortable,
            SocketKind.Apple => static (Socket socket) => new AppleStandIn(socket),
            _ => static (Socket socket) => new WindowsStandIn(socket),
        });
}
