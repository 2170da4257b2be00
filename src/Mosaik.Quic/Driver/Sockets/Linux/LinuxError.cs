using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets.Linux;

/// <summary>The errno values of Linux.</summary>
internal static class LinuxError
{
    public const int Interrupted = 4;
    public const int WouldBlock = 11;
    public const int NoBuffers = 105;
    public const int ConnectionRefused = 111;

    private const int Io = 5;
    private const int AccessDenied = 13;
    private const int InvalidArgument = 22;
    private const int NoNetwork = 64;
    private const int Protocol = 71;
    private const int MessageSize = 90;
    private const int NoProtocol = 92;
    private const int NotSupported = 95;
    private const int AddressNotAvailable = 99;
    private const int NetworkUnreachable = 101;
    private const int ConnectionAborted = 103;
    private const int HostDown = 112;
    private const int HostUnreachable = 113;

    /// <summary>
    /// Whether the error may have been caused by an ICMP message. Such an error refers to a previously sent datagram, not to the call that
    /// returned the error.
    /// </summary>
    public static bool MayBeIcmp(int errno) => errno is ConnectionRefused or HostUnreachable or NetworkUnreachable or HostDown or MessageSize
        or AccessDenied or NoNetwork or Protocol or NoProtocol or NotSupported;

    /// <summary>
    /// Maps the errno values that callers distinguish to <see cref="SocketError"/>. As in .NET, EIO maps to the generic error.
    /// </summary>
    public static SocketError ToSocketError(int errno) => errno switch
    {
        WouldBlock => SocketError.WouldBlock,
        Io => SocketError.SocketError,
        InvalidArgument => SocketError.InvalidArgument,
        MessageSize => SocketError.MessageSize,
        AddressNotAvailable => SocketError.AddressNotAvailable,
        NetworkUnreachable => SocketError.NetworkUnreachable,
        ConnectionAborted => SocketError.ConnectionAborted,
        NoBuffers => SocketError.NoBufferSpaceAvailable,
        ConnectionRefused => SocketError.ConnectionRefused,
        _ => SocketError.HostUnreachable,
    };
}
