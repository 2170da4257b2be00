using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets.Apple;

/// <summary>The errno values of macOS.</summary>
internal static class AppleError
{
    public const int Interrupted = 4;
    public const int WouldBlock = 35;
    public const int MessageSize = 40;

    private const int InvalidArgument = 22;
    private const int AddressNotAvailable = 49;
    private const int NetworkDown = 50;
    private const int NetworkUnreachable = 51;
    private const int ConnectionReset = 54;
    private const int NoBuffers = 55;
    private const int ConnectionRefused = 61;
    private const int HostDown = 64;
    private const int HostUnreachable = 65;

    /// <summary>Whether the socket remains usable after a receive error, because the error is temporary or affects only one peer.</summary>
    public static bool IsTransient(int errno) => errno is Interrupted or WouldBlock or MessageSize or NetworkDown or NetworkUnreachable
        or ConnectionReset or NoBuffers or ConnectionRefused or HostDown or HostUnreachable;

    /// <summary>Maps the errno values that callers distinguish to <see cref="SocketError"/>.</summary>
    public static SocketError ToSocketError(int errno) => errno switch
    {
        WouldBlock => SocketError.WouldBlock,
        MessageSize => SocketError.MessageSize,
        InvalidArgument => SocketError.InvalidArgument,
        AddressNotAvailable => SocketError.AddressNotAvailable,
        NetworkUnreachable => SocketError.NetworkUnreachable,
        // The interface's queue is temporarily full.
        NoBuffers => SocketError.NoBufferSpaceAvailable,
        ConnectionRefused => SocketError.ConnectionRefused,
        _ => SocketError.HostUnreachable,
    };
}
