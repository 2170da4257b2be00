using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Manages an endpoint's sockets. Connections normally use the <i>shared</i> sockets, one per bound address. A <i>side</i> socket replaces them
/// for one remote address whose packets the local NAT forwards only to another port. A <i>dedicated</i> socket serves one connection, for
/// packet captures. The caller must hold the <see cref="DriverLock"/>.
/// </summary>
/// <remarks>
/// <para>The OS may close a socket when its interface goes down, and some systems close all sockets on any network change. The socket is
/// then reopened on the same address and port, so peers notice only a pause.</para> <para>With TLS key logging, each outgoing connection
/// gets a dedicated socket, so that its 4-tuple is unique. Otherwise, when two endpoints connect to each other simultaneously, Wireshark
/// attributes all packets to the newer connection. A dedicated socket accepts no connections, is not advertised, and closes when its
/// connection has drained.</para>
/// </remarks>
internal sealed class EndpointSockets
{
    /// <summary>How long to retry reopening a socket while its interface recovers.</summary>
    private static readonly TimeSpan ReopenTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReopenInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The maximum number of dedicated sockets, each of which needs a thread and buffers. Further connections use a shared socket.
    /// </summary>
    private const int MaxDedicatedSockets = 256;

    private readonly QuicEndpointDriver _driver;
    private readonly QuicOptions _options;
    private readonly ILogger _logger;
    private readonly bool _isKeyLogging;
    private readonly EndpointSocket[] _sharedSockets;
    private readonly Dictionary<int, EndpointSocket> _dedicatedSockets = [];
    private int _lastDedicatedId;
    private bool _hasLoggedLimit;

    /// <exception cref="SocketException">A socket cannot be bound.</exception>
    public EndpointSockets(QuicEndpointDriver driver, QuicOptions options, bool isKeyLogging, ILogger logger)
    {
        (_driver, _options, _isKeyLogging, _logger) = (driver, options, isKeyLogging, logger);
        var entries = new List<EndpointSocket>();
        try
        {
            foreach (var local in options.BindEndPoints)
                entries.Add(new EndpointSocket(driver, Open(local, logger), sharedSocketId: entries.Count + 1));
        }
        catch
        {
            foreach (var entry in entries)
                entry.Socket.Dispose();
            throw;
        }

        _sharedSockets = [.. entries];
    }

    /// <summary>The local addresses of the shared sockets.</summary>
    public IPEndPoint[] LocalEndPoints => [.. _sharedSockets.Select(static entry => entry.LocalEndPoint)];

    public SideSockets SideSockets { get; } = new();

    /// <summary>When <see cref="Reopen"/> must be called; null if no socket needs to be replaced.</summary>
    public TimeSpan? ReopenAt { get; private set; }

    public void Start()
    {
        foreach (var entry in _sharedSockets)
            entry.Socket.Start(entry);
    }

    /// <summary>
    /// Returns the socket for a path, or null if that socket has failed or is closed. A dedicated socket id of 0 means none, and shared
    /// socket ids start at 1.
    /// </summary>
    public IDatagramSocket? FindSocket(in PathAddress path)
    {
        var isShared = path.DedicatedSocketId == 0;
        if (isShared && SideSockets.Find(path.Remote) is { } sideSocket)
            return sideSocket;
        var entry = isShared ? _sharedSockets[path.SharedSocketId - 1] : _dedicatedSockets.GetValueOrDefault(path.DedicatedSocketId);
        return entry is { Failure: null } ? entry.Socket : null;
    }

    /// <summary>
    /// Returns the path for initiating traffic to a peer, using the first socket that matches the OS's choice of source address.
    /// </summary>
    public PathAddress SelectPath(IPEndPoint remote)
    {
        var path = new PathAddress(remote);
        return path with { SharedSocketId = _sharedSockets.Length == 1 ? 1 : SelectSharedSocket(path.Remote).SharedSocketId };
    }

    /// <summary>Returns the path for an outgoing connection. Opens a dedicated socket if TLS key logging is enabled.</summary>
    /// <exception cref="QuicException">The socket cannot be opened.</exception>
    public PathAddress CreateClientPath(IPEndPoint remote)
    {
        var path = SelectPath(remote);
        if (!_isKeyLogging)
            return path;
        if (_dedicatedSockets.Count >= MaxDedicatedSockets)
        {
            if (!_hasLoggedLimit)
                Log.DedicatedSocketLimitReached(_logger, MaxDedicatedSockets);
            _hasLoggedLimit = true;
            return path;
        }

        var entry = new EndpointSocket(_driver, OpenDedicated(path, remote), dedicatedSocketId: ++_lastDedicatedId);
        _dedicatedSockets.Add(_lastDedicatedId, entry);
        entry.Socket.Start(entry);
        return new PathAddress(remote, local: null, _lastDedicatedId);
    }

