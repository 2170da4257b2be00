using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Driver;

/// <summary>The sockets of an endpoint: its own, and those of single connections and addresses. Belongs to the owner of the turn.</summary>
/// <remarks>
/// <para>
/// A socket may end while the program runs: systems end those of an interface that goes, and some end all of them at each change
/// of network. Another one is opened with the same address and port, so that peers notice nothing but a pause.
/// </para>
/// <para>
/// While secrets are logged, every connection is dialled from a port of its own, so that no two connections share their addresses
/// and ports: two endpoints that dial each other from their one socket have handshakes that cross on it, and tshark and Wireshark
/// then give packets to the connection that began last. Such a socket ends with its connection, when that is drained; nobody is
/// accepted on it, and nobody is told of its address.
/// </para>
/// </remarks>
internal sealed class EndpointSockets
{
    /// <summary>For so long a socket may be missing: an interface needs its time to come back.</summary>
    private static readonly TimeSpan ReopenPatience = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReopenInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Sockets of single connections at a time: each has a thread and buffers. More dials share one.</summary>
    private const int MaxDialSockets = 256;

    private readonly QuicEndpointDriver _driver;
    private readonly QuicOptions _options;
    private readonly ILogger _logger;
    private readonly bool _isWatched;
    private readonly EndpointSocket[] _shared;
    private readonly Dictionary<int, EndpointSocket> _dialled = [];
    private int _lastDialSocket;
    private bool _hasSharedDials;
    private TimeSpan? _reopenAt;

    /// <summary>Opens the sockets of the endpoint.</summary>
    /// <param name="driver">The driver.</param>
    /// <param name="options">Where to open them.</param>
    /// <param name="isWatched">Whether secrets are logged.</param>
    /// <param name="logger">The log.</param>
    /// <exception cref="SocketException">One cannot be bound.</exception>
    public EndpointSockets(QuicEndpointDriver driver, QuicOptions options, bool isWatched, ILogger logger)
    {
        (_driver, _options, _isWatched, _logger) = (driver, options, isWatched, logger);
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

    /// <summary>Where the endpoint listens.</summary>
    public IPEndPoint[] LocalEndPoints => [.. _shared.Select(static entry => entry.Local)];

    /// <summary>Those for single remote addresses.</summary>
    public SideSockets Side { get; } = new();

    /// <summary>When <see cref="Reopen"/> is due; null if no socket is missing.</summary>
    public TimeSpan? ReopenAt => _reopenAt;

    /// <summary>Begins to receive.</summary>
    public void Start()
    {
        foreach (var entry in _shared)
            entry.Socket.Start(entry);
    }

    /// <summary>The socket of a path; null if there is none at the moment.</summary>
    public IDatagramSocket? For(in PathAddress path)
    {
        if (path.DialSocket == 0 && Side.For(path.Remote) is { } side)
            return side;
        var entry = path.DialSocket == 0 ? _shared[path.SharedSocket - 1] : _dialled.GetValueOrDefault(path.DialSocket);
        return entry?.Failure is null ? entry?.Socket : null;
    }

    /// <summary>
    /// The way to a peer whom we address first: through the first socket that sends from the address which the system would
    /// choose.
    /// </summary>
    public PathAddress PathTo(IPEndPoint remote)
    {
        var path = new PathAddress(remote);
        return path with { SharedSocket = _shared.Length == 1 ? 1 : Choose(path.Remote).Number };
    }

    /// <summary>The path on which a peer is dialled, with a socket of its own where that is wanted.</summary>
    /// <exception cref="QuicException">The socket cannot be opened.</exception>
    public PathAddress Dial(IPEndPoint remote)
    {
        var path = PathTo(remote);
        if (!_isWatched)
            return path;
        if (_dialled.Count >= MaxDialSockets)
        {
            if (!_hasSharedDials)
                Log.DialsShareSocket(_logger, MaxDialSockets);
            _hasSharedDials = true;
            return path;
        }

        var entry = new EndpointSocket(_driver, OpenToDial(path, remote), dialSocket: ++_lastDialSocket);
        _dialled.Add(_lastDialSocket, entry);
        entry.Socket.Start(entry);
        return new PathAddress(remote, null, _lastDialSocket);
    }

    /// <summary>Opens one of <see cref="Side"/>, or logs why not.</summary>
    public void OpenSide(TimeSpan now, IPEndPoint local, IPEndPoint remote)
    {
        if (!Side.HasRoomFor(remote))
        {
            Log.NoSideSocket(_logger, remote, $"the limit of {SideSockets.MaxCount} per-peer sockets was reached");
            return;
        }

        IDatagramSocket socket;
        try
        {
            socket = Open(local, NullLogger.Instance);
        }
        catch (Exception e) // a factory may throw anything, and this peer alone is concerned
        {
            Log.NoSideSocket(_logger, remote, e.Message);
            return;
        }

        Side.Add(now, remote, new EndpointSocket(_driver, socket, PathTo(remote).SharedSocket) { IsSide = true });
    }

    /// <summary>Closes the socket of a single connection; nothing if it has none.</summary>
    public void CloseDial(int number)
    {
        if (_dialled.Remove(number, out var entry))
            entry.Socket.Dispose();
    }

    /// <summary>
    /// One of the endpoint's own has ended. False if it is the last of a row that ended as soon as they were opened, and the
    /// endpoint must end.
    /// </summary>
    public bool OnFailed(EndpointSocket entry, Exception exception, TimeSpan now)
    {
        if (entry.Failure is not null)
            return true;
        entry.Failure = exception;
        // Its port is free only then.
        entry.Socket.Dispose();
        // One that ended soon after it was opened gets no more time than the one before it.
        if (entry.GiveUpAt is null || now - entry.OpenedAt >= ReopenPatience)
        {
            entry.GiveUpAt = now + ReopenPatience;
            _reopenAt = now;
        }
        else if (now < entry.GiveUpAt)
        {
            _reopenAt = now + ReopenInterval;
        }
        else
        {
            return false;
        }

        return true;
    }

    /// <summary>Replaces the sockets that have ended.</summary>
    /// <param name="now">The time.</param>
    /// <param name="lost">The first one for which that takes too long, and why; null if there is none.</param>
    /// <returns>Whether any was replaced.</returns>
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
                entry = new EndpointSocket(_driver, Open(old.Local, _logger), old.Number) { OpenedAt = now, GiveUpAt = old.GiveUpAt };
            }
            catch (Exception e) // a factory may throw anything
            {
                if (now < old.GiveUpAt)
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

    /// <summary>Closes all.</summary>
    public void Close()
    {
        foreach (var entry in _shared)
            entry.Socket.Dispose();
        foreach (var entry in _dialled.Values)
            entry.Socket.Dispose();
        _dialled.Clear();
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

    private IDatagramSocket OpenToDial(in PathAddress path, IPEndPoint remote)
    {
        var local = new IPEndPoint(_shared[path.SharedSocket - 1].Local.Address, 0);
        try
        {
            // What the system lacks was told when the endpoint opened its own sockets.
            return Open(local, NullLogger.Instance);
        }
        catch (Exception e) // a factory may throw anything, and this connection alone is concerned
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
