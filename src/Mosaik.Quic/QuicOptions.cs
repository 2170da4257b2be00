using System.ComponentModel;
using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Mosaik.Quic.Connection;

namespace Mosaik.Quic;

/// <summary>Immutable options for a <see cref="QuicEndpoint"/>. The defaults are compatible with peers that use the Rust library iroh.</summary>
public sealed record QuicOptions
{
    /// <summary>The length of an Ed25519 seed or public key, in bytes.</summary>
    public const int KeyLength = 32;

    /// <summary>The maximum value of <see cref="BusyPolling"/>: 1 s.</summary>
    public static readonly TimeSpan LongestBusyPolling = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The minimum value of <see cref="MaxDatagramSize"/>: 1200 bytes, which every QUIC path must support.
    /// </summary>
    public const int SmallestMaxDatagramSize = 1200;

    /// <summary>The maximum value of <see cref="MaxDatagramSize"/>: 60,000 bytes.</summary>
    public const int LargestMaxDatagramSize = 60_000;

    private readonly long? _connectionReceiveWindow;
    private readonly long? _streamReceiveWindow;
    private readonly long? _maxConnectionReceiveWindow;
    private readonly long? _maxStreamReceiveWindow;

    /// <summary>The 32-byte Ed25519 seed (RFC 8032) that is this endpoint's identity. Required.</summary>
    public required ReadOnlyMemory<byte> IdentitySeed { get; init; }

    /// <summary>
    /// The application protocols (ALPN) accepted from clients, in order of preference. An empty list (the default)
    /// rejects all incoming connections. Change the list later with <see cref="QuicEndpoint.SetAcceptedAlpn"/>.
    /// </summary>
    public IReadOnlyList<string> AcceptedAlpn { get; init; } = [];

    /// <summary>
    /// The local addresses to bind, with one socket each. Port 0 lets the operating system choose. The default is the
    /// IPv4 wildcard address. An IPv6 wildcard socket is dual-stack unless an IPv4 address is also listed.
    /// </summary>
    public IReadOnlyList<IPEndPoint> BindEndPoints { get; init; } = [new(IPAddress.Any, 0)];

    /// <summary>
    /// The time after which a connection that receives nothing is closed. The lower of the two sides' values applies.
    /// The default is 30 s. Zero disables this side's timeout.
    /// </summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The idle time after which a PING is sent to keep the connection open. It is capped at a third of the negotiated
    /// idle timeout. The default is 5 s. Zero disables keep-alives.
    /// </summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time after which an incomplete incoming handshake is dropped and an outgoing one fails. The default is 10 s.
    /// </summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The initial flow control window of a connection: the number of unread bytes that a peer may send across all
    /// streams. The default is 16 MiB. The window can grow to <see cref="MaxConnectionReceiveWindow"/>.
    /// </summary>
    public long ConnectionReceiveWindow
    {
        get => _connectionReceiveWindow ?? 16 * 1024 * 1024;
        init => _connectionReceiveWindow = value;
    }

    /// <summary>
    /// The initial flow control window of a stream: the number of unread bytes that a peer may send on it. The default
    /// is 1,250,000. The window can grow to <see cref="MaxStreamReceiveWindow"/>.
    /// </summary>
    public long StreamReceiveWindow
    {
        get => _streamReceiveWindow ?? 1_250_000;
        init => _streamReceiveWindow = value;
    }

    /// <summary>
    /// The maximum size of a stream's receive window. The window doubles whenever the application reads more than a quarter of the window
    /// per round trip. The default is 16 MiB. However, if you set <see cref="StreamReceiveWindow"/> or
    /// <see cref="ConnectionReceiveWindow"/>, the default equals the initial stream window, which disables growth.
    /// </summary>
    public long MaxStreamReceiveWindow
    {
        get => _maxStreamReceiveWindow
            ?? (_streamReceiveWindow is null && _connectionReceiveWindow is null ? 16 * 1024 * 1024 : StreamReceiveWindow);
        init => _maxStreamReceiveWindow = value;
    }