    /// <summary>Opens a side socket for <paramref name="remote"/>. Failures are only logged.</summary>
    public void OpenSideSocket(TimeSpan now, IPEndPoint local, IPEndPoint remote)
    {
        if (!SideSockets.CanAdd(remote))
        {
            Log.DirectPathSocketNotOpened(_logger, remote, $"the limit of {SideSockets.MaxCount} per-peer sockets was reached");
            return;
        }

        IDatagramSocket socket;
        try
        {
            socket = Open(local, NullLogger.Instance);
        }
        catch (Exception e) // a socket factory may throw anything; only this peer is affected
        {
            Log.DirectPathSocketNotOpened(_logger, remote, e.Message);
            return;
        }

        SideSockets.Add(now, remote, new EndpointSocket(_driver, socket, SelectPath(remote).SharedSocketId) { IsSideSocket = true });
    }

    public void CloseDedicated(int socketId)
    {
        if (_dedicatedSockets.Remove(socketId, out var entry))
            entry.Socket.Dispose();
    }

    /// <summary>
    /// Schedules the replacement of a failed shared socket. Returns false if the replacement deadline has passed, in which case the
    /// endpoint must close.
    /// </summary>
    public bool TryScheduleReopen(EndpointSocket entry, Exception exception, TimeSpan now)
    {
        if (entry.Failure is not null)
            return true;
        entry.Failure = exception;
        // Release the port so that it can be bound again.
        entry.Socket.Dispose();
        // A replacement that fails soon after opening inherits its predecessor's deadline.
        if (entry.ReopenDeadline is null || now - entry.OpenedAt >= ReopenTimeout)
        {
            entry.ReopenDeadline = now + ReopenTimeout;
            ReopenAt = now;
            return true;
        }

        if (now >= entry.ReopenDeadline)
            return false;
        ReopenAt = now + ReopenInterval;
        return true;
    }

    /// <summary>Replaces the failed sockets.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="lostSocket">The first socket that could not be reopened by its deadline, and the reason; otherwise null.</param>
    /// <returns>Whether any socket was replaced.</returns>
    public bool Reopen(TimeSpan now, out (EndpointSocket Socket, string Why)? lostSocket)
    {
        ReopenAt = null;
        lostSocket = null;
        var anyReplaced = false;
        for (var i = 0; i < _sharedSockets.Length; i++)
        {
            var oldEntry = _sharedSockets[i];
            if (oldEntry.Failure is not { } failure)
                continue;
            EndpointSocket entry;
            try
            {
                var socket = Open(oldEntry.LocalEndPoint, _logger);
                entry = new EndpointSocket(_driver, socket, oldEntry.SharedSocketId) { OpenedAt = now, ReopenDeadline = oldEntry.ReopenDeadline };
            }
            catch (Exception e) // a factory may throw anything
            {
                if (now < oldEntry.ReopenDeadline)
                {
                    ReopenAt = now + ReopenInterval;
                    continue;
                }

                lostSocket = (oldEntry, e.Message);
                return anyReplaced;
            }

            _sharedSockets[i] = entry;
            anyReplaced = true;
            Log.SocketReplaced(_logger, oldEntry.LocalEndPoint, failure.Message);
            entry.Socket.Start(entry);
        }

        return anyReplaced;
    }

    public void Close()
    {
        foreach (var entry in _sharedSockets)
            entry.Socket.Dispose();
        foreach (var entry in _dedicatedSockets.Values)
            entry.Socket.Dispose();
        _dedicatedSockets.Clear();
        SideSockets.Close(static _ => true);
    }

    private EndpointSocket SelectSharedSocket(IPEndPoint remote)
    {
        var candidates = Array.FindAll(_sharedSockets, entry => entry.LocalEndPoint.AddressFamily == remote.AddressFamily);
        if (candidates.Length == 0) // a dual-stack socket serves IPv4, too
            candidates = Array.FindAll(_sharedSockets, static entry => entry.LocalEndPoint.AddressFamily == AddressFamily.InterNetworkV6);
        if (candidates.Length > 1 && candidates[0].Socket is UdpSocketDriver && UdpSocketDriver.FindSourceAddress(remote) is { } source)
        {
            var match = Array.Find(
                candidates, entry => UdpSocketDriver.IsWildcard(entry.LocalEndPoint.Address) || entry.LocalEndPoint.Address.Equals(source));
            if (match is not null)
                return match;
        }

        return candidates.Length > 0 ? candidates[0] : _sharedSockets[0];
    }

    private IDatagramSocket Open(IPEndPoint local, ILogger logger)
    {
        var hasIpv4 = _options.BindEndPoints.Any(static e => e.AddressFamily == AddressFamily.InterNetwork);
        return _options.SocketFactory?.Invoke(local)
            ?? UdpSocketDriver.Open(local, dualStack: !hasIpv4, logger, busyPollDuration: _options.BusyPolling);
    }

    private IDatagramSocket OpenDedicated(in PathAddress path, IPEndPoint remote)
    {
        var local = new IPEndPoint(_sharedSockets[path.SharedSocketId - 1].LocalEndPoint.Address, 0);
        try
        {
            // Missing OS features were already logged for the shared sockets.
            return Open(local, NullLogger.Instance);
        }
        catch (Exception e) // a socket factory may throw anything; only this connection is affected
        {
            throw new QuicException(
                QuicErrorKind.ConnectFailed,
                $"Could not open a socket on {local.Address} for the connection to {remote}: {e.Message} While TLS "
                + "key logging is enabled, each outgoing connection uses its own socket. Raise the open file limit, "
                + "or disable key logging.",
                e);
        }
    }
}
