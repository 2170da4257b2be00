using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Relay.Driver;

/// <summary>
/// Tells nodes that ask by QUIC, as those of iroh do, from which address they come (docs/protocol/relay.md#public-addresses). That takes a
/// certificate. Without one they are refused at once: they have no home relay before they have an answer, or have waited for one for 3 s.
/// </summary>
internal sealed class QuicAddressService : IAsyncDisposable
{
    /// <summary>The name of the protocol.</summary>
    public const string Alpn = "/iroh-qad/0";

    /// <summary>A node of iroh stays, to hear of a new address, and says something every 25 s.</summary>
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(35);

    private readonly QuicEndpoint _endpoint;
    private readonly Task _accepting;
    private long _answered;

    private QuicAddressService(QuicEndpoint endpoint)
    {
        _endpoint = endpoint;
        _accepting = RelayServerDriver.Scheduler.Start(AcceptAsync);
    }

    /// <summary>How many nodes were told.</summary>
    public long Answered => Volatile.Read(ref _answered);

    /// <summary>Begins to listen, if it can: this is an aid, and the port may belong to somebody who has the answer.</summary>
    public static QuicAddressService? Open(RelayServerOptions options, RelayCertificate? certificate, ILogger logger)
    {
        if (options.QuicAddressPort is not { } port)
            return null;
        IPEndPoint[] all = [.. options.Listen.Select(e => new IPEndPoint(e.Address, port)).Distinct()];
        var seed = new byte[QuicOptions.KeyLength];
        RelayServerDriver.Random.Fill(seed);
        try
        {
            return new QuicAddressService(QuicEndpoint.Bind(new QuicOptions
            {
                IdentitySeed = seed,
                BindEndPoints = [.. all.Select(e => Sockets.Choose(e, all).Local)],
                AcceptedAlpn = [certificate is null ? "nothing" : Alpn], // without one it would not answer at all
                MaxBidirectionalStreams = 0,
                MaxUnidirectionalStreams = 0,
                MaxConnections = (int)Math.Min(int.MaxValue, 2L * options.MaxConnections), // of IPv4 and of IPv6
                IdleTimeout = IdleTimeout,
                KeepAliveInterval = TimeSpan.Zero,
                TimeProvider = options.TimeProvider,
                AdjustConnections = settings => certificate is null ? settings : settings with { Certificate = () => certificate.Key },
            }));
        }
        catch (SocketException error)
        {
            RelayServerLog.NoQuicAddressPort(logger, port, error.Message);
            return null;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _endpoint.DisposeAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
    }

    /// <summary>A connection tells by itself, and ends when its node does.</summary>
    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                var connection = await _endpoint.AcceptAsync().ConfigureAwait(false);
                if (connection.PeerKey.IsEmpty)
                    Interlocked.Increment(ref _answered);
                else
                    connection.Abort(); // it has guessed the name of no protocol
            }
        }
        catch (QuicException error) when (error.Kind == QuicErrorKind.EndpointClosed)
        {
            // The relay ends.
        }
    }
}