    /// <summary>
    /// The maximum size of a connection's receive window. The window doubles whenever the application reads more than a quarter of the
    /// window per round trip. It also grows along with each stream window, so that a stalled stream does not starve other streams. The
    /// default is large enough for two streams to reach <see cref="MaxStreamReceiveWindow"/>.
    /// </summary>
    public long MaxConnectionReceiveWindow
    {
        get => _maxConnectionReceiveWindow
            ?? (long)Int128.Min(MaxVarInt, ConnectionReceiveWindow + (2 * ((Int128)MaxStreamReceiveWindow - StreamReceiveWindow)));
        init => _maxConnectionReceiveWindow = value;
    }

    /// <summary>
    /// The congestion control algorithm. The default is CUBIC. Use <see cref="CongestionControl.Auto"/> if some paths
    /// have a high latency and packet loss.
    /// </summary>
    public CongestionControl CongestionControl { get; init; }

    /// <summary>
    /// The maximum number of unacknowledged bytes per connection. Writers wait when it is reached. The default is
    /// 10,000,000.
    /// </summary>
    public long SendWindow { get; init; } = 10_000_000;

    /// <summary>
    /// The maximum number of unsent bytes that one stream buffers. Writers wait when it is reached. The default is 256
    /// KiB.
    /// </summary>
    public int StreamSendBuffer { get; init; } = 256 * 1024;

    /// <summary>
    /// The maximum number of concurrent bidirectional streams that a peer may open. The default is 100.
    /// </summary>
    public int MaxBidirectionalStreams { get; init; } = 100;

    /// <summary>
    /// The maximum number of concurrent unidirectional streams that a peer may open. The default is 100.
    /// </summary>
    public int MaxUnidirectionalStreams { get; init; } = 100;

    /// <summary>
    /// The maximum UDP payload size in bytes, from <see cref="SmallestMaxDatagramSize"/> to
    /// <see cref="LargestMaxDatagramSize"/>. Connections start at 1200 and use path MTU discovery to go higher. The
    /// default, 1452, fits Ethernet. A larger value reduces the cost per byte with jumbo frames or on loopback, and
    /// must be set on both sides.
    /// </summary>
    public int MaxDatagramSize { get; init; } = 1452;

    /// <summary>
    /// The capacity of each connection's send queue and receive queue for unreliable datagrams (see
    /// <see cref="QuicConnection.TrySendDatagram"/>). A full queue drops its oldest datagram. The default, 0, disables
    /// datagrams. Both sides must enable them.
    /// </summary>
    public int DatagramQueueLength { get; init; }

    /// <summary>
    /// The maximum number of incoming handshakes in progress. Further Initial packets are dropped. The default is 1024.
    /// </summary>
    public int MaxUnfinishedHandshakes { get; init; } = 1024;

    /// <summary>
    /// The number of concurrent handshakes at which flood protection starts. Clients must then validate their address first, and
    /// <see cref="MaxUnfinishedHandshakesPerSource"/> is enforced. The default is 256.
    /// </summary>
    public int HandshakePressureThreshold { get; init; } = 256;

    /// <summary>
    /// The maximum number of address-validated handshakes in progress from one IPv4 address or IPv6 /64 prefix. It
    /// applies above <see cref="HandshakePressureThreshold"/>. The default is 64.
    /// </summary>
    public int MaxUnfinishedHandshakesPerSource { get; init; } = 64;

    /// <summary>
    /// The maximum number of established connections that wait for <see cref="QuicEndpoint.AcceptAsync"/>. Further
    /// connections are refused. The default is 1024.
    /// </summary>
    public int AcceptQueueCapacity { get; init; } = 1024;

    /// <summary>The maximum total number of incoming and outgoing connections. The default is 16,384.</summary>
    public int MaxConnections { get; init; } = 16_384;

