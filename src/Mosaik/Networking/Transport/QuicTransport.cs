using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Networking.Transport.Routers;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport;

/// <summary>The default transport: QUIC over UDP, with mutual authentication by raw public keys.</summary>
/// <remarks>
/// A peer can be reached directly or through a relay server; a node's home relay is the relay at which peers reach it. Connecting races
/// all known paths. Each outbound connection then migrates to the best path, while NAT traversal tries to open direct paths.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class QuicTransport : ITransport
{
    private const int MaxDirectAddresses = 32;
    private const int DefaultPrefixLength = 24; // the subnet size to assume when the host's network interfaces are not read

    private readonly TransportOptions _options;
    private readonly QuicEndpoint _endpoint;
    private readonly RelayManager? _relays;
    private readonly bool _usesHostInterfaces;
    private readonly IDisposable? _networkWatcher;
    private readonly Lock _lock = new();
    private IReadOnlyList<(IPAddress Address, int PrefixLength)> _localSubnets = [];
    private IReadOnlyList<IPEndPoint> _addresses = [];

    private QuicTransport(TransportOptions options, QuicEndpoint endpoint, RelayManager? relays)
    {
        _options = options;
        _addressProbe = new AddressProbe(options);
        _endpoint = endpoint;
        _migrationTasks = new TaskSet(options.Scheduler);
        _relays = relays;
        LocalEndPoints = [.. endpoint.LocalEndPoints.Where(static e => e is not RelayEndPoint)];
        _usesHostInterfaces = options.SocketFactory is null && !options.RelayOnly;
        if (relays is not null && !options.RelayOnly)
            _natTraverser = new NatTraverser(this, endpoint, options, OnExternalAddressesChanged, peer => RestartMigrators(peer), Logger);
        RefreshLocalAddresses();
        if (relays is not null)
        {
            relays.HomeRelayChanged = () =>
            {
                _natTraverser?.OnRelayFound();
                LocalAddressesChanged?.Invoke(this, EventArgs.Empty);
            };
            relays.Connected = endpoint.NotifyNetworkChanged; // immediately retransmit data lost while disconnected
            relays.Start();
            _natTraverser?.Start();
        }

        if (options.SocketFactory is null) // network changes also affect relay-only nodes
            _networkWatcher = options.WatchNetwork(OnNetworkChanged);
    }

    /// <inheritdoc/>
    public event EventHandler? LocalAddressesChanged;

    /// <inheritdoc/>
    public PeerId LocalId => _options.SecretKey.PeerId;

    /// <inheritdoc/>
    public IReadOnlyList<IPEndPoint> LocalEndPoints { get; }

    /// <inheritdoc/>
    public TransportAddress.Relay? HomeRelay => _relays?.HomeUrl is { } url ? new TransportAddress.Relay(url) : null;

    /// <inheritdoc/>
    public IReadOnlyList<IPEndPoint> LocalAddresses
    {
        get
        {
            lock (_lock)
                return _addresses;
        }
    }

    /// <summary>
    /// Creates a transport and binds its sockets. It accepts no connections until <see cref="SetAcceptedAlpn"/> is
    /// called.
    /// </summary>
    /// <param name="options">The transport options.</param>
    /// <returns>The transport.</returns>
    /// <exception cref="NetworkBindException">An address cannot be bound.</exception>
    public static QuicTransport Bind(TransportOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (options.BindAddresses.Count > 0 || options.RelayOnly)
            return Bind(options, options.BindAddresses);
        try
        {
            return Bind(options, [new IPEndPoint(IPAddress.IPv6Any, 0)]); // dual-stack
        }
        catch (NetworkBindException)
        {
            return Bind(options, [new IPEndPoint(IPAddress.Any, 0)]); // a machine without IPv6
        }
    }

    /// <inheritdoc/>
    public void SetAcceptedAlpn(IReadOnlyList<string> protocols)
    {
        if (protocols is { Count: > 0 } && _natTraverser?.Guesser is not null)
            protocols = [.. protocols, PortGuesser.Alpn];
        _endpoint.SetAcceptedAlpn(protocols);
    }

    /// <inheritdoc/>
    public ValueTask<ITransportConnection> ConnectAsync(
        PeerId peer,
        IReadOnlyList<TransportAddress> addresses,
        string alpn,
        CancellationToken cancellationToken = default) => ConnectAnyAsync(peer, addresses, [alpn], cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<ITransportConnection> ConnectAnyAsync(
        PeerId peer,
        IReadOnlyList<TransportAddress> addresses,
        IReadOnlyList<string> protocols,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(addresses);
        var (direct, relayed) = GetPathsTo(peer, addresses);
        var candidates = AddressRace.OrderCandidates(direct, relayed);
        if (candidates.Count == 0)
            throw new TransportException(TransportErrorKind.ConnectFailed, $"No usable address is known for {peer:S}.");
        var key = peer.ToByteArray();
        var race = new AddressRace(
            (endPoint, token) => _endpoint.ConnectAsync(endPoint, key, protocols, token),
            _options.TimeProvider,
            _options.Scheduler);
        try
        {
            var connection = await race.RunAsync(candidates, cancellationToken).ConfigureAwait(false);
            StartMigrator(connection, peer, addresses);
            return new QuicTransportConnection(connection);
        }
        catch (QuicException e)
        {
            throw QuicErrors.Translate(e);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<PeerId> IdentifyAsync(IPEndPoint at, string alpn, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(at);

        // The peer's id is not known yet. Only direct paths are needed, so the local id serves as a placeholder.
        if (GetPathsTo(LocalId, [new TransportAddress.Ip(at)]).Direct is not [var remote])
            throw new TransportException(TransportErrorKind.ConnectFailed, "None of this node's sockets can send to that address.");
        try
        {
            var key = await _endpoint.IdentifyAsync(remote, alpn, cancellationToken).ConfigureAwait(false);
            return PeerId.FromRawUnchecked(key.Span); // authenticated by the handshake
        }
        catch (QuicException e)
        {
            throw QuicErrors.Translate(e);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            while (true)
            {
                var connection = await _endpoint.AcceptAsync(cancellationToken).ConfigureAwait(false);
                if (connection.Alpn != PortGuesser.Alpn || _natTraverser?.Guesser is not { } guesser)
                    return new QuicTransportConnection(connection);
                guesser.Serve(connection, IsAdmitted); // an internal connection, which the caller never sees
            }
        }
        catch (QuicException e)
        {
            throw QuicErrors.Translate(e);
        }
    }

    /// <inheritdoc/>
    public void Abort()
    {
        _networkWatcher?.Dispose();
        _stop.Cancel();
        _natTraverser?.Abort();
        _endpoint.Abort();
        _relays?.Abort();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _networkWatcher?.Dispose();
        _stop.Cancel();
        _natTraverser?.Stop();
        await _migrationTasks.WhenEmptyAsync().ConfigureAwait(false);
        await _endpoint.DisposeAsync().ConfigureAwait(false);
        if (_relays is not null)
            await _relays.DisposeAsync().ConfigureAwait(false); // after the connections have sent their close frames
        if (_natTraverser is not null)
            await _natTraverser.DisposeAsync().ConfigureAwait(false); // last, because a router may respond slowly
    }

    private static QuicTransport Bind(TransportOptions options, IReadOnlyList<IPEndPoint> endPoints)
    {
        var relays = CreateRelayManager(options);
        QuicTransport? transport = null; // non-QUIC datagrams answer the transport's own probes, so none is expected before it exists
        var quicOptions = CreateQuicOptions(options, endPoints, relays) with
        {
            ForeignDatagramReceived = (from, datagram) => transport?.OnNonQuicDatagram(from, datagram),
        };
        try
        {
            return transport = new QuicTransport(options, QuicEndpoint.Bind(quicOptions), relays);
        }
        catch (SocketException e)
        {
            throw new NetworkBindException(FindUnbindableAddress(options, endPoints), e);
        }
    }

    private static RelayManager? CreateRelayManager(TransportOptions options)
    {
        if (options.Relay.Urls is not { Count: > 0 } urls)
            return null;
        return new RelayManager(options, options.RelayNetwork ?? new RelayNetwork(options), urls, CreateLogger(options));
    }

    /// <summary>Finds the address that cannot be bound, by binding each one separately.</summary>
    private static IPEndPoint FindUnbindableAddress(TransportOptions options, IReadOnlyList<IPEndPoint> endPoints)
    {
        foreach (var endPoint in endPoints)
        {
            try
            {
                QuicEndpoint.Bind(CreateQuicOptions(options, [endPoint], relays: null)).Abort();
            }
            catch (SocketException)
            {
                return endPoint;
            }
        }

        return endPoints[0];
    }

    private static QuicOptions CreateQuicOptions(
        TransportOptions options, IReadOnlyList<IPEndPoint> endPoints, RelayManager? relays) => new()
        {
            IdentitySeed = options.SecretKey.Seed,
            BindEndPoints = relays is null ? endPoints : [.. endPoints, RelayEndPoint.Local], // a virtual socket for all relayed paths
            TimeProvider = options.TimeProvider,
            Scheduler = options.Scheduler,
            Random = options.Random,
            LoggerFactory = options.LoggerFactory,
            SocketFactory = relays is null ? options.SocketFactory : RelaySocket.WrapFactory(options.SocketFactory, relays),
            AllowKeyLogFromEnvironment = options.AllowKeyLogFromEnvironment,
            BusyPolling = options.BusyPolling,
            MaxDatagramSize = options.MaxDatagramSize,
            CongestionControl = options.CongestionControl,
            // IsRelayed enables hole punching, which a relay-only node must not attempt.
            IsRelayed = relays is null || options.RelayOnly ? null : static remote => remote is RelayEndPoint,
        };

    private void OnNetworkChanged()
    {
        lock (_advertiseLock)
            _advertisedAddresses = null; // the same addresses may now belong to another network
        RefreshLocalAddresses();
        _endpoint.NotifyNetworkChanged();
        _relays?.OnNetworkChanged();
        RestartMigrators(peer: null);
        _natTraverser?.OnNetworkChanged();
        LocalAddressesChanged?.Invoke(this, EventArgs.Empty);
    }

    private void RefreshLocalAddresses()
    {
        var boundEndPoints = LocalEndPoints;
        var localSubnets = _usesHostInterfaces
            ? LocalInterfaces.GetAddresses()
            : [.. boundEndPoints.Select(static e => (e.Address, DefaultPrefixLength))];
        var addresses = ExpandWildcards(boundEndPoints, [.. localSubnets.Select(static n => n.Address)]);
        lock (_lock)
        {
            _localSubnets = localSubnets;
            _addresses = addresses;
        }

        AdvertiseAddresses();
    }

    /// <summary>
    /// Expands wildcard endpoints to the host's addresses. An IPv6 socket also covers IPv4, unless there is a separate IPv4 socket.
    /// </summary>
    internal static IPEndPoint[] ExpandWildcards(IReadOnlyList<IPEndPoint> boundEndPoints, IReadOnlyList<IPAddress> addresses)
    {
        var isDualStack = boundEndPoints.All(static e => e.AddressFamily != AddressFamily.InterNetwork);
        return [.. boundEndPoints.SelectMany(endPoint => IsWildcard(endPoint) ? Expand(endPoint) : [endPoint]).Distinct()];

        IEnumerable<IPEndPoint> Expand(IPEndPoint wildcard) => addresses
            .Where(address => isDualStack || address.AddressFamily == wildcard.AddressFamily)
            .Select(address => new IPEndPoint(address, wildcard.Port));
    }

    private static bool IsWildcard(IPEndPoint endPoint) =>
        endPoint.Address.Equals(IPAddress.Any) || endPoint.Address.Equals(IPAddress.IPv6Any);
}
