using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>
/// Provides the local node's identity, address and connection state. This class is a lightweight handle that can be
/// shared.
/// </summary>
// A link is a connection with one stream of framed messages. The node opens a link in three steps:
// 1. Find the peer's addresses in the AddressBook, or else through a lookup such as mDNS.
// 2. Wait while the peer is silent (PeerStateCore.Outage), and for the rate limit on connection attempts (DialThrottle).
// 3. Connect ("dial"). If the peer is slow to respond, start further attempts in parallel (HedgedDial).
public sealed partial class LocalNode
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly LinkContext _context;
    private readonly CancellationTokenSource _termination;
    private readonly TaskSet _tasks;
    private readonly AddressBook _addressBook = new();
    private readonly LiveConnections _connections = new();
    private readonly ReverseDialer _reverseDialer; // connects back to a peer for NAT hole punching
    private readonly DialThrottle _dialThrottle;
    private readonly Dictionary<HedgedDial, PeerId> _pendingDials = [];
    private readonly List<IAddressLookup> _addressLookups = [];
    private readonly ConditionSource _onlineCondition;
    private readonly Action<string, Exception> _onFailed;
    private readonly long _createdAtTimestamp;
    private readonly bool _isLoopbackOnly;
    private EndpointAddress _address;
    private bool _areProtocolsRegistered;
    private bool _isLeaving;

    internal LocalNode(
        NetworkId network,
        SecretKey secretKey,
        ITransport transport,
        LinkContext context,
        CancellationTokenSource termination,
        Action<string, Exception> onFailed,
        NetworkKey? key)
    {
        NetworkId = network;
        RecordIds = NetworkKey.GetRecordIds(network, key);
        SecretKey = secretKey;
        Endpoint = transport;
        _context = context;
        _termination = termination;
        _onFailed = onFailed;
        _tasks = new TaskSet(context.Scheduler);
        _dialThrottle = new DialThrottle(context.TimeProvider, context.Scheduler);
        _onlineCondition = new ConditionSource(false, context.Scheduler)
        {
            Describe = () => _isWaitingForRelay ? "The node is not connected to a relay yet." : NoAddressReason,
        };
        _createdAtTimestamp = context.TimeProvider.GetTimestamp();
        _isLoopbackOnly = transport.LocalEndPoints.All(static e => IPAddress.IsLoopback(e.Address));
        Faults = new ContactFaults(() => Now); // recent failures to contact peers
        AuthenticatedTransport = key is null ? transport : new KeyedTransport(transport, key, context, _tasks, Faults);
        Router = new ProtocolRouter(
            AuthenticatedTransport,
            context,
            (connection, remoteAddress) => OnConnectionOpened(connection, remoteAddress, isOutbound: false),
            (connection, remoteAddress) => OnConnectionClosed(connection, remoteAddress, isOutbound: false),
            e => Fail("accepting connections", e));
        _reverseDialer = new ReverseDialer(AuthenticatedTransport, context.TimeProvider, context.Scheduler);
        if (transport is QuicTransport quic)
        {
            // The transport needs the node's knowledge of its peers for NAT traversal, and reports when a connection changes its path.
            quic.KnownAddressProvider = GetKnownAddresses;
            quic.DirectPeerProvider = GetDirectPeers;
            quic.AuthenticatedTransport = AuthenticatedTransport;
            quic.IsAdmitted = IsConnectedTo;
            quic.PathMigrated = OnPathMigrated;
            quic.PathMigrated += RecordPath;
        }

        // The transport is already running. It may find a relay at any moment, and reports that only once, so the subscription comes first.
        lock (_addressChangeLock)
        {
            transport.LocalAddressesChanged += OnLocalAddressesChanged;
            _address = BuildAddress();
        }
    }

    /// <summary>The network this node belongs to.</summary>
    public NetworkId NetworkId { get; }

    /// <inheritdoc cref="NetworkKey.GetRecordIds"/>
    internal IReadOnlyList<NetworkId> RecordIds { get; }

    /// <summary>Whether a breakpoint can pause the process while the node's clock runs on. Virtual time pauses too. Only tests set this property.</summary>
    internal bool IsDebugged { get => field || (System.Diagnostics.Debugger.IsAttached && _context.TimeProvider == TimeProvider.System); set; }

    /// <summary>This node's id, which is the public key of <see cref="SecretKey"/>.</summary>
    public PeerId Id => SecretKey.PeerId;

    /// <summary>The private key of this node's identity.</summary>
    public SecretKey SecretKey { get; }

    /// <summary>The addresses that this node currently publishes to its peers.</summary>
    public EndpointAddress Address
    {
        get
        {
            lock (_lock)
                return _address;
        }
    }

    /// <summary>
    /// The underlying transport, for advanced use. Connections made directly through it do not verify the network key.
    /// </summary>
    public ITransport Endpoint { get; }

    /// <summary>
    /// Whether the node is online: its protocols are registered, its sockets are bound, and it has at least one usable
    /// address.
    /// </summary>
    public bool IsOnline => _onlineCondition.IsMet;

    /// <summary>A token that is cancelled when the node stops.</summary>
    public CancellationToken Termination => _context.Termination;

    /// <summary>
    /// The transport for all of the node's connections. If the network has a key, this transport returns only connections on which both
    /// sides have proved knowledge of the key.
    /// </summary>
    internal ITransport AuthenticatedTransport { get; }

    /// <summary>Accepts connections for the protocols of subsystems.</summary>
    internal ProtocolRouter Router { get; }

    /// <summary>The services that the node's links share.</summary>
    internal LinkContext Links => _context;

    /// <summary>
    /// Called on any thread when a connection times out or is reset, for example because the peer restarted. Must not block or throw.
    /// </summary>
    internal Action<PeerId>? ConnectionLost { get; set; }

    /// <summary>
    /// Returns the delays, from the start of a connect call, at which to start additional attempts to an unresponsive peer. Usually empty.
    /// </summary>
    internal Func<PeerId, IReadOnlyList<TimeSpan>> HedgeDelayProvider { get; set; } = static _ => [];

    /// <summary>The monotonic time since the node was created. The address book uses this clock.</summary>
    internal TimeSpan Now => _context.TimeProvider.GetElapsedTime(_createdAtTimestamp);

    /// <summary>Waits until the node is online. Completes immediately if it already is.</summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A task that completes when the node is online.</returns>
    /// <exception cref="NetworkClosedException">The node stopped before it came online.</exception>
    public ValueTask OnlineAsync(CancellationToken cancellationToken = default) =>
        _onlineCondition.Condition.WaitAsync(cancellationToken);

    /// <summary>Connects and opens a link. The caller must send first, because the peer sees a QUIC stream only when data arrives.</summary>
    /// <param name="protocol">The protocol. Only its primary ALPN name is offered.</param>
    /// <param name="address">The peer. These addresses are tried in addition to the known ones.</param>
    /// <param name="ownerToken">Closes the link with <see cref="CloseCode.Cancelled"/> when cancelled.</param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    internal ValueTask<Link> OpenLinkAsync(WireProtocol protocol, EndpointAddress address, CancellationToken ownerToken, CancellationToken cancellationToken) =>
        OpenLinkAsync(protocol, address, preferredProtocol: null, ownerToken, cancellationToken);

    /// <summary>
    /// Opens a link, offering a preferred variant of the protocol first. <see cref="Link.Alpn"/> is the name that the peer selected.
    /// </summary>
    internal async ValueTask<Link> OpenLinkAsync(
        WireProtocol protocol, EndpointAddress address, WireProtocol? preferredProtocol, CancellationToken ownerToken, CancellationToken cancellationToken)
    {
        var connection = await ConnectAsync(protocol, address, preferredProtocol, cancellationToken).ConfigureAwait(false);
        return await Link.OpenAsync(_context, protocol, connection, ownerToken, cancellationToken).ConfigureAwait(false);
    }

    internal ValueTask<ITransportConnection> ConnectAsync(WireProtocol protocol, EndpointAddress address, CancellationToken cancellationToken) =>
        ConnectAsync(protocol, address, preferredProtocol: null, cancellationToken);

    /// <summary>Connects to a peer for a protocol, with a timeout of 10 s.</summary>
    /// <remarks><paramref name="preferredProtocol"/> is offered first. The connection's ALPN shows the peer's choice.</remarks>
    /// <exception cref="LinkException">No address is known or none worked.</exception>
    /// <exception cref="MosaikTimeoutException">The attempt timed out.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    internal async ValueTask<ITransportConnection> ConnectAsync(
        WireProtocol protocol, EndpointAddress address, WireProtocol? preferredProtocol, CancellationToken cancellationToken)
    {
        var peer = address.Id;
        if (_context.Termination.IsCancellationRequested)
            throw new NetworkClosedException();
        if (peer == Id)
            throw CreateOpenException(peer, "a node cannot connect to itself");
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _context.Termination);
        using var deadline = new Deadline(_context.TimeProvider, ConnectTimeout, "Connecting", peer, null, linkedCancellation.Token);
        try
        {
            var resolvedAddresses = await ResolveAsync(address, deadline.Token).ConfigureAwait(false);
            if (protocol.ProbePeriod is { } probePeriod)
                await WaitWhileSilentAsync(peer, resolvedAddresses, probePeriod, deadline.Token).ConfigureAwait(false);
            await _dialThrottle.WaitAsync(peer, deadline.Token).ConfigureAwait(false);
            ValueTask<ITransportConnection> AttemptAsync(CancellationToken token)
            {
                var candidates = MergeWithKnownAddresses(peer, resolvedAddresses); // includes addresses learned since the last attempt
                return preferredProtocol is null
                    ? AuthenticatedTransport.ConnectAsync(peer, candidates, protocol.Alpn, token)
                    : AuthenticatedTransport.ConnectAnyAsync(peer, candidates, [preferredProtocol.Alpn, protocol.Alpn], token);
            }

            var connection = await DialAsync(peer, protocol, resolvedAddresses, AttemptAsync, deadline.Token).ConfigureAwait(false);
            NetworkLog.Connected(_context.Logger, peer, connection.RemoteAddress, connection.Alpn);
            _dialThrottle.OnSuccess(peer);
            TrackOutbound(connection);
            return connection;
        }
        catch (OperationCanceledException e)
        {
            if (deadline.IsExpired)
                throw deadline.ToException(e);
            if (cancellationToken.IsCancellationRequested)
                throw new OperationCanceledException("The connection attempt was cancelled.", e, cancellationToken);
            throw new NetworkClosedException(e);
        }
        catch (TransportException e)
        {
            NetworkLog.ConnectFailed(_context.Logger, peer, protocol.Alpn, e.Message);
            if (_context.Termination.IsCancellationRequested)
                throw new NetworkClosedException(e);
            throw new LinkException(
                LinkPhase.Open, LinkErrorKind.Io, peer, $"Cannot connect to {peer:N}: {e.Message}", e.CloseInfo?.RemoteCode, e);
        }
    }

    /// <summary>
    /// Opens a link to another process that appears to use this node's identity. <paramref name="addresses"/> are addresses that do not
    /// belong to this node. The address book is not updated.
    /// </summary>
    /// <exception cref="LinkException">The peer cannot be reached.</exception>
    internal async ValueTask<Link> OpenLinkToDuplicateAsync(
        WireProtocol protocol, IReadOnlyList<TransportAddress> addresses, CancellationToken ownerToken, CancellationToken cancellationToken)
    {
        try
        {
            var connection = await AuthenticatedTransport.ConnectAsync(Id, addresses, protocol.Alpn, cancellationToken).ConfigureAwait(false);
            return await Link.OpenAsync(_context, protocol, connection, ownerToken, cancellationToken).ConfigureAwait(false);
        }
        catch (TransportException e)
        {
            throw CreateOpenException(Id, e.Message);
        }
    }

    /// <summary>
    /// Starts a task that serves a connection. The task must complete when that connection closes, because the node awaits it at shutdown.
    /// </summary>
    internal void StartBackgroundTask(Func<Task> body) => _tasks.Start(body);

    /// <summary>Modifies the address book. The callback runs under the node's lock and must not block.</summary>
    internal void UpdateAddresses(Action<AddressBook, TimeSpan> change)
    {
        var now = Now;
        lock (_lock)
            change(_addressBook, now);
    }

    internal IReadOnlyList<TransportAddress> GetKnownAddresses(PeerId peer)
    {
        var now = Now;
        lock (_lock)
            return _addressBook.Resolve(peer, now);
    }

    /// <summary>Returns the round-trip time of an existing connection to a peer, or null if there is none.</summary>
    internal TimeSpan? TryGetRtt(PeerId peer)
    {
        lock (_lock)
            return _connections.GetRtt(peer);
    }

    /// <summary>The number of open connections, of all protocols and in both directions.</summary>
    internal int ConnectionCount => _connections.Count;

    /// <summary>Exempts a connection from the rate limit on connection attempts, because its peer has accepted it for lasting use.</summary>
    internal void RefundDial() => _dialThrottle.Refund();

    /// <summary>Adds an address lookup. Must be called before the node accepts connections.</summary>
    internal void AddLookup(IAddressLookup lookup) => _addressLookups.Add(lookup);

    /// <summary>Stops the whole node because of a fatal error in one component.</summary>
    internal void Fail(string component, Exception cause) => _onFailed(component, cause);

    /// <summary>Called when all protocols are registered and the node accepts connections.</summary>
    internal void OnProtocolsRegistered()
    {
        lock (_lock)
        {
            _areProtocolsRegistered = true;
            UpdateOnlineState();
        }
    }

    /// <summary>The error that stopped the node, or null. Set before the node's components stop.</summary>
    internal Exception? Failure { get; private set; }

    /// <summary>Starts a graceful shutdown. Public calls are rejected from now on.</summary>
    internal void BeginLeaving()
    {
        Volatile.Write(ref _isLeaving, true);
        _onlineCondition.Set(false);
    }

    /// <summary>Stops the node: fails pending waits and cancels <see cref="Termination"/>.</summary>
    internal void Terminate(Exception? cause)
    {
        Failure = cause;
        Volatile.Write(ref _isLeaving, true);
        Endpoint.LocalAddressesChanged -= OnLocalAddressesChanged;
        _onlineCondition.Set(false);
        _onlineCondition.Fail(new NetworkClosedException(cause));
        try
        {
            _termination.Cancel();
        }
        catch (AggregateException e)
        {
            NetworkLog.StopFailed(_context.Logger, e, "a callback of the termination token");
        }
    }

    /// <summary>Waits for the node's background tasks. The transport must already be closed.</summary>
    internal async ValueTask WaitForBackgroundTasksAsync()
    {
        await Router.DisposeAsync().ConfigureAwait(false);
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    private static LinkException CreateOpenException(PeerId peer, string problem) =>
        new(LinkPhase.Open, LinkErrorKind.Io, peer, $"Cannot connect to {peer:N}: {problem}.");

    private async ValueTask<IReadOnlyList<TransportAddress>> ResolveAsync(EndpointAddress address, CancellationToken token)
    {
        var candidates = MergeWithKnownAddresses(address.Id, address.Addresses);
        if (candidates.Length > 0)
            return candidates;
        if (_addressLookups.Count == 0)
            throw CreateOpenException(address.Id, "no address is known");
        foreach (var lookup in _addressLookups) // fast lookups come first, because searching for an absent peer takes seconds
        {
            candidates = [.. (await TryLookupAsync(lookup, address.Id, token).ConfigureAwait(false)).Distinct().Take(AddressBook.MaxResolvedAddresses)];
            if (candidates.Length > 0)
                return candidates;
        }

        throw CreateOpenException(address.Id, "no address is known, and the lookup found none");
    }

    private TransportAddress[] MergeWithKnownAddresses(PeerId peer, IEnumerable<TransportAddress> extraAddresses) =>
        [.. GetKnownAddresses(peer).Union(extraAddresses).Take(AddressBook.MaxResolvedAddresses)];

    private async Task<IReadOnlyList<TransportAddress>> TryLookupAsync(IAddressLookup lookup, PeerId peer, CancellationToken token)
    {
        try
        {
            return await lookup.LookupAsync(peer, token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            NetworkLog.LookupFailed(_context.Logger, e, peer);
            return [];
        }
    }

    private async ValueTask<ITransportConnection> DialAsync(
        PeerId peer, WireProtocol protocol, IReadOnlyList<TransportAddress> addresses,
        Func<CancellationToken, ValueTask<ITransportConnection>> connect, CancellationToken token)
    {
        var dial = new HedgedDial(connect, _context.TimeProvider, _context.Scheduler);
        var hedgeDelays = HedgeDelayProvider(peer);
        using var watch = protocol.ProbePeriod is { Ticks: > 0 } probePeriod
            ? WatchForSilence(peer, addresses, probePeriod, minDelay: hedgeDelays is [.., var last] ? last : TimeSpan.Zero)
            : null;
        lock (_lock)
            _pendingDials.Add(dial, peer);
        try
        {
            return await dial.RunAsync(hedgeDelays, () => _dialThrottle.TryReserveAdditional(peer), token).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _pendingDials.Remove(dial);
        }
    }

    /// <summary>Records an outbound connection's path in the address book, and later records its close.</summary>
    private void TrackOutbound(ITransportConnection connection)
    {
        var remoteAddress = connection.RemoteAddress;
        OnConnectionOpened(connection, remoteAddress, isOutbound: true);
        _tasks.Start(async () =>
        {
            await connection.WaitClosedAsync().ConfigureAwait(false);
            OnConnectionClosed(connection, remoteAddress, isOutbound: true);
        });
    }

    private void OnConnectionOpened(ITransportConnection connection, TransportAddress remoteAddress, bool isOutbound)
    {
        UpdateAddresses((book, now) =>
        {
            book.OnConnected(connection.RemoteId, remoteAddress, isOutbound, now);
            _connections.Add(connection);
        });
        _context.Peers.OnOpened(connection);
        RecordOpened(connection); // for monitoring
        if (!isOutbound)
            _dialThrottle.OnInboundConnection(connection.RemoteId); // after the update, so that woken attempts see the new address
        EndOutage(connection.RemoteId, hasAnswered: true);
        if (!isOutbound && remoteAddress is TransportAddress.Relay && Endpoint.LocalEndPoints.Count > 0)
            StartReverseDial(connection.RemoteId); // NAT hole punching, so that the peer can move from the relay to a direct path
    }

    // remoteAddress is the address that the peer had when the connection opened.
    private void OnConnectionClosed(ITransportConnection connection, TransportAddress remoteAddress, bool isOutbound)
    {
        UpdateAddresses((book, now) =>
        {
            book.OnDisconnected(connection.RemoteId, remoteAddress, isOutbound, now);
            if (connection.Rtt is { } rtt)
                book.RecordRtt(connection.RemoteId, rtt);
            _connections.Remove(connection);
        });
        _context.Peers.OnClosed(connection);
        RecordClosed(connection);
        if (connection.CloseInfo?.Kind is TransportCloseKind.Reset or TransportCloseKind.TimedOut)
            ConnectionLost?.Invoke(connection.RemoteId);
    }
}
