using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>The relay server's log messages, with event ids 6100–6199.</summary>
internal static partial class RelayServerLog
{
    [LoggerMessage(6101, LogLevel.Debug, "The relay is listening on {EndPoint}", EventName = "Listens")]
    public static partial void Listening(ILogger logger, IPEndPoint endPoint);

    [LoggerMessage(6102, LogLevel.Debug, "Node {Node} connected from {Address}")]
    public static partial void Connected(ILogger logger, RelayId node, IPAddress address);

    [LoggerMessage(6103, LogLevel.Debug, "Node {Node} disconnected: {Reason}; {Dropped} datagrams were dropped from its send queue", EventName = "Left")]
    public static partial void Disconnected(ILogger logger, RelayId node, string reason, long dropped);

    [LoggerMessage(6104, LogLevel.Debug, "Rejected node {Node} from {Address}: it is not in the list of allowed peers")]
    public static partial void NotAllowed(ILogger logger, RelayId node, IPAddress address);

    [LoggerMessage(6105, LogLevel.Debug,
        "The connection from {Address} closed before the client authenticated: {Reason}")]
    public static partial void Failed(ILogger logger, IPAddress address, string reason);

    [LoggerMessage(6106, LogLevel.Warning,
        "Too many connections: rejected a connection from {Address}. Further connections may also be rejected", EventName = "Full")]
    public static partial void TooManyConnections(ILogger logger, IPAddress address);

    [LoggerMessage(6107, LogLevel.Warning, "Failed to accept a connection: {Reason}. The relay keeps retrying")]
    public static partial void CannotAccept(ILogger logger, string reason);

    [LoggerMessage(6108, LogLevel.Information, "Reloaded the certificate. It is valid until {End}", EventName = "NewCertificate")]
    public static partial void CertificateReloaded(ILogger logger, DateTime end);

    [LoggerMessage(6109, LogLevel.Warning,
        "The certificate file changed but cannot be read: {Reason}. The previous certificate remains in use")]
    public static partial void BadCertificate(ILogger logger, string reason);

    [LoggerMessage(6110, LogLevel.Warning,
        "The STUN service on UDP port {Port} has stopped: {Reason}. Nodes cannot learn their public address from it "
        + "until you restart the relay", EventName = "NoAddresses")]
    public static partial void StunStopped(ILogger logger, int port, string reason);

    [LoggerMessage(6111, LogLevel.Debug,
        "Cannot bind UDP port {Port} for QUIC address discovery: {Reason}. Unless another program responds on that "
        + "port, iroh nodes start 3 s late")]
    public static partial void NoQuicAddressPort(ILogger logger, int port, string reason);

    [LoggerMessage(6112, LogLevel.Debug, "Rejected a node from {Address}: its access token is wrong or missing")]
    public static partial void WrongToken(ILogger logger, IPAddress address);

    [LoggerMessage(6113, LogLevel.Warning,
        "The certificate is not valid yet. Nodes will reject this relay until {Begin}", EventName = "EarlyCertificate")]
    public static partial void CertificateNotYetValid(ILogger logger, DateTimeOffset begin);

    [LoggerMessage(6114, LogLevel.Warning,
        "The certificate expires at {End}, after which nodes will reject this relay. "
        + "Renew it; the relay reloads the file automatically", EventName = "OldCertificate")]
    public static partial void CertificateExpiring(ILogger logger, DateTimeOffset end);
}
