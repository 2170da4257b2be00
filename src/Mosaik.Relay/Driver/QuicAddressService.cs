using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Relay.Driver;

/// <summary>
/// Reports each client's public address to that client, using QUIC address discovery (docs/protocol/relay.md#public-addresses). Nodes built
/// on the Rust library iroh use this service. The service requires a TLS certificate. If the relay has no certificate, the service still
/// listens and rejects every handshake, because an iroh node that gets no response at all waits 3 s before it selects a relay.
/// </summary>
internal sealed class QuicAddressService : IAsyncDisposable
{
    public const string Alpn = "/iroh-qad/0";

    /// <summary>Longer than iroh's keep-alive interval of 25 s, because an iroh node stays connected to learn of address changes.</summary>
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(35);

    private readonly QuicEndpoint _endpoint;
    private readonly Task _acceptLoop;
    private long _responseCount;

    private QuicAddressService(QuicEndpoint endpoint)
    {
        _endpoint = endpoint;
        _acceptLoop = RelayServerDriver.Scheduler.Start(AcceptAsync);
    }

    public long ResponseCount => Volatile.Read(ref _responseCount);

    /// <summary>
    /// Starts listening, or returns null if the port is disabled or cannot be bound. That is not fatal: the service is optional, and
    /// another program may provide it.
    /// </summary>
    public static QuicAddressService? Open(RelayServerOptions options, RelayCertificate? certificate, ILogger logger)
    {
        if (options.QuicAddressPort is not { } port)
            return null;
        IPEndPoint[] endPoints = [.. options.Listen.Select(e => new IPEndPoint(e.Address, port)).Distinct()];
        var seed = new byte[QuicOptions.KeyLength];
        RelayServerDriver.Random.Fill(seed);
        try
        {
            return new QuicAddressService(QuicEndpoint.Bind(new QuicOptions
            {
                IdentitySeed = seed,
                BindEndPoints = [.. endPoints.Select(e => RelaySockets.SelectBindEndPoint(e, endPoints).Local)],
                AcceptedAlpn = [certificate is null ? "nothing" : Alpn], // "nothing" is a placeholder: with an empty list, clients get no reply
                MaxBidirectionalStreams = 0,
                MaxUnidirectionalStreams = 0,
                MaxConnections = (int)Math.Min(int.MaxValue, 2L * options.MaxConnections), // per node, one for IPv4 and one for IPv6
                IdleTimeout = IdleTimeout,
                KeepAliveInterval = TimeSpan.Zero,
                TimeProvider = options.TimeProvider,
                ConfigureConnectionSettings = settings =>
                    certificate is null ? settings : settings with { CertificateProvider = () => certificate.QuicCertificate },
            }));
        }
        catch (SocketException error)
        {
            RelayServerLog.NoQuicAddressPort(logger, port, error.Message);
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _endpoint.DisposeAsync().ConfigureAwait(false);
        await _acceptLoop.ConfigureAwait(false);
    }

    /// <summary>
    /// Accepts connections in order to count them. Nothing else is needed: the QUIC layer reports the address, and the client closes the
    /// connection. Address discovery clients are anonymous, so they have no peer key.
    /// </summary>
    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                var connection = await _endpoint.AcceptAsync().ConfigureAwait(false);
                if (connection.PeerKey.IsEmpty)
                    Interlocked.Increment(ref _responseCount);
                else
                    connection.Abort(); // the client guessed the placeholder ALPN
            }
        }
        catch (QuicException error) when (error.Kind == QuicErrorKind.EndpointClosed)
        {
            // The relay is shutting down.
        }
    }
}