    /// <summary>
    /// The limit on unread bytes across all connections. While the limit is exceeded, a connection that buffers more than an equal share of
    /// the limit stops granting flow control credit to its peer. The default is 256 MiB.
    /// </summary>
    public long EndpointReceiveBudget { get; init; } = 256L * 1024 * 1024;

    /// <summary>
    /// A callback that receives NSS key log lines, without line endings, for decrypting packet captures. It runs on the
    /// endpoint's event loop, so it must return quickly and must not call the endpoint. Null (the default) disables it.
    /// </summary>
    /// <remarks>
    /// <para>Key logging, through this callback or <see cref="AllowKeyLogFromEnvironment"/>, changes how packets are sent so that captures
    /// can be decoded. Datagrams are sent individually, because a segmented send is captured as one large packet. Up to 256 outgoing
    /// connections each use a dedicated UDP socket with an ephemeral port, because capture tools distinguish connections by address and
    /// port.</para> <para>A dedicated socket accepts no connections, is not listed in <see cref="QuicEndpoint.LocalEndPoints"/>, and is
    /// closed with its connection. After this process restarts, no stateless reset can be sent from the ephemeral port, so the peer notices
    /// the restart only after <see cref="IdleTimeout"/>. If a dedicated socket cannot be opened, the connection attempt fails with
    /// <see cref="QuicErrorKind.ConnectFailed"/>.</para>
    /// </remarks>
    public Action<string>? KeyLog { get; init; }

    /// <summary>
    /// Whether to append key log lines to the file that the environment variable SSLKEYLOGFILE names. On Linux, several
    /// processes can share the file. The default is false. See <see cref="KeyLog"/> for the side effects.
    /// </summary>
    public bool AllowKeyLogFromEnvironment { get; init; }

    /// <summary>
    /// A callback that receives the sender and the bytes of each non-QUIC datagram on the same port, such as STUN.
    /// These datagrams have a first byte below 64 (RFC 9443 §2). The callback runs on the endpoint's event loop, so it
    /// must return quickly and must not call the endpoint. The bytes are valid only until it returns. Null (the
    /// default) drops such datagrams.
    /// </summary>
    public Action<IPEndPoint, ReadOnlyMemory<byte>>? ForeignDatagramReceived { get; init; }

    /// <summary>
    /// A predicate that returns true if an address is reached through a relay. The relaying itself is implemented by the sockets from
    /// <see cref="SocketFactory"/>. Null (the default) means that no address is relayed.
    /// </summary>
    /// <remarks>
    /// A connection that starts at a relayed address offers iroh-compatible multipath and NAT traversal. If the peer
    /// supports them, both sides exchange their addresses (see <see cref="QuicEndpoint.SetDirectAddresses"/>), open a
    /// direct path by hole punching, and keep the relayed path as a fallback. The predicate runs on the endpoint's
    /// event loop, so it must return quickly and must not call the endpoint.
    /// </remarks>
    public Func<IPEndPoint, bool>? IsRelayed { get; init; }

    /// <summary>
    /// The directory in which each connection writes a qlog trace (.sqlog) of its packets, key updates, losses and
    /// paths, for tools such as qvis. An endpoint writes at most 1000 traces. They contain no stream data and no
    /// secrets. Null (the default) disables tracing.
    /// </summary>
    public string? QlogDirectory { get; init; }

    /// <summary>
    /// How long the receive thread polls for the next datagram before it sleeps, up to
    /// <see cref="LongestBusyPolling"/>. Polling reduces latency by tens of microseconds, but keeps a core busy. With
    /// zero (the default), the thread polls only while datagrams arrive less than 30 µs apart.
    /// </summary>
    public TimeSpan BusyPolling { get; init; }

    /// <summary>The source of time and timers. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>
    /// The scheduler that runs continuations, callbacks and the endpoint's event loop. The default is the thread pool.
    /// With a single-threaded scheduler, a virtual <see cref="TimeProvider"/> and an in-memory
    /// <see cref="SocketFactory"/>, the endpoint is deterministic.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    /// <summary>
    /// The source of randomness for keys, connection ids and skipped packet numbers. The default is
    /// <see cref="RandomSource.Cryptographic"/>.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public RandomSource Random { get; init; } = RandomSource.Cryptographic;

