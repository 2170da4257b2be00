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

/// <summary>
/// One QUIC version 1 connection of either role, without input or output of its own.
/// </summary>
/// <remarks>
/// <para>
/// Algorithm: datagrams go in through <see cref="HandleDatagram"/>, are cut into packets, opened in place and handed
/// frame by frame to their owners: CRYPTO to TLS, STREAM to the streams, ACK to loss detection. What has to be said in
/// answer waits in those owners until <see cref="PollTransmit"/> packs it, once for all datagrams of a receive drain,
/// into as few datagrams as possible. All deadlines hide behind <see cref="NextTimeout"/>. Life: Handshaking → Open →
/// (Closing or Draining) → Drained; see <see cref="ConnectionState"/>.
/// </para>
/// <para>
/// Method order, per turn of the loop that owns the connection: any number of HandleDatagram,
/// <see cref="HandleTimeout"/> when NextTimeout has passed, stream operations and <see cref="Close"/> in any order;
/// then PollTransmit until false, <see cref="TryPollEvent"/> until false, and at last NextTimeout. The endpoint core
/// does all of this for its connections.
/// </para>
/// <para>
/// Not done: 0-RTT, session resumption, acknowledgement frequency. Not thread-safe.
/// </para>
/// <para>
/// The state lies with its subjects: <see cref="ConnectionHandshake"/>, <see cref="EncryptionLevels"/>,
/// <see cref="ConnectionIds"/>, <see cref="PathSet"/>, <see cref="DatagramSizes"/>, <see cref="IdleTimer"/>,
/// <see cref="LossDetector"/>, <see cref="StreamSet"/>, <see cref="DatagramExchange"/>, <see cref="DatagramBuilder"/> and
/// <see cref="CloseNotice"/>. None of them calls back or ends the connection; this class leads packets and time to them.
/// What exists once per path id is gathered in a <see cref="NumberedPath"/>.
/// </para>
/// </remarks>
internal sealed partial class QuicConnectionCore : ISentFrameHandler, IDisposable
{
    private readonly ConnectionSettings _settings;
    private readonly IConnectionOwner _owner;
    private readonly ConnectionTrace? _trace;
    private readonly ConnectionHandshake _handshake;
    private readonly EncryptionLevels _levels;
    private readonly StreamSet _streams;
    private readonly ConnectionEvents _events;
    private readonly IdleTimer _idle;
    private readonly DatagramExchange? _datagrams;

    // The path that carries the data, and its parts, which every packet needs. Carry alone sets them.
    private NumberedPath _carrier;
    private LossDetector _loss;
    private ConnectionIds _ids;
    private PathSet _paths;
    private DatagramSizes _sizes;
    private DatagramBuilder _builder;

    private QuicConnectionCore(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        ConnectionHandshake handshake, bool isAddressProved)
    {
        _settings = settings;
        _owner = owner;
        _handshake = handshake;
        Id = id;
        _trace = settings.Trace?.Invoke(IsClient);
        var first = NewPathState(path, isAddressProved);
        var loss = NewLossDetector(first);
        _levels = new EncryptionLevels(settings, IsClient, loss, _trace);
        _streams = new StreamSet(
            !IsClient, LocalStreamLimits(), settings.Buffers, settings.StreamSendBuffer, (int)Math.Min(settings.SendWindow, int.MaxValue),
            settings.MaxStreamReceiveWindow, settings.MaxConnectionReceiveWindow);
        _events = new ConnectionEvents(_streams);
        _idle = new IdleTimer(settings, loss, now);
        var ids = new ConnectionIds(owner, this, IsClient ? handshake.OriginalDestination : ConnectionId.Empty);
        LocalInitialId = ids.LocalInitial;
        Carry(Assemble(0, first, loss, ids, _levels.Application));
        if (settings.DatagramQueueLength > 0)
            _datagrams = new DatagramExchange(settings.DatagramQueueLength, handshake, _carrier);
        _trace?.Started(now, IsClient, path);
    }

    /// <summary>Unique among the connections of the endpoint; ascending in the order of creation.</summary>
    public ulong Id { get; }

    /// <summary>True when we dialled.</summary>
    public bool IsClient => _handshake.IsClient;

    /// <summary>Where in its life the connection is.</summary>
    public ConnectionState State { get; private set; }

    /// <summary>True once the TLS handshake is complete; stays true after the end.</summary>
    public bool IsHandshakeComplete => _handshake.IsComplete;

    /// <summary>True once the handshake is confirmed (RFC 9001 §4.1.2); stays true after the end.</summary>
    public bool IsHandshakeConfirmed => _loss.IsHandshakeConfirmed;

    /// <summary>True once any packet was authentic; a server connection without one is forgotten at once.</summary>
    public bool HasReceivedAuthenticPacket => _handshake.HasHeardPeer;

