using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Quic.Peer;

/// <summary>A QUIC endpoint configured from the command line, with tracing and optional network impairment.</summary>
internal sealed class PeerEndpoint : IAsyncDisposable
{
    private readonly PeerOptions _options;
    private readonly ConcurrentDictionary<long, PeerTrace> _traces = new();
    private long _lastNumber;
    private ImpairedSocket? _socket;

    public PeerEndpoint(PeerOptions options, Action<QuicCloseInfo> onClosed)
    {
        _options = options;
        var quic = new QuicOptions
        {
            IdentitySeed = options.Seed,
            AcceptedAlpn = options.IsServer ? options.Alpn : [],
            BindEndPoints = [options.IsServer ? options.Address : new IPEndPoint(AnyAddressFor(options.Address), 0)],
            IdleTimeout = options.Idle,

            // A case that raises the idle timeout for a busy machine needs that time for a lossy handshake too.
            HandshakeTimeout = options.Idle > TimeSpan.FromSeconds(30) ? options.Idle : TimeSpan.FromSeconds(10),
            KeepAliveInterval = options.Work == Work.Ping ? TimeSpan.FromMilliseconds(20)
                : options.Idle < TimeSpan.FromSeconds(30) ? TimeSpan.Zero
                : TimeSpan.FromSeconds(5),
            MaxBidirectionalStreams = options.MaxStreams,
            MaxUnidirectionalStreams = options.MaxStreams,
            DatagramQueueLength = options.Work == Work.Datagram ? 1024 : 0,
            AllowKeyLogFromEnvironment = true,
            SocketFactory = OpenSocket,
            InitialVersion = options.Version,
            ConfigureConnectionSettings = settings => Adjust(settings, onClosed),
        };
        if (options.MaxData is { } maxData)
            quic = quic with { ConnectionReceiveWindow = maxData };
        if (options.MaxStreamData is { } maxStreamData)
            quic = quic with { StreamReceiveWindow = maxStreamData };
        if (options.MaxDatagramSize is { } size)
            quic = quic with { MaxDatagramSize = size };
        if (options.Suites is { } suites)
            quic = quic with { CipherSuites = suites };
        if (options.Groups is { } groups)
            quic = quic with { Groups = groups };
        Endpoint = QuicEndpoint.Bind(quic);
    }

    public QuicEndpoint Endpoint { get; }

    /// <summary>
    /// Returns the number that identifies a connection in events. It equals the number of its trace, because both are created in the same
    /// order.
    /// </summary>
    public static long NumberOf(QuicConnection connection) => (long)connection.Driver.Core.Id;

    public PeerTrace TraceOf(QuicConnection connection) => _traces[NumberOf(connection)];

    /// <summary>Switches to a new local port without notifying the QUIC layer.</summary>
    public void Rebind(QuicConnection connection)
    {
        _socket!.Rebind(); // opened when the endpoint was bound
        JsonLine.Event("rebind", NumberOf(connection)).Print();
    }

    /// <summary>Stops dropping outgoing datagrams, because a lost CONNECTION_CLOSE cannot be resent after this process exits.</summary>
    public void EndImpairment() => _socket!.EndImpairment();

    public void PrintHandshake(QuicConnection connection)
    {
        var line = JsonLine.Event("handshake", NumberOf(connection))
            .With("role", _options.IsServer ? "server" : "client")
            .With("alpn", connection.Alpn)
            .With("peer_public_key", connection.PeerKey.Span);
        if (_options.Exporter is { } exporter)
        {
            var secret = new byte[exporter.Length];
            connection.ExportKeyingMaterial(
                System.Text.Encoding.UTF8.GetBytes(exporter.Label), exporter.Context, secret);
            line.With("exporter", secret);
        }
        line.Print();
    }

    public async ValueTask DisposeAsync()
    {
        await Endpoint.DisposeAsync();
        _socket?.Report();
    }

    private ImpairedSocket OpenSocket(IPEndPoint local) => _socket = new ImpairedSocket(
        _options, () => UdpSocketDriver.Open(
            local, dualStack: true, NullLogger.Instance, wrap: _options.Portable ? SystemSockets.WrapPortable : null));

    private ConnectionSettings Adjust(ConnectionSettings settings, Action<QuicCloseInfo> onClosed) => settings with
    {
        TraceFactory = _ =>
        {
            var number = Interlocked.Increment(ref _lastNumber);
            return _traces[number] = new PeerTrace(number, _options.Verbose, onClosed);
        },
        TestOptions = settings.TestOptions with
        {
            KeyUpdateAfterPackets = _options.KeyUpdateCount == 0
                ? 0
                : (ulong)Math.Max(1, _options.KeyUpdateAfter / BytesPerPacket),
        },
    };

    /// <summary>The payload of a full packet, used to convert bytes to packets.</summary>
    private const int BytesPerPacket = 1150;

    private static IPAddress AnyAddressFor(IPEndPoint remote) =>
        remote.AddressFamily == System.Net.Sockets.AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any;
}