    /// <summary>The factory for the endpoint's loggers. Null (the default) disables logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>
    /// Creates the socket for each of the <see cref="BindEndPoints"/>, and for outgoing connections during key logging
    /// (see <see cref="KeyLog"/>). Null (the default) uses the operating system's UDP sockets. Tests can supply an
    /// in-memory network.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Func<IPEndPoint, IDatagramSocket>? SocketFactory { get; init; }

    /// <summary>The TLS cipher suites as IANA codes, in order of preference. For tests.</summary>
    internal IReadOnlyList<ushort> CipherSuites { get; init; } = [0x1302, 0x1301, 0x1303];

    /// <summary>The key exchange groups as IANA codes. A client sends a key share for the first group. For tests.</summary>
    internal IReadOnlyList<ushort> Groups { get; init; } = [0x001d, 0x0017];

    /// <summary>The QUIC version that a client tries first. For version negotiation tests.</summary>
    internal uint InitialVersion { get; init; } = 1;

    /// <summary>
    /// The secret key for stateless reset tokens. If null, the key is derived from the identity seed, so that an endpoint can reset
    /// connections that were opened before it restarted (RFC 9000 §10.3.2).
    /// </summary>
    internal ReadOnlyMemory<byte>? StatelessResetKey { get; init; }

    /// <summary>Customizes the connection settings, for example with a relay's certificate or with test traces and options.</summary>
    internal Func<ConnectionSettings, ConnectionSettings>? ConfigureConnectionSettings { get; init; }