    /// <summary>The authenticated key of the peer; empty before the handshake is complete.</summary>
    public ReadOnlyMemory<byte> PeerPublicKey => _handshake.PeerPublicKey;

    /// <summary>On a client that was answered by another key than the dialled one: that key.</summary>
    public ReadOnlyMemory<byte> UnexpectedPeerKey => _handshake.UnexpectedPeerKey;

    /// <summary>The application protocol agreed on; empty before the handshake is complete.</summary>
    public string Alpn => _handshake.Alpn;

    /// <summary>The destination id of the client's very first Initial.</summary>
    public ConnectionId OriginalDestination => _handshake.OriginalDestination;

    /// <summary>Our first id.</summary>
    public ConnectionId LocalInitialId { get; }

    /// <summary>Our ids for the path that carries the data.</summary>
    public LocalConnectionIds LocalIds => _ids.Local;

    /// <summary>The peer's ids for it.</summary>
    public RemoteConnectionIds RemoteIds => _ids.Remote;

    /// <summary>Counters.</summary>
    public ConnectionStatistics Statistics { get; } = new();

    /// <summary>Recovery state, for tests and traces.</summary>
    public LossDetector Recovery => _loss;

    /// <summary>The keys of the 1-RTT level.</summary>
    public OneRttKeys OneRttKeys => _levels.OneRtt;

    /// <summary>Keys, CRYPTO data and packet numbers of a level, for tests.</summary>
    public LevelState Level(EncryptionLevel level) => _levels[level];

    /// <summary>Who is to hear of its events; not called from here.</summary>
    public IConnectionListener? Listener { get; set; }

    private bool IsAlive => State is ConnectionState.Handshaking or ConnectionState.Open;

    /// <summary>Place in the endpoint's queues and timer heap; belongs to the endpoint.</summary>
    internal EndpointHooks Hooks;

    /// <summary>Starts a connection to the peer that owns <paramref name="peerKey"/>; without a key, to a server of address discovery.</summary>
    public static QuicConnectionCore Connect(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn, byte[]? addressToken = null)
    {
        Span<byte> destination = stackalloc byte[ConnectionId.MaxLength];
        if (settings.Knobs.OriginalDestination.IsEmpty)
            settings.Random.Fill(destination);
        else
            destination = destination[..settings.Knobs.OriginalDestination.Length];
        settings.Knobs.OriginalDestination.Span.CopyTo(destination);
        var handshake = new ConnectionHandshake(settings, isClient: true, alpn, new ConnectionId(destination), token: addressToken)
        {
            DiscoversAddress = peerKey.IsEmpty,
            OffersMultipath = IsWorthMorePaths(settings, path),
        };
        var core = new QuicConnectionCore(settings, owner, id, now, path, handshake, isAddressProved: true);
        core._levels.InstallInitial(handshake.OriginalDestination);
        handshake.StartClient(core._ids, peerKey, serverName);
        core.DrainTlsEvents(now);
        core.Touch();
        core.Check();
        return core;
    }

    /// <summary>Makes the server side for a client's first Initial, which is then handed to HandleDatagram.</summary>
    /// <param name="settings">What all connections share.</param>
    /// <param name="owner">The endpoint.</param>
    /// <param name="id">Unique number.</param>
    /// <param name="now">The time.</param>
    /// <param name="path">Where the Initial came from.</param>
    /// <param name="alpn">Accepted protocols by preference.</param>
    /// <param name="originalDestination">The destination id of the client's very first Initial, the same without
    /// Retry.</param>
    /// <param name="initialKeys">The keys that follow from the destination id of the packet, which the connection
    /// takes over.</param>
    /// <param name="retrySource">The source id of our Retry whose token the Initial carries, which validates the
    /// address.</param>
    /// <param name="isAddressProved">The Initial carries a token of an earlier connection, which does the same.</param>
    public static QuicConnectionCore Accept(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        IReadOnlyList<string> alpn, in ConnectionId originalDestination,
        (PacketKeys Client, PacketKeys Server) initialKeys, ConnectionId? retrySource = null, bool isAddressProved = false)
    {
        var handshake = new ConnectionHandshake(settings, isClient: false, alpn, originalDestination, retrySource)
        {
            DiscoversAddress = settings.Certificate is not null,
            OffersMultipath = IsWorthMorePaths(settings, path),
        };
        var core = new QuicConnectionCore(settings, owner, id, now, path, handshake, retrySource is not null || isAddressProved);
        core._levels.InstallInitial(initialKeys);
        return core;
    }

    /// <summary>
    /// Gives buffers, keys and TLS state back. To be called by the owner of the handle after the Drained event, when
    /// nothing will be read or exported any more; nothing else may be called afterwards.
    /// </summary>
    public void Dispose()
    {
        ReleaseAll();
        _streams.Dispose();
        _handshake.Dispose();
    }

