using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>The ways to use a socket that can be tested on this machine.</summary>
public enum SocketKind
{
    /// <summary>The one for this system.</summary>
    Own,

    /// <summary>The one for every system.</summary>
    Portable,

    /// <summary>That of macOS, whose calls are translated.</summary>
    Apple,

    /// <summary>That of Windows, whose calls are translated.</summary>
    Windows,
}

/// <summary>What the kinds are, and which of them there are here.</summary>
internal static class SocketKinds
{
    /// <summary>Where calls can be translated.</summary>
    private static readonly bool HasStandIns = OperatingSystem.IsLinux() && Environment.Is64BitProcess;

    public static TheoryData<SocketKind> All => HasStandIns
        ? [SocketKind.Own, SocketKind.Portable, SocketKind.Apple, SocketKind.Windows]
        : [SocketKind.Own, SocketKind.Portable];

    /// <summary>Those that know to which address a datagram came, and how it was marked.</summary>
    public static SocketKind[] Informed => HasStandIns ? [SocketKind.Own, SocketKind.Apple, SocketKind.Windows] : [SocketKind.Own];

    public static UdpSocketDriver Open(
        this SocketKind kind, IPEndPoint local, bool dualStack = false, TimeSpan busyPolling = default) =>
        UdpSocketDriver.Open(local, dualStack, NullLogger.Instance, busyPolling, kind switch
        {
            SocketKind.Own => null,
            SocketKind.Portable => SystemSockets.WrapPortable,
            SocketKind.Apple => static (Socket socket) => new AppleStandIn(socket),
            _ => static (Socket socket) => new WindowsStandIn(socket),
        });
}
