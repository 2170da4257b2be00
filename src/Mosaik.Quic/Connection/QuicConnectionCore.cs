using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;
using Mosaik.Waiting;

namespace Mosaik.Quic.Connection;

/// <summary>The state machine of one QUIC version 1 connection, client or server. It performs no I/O.</summary>
/// <remarks>
/// <para><see cref="HandleDatagram"/> splits a datagram into packets, decrypts them in place and dispatches their frames: CRYPTO to TLS,
/// STREAM to the streams, ACK to loss detection. Those components queue their responses until <see cref="PollTransmit"/> packs them into as
/// few datagrams as possible. <see cref="NextTimeout"/> combines all timers. For the lifecycle, see <see cref="ConnectionState"/>.</para>
/// <para>In each event loop iteration, the endpoint first calls HandleDatagram, <see cref="HandleTimeout"/> (if due), stream operations and
/// <see cref="Close"/> in any order. It then calls PollTransmit and <see cref="TryPollEvent"/> until they return false, and finally reads
/// NextTimeout. Not thread-safe. Not implemented: 0-RTT, session resumption, ACK frequency.</para>
/// <para>This file creates the components that hold the state. They never call back into the connection or close it. A path has three layers:
/// <see cref="PathAddress"/> is an address pair, <see cref="PathState"/> adds its RTT and congestion state, and <see cref="ConnectionPath"/>
/// adds the connection ids and loss detection of one multipath path id.</para>
/// </remarks>
internal sealed partial class QuicConnectionCore : ISentFrameHandler, IDisposable
{
    private readonly ConnectionSettings _settings;
    private readonly IConnectionOwner _owner; // the endpoint
    private readonly ConnectionTrace? _trace;
    private readonly ConnectionHandshake _handshake;
    private readonly EncryptionLevels _levels;
    private readonly StreamSet _streams;
    private readonly ConnectionEventQueue _events;
    private readonly IdleTimer _idleTimer;
    private readonly DatagramExchange? _datagrams; // the application's unreliable DATAGRAM frames (RFC 9221); null if disabled

    // The active path and its components, cached because every packet needs them. Only SetActivePath assigns them.
    private ConnectionPath _activePath;
    private LossDetector _loss;
    private ConnectionIds _ids;
    private PathAddressManager _addresses;
    private PathMtuController _mtu;
    private DatagramBuilder _builder;

    private QuicConnectionCore(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        ConnectionHandshake handshake, bool isAddressValidated)
    {
        _settings = settings;
        _owner = owner;
        _handshake = handshake;
        Id = id;
        _trace = settings.TraceFactory?.Invoke(IsClient);
        var initialPath = CreatePathState(path, isAddressValidated);
        var loss = CreateLossDetector(initialPath);
        _levels = new EncryptionLevels(settings, IsClient, loss, _trace);
        _streams = new StreamSet(
            !IsClient, settings.CreateStreamLimits(), settings.Buffers, settings.StreamSendBuffer, (int)Math.Min(settings.SendWindow, int.MaxValue),
            settings.MaxStreamReceiveWindow, settings.MaxConnectionReceiveWindow);
        _events = new ConnectionEventQueue(_streams);
        _idleTimer = new IdleTimer(settings, loss, now);
        var ids = new ConnectionIds(owner, this, IsClient ? handshake.OriginalDestination : ConnectionId.Empty);
        InitialLocalId = ids.InitialLocalId;
        SetActivePath(AssemblePath(id: 0, initialPath, loss, ids, _levels.ApplicationLevel));
        if (settings.DatagramQueueLength > 0)
            _datagrams = new DatagramExchange(settings.DatagramQueueLength, handshake, _activePath);
        _trace?.OnStarted(now, IsClient, path);
    }

    /// <summary>Unique among the connections of the endpoint; ascending in the order of creation.</summary>
    public ulong Id { get; }

    public bool IsClient => _handshake.IsClient;

    public ConnectionState State { get; private set; }

    /// <summary>True once the TLS handshake is complete; stays true after closing.</summary>
    public bool IsHandshakeComplete => _handshake.IsComplete;

    /// <summary>True once the handshake is confirmed (RFC 9001 §4.1.2); stays true after closing.</summary>
    public bool IsHandshakeConfirmed => _loss.IsHandshakeConfirmed;

    /// <summary>
    /// Whether any packet has been authenticated. The endpoint discards a new server connection if this is false after the first datagram.
    /// </summary>
    public bool HasReceivedAuthenticPacket => _handshake.HasReceivedAuthenticPacket;

