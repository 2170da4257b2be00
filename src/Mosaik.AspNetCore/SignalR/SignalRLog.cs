using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>Log messages of the backplane; event ids 75xx.</summary>
internal static partial class SignalRLog
{
    [LoggerMessage(7501, LogLevel.Warning,
        "{Hub}: messages of the server {Peer:N} may not have reached the clients of this one: it was killed, or out of reach for too long.")]
    public static partial void Gap(ILogger logger, string hub, PeerId peer);

    [LoggerMessage(7502, LogLevel.Warning,
        "The connection {Connection} is closed because more than {Bytes} bytes wait for it. Send less to it, or raise MaxBytesPerClient.")]
    public static partial void TooSlow(ILogger logger, string connection, long bytes);

    [LoggerMessage(7503, LogLevel.Warning,
        "The connection {Connection} misses messages of a server that does not have its hub protocol {Protocol}. Give all servers the same.")]
    public static partial void ProtocolMissing(ILogger logger, string connection, string protocol);

    [LoggerMessage(7504, LogLevel.Warning, "{Hub}: a message of the server {Peer:N} was left out.")]
    public static partial void NotHandled(ILogger logger, Exception error, string hub, PeerId peer);

    [LoggerMessage(7505, LogLevel.Debug, "A write to the connection {Connection} has failed.")]
    public static partial void WriteFailed(ILogger logger, Exception error, string connection);

    [LoggerMessage(7506, LogLevel.Debug, "{Hub}: the node has left its network; only the clients of this server are reached.")]
    public static partial void NodeHasLeft(ILogger logger, string hub);
}
