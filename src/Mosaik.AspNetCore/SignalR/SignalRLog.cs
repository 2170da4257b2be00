using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>Log messages of the backplane; event ids 75xx.</summary>
internal static partial class SignalRLog
{
    [LoggerMessage(7501, LogLevel.Warning,
        "{Hub}: this server's clients may have missed messages from server {Peer:N}, which crashed or was unreachable for too long.")]
    public static partial void Gap(ILogger logger, string hub, PeerId peer);

    [LoggerMessage(7502, LogLevel.Warning,
        "Closed connection {Connection} because more than {Bytes} bytes were queued for it. "
        + "Send less data to this client, or increase MaxBytesPerClient.")]
    public static partial void TooSlow(ILogger logger, string connection, long bytes);

    [LoggerMessage(7503, LogLevel.Warning,
        "Connection {Connection} misses messages from a server that does not support its hub protocol {Protocol}. "
        + "Register the same hub protocols on all servers.")]
    public static partial void ProtocolMissing(ILogger logger, string connection, string protocol);

    [LoggerMessage(7504, LogLevel.Warning,
        "{Hub}: dropped a message from server {Peer:N} that could not be processed.")]
    public static partial void NotHandled(ILogger logger, Exception error, string hub, PeerId peer);

    [LoggerMessage(7505, LogLevel.Debug, "A write to connection {Connection} failed.")]
    public static partial void WriteFailed(ILogger logger, Exception error, string connection);

    [LoggerMessage(7506, LogLevel.Debug,
        "{Hub}: the node has left its network, so messages reach only the clients of this server.")]
    public static partial void NodeHasLeft(ILogger logger, string hub);

    [LoggerMessage(7507, LogLevel.Warning,
        "{Hub}: no reachable server has the connection '{Connection}', so it is treated as closed. Server {Peer:N} could not be asked because "
        + "it has crashed or is partitioned. If it is still running and has the connection, the operation may not have been performed. "
        + "({Suppressed} similar messages suppressed)")]
    public static partial void Unconfirmed(ILogger logger, string hub, string connection, PeerId peer, int suppressed);

    [LoggerMessage(7508, LogLevel.Warning,
        "{Hub}: the connection '{Connection}' is treated as closed, because this server has not reached any other server. "
        + "Check the addresses in Peers and the network key. ({Suppressed} similar messages suppressed)")]
    public static partial void UnconfirmedInIsolation(ILogger logger, string hub, string connection, int suppressed);

    [LoggerMessage(7509, LogLevel.Warning,
        "{Hub}: the process is exiting without having disposed its host, and its last messages were not delivered within {Time}. "
        + "Other servers may miss them. Stop or dispose the host before the process exits.")]
    public static partial void ExitedBeforeDelivery(ILogger logger, string hub, TimeSpan time);
}
