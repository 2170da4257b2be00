using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>Log messages about a node's relays, event ids 1200 to 1299.</summary>
internal static partial class RelayLog
{
    [LoggerMessage(1201, LogLevel.Information, "Peers can reach this node through the relay {Url}", EventName = "HomeChanged")]
    public static partial void HomeRelayChanged(ILogger logger, string url);

    [LoggerMessage(1202, LogLevel.Debug, "Probed relay {Url}: the response took {Milliseconds} ms (null means no response)")]
    public static partial void Probed(ILogger logger, string url, double? milliseconds);

    [LoggerMessage(1204, LogLevel.Debug, "The connection with {Peer:S} now uses the path {To} instead of {From}", EventName = "Moved")]
    public static partial void PathMigrated(ILogger logger, PeerId peer, IPEndPoint from, IPEndPoint to);

    [LoggerMessage(1205, LogLevel.Debug, "Relay {Host} did not report this node's public address on UDP port {Port}: {Reason}", EventName = "NoAddress")]
    public static partial void AddressQueryFailed(ILogger logger, string host, int port, string reason);

    [LoggerMessage(1203, LogLevel.Warning, "A connection to a relay did not close properly")]
    public static partial void CloseFailed(ILogger logger, Exception exception);
}
