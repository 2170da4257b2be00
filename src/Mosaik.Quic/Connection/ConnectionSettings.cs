using System.Net;
using Mosaik.Quic.Congestion;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// Immutable settings shared by all connections of an endpoint. For the defaults, see docs/protocol/quic.md#transport-parameters.
/// </summary>
internal sealed record ConnectionSettings
{
    /// <summary>The identity that signs handshakes; owned by the endpoint.</summary>
    public required Ed25519SigningKey Identity { get; init; }

    /// <summary>Randomness for connection ids, skipped packet numbers and TLS.</summary>
    public required RandomSource Random { get; init; }

    /// <summary>TLS suites in order of preference.</summary>
    public IReadOnlyList<CipherSuite> CipherSuites { get; init; } = TlsSettings.DefaultCipherSuites;

    /// <summary>The key exchange groups. A client sends a key share for the first group.</summary>
    public IReadOnlyList<NamedGroup> Groups { get; init; } = TlsSettings.DefaultGroups;

    /// <summary>max_idle_timeout; zero = none.</summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>A PING is sent after this long without traffic; zero = never.</summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.FromSeconds(5);

    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>initial_max_data, which is also the initial window size.</summary>
    public ulong ConnectionReceiveWindow { get; init; } = 16 * 1024 * 1024;

    /// <summary>initial_max_stream_data_*, which is also the initial window size.</summary>
    public ulong StreamReceiveWindow { get; init; } = 1_250_000;

    /// <summary>The auto-tuning limit of the connection window. Values below the initial size are ignored.</summary>
    public ulong MaxConnectionReceiveWindow { get; init; }

    /// <summary>The auto-tuning limit of a stream window. Values below the initial size are ignored.</summary>
    public ulong MaxStreamReceiveWindow { get; init; }

    /// <summary>The maximum number of unacknowledged bytes that a connection buffers.</summary>
    public long SendWindow { get; init; } = 10_000_000;

    /// <summary>The maximum unsent bytes per stream.</summary>
    public int StreamSendBuffer { get; init; } = 256 * 1024;

    /// <summary>initial_max_streams_bidi.</summary>
    public ulong MaxBidirectionalStreams { get; init; } = 100;

    /// <summary>initial_max_streams_uni.</summary>
    public ulong MaxUnidirectionalStreams { get; init; } = 100;

    /// <summary>max_udp_payload_size: the largest datagram that this endpoint accepts.</summary>
    public ulong MaxUdpPayloadSize { get; init; } = 1472; // Ethernet's 1500 bytes, minus the IPv4 and UDP headers

    /// <summary>The upper limit of path MTU discovery.</summary>
    public int MaxDatagramSize { get; init; } = 1452; // Ethernet's 1500 bytes, minus the IPv6 and UDP headers

    /// <summary>The capacity of the DATAGRAM send queue and receive queue; 0 disables DATAGRAM frames.</summary>
    public int DatagramQueueLength { get; init; }

    /// <summary>
    /// Returns whether an address is reached through a relay; null if relays are not used. A connection that starts on a relayed address
    /// offers the multipath extension, so that it can add a direct path later.
    /// </summary>
    public Func<IPEndPoint, bool>? IsRelayed { get; init; }

    /// <summary>
    /// Provides the X.509 certificate of an address discovery server, which accepts anonymous clients and reports their observed addresses.
    /// Called for each handshake, to pick up renewed certificates. If the delegate is null or returns null, TLS uses raw public keys.
    /// </summary>
    public Func<CertifiedKey?>? CertificateProvider { get; init; }

    /// <summary>Selects the path to a remote address when this side sends first.</summary>
    public Func<IPEndPoint, PathAddress> PathSelector { get; init; } = static remote => new PathAddress(remote);

    /// <summary>active_connection_id_limit.</summary>
    public int ActiveConnectionIdLimit { get; init; } = 5;

    /// <summary>The pool for send and receive buffers. It must not be shared between endpoints.</summary>
    public BlockPool Buffers { get; init; } = new();

    /// <summary>Receives TLS key log lines; null = off.</summary>
    public Action<string>? KeyLog { get; init; }

    /// <summary>Creates the trace of a new connection (argument: true for clients); null = no traces.</summary>
    public Func<bool, ConnectionTrace?>? TraceFactory { get; init; }

    /// <summary>Whether to skip packet numbers to detect optimistic ACK attacks.</summary>
    public bool SkipPacketNumbers { get; init; } = true;

    /// <summary>Creates a path's congestion controller from its maximum datagram size.</summary>
    public Func<int, CongestionController> CongestionControllerFactory { get; init; } = static size => new Cubic(size);

    /// <summary>The QUIC version that a client tries first. Tests of version negotiation change it.</summary>
    public uint InitialVersion { get; init; } = PacketHeader.Version1;

    /// <summary>Test options; never set in production.</summary>
    public ConnectionTestOptions TestOptions { get; init; } = ConnectionTestOptions.None;

    /// <summary>The cap on timeouts (about 35 years): effectively infinite, but safe to add to a timestamp without overflow.</summary>
    public static TimeSpan MaxTimeout { get; } = TimeSpan.FromMilliseconds(1L << 40);

    public static ConnectionSettings FromOptions(
        QuicOptions options, Ed25519SigningKey identity, Action<string>? keyLog) => new()
        {
            Identity = identity,
            Random = options.Random,
            CipherSuites = [.. options.CipherSuites.Select(static suite => (CipherSuite)suite).Where(static suite => suite.IsAvailable)],
            Groups = [.. options.Groups.Select(static group => (NamedGroup)group)],
            IdleTimeout = ClampTimeout(options.IdleTimeout),
            KeepAliveInterval = ClampTimeout(options.KeepAliveInterval),
            HandshakeTimeout = ClampTimeout(options.HandshakeTimeout),
            ConnectionReceiveWindow = (ulong)options.ConnectionReceiveWindow,
            StreamReceiveWindow = (ulong)options.StreamReceiveWindow,
            MaxConnectionReceiveWindow = (ulong)options.MaxConnectionReceiveWindow,
            MaxStreamReceiveWindow = (ulong)options.MaxStreamReceiveWindow,
            CongestionControllerFactory = options.CongestionControl switch
            {
                CongestionControl.Auto => static size => new AutoController(size),
                CongestionControl.Bbr => static size => new Bbr(size),
                _ => static size => new Cubic(size),
            },
            SendWindow = options.SendWindow,
            StreamSendBuffer = options.StreamSendBuffer,
            MaxBidirectionalStreams = (ulong)options.MaxBidirectionalStreams,
            MaxUnidirectionalStreams = (ulong)options.MaxUnidirectionalStreams,
            MaxDatagramSize = options.MaxDatagramSize,
            MaxUdpPayloadSize = (ulong)Math.Max(1472, options.MaxDatagramSize),
            DatagramQueueLength = options.DatagramQueueLength,
            IsRelayed = options.IsRelayed,
            InitialVersion = options.InitialVersion,
            KeyLog = keyLog,
        };

    public TransportParameters CreateStreamLimits() => new()
    {
        InitialMaxData = ConnectionReceiveWindow,
        InitialMaxStreamDataBidiLocal = StreamReceiveWindow,
        InitialMaxStreamDataBidiRemote = StreamReceiveWindow,
        InitialMaxStreamDataUni = StreamReceiveWindow,
        InitialMaxStreamsBidi = MaxBidirectionalStreams,
        InitialMaxStreamsUni = MaxUnidirectionalStreams,
    };

    private static TimeSpan ClampTimeout(TimeSpan timeout) => timeout < MaxTimeout ? timeout : MaxTimeout;
}