    /// <summary>
    /// A connection that begins on a direct path has what more paths would bring. One with a socket of its own could not reach them.
    /// </summary>
    private static bool IsWorthMorePaths(ConnectionSettings settings, in PathAddress first) =>
        first.DialSocket == 0 && settings.IsRelayed?.Invoke(first.Remote) == true;

    private PathState NewPathState(in PathAddress address, bool isValidated) =>
        new(address, isValidated, _settings.Random, new RttEstimator(), _settings.NewCongestionController(PathState.MinDatagramSize));

    private LossDetector NewLossDetector(PathState path) =>
        new(!IsClient, path.Rtt, path.Congestion, this, _settings.SkipPacketNumbers ? _settings.Random : null);

    private NumberedPath Assemble(uint id, PathState first, LossDetector loss, ConnectionIds ids, LevelState application)
    {
        var migration = new PathMigration(first, _settings.Random, _settings.NewCongestionController);
        return new NumberedPath(
            id, application, loss, ids,
            new PathSet(migration, IsClient, loss, ids, _events, _settings.Random, Statistics, _trace),
            new DatagramSizes(id, _settings, _handshake, loss, _trace),
            new DatagramBuilder(id, application, _levels, loss, ids, _handshake, _idle, _settings.InitialVersion, Statistics, _trace));
    }

    [MemberNotNull(nameof(_carrier), nameof(_loss), nameof(_ids), nameof(_paths), nameof(_sizes), nameof(_builder))]
    private void Carry(NumberedPath path)
    {
        _carrier = path;
        _loss = path.Loss;
        _ids = path.Ids;
        _paths = path.Addresses;
        _sizes = path.Sizes;
        _builder = path.Builder;
        _levels.Use(path.Application);
        _idle.Loss = path.Loss;
        _datagrams?.Path = path;
    }

    private TransportParameters LocalStreamLimits() => new()
    {
        InitialMaxData = _settings.ConnectionReceiveWindow,
        InitialMaxStreamDataBidiLocal = _settings.StreamReceiveWindow,
        InitialMaxStreamDataBidiRemote = _settings.StreamReceiveWindow,
        InitialMaxStreamDataUni = _settings.StreamReceiveWindow,
        InitialMaxStreamsBidi = _settings.MaxBidirectionalStreams,
        InitialMaxStreamsUni = _settings.MaxUnidirectionalStreams,
    };

    /// <summary>There may be something to send, another deadline or an event.</summary>
    private void Touch() => _owner.OnWork(this);

    private void SetState(TimeSpan now, ConnectionState state)
    {
        Invariant.Holds(state > State, "a connection only moves forward");
        State = state;
        _trace?.StateChanged(now, state, CloseInfo);
    }

    /// <summary>What holds whenever an entry returns.</summary>
    [Conditional("CHECKED")]
    private void Check()
    {
        Invariant.Holds(IsAlive == (CloseInfo is null), "a connection says why it has ended, and only then");
        Invariant.Holds(!IsAlive || IsOpen == IsHandshakeComplete, "a connection is open from the end of its handshake on");
        Invariant.Holds((State == ConnectionState.Closing) == (_closeNotice is not null), "the close is told while closing, and only then");
        Invariant.Holds(
            (State is ConnectionState.Closing or ConnectionState.Draining) == (_closeDeadline is not null), "the close period has an end");
        Invariant.Holds(
            !IsHandshakeConfirmed
                || (IsHandshakeComplete && _levels[EncryptionLevel.Initial].IsDiscarded && _levels[EncryptionLevel.Handshake].IsDiscarded),
            "a confirmed handshake is complete, and its keys are gone");
        Invariant.Holds(State == ConnectionState.Handshaking || EarlyPackets == 0, "packets wait for keys during the handshake only");
        Invariant.Holds(State != ConnectionState.Drained || !(OneRttKeys.CanRead || OneRttKeys.CanWrite), "no key outlives its connection");
        Invariant.Holds(
            ReferenceEquals(_paths.Current.Congestion, _loss.Congestion) && ReferenceEquals(_paths.Current.Rtt, _loss.Rtt),
            "losses and round trips are counted for the path in use");
        Invariant.Holds(!IsClient || _paths.Current.IsValidated, "a client sends only where it has chosen to");
        Invariant.Holds(
            !IsAlive || (RemoteIds.Count <= RemoteConnectionIds.MaxActive && LocalIds.MissingCount == 0),
            "neither end has more ids than it stores, and the peer lacks none");
        Invariant.Holds(
            _multipath is null || (_carrier.CanSend && _multipath.Table.Find(_carrier.Id)?.Path == _carrier), "data goes on an open path");
        Invariant.Holds(_builder.Length == 0, "no datagram is left half built");
        _streams.Check();
    }
}