    /// <summary>Validates all options.</summary>
    /// <exception cref="ArgumentException">A value is out of range; the message names the property.</exception>
    public void Validate()
    {
        if (IdentitySeed.Length != KeyLength)
            throw CreateInvalidOptionException(nameof(IdentitySeed), $"has {IdentitySeed.Length} bytes, but must have {KeyLength}");
        ValidateAlpn(AcceptedAlpn, nameof(AcceptedAlpn));
        if (BindEndPoints is null or { Count: 0 })
            throw CreateInvalidOptionException(nameof(BindEndPoints), "must not be empty");
        if (BindEndPoints.Any(static endPoint => endPoint is null))
            throw CreateInvalidOptionException(nameof(BindEndPoints), "must not contain null");
        ThrowIfNegative(IdleTimeout, nameof(IdleTimeout));
        ThrowIfNegative(KeepAliveInterval, nameof(KeepAliveInterval));
        if (HandshakeTimeout <= TimeSpan.Zero)
            throw CreateInvalidOptionException(nameof(HandshakeTimeout), "must be positive");
        ThrowIfOutOfRange(ConnectionReceiveWindow, 1, MaxVarInt, nameof(ConnectionReceiveWindow));
        ThrowIfOutOfRange(StreamReceiveWindow, 1, MaxVarInt, nameof(StreamReceiveWindow));
        ThrowIfOutOfRange(MaxStreamReceiveWindow, StreamReceiveWindow, MaxVarInt, nameof(MaxStreamReceiveWindow));
        ThrowIfOutOfRange(MaxConnectionReceiveWindow, ConnectionReceiveWindow, MaxVarInt, nameof(MaxConnectionReceiveWindow));
        if (!Enum.IsDefined(CongestionControl))
            throw CreateInvalidOptionException(nameof(CongestionControl), $"is {CongestionControl}, but must be Cubic, Bbr or Auto");
        ThrowIfOutOfRange(SendWindow, 1, MaxVarInt, nameof(SendWindow));
        ThrowIfOutOfRange(StreamSendBuffer, 1, int.MaxValue, nameof(StreamSendBuffer));
        ThrowIfOutOfRange(MaxDatagramSize, SmallestMaxDatagramSize, LargestMaxDatagramSize, nameof(MaxDatagramSize));
        ThrowIfOutOfRange(DatagramQueueLength, 0, ushort.MaxValue, nameof(DatagramQueueLength));
        if (QlogDirectory is "")
            throw CreateInvalidOptionException(nameof(QlogDirectory), "must not be empty");
        ThrowIfOutOfRange(MaxBidirectionalStreams, 0, int.MaxValue, nameof(MaxBidirectionalStreams));
        ThrowIfOutOfRange(MaxUnidirectionalStreams, 0, int.MaxValue, nameof(MaxUnidirectionalStreams));
        ThrowIfOutOfRange(MaxUnfinishedHandshakes, 1, int.MaxValue, nameof(MaxUnfinishedHandshakes));
        ThrowIfOutOfRange(HandshakePressureThreshold, 0, int.MaxValue, nameof(HandshakePressureThreshold));
        ThrowIfOutOfRange(MaxUnfinishedHandshakesPerSource, 1, int.MaxValue, nameof(MaxUnfinishedHandshakesPerSource));
        ThrowIfOutOfRange(AcceptQueueCapacity, 1, int.MaxValue, nameof(AcceptQueueCapacity));
        ThrowIfOutOfRange(MaxConnections, 1, int.MaxValue, nameof(MaxConnections));
        ThrowIfOutOfRange(EndpointReceiveBudget, 1, long.MaxValue, nameof(EndpointReceiveBudget));
        ThrowIfNegative(BusyPolling, nameof(BusyPolling));
        if (BusyPolling > LongestBusyPolling)
            throw CreateInvalidOptionException(nameof(BusyPolling), $"is {BusyPolling}, but must be at most {LongestBusyPolling}");
        if (TimeProvider is null)
            throw CreateInvalidOptionException(nameof(TimeProvider), "must not be null");
        if (Scheduler is null)
            throw CreateInvalidOptionException(nameof(Scheduler), "must not be null");
        if (Random is null)
            throw CreateInvalidOptionException(nameof(Random), "must not be null");
        if (CipherSuites is null or { Count: 0 })
            throw CreateInvalidOptionException(nameof(CipherSuites), "must not be empty");
        if (Groups is null or { Count: 0 })
            throw CreateInvalidOptionException(nameof(Groups), "must not be empty");
        if (StatelessResetKey is { Length: < KeyLength })
            throw CreateInvalidOptionException(nameof(StatelessResetKey), $"must be at least {KeyLength} bytes long");
    }

    /// <summary>
    /// Validates a list of protocol names. Each name must be 1 to 255 UTF-8 bytes (RFC 7301), and the encoded list at most 65,535 bytes.
    /// </summary>
    internal static void ValidateAlpn(IReadOnlyList<string> names, string property)
    {
        if (names is null)
            throw CreateInvalidOptionException(property, "must not be null");
        var total = 0;
        foreach (var name in names)
        {
            var length = name is null ? 0 : Encoding.UTF8.GetByteCount(name);
            if (length is 0 or > byte.MaxValue)
                throw CreateInvalidOptionException(property, $"contains a name of {length} bytes, but each name must have 1 to 255");
            total += 1 + length;
        }
        if (total > ushort.MaxValue)
            throw CreateInvalidOptionException(property, $"has {total} bytes in total, but must have at most 65,535");
    }

    private const long MaxVarInt = (1L << 62) - 1;

    private static ArgumentException CreateInvalidOptionException(string property, string problem) => new($"{property} {problem}.", property);

    private static void ThrowIfNegative(TimeSpan value, string property)
    {
        if (value < TimeSpan.Zero)
            throw CreateInvalidOptionException(property, "must not be negative");
    }

    private static void ThrowIfOutOfRange(long value, long min, long max, string property)
    {
        if (value < min || value > max)
            throw CreateInvalidOptionException(property, $"is {value}, but must be between {min} and {max}");
    }
}
