using System.Diagnostics;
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
/// Not done: 0-RTT, session resumption, every extension but DATAGRAM frames. Not thread-safe.
/// </para>
/// <para>
/// The state lies with its subjects: <see cref="ConnectionHandshake"/>, <see cref="EncryptionLevels"/>,
/// <see cref="ConnectionIds"/>, <see cref="PathSet"/>, <see cref="DatagramSizes"/>, <see cref="IdleTimer"/>,
/// <see cref="LossDetector"/>, <see cref="StreamSet"/>, <see cref="DatagramExchange"/>, <see cref="DatagramBuilder"/> and
/// <see cref="CloseNotice"/>. None of them calls back or ends the connection; this class leads packets and time to them.
/// </para>
/// </remarks>
internal sealed partial class QuicConnectionCore : ISentFrameHandler, IDisposable
{
    private readonly ConnectionSettings _settings;
    private readonly IConnectionOwner _owner;
    private readonly ConnectionTrace? _trace;
    private readonly ConnectionHandshake _handshake;
    private readonly LossDetector _loss;
    private readonly EncryptionLevels _levels;
    private readonly StreamSet _streams;
    private readonly ConnectionEvents _events;
    private readonly ConnectionIds _ids;
    private readonly PathSet _paths;
    private readonly DatagramSizes _sizes;
    private readonly IdleTimer _idle;
    private readonly DatagramExchange? _datagrams;
    private readonly DatagramBuilder _builder;

    private QuicConnectionCore(
        ConnectionSettings settings, IConnectionOwner owner, ulong id, TimeSpan now, in PathAddress path,
        ConnectionHandshake handshake, bool isAddressProved)
    {
        _settings = settings;
        _owner = owner;
        _handshake = handshake;
        Id = id;
        _trace = settings.Trace?.Invoke(IsClient);
        var first = new PathState(
            path, isAddressProved, settings.Random, new RttEstimator(), settings.NewCongestionController(PathState.MinDatagramSize));
        _loss = new LossDetector(!IsClient, first.Rtt, first.Congestion, this, settings.SkipPacketNumbers ? settings.Random : null);
        _levels = new EncryptionLevels(settings, IsClient, _loss, _trace);
        _streams = new StreamSet(
            !IsClient, LocalStreamLimits(), settings.Buffers, settings.StreamSendBuffer, (int)Math.Min(settings.SendWindow, int.MaxValue),
            settings.MaxStreamReceiveWindow, settings.MaxConnectionReceiveWindow);
        _events = new ConnectionEvents(_streams);
        _ids = new ConnectionIds(owner, this, IsClient ? handshake.OriginalDestination : ConnectionId.Empty);
        _paths = new PathSet(
            new PathMigration(first, settings.Random, settings.NewCongestionController), IsClient, _loss, _ids, _events,
            settings.Random, Statistics, _trace);
        _sizes = new DatagramSizes(settings, handshake, _loss, _trace);
        _idle = new IdleTimer(settings, _loss, now);
        if (settings.DatagramQueueLength > 0)
            _datagrams = new DatagramExchange(settings.DatagramQueueLength, handshake, _paths, _ids);
        _builder = new DatagramBuilder(_levels, _loss, _ids, handshake, _idle, settings.InitialVersion, Statistics, _trace);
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
    public ConnectionId LocalInitialId => _ids.LocalInitial;

    /// <summary>Our ids.</summary>
    public LocalConnectionIds LocalIds => _ids.Local;

    /// <summary>The peer's ids.</summary>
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

    /// <summary>Starts a connection to the peer that owns <paramref name="peerKey"/>.</summary>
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
        var handshake = new ConnectionHandshake(settings, isClient: true, alpn, new ConnectionId(destination), token: addressToken);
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
        var handshake = new ConnectionHandshake(settings, isClient: false, alpn, originalDestination, retrySource);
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
        Invariant.Holds(_builder.Length == 0, "no datagram is left half built");
        _streams.Check();
    }
}
