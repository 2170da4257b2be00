using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Mosaik.Quic.Driver;

/// <summary>The QUIC driver's log messages, with event ids 1900–1999.</summary>
internal static partial class Log
{
    [LoggerMessage(1900, LogLevel.Debug,
        "Socket buffer sizes: {Receive} bytes for receiving, {Send} bytes for sending")]
    public static partial void SocketBuffers(ILogger logger, int receive, int send);

    [LoggerMessage(1901, LogLevel.Warning, "Linux has dropped datagrams, because it limits the socket's buffer to {Size} bytes. They are sent "
        + "again, which slows down transfers. Raise net.core.rmem_max and net.core.wmem_max to 8388608")]
    public static partial void SmallSocketBuffers(ILogger logger, int size);

    [LoggerMessage(1902, LogLevel.Debug, "The operating system rejected a socket buffer size of {Size} bytes: {Error}")]
    public static partial void SocketBufferRefused(ILogger logger, int size, SocketError error);

    [LoggerMessage(1903, LogLevel.Warning,
        "UDP segmentation offload failed ({Error}) and is now disabled for this socket", EventName = "SegmentationLost")]
    public static partial void SegmentationDisabled(ILogger logger, SocketError error);

    [LoggerMessage(1905, LogLevel.Warning, "Socket {EndPoint} failed and can no longer receive")]
    public static partial void ReceiveFailed(ILogger logger, IPEndPoint endPoint, Exception exception);

    [LoggerMessage(1906, LogLevel.Warning,
        "The network path to {Remote} cannot carry datagrams of {Size} bytes. Check the MTU of the path")]
    public static partial void DatagramTooLarge(ILogger logger, IPEndPoint remote, int size);

    [LoggerMessage(1907, LogLevel.Warning, "Cannot open the TLS key log file {Path}")]
    public static partial void KeyLogUnavailable(ILogger logger, string path, Exception exception);

    [LoggerMessage(1908, LogLevel.Information, "Listening on {EndPoints} as {PublicKey}")]
    public static partial void Listening(ILogger logger, string endPoints, string publicKey);

    [LoggerMessage(1909, LogLevel.Debug, "Connection {Id} with {Remote} established as {Role}, {Alpn}")]
    public static partial void Connected(ILogger logger, long id, IPEndPoint remote, string role, string alpn);

    [LoggerMessage(1910, LogLevel.Debug, "Connection {Id} with {Remote} closed: {Close}")]
    public static partial void Closed(ILogger logger, long id, IPEndPoint remote, QuicCloseInfo close);

    [LoggerMessage(1911, LogLevel.Critical,
        "The QUIC endpoint's event loop failed with an unexpected exception. The endpoint is closed", EventName = "TurnFailed")]
    public static partial void EventLoopFailed(ILogger logger, Exception exception);

    [LoggerMessage(1912, LogLevel.Critical, "Failed to process a datagram from {Remote}. Its connection is dropped")]
    public static partial void DatagramFailed(ILogger logger, IPEndPoint remote, Exception exception);

    [LoggerMessage(1913, LogLevel.Warning, "TLS key logging has reached its limit of {Count} outgoing connections with their own socket. "
        + "Further connections share a socket, so a packet capture may show their packets as undecryptable", EventName = "DialsShareSocket")]
    public static partial void DedicatedSocketLimitReached(ILogger logger, int count);

    [LoggerMessage(1914, LogLevel.Warning,
        "The operating system closed socket {EndPoint} ({Reason}). A new socket has replaced it")]
    public static partial void SocketReplaced(ILogger logger, IPEndPoint endPoint, string reason);

    [LoggerMessage(1915, LogLevel.Error, "The operating system closed socket {EndPoint}, and it cannot be reopened. "
        + "The QUIC endpoint is closed")]
    public static partial void SocketLost(ILogger logger, IPEndPoint endPoint, Exception exception);

    [LoggerMessage(1916, LogLevel.Warning, "Cannot write a qlog trace to {Path}")]
    public static partial void QlogUnavailable(ILogger logger, string path, Exception exception);

    [LoggerMessage(1917, LogLevel.Warning,
        "The limit of {Count} qlog traces was reached. Further connections are not traced", EventName = "QlogIsFull")]
    public static partial void QlogLimitReached(ILogger logger, int count);

    [LoggerMessage(1918, LogLevel.Information,
        "Did not open a socket for a direct path to {Remote}, so its traffic stays on the relay: {Reason}", EventName = "NoSideSocket")]
    public static partial void DirectPathSocketNotOpened(ILogger logger, IPEndPoint remote, string reason);
}