    /// <summary>The authenticated key of the peer; empty before the handshake is complete.</summary>
    public ReadOnlyMemory<byte> PeerPublicKey => _handshake.PeerPublicKey;

    /// <summary>On a client, the server's key if it differs from the expected key.</summary>
    public ReadOnlyMemory<byte> UnexpectedPeerKey => _handshake.UnexpectedPeerKey;

    /// <summary>The application protocol agreed on; empty before the handshake is complete.</summary>
    public string Alpn => _handshake.Alpn;

    /// <summary>The destination id of the client's very first Initial.</summary>
    public ConnectionId OriginalDestination => _handshake.OriginalDestination;

    public ConnectionId InitialLocalId { get; }

    /// <summary>The local connection ids of the active path.</summary>
    public LocalConnectionIds LocalIds => _ids.Local;

    /// <summary>The connection ids that the peer issued for the active path.</summary>
    public RemoteConnectionIds RemoteIds => _ids.Remote;

    public ConnectionStatistics Statistics { get; } = new();

    /// <summary>Recovery state, for tests and traces.</summary>
    public LossDetector Recovery => _loss;

    public OneRttKeys OneRttKeys => _levels.OneRtt;

    /// <summary>Keys, CRYPTO data and packet numbers of a level, for tests.</summary>
    public EncryptionLevelState GetLevelState(EncryptionLevel level) => _levels[level];

    /// <summary>The event handler. This class only stores it.</summary>
    public IConnectionListener? Listener { get; set; }

    private bool IsAlive => State is ConnectionState.Handshaking or ConnectionState.Open;

    /// <summary>The endpoint's own state for this connection.</summary>
    internal EndpointBookkeeping Bookkeeping;

    /// <summary>Connects to the owner of <paramref name="peerKey"/>. An empty key means a server that only reports our public address.</summary>
    public static QuicConnectionCore Connect(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn, byte[]? addressToken = null)
    {
        // The first destination connection id is random, unless a test specifies it.
        Span<byte> destination = stackalloc byte[ConnectionId.MaxLength];
        if (settings.TestOptions.OriginalDestination.IsEmpty)
            settings.Random.Fill(destination);
        else
            destination = destination[..settings.TestOptions.OriginalDestination.Length];
        settings.TestOptions.OriginalDestination.Span.CopyTo(destination); // copies nothing outside tests
        var handshake = new ConnectionHandshake(settings, isClient: true, alpn, new ConnectionId(destination), token: addressToken)
        {
            IsAddressDiscovery = peerKey.IsEmpty,
            OffersMultipath = ShouldOfferMultipath(settings, path),
        };
        var core = new QuicConnectionCore(settings, owner, id, now, path, handshake, isAddressValidated: true);
        core._levels.InstallInitialKeys(handshake.OriginalDestination);
        handshake.StartClient(core._ids, peerKey, serverName);
        core.DrainTlsEvents(now);
        core.SignalWork();
        core.CheckInvariants();
        return core;
    }

    /// <summary>Creates a server connection for a client's first Initial, which the caller then passes to HandleDatagram.</summary>
    /// <remarks>
    /// <paramref name="originalDestination"/> is the destination id of the client's first Initial, before any Retry. The connection takes
    /// ownership of <paramref name="initialKeys"/>. The client's address is already validated if the Initial has a token from our Retry
    /// packet, whose source id is <paramref name="retrySource"/>, or from an earlier connection (<paramref name="isAddressValidated"/>).
    /// </remarks>
    public static QuicConnectionCore Accept(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        IReadOnlyList<string> alpn, in ConnectionId originalDestination,
        (PacketKeys Client, PacketKeys Server) initialKeys, ConnectionId? retrySource = null, bool isAddressValidated = false)
    {
        var handshake = new ConnectionHandshake(settings, isClient: false, alpn, originalDestination, retrySource)
        {
            // Nodes authenticate with raw public keys. Only a server that tells clients their public address uses a certificate.
            IsAddressDiscovery = settings.CertificateProvider is not null,
            OffersMultipath = ShouldOfferMultipath(settings, path),
        };
        var core = new QuicConnectionCore(settings, owner, id, now, path, handshake, retrySource is not null || isAddressValidated);
        core._levels.InstallInitialKeys(initialKeys);
        return core;
    }

    /// <summary>
    /// Releases buffers, keys and TLS state. Call it last: after the Drained event, when nothing more will be read or exported.
    /// </summary>
    public void Dispose()
    {
        ReleaseAll();
        _streams.Dispose();
        _handshake.Dispose();
    }

