using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Manages an endpoint's sockets: shared sockets, dedicated sockets (one per connection) and side sockets (one per remote address). The
/// caller must hold the <see cref="DriverLock"/>.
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
    private readonly EndpointSocket[] _shared;
    private readonly Dictionary<int, EndpointSocket> _dedicated = [];
    private int _lastDedicatedId;
    private bool _hasLoggedLimit;
    private TimeSpan? _reopenAt;

    /// <summary>Opens the sockets of the endpoint.</summary>
    /// <param name="driver">The driver.</param>
    /// <param name="options">The options with the addresses to bind.</param>
    /// <param name="isKeyLogging">Whether TLS key logging is enabled.</param>
    /// <param name="logger">The log.</param>
    /// <exception cref="SocketException">A socket cannot be bound.</exception>
    public EndpointSockets(QuicEndpointDriver driver, QuicOptions options, bool isKeyLogging, ILogger logger)
    {
        (_driver, _options, _isKeyLogging, _logger) = (driver, options, isKeyLogging, logger);
        var entries = new List<EndpointSocket>();
        try
        {
            foreach (var local in options.BindEndPoints)
                entries.Add(new EndpointSocket(driver, Open(local, logger), number: entries.Count + 1));
        }
        catch
        {
            foreach (var entry in entries)
                entry.Socket.Dispose();
            throw;
        }

        _shared = [.. entries];
    }

    /// <summary>The local addresses of the shared sockets.</summary>
    public IPEndPoint[] LocalEndPoints => [.. _shared.Select(static entry => entry.Local)];

    /// <summary>The side sockets, each of which serves one remote address.</summary>
    public SideSockets Side { get; } = new();

    /// <summary>When <see cref="Reopen"/> must be called; null if no socket needs to be replaced.</summary>
    public TimeSpan? ReopenAt => _reopenAt;

    public void Start()
    {
        foreach (var entry in _shared)
            entry.Socket.Start(entry);
    }

    /// <summary>Returns the socket for a path, or null if that socket has failed or is closed.</summary>
    public IDatagramSocket? For(in PathAddress path)
    {
        if (path.DedicatedSocket == 0 && Side.For(path.Remote) is { } side)
            return side;
        var entry = path.DedicatedSocket == 0 ? _shared[path.SharedSocket - 1] : _dedicated.GetValueOrDefault(path.DedicatedSocket);
        return entry?.Failure is null ? entry?.Socket : null;
    }

    /// <summary>
    /// Returns the path for initiating traffic to a peer, using the first socket that matches the OS's choice of source address.
    /// </summary>
    public PathAddress PathTo(IPEndPoint remote)
    {
        var path = new PathAddress(remote);
        return path with { SharedSocket = _shared.Length == 1 ? 1 : Choose(path.Remote).Number };
    }

    /// <summary>Returns the path for an outgoing connection. Opens a dedicated socket if TLS key logging is enabled.</summary>
    /// <exception cref="QuicException">The socket cannot be opened.</exception>
    public PathAddress CreateClientPath(IPEndPoint remote)
    {
        var path = PathTo(remote);
        if (!_isKeyLogging)
            return path;
        if (_dedicated.Count >= MaxDedicatedSockets)
        {
            if (!_hasLoggedLimit)
                Log.DedicatedSocketLimitReached(_logger, MaxDedicatedSockets);
            _hasLoggedLimit = true;
            return path;
        }

        var entry = new EndpointSocket(_driver, OpenDedicated(path, remote), dedicatedSocket: ++_lastDedicatedId);
        _dedicated.Add(_lastDedicatedId, entry);
        entry.Socket.Start(entry);
        return new PathAddress(remote, null, _lastDedicatedId);
    }

    /// <summary>Opens a side socket for <paramref name="remote"/>. Failures are only logged.</summary>
    public void OpenSide(TimeSpan now, IPEndPoint local, IPEndPoint remote)
    {
        if (!Side.CanAdd(remote))
        {
            Log.NoSideSocket(_logger, remote, $"the limit of {SideSockets.MaxCount} per-peer sockets was reached");
            return;
        }

        IDatagramSocket socket;
        try
        {
            socket = Open(local, NullLogger.Instance);
        }
        catch (Exception e) // a socket factory may throw anything; only this peer is affected
        {
            Log.NoSideSocket(_logger, remote, e.Message);
            return;
        }

        Side.Add(now, remote, new EndpointSocket(_driver, socket, PathTo(remote).SharedSocket) { IsSideSocket = true });
    }

    public void CloseDedicated(int number)
    {
        if (_dedicated.Remove(number, out var entry))
            entry.Socket.Dispose();
    }

    /// <summary>
    /// Schedules the replacement of a failed shared socket. Returns false if the replacement deadline has passed, in which case the
    /// endpoint must close.
    /// </summary>
    public bool OnFailed(EndpointSocket entry, Exception exception, TimeSpan now)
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
            _reopenAt = now;
        }
        else if (now < entry.ReopenDeadline)
        {
            _reopenAt = now + ReopenInterval;
        }
        else
        {
            return false;
        }

        return true;
    }

    /// <summary>Replaces the failed sockets.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="lost">The first socket that could not be reopened by its deadline, and the reason; otherwise null.</param>
    /// <returns>Whether any socket was replaced.</returns>
    public bool Reopen(TimeSpan now, out (EndpointSocket Socket, string Why)? lost)
    {
        (_reopenAt, lost) = (null, null);
        var any = false;
        for (var i = 0; i < _shared.Length; i++)
        {
            var old = _shared[i];
            if (old.Failure is not { } failure)
                continue;
            EndpointSocket entry;
            try
            {
                entry = new EndpointSocket(_driver, Open(old.Local, _logger), old.Number) { OpenedAt = now, ReopenDeadline = old.ReopenDeadline };
            }
            catch (Exception e) // a factory may throw anything
            {
                if (now < old.ReopenDeadline)
                {
                    _reopenAt = now + ReopenInterval;
                    continue;
                }

                lost = (old, e.Message);
                return any;
            }

            _shared[i] = entry;
            any = true;
            Log.SocketReplaced(_logger, old.Local, failure.Message);
            entry.Socket.Start(entry);
        }

        return any;
    }

    public void Close()
    {
        foreach (var entry in _shared)
            entry.Socket.Dispose();
        foreach (var entry in _dedicated.Values)
            entry.Socket.Dispose();
        _dedicated.Clear();
        Side.Close(static _ => true);
    }

    private EndpointSocket Choose(IPEndPoint remote)
    {
        var candidates = Array.FindAll(_shared, entry => entry.Local.AddressFamily == remote.AddressFamily);
        if (candidates.Length == 0) // a dual-stack socket serves IPv4, too
            candidates = Array.FindAll(_shared, static entry => entry.Local.AddressFamily == AddressFamily.InterNetworkV6);
        if (candidates.Length > 1 && candidates[0].Socket is UdpSocketDriver && UdpSocketDriver.FindSource(remote) is { } source)
        {
            var chosen = Array.Find(
                candidates, entry => UdpSocketDriver.IsWildcard(entry.Local.Address) || entry.Local.Address.Equals(source));
            if (chosen is not null)
                return chosen;
        }

        return candidates.Length > 0 ? candidates[0] : _shared[0];
    }

    private IDatagramSocket Open(IPEndPoint local, ILogger logger)
    {
        var hasIpv4 = _options.BindEndPoints.Any(static e => e.AddressFamily == AddressFamily.InterNetwork);
        return _options.SocketFactory?.Invoke(local)
            ?? UdpSocketDriver.Open(local, dualStack: !hasIpv4, logger, busyPolling: _options.BusyPolling);
    }

    private IDatagramSocket OpenDedicated(in PathAddress path, IPEndPoint remote)
    {
        var local = new IPEndPoint(_shared[path.SharedSocket - 1].Local.Address, 0);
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
