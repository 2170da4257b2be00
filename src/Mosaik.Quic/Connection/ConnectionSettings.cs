using System.Net;
using Mosaik.Quic.Congestion;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// What every connection of an endpoint shares: limits, identity, randomness. Immutable; the values are those of
/// docs/protocol/quic.md#transport-parameters.
/// </summary>
internal sealed record ConnectionSettings
{
    /// <summary>The identity that signs handshakes; owned by the endpoint.</summary>
    public required Ed25519SigningKey Identity { get; init; }

    /// <summary>Connection ids, skipped packet numbers, TLS randoms.</summary>
    public required RandomSource Random { get; init; }

    /// <summary>TLS suites in order of preference.</summary>
    public IReadOnlyList<CipherSuite> CipherSuites { get; init; } = TlsSettings.DefaultCipherSuites;

    /// <summary>Key-exchange groups; a client sends a share for the first.</summary>
    public IReadOnlyList<NamedGroup> Groups { get; init; } = TlsSettings.DefaultGroups;

    /// <summary>max_idle_timeout; zero = none.</summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>A PING after this long without traffic; zero = never.</summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>An incomplete handshake ends after this long.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>initial_max_data and the first window.</summary>
    public ulong ConnectionReceiveWindow { get; init; } = 16 * 1024 * 1024;

    /// <summary>initial_max_stream_data_* and the first window.</summary>
    public ulong StreamReceiveWindow { get; init; } = 1_250_000;

    /// <summary>What the window of a connection may grow to; nothing less than it begins with counts.</summary>
    public ulong MaxConnectionReceiveWindow { get; init; }

    /// <summary>The same for a stream.</summary>
    public ulong MaxStreamReceiveWindow { get; init; }

    /// <summary>Unacknowledged bytes a connection may hold.</summary>
    public long SendWindow { get; init; } = 10_000_000;

    /// <summary>Bytes of one stream that are not yet in packets.</summary>
    public int StreamSendBuffer { get; init; } = 256 * 1024;

    /// <summary>initial_max_streams_bidi.</summary>
    public ulong MaxBidirectionalStreams { get; init; } = 100;

    /// <summary>initial_max_streams_uni.</summary>
    public ulong MaxUnidirectionalStreams { get; init; } = 100;

    /// <summary>max_udp_payload_size: what we are ready to receive.</summary>
    public ulong MaxUdpPayloadSize { get; init; } = 1472;

    /// <summary>The largest datagram that is sent where the path carries it.</summary>
    public int MaxDatagramSize { get; init; } = 1452;

    /// <summary>Datagrams that wait on each side, to be sent or to be read; 0 = none are exchanged.</summary>
    public int DatagramQueueLength { get; init; }

    /// <summary>Which addresses lead through a relay; a connection that begins at one offers multipath. Null = none do.</summary>
    public Func<IPEndPoint, bool>? IsRelayed { get; init; }

    /// <summary>
    /// Makes the endpoint a server of address discovery: all clients are anonymous, and are told where they are seen. Asked for each
    /// handshake, since certificates are renewed; null from it, as without it, means raw keys.
    /// </summary>
    public Func<CertifiedKey?>? Certificate { get; init; }

    /// <summary>The way to an address that we write to first.</summary>
    public Func<IPEndPoint, PathAddress> PathTo { get; init; } = static remote => new PathAddress(remote);

    /// <summary>active_connection_id_limit.</summary>
    public int ActiveConnectionIdLimit { get; init; } = 5;

    /// <summary>
    /// Memory of send and receive buffers, shared by all connections of one endpoint and by nobody else.
    /// </summary>
    public BlockPool Buffers { get; init; } = new();

    /// <summary>Key-log lines; null = off.</summary>
    public Action<string>? KeyLog { get; init; }

    /// <summary>Makes the trace of a new connection (argument: true for clients); null = no traces.</summary>
    public Func<bool, ConnectionTrace?>? Trace { get; init; }

    /// <summary>Leave out packet numbers against optimistic acknowledgements.</summary>
    public bool SkipPacketNumbers { get; init; } = true;

    /// <summary>Makes the controller of a path whose datagrams have so many bytes.</summary>
    public Func<int, CongestionController> NewCongestionController { get; init; } = static size => new Cubic(size);

    /// <summary>The version a client starts with.</summary>
    public uint InitialVersion { get; init; } = PacketHeader.Version1;

    /// <summary>Ways to take rare paths on purpose; never set in production.</summary>
    public ConnectionKnobs Knobs { get; init; } = ConnectionKnobs.None;

    /// <summary>Longer than any connection lives, and far from overflowing when it is added to the time.</summary>
    public static TimeSpan LongestTimeout { get; } = TimeSpan.FromMilliseconds(1L << 40);

    /// <summary>The part of <paramref name="options"/> that connections need.</summary>
    public static ConnectionSettings From(
        QuicOptions options, Ed25519SigningKey identity, Action<string>? keyLog) => new()
        {
            Identity = identity,
            Random = options.Random,
            CipherSuites = [.. options.CipherSuites.Select(static suite => (CipherSuite)suite).Where(static suite => suite.IsAvailable)],
            Groups = [.. options.Groups.Select(static group => (NamedGroup)group)],
            IdleTimeout = Limit(options.IdleTimeout),
            KeepAliveInterval = Limit(options.KeepAliveInterval),
            HandshakeTimeout = Limit(options.HandshakeTimeout),
            ConnectionReceiveWindow = (ulong)options.ConnectionReceiveWindow,
            StreamReceiveWindow = (ulong)options.StreamReceiveWindow,
            MaxConnectionReceiveWindow = (ulong)options.MaxConnectionReceiveWindow,
            MaxStreamReceiveWindow = (ulong)options.MaxStreamReceiveWindow,
            NewCongestionController = options.CongestionControl == CongestionControl.Bbr
                ? static size => new Bbr(size)
                : static size => new Cubic(size),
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

    private static TimeSpan Limit(TimeSpan timeout) => timeout < LongestTimeout ? timeout : LongestTimeout;
}
