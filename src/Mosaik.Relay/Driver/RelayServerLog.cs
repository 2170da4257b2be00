using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>Log messages of relays, event ids 6100–6199.</summary>
internal static partial class RelayServerLog
{
    [LoggerMessage(6101, LogLevel.Debug, "The relay listens on {EndPoint}")]
    public static partial void Listens(ILogger logger, IPEndPoint endPoint);

    [LoggerMessage(6102, LogLevel.Debug, "Node {Node} has connected from {Address}")]
    public static partial void Connected(ILogger logger, RelayId node, IPAddress address);

    [LoggerMessage(6103, LogLevel.Debug, "Node {Node} has left: {Reason}; {Dropped} datagrams for it were dropped, because they had to wait")]
    public static partial void Left(ILogger logger, RelayId node, string reason, long dropped);

    [LoggerMessage(6104, LogLevel.Debug, "Node {Node} from {Address} is not in the list of allowed ones")]
    public static partial void NotAllowed(ILogger logger, RelayId node, IPAddress address);

    [LoggerMessage(6105, LogLevel.Debug, "The connection from {Address} has ended before it was one of a node: {Reason}")]
    public static partial void Failed(ILogger logger, IPAddress address, string reason);

    [LoggerMessage(6106, LogLevel.Warning, "Too many connections: that of {Address} is refused, and others may be")]
    public static partial void Full(ILogger logger, IPAddress address);

    [LoggerMessage(6107, LogLevel.Warning, "No connection can be accepted: {Reason}. It is tried again")]
    public static partial void CannotAccept(ILogger logger, string reason);

    [LoggerMessage(6108, LogLevel.Information, "The certificate was read again; it is valid until {End}")]
    public static partial void NewCertificate(ILogger logger, DateTime end);

    [LoggerMessage(6109, LogLevel.Warning, "The certificate has changed and cannot be read: {Reason}. The old one is used")]
    public static partial void BadCertificate(ILogger logger, string reason);

    [LoggerMessage(6110, LogLevel.Warning, "UDP port {Port} tells no public addresses any more: {Reason}. Start the relay again")]
    public static partial void NoAddresses(ILogger logger, int port, string reason);

    [LoggerMessage(6111, LogLevel.Debug, "UDP port {Port} is not the relay's: {Reason}. If nobody answers there, nodes of iroh start 3 s late")]
    public static partial void NoQuicAddressPort(ILogger logger, int port, string reason);

    [LoggerMessage(6112, LogLevel.Debug, "A node from {Address} is refused: it has another token than this relay, or none")]
    public static partial void WrongToken(ILogger logger, IPAddress address);

    [LoggerMessage(6113, LogLevel.Warning, "The certificate is not valid yet: until {Begin} nodes refuse this relay")]
    public static partial void EarlyCertificate(ILogger logger, DateTimeOffset begin);

    [LoggerMessage(6114, LogLevel.Warning, "The certificate ends at {End}; from then on nodes refuse this relay. Renew it: the file is read again")]
    public static partial void OldCertificate(ILogger logger, DateTimeOffset end);
}
