using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>Log messages of the networking module, event ids 1000–1999.</summary>
internal static partial class NetworkLog
{
    [LoggerMessage(1001, LogLevel.Warning,
        "Closed the connection with {Peer:N} for protocol {Alpn}: {Reason} ({Suppressed} similar messages suppressed)")]
    public static partial void ConnectionRefused(
        ILogger logger, string reason, PeerId peer, string alpn, int suppressed);

    [LoggerMessage(1002, LogLevel.Information, "Network {Network:S} started as {Peer:N} on {Addresses}")]
    public static partial void Started(ILogger logger, NetworkId network, PeerId peer, string addresses);

    [LoggerMessage(1003, LogLevel.Information, "Network {Network:S} stopped")]
    public static partial void Stopped(ILogger logger, NetworkId network);

    [LoggerMessage(1004, LogLevel.Warning,
        "No relay could be reached within {Timeout}, so only peers with a direct path can connect to this node. The "
        + "node keeps retrying these relays: {Relays}")]
    public static partial void NoRelay(ILogger logger, TimeSpan timeout, string relays);

    [LoggerMessage(1005, LogLevel.Warning,
        "This node has no usable IP address after {Timeout}. It will come online when an address is available.")]
    public static partial void NotOnline(ILogger logger, TimeSpan timeout);

    [LoggerMessage(1006, LogLevel.Error, "Network {Network:S} is stopping because {Subsystem} failed")]
    public static partial void SubsystemFailed(ILogger logger, Exception exception, NetworkId network, string subsystem);

    [LoggerMessage(1007, LogLevel.Warning,
        "Shutdown took longer than {Timeout} and was aborted. Still running: {Unfinished}. Check whether one of the "
        + "application's callbacks is blocking. A node with hundreds of collections may need a longer ShutdownTimeout.")]
    public static partial void LeaveTimedOut(ILogger logger, TimeSpan timeout, string unfinished);

    [LoggerMessage(1008, LogLevel.Error, "The handler for protocol {Protocol} failed while serving {Peer:N}")]
    public static partial void HandlerFailed(ILogger logger, Exception exception, string protocol, PeerId peer);

    [LoggerMessage(1009, LogLevel.Debug, "Connected to {Peer:N} at {Address} for {Alpn}")]
    public static partial void Connected(ILogger logger, PeerId peer, TransportAddress address, string alpn);

    [LoggerMessage(1010, LogLevel.Debug, "Cannot connect to {Peer:N} for {Alpn}: {Problem}")]
    public static partial void ConnectFailed(ILogger logger, PeerId peer, string alpn, string problem);

    [LoggerMessage(1011, LogLevel.Debug, "Accepted a connection from {Peer:N} at {Address} for {Alpn}")]
    public static partial void Accepted(ILogger logger, PeerId peer, TransportAddress address, string alpn);

    [LoggerMessage(1012, LogLevel.Debug, "Addresses of this node: {Addresses}")]
    public static partial void AddressesChanged(ILogger logger, string addresses);

    [LoggerMessage(1013, LogLevel.Warning, "Address lookup failed for {Peer:N}")]
    public static partial void LookupFailed(ILogger logger, Exception exception, PeerId peer);

    [LoggerMessage(1014, LogLevel.Warning, "{Subsystem} failed while the network was stopping")]
    public static partial void StopFailed(ILogger logger, Exception exception, string subsystem);

    [LoggerMessage(1020, LogLevel.Warning,
        "The .NET thread pool is starved: work has waited for a thread for at least {Time}. The node continues on a standby thread, but "
        + "your handlers and awaits are delayed. Look for blocking calls, such as Task.Result or a session that is read without LoadAsync.")]
    public static partial void PoolStarved(ILogger logger, TimeSpan time);

    [LoggerMessage(1050, LogLevel.Warning,
        "Another process is using {EndPoint}. The metrics endpoint will start as soon as the port is free.")]
    public static partial void MetricsPortTaken(ILogger logger, IPEndPoint endPoint);
}
