using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>What a node tells about its relays. Event ids 1200 to 1299.</summary>
internal static partial class RelayLog
{
    [LoggerMessage(1201, LogLevel.Information, "Peers find this node at relay: {Url}")]
    public static partial void HomeChanged(ILogger logger, string url);

    [LoggerMessage(1202, LogLevel.Debug, "Relay {Url} answered after {Milliseconds} ms (none: not at all)")]
    public static partial void Probed(ILogger logger, string url, double? milliseconds);

    [LoggerMessage(1204, LogLevel.Debug, "The connection with {Peer:S} goes on at {To}, and no longer at {From}")]
    public static partial void Moved(ILogger logger, PeerId peer, IPEndPoint from, IPEndPoint to);

    [LoggerMessage(1205, LogLevel.Debug, "Relay {Host} does not tell at UDP port {Port} where it sees this node: {Reason}")]
    public static partial void NoAddress(ILogger logger, string host, int port, string reason);

    [LoggerMessage(1203, LogLevel.Warning, "A connection to a relay did not close properly")]
    public static partial void CloseFailed(ILogger logger, Exception exception);
}