    /// <summary>
    /// Multipath only helps a connection that starts on a relay. A connection with a dedicated socket (nonzero id) cannot use other paths.
    /// </summary>
    private static bool ShouldOfferMultipath(ConnectionSettings settings, in PathAddress initialPath) =>
        initialPath.DedicatedSocketId == 0 && settings.IsRelayed?.Invoke(initialPath.Remote) == true;

    private PathState CreatePathState(in PathAddress address, bool isValidated) =>
        new(address, isValidated, _settings.Random, new RttEstimator(), _settings.CongestionControllerFactory(PathState.MinDatagramSize));

    private LossDetector CreateLossDetector(PathState path) =>
        new(!IsClient, path.Rtt, path.Congestion, this, _settings.SkipPacketNumbers ? _settings.Random : null);

    private ConnectionPath AssemblePath(uint id, PathState initialPath, LossDetector loss, ConnectionIds ids, EncryptionLevelState application)
    {
        var migration = new PathMigration(initialPath, _settings.Random, _settings.CongestionControllerFactory);
        return new ConnectionPath(
            id, application, loss, ids,
            new PathAddressManager(migration, IsClient, loss, ids, _events, _settings.Random, Statistics, _trace),
            new PathMtuController(id, _settings, _handshake, loss, _trace),
            new DatagramBuilder(id, application, _levels, loss, ids, _handshake, _idleTimer, _settings.InitialVersion, Statistics, _trace));
    }

    [MemberNotNull(nameof(_activePath), nameof(_loss), nameof(_ids), nameof(_addresses), nameof(_mtu), nameof(_builder))]
    private void SetActivePath(ConnectionPath path)
    {
        _activePath = path;
        _loss = path.Loss;
        _ids = path.Ids;
        _addresses = path.Addresses;
        _mtu = path.Mtu;
        _builder = path.Builder;
        _levels.SetApplicationLevel(path.ApplicationLevel);
        _idleTimer.Loss = path.Loss;
        _datagrams?.Path = path;
    }

    /// <summary>Notifies the endpoint that there may be data to send, a new deadline or an event.</summary>
    private void SignalWork() => _owner.OnWorkAvailable(this);

    private void SetState(TimeSpan now, ConnectionState state)
    {
        Invariant.Holds(state > State, "the connection state only advances");
        State = state;
        _trace?.OnStateChanged(now, state, CloseInfo);
    }

    /// <summary>Checks the invariants that hold whenever a public method returns.</summary>
    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(IsAlive == (CloseInfo is null), "CloseInfo is set exactly when the connection has closed");
        Invariant.Holds(!IsAlive || IsOpen == IsHandshakeComplete, "a live connection is open once its handshake completes");
        Invariant.Holds((State == ConnectionState.Closing) == (_closeSender is not null), "a close frame exists exactly while closing");
        Invariant.Holds(
            (State is ConnectionState.Closing or ConnectionState.Draining) == (_closeDeadline is not null), "closing has a deadline");
        Invariant.Holds(
            !IsHandshakeConfirmed
                || (IsHandshakeComplete && _levels[EncryptionLevel.Initial].IsDiscarded && _levels[EncryptionLevel.Handshake].IsDiscarded),
            "a confirmed handshake is complete, and its keys are discarded");
        Invariant.Holds(State == ConnectionState.Handshaking || AwaitingKeysCount == 0, "packets wait for keys during the handshake only");
        Invariant.Holds(State != ConnectionState.Drained || !(OneRttKeys.CanRead || OneRttKeys.CanWrite), "no key outlives its connection");
        Invariant.Holds(
            ReferenceEquals(_addresses.Current.Congestion, _loss.Congestion) && ReferenceEquals(_addresses.Current.Rtt, _loss.Rtt),
            "loss detection uses the current path's RTT and controller");
        Invariant.Holds(!IsClient || _addresses.Current.IsValidated, "a client's current path is validated");
        Invariant.Holds(
            !IsAlive || (RemoteIds.Count <= RemoteConnectionIds.MaxActiveIds && LocalIds.MissingCount == 0),
            "remote ids are within the limit, and all local ids are issued");
        Invariant.Holds(
            _multipath is null || (_activePath.CanSend && _multipath.Table.Find(_activePath.Id)?.Path == _activePath), "the active path is open");
        Invariant.Holds(_builder.Length == 0, "no datagram is left half built");
        _streams.CheckInvariants();
    }
}
