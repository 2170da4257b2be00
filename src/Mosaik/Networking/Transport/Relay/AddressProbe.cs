using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Quic;
using Mosaik.Relay.Driver;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// Queries relays for this node's observed address, which a NAT may have translated, using STUN (RFC 8489) or QUIC. Queries are sent from
/// the same port as the node's connections.
/// </summary>
internal sealed class AddressProbe(TransportOptions options)
{
    /// <summary>The number of times that a STUN request is sent, to tolerate packet loss.</summary>
    private const int MaxStunAttempts = 3;

    private static readonly TimeSpan StunTimeout = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan QuicTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The minimum time before a failed QUIC query is retried, because a QUIC handshake costs the relay more than a STUN request.
    /// </summary>
    private static readonly TimeSpan QuicRetryDelay = TimeSpan.FromSeconds(20);

    private readonly Lock _lock = new();
    private readonly List<StunTransaction> _pendingTransactions = [];
    private long? _quicFailedAt;

    /// <summary>Handles a non-QUIC datagram. Thread-safe and non-blocking.</summary>
    public void OnReceived(IPEndPoint sender, ReadOnlyMemory<byte> datagram)
    {
        lock (_lock)
        {
            foreach (var transaction in _pendingTransactions)
            {
                if (!StunBinding.TryReadResponse(datagram.Span, transaction.Id, out var observed))
                    continue;
                transaction.ObservedAddress = observed;
                transaction.ResponseSignal.Set();
                return;
            }
        }
    }

    /// <summary>Queries a relay's STUN port from <paramref name="endpoint"/>.</summary>
    /// <returns>The observed address, or null if the relay does not respond.</returns>
    public async Task<IPEndPoint?> QueryStunAsync(QuicEndpoint endpoint, string host, int port, CancellationToken cancellationToken)
    {
        if (await ResolveAsync(host, cancellationToken).ConfigureAwait(false) is not { } address)
            return null;
        var id = new byte[StunBinding.TransactionIdLength];
        options.Random.Fill(id);
        var transaction = new StunTransaction(id, new Signal(options.Scheduler, options.TimeProvider));
        lock (_lock)
            _pendingTransactions.Add(transaction);
        try
        {
            var request = new byte[StunBinding.RequestLength];
            StunBinding.WriteRequest(request, id);
            for (var i = 0; i < MaxStunAttempts && transaction.ObservedAddress is null; i++)
            {
                endpoint.SendForeignDatagram(new IPEndPoint(address, port), request); // a non-QUIC datagram on the QUIC socket
                await transaction.ResponseSignal.WaitAsync(StunTimeout, cancellationToken).ConfigureAwait(false);
            }

            return transaction.ObservedAddress;
        }
        finally
        {
            lock (_lock)
                _pendingTransactions.Remove(transaction);
        }
    }

    /// <summary>Queries a relay using QUIC, as iroh nodes do. The host name must match the certificate. Calls must not overlap.</summary>
    /// <returns>The observed address, or null if there is no authenticated response.</returns>
    public async Task<IPEndPoint?> QueryQuicAsync(QuicEndpoint endpoint, string host, int port, ILogger logger, CancellationToken cancellationToken)
    {
        var clock = options.TimeProvider;
        var hasFailedRecently = _quicFailedAt is { } failedAt && clock.GetElapsedTime(failedAt) < QuicRetryDelay;
        if (hasFailedRecently || await ResolveAsync(host, cancellationToken).ConfigureAwait(false) is not { } address)
            return null;
        using var timeout = new CancellationTokenSource(QuicTimeout, clock);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        (IPEndPoint? Observed, string? Failure) response;
        try
        {
            var server = new IPEndPoint(address, port);
            response = await QuicAddressClient.QueryAsync(endpoint, server, host, clock, trustedRoots: null, linked.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            response = (null, "no answer");
        }

        _quicFailedAt = response.Failure is null ? null : clock.GetTimestamp();
        if (response.Failure is not null)
            RelayLog.AddressQueryFailed(logger, host, port, response.Failure);
        return response.Observed;
    }

    /// <summary>Resolves a host name. Prefers IPv4, because that is where NAT is used.</summary>
    private static async Task<IPAddress?> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        try
        {
            var addresses = await Dns.GetHostAddressesAsync(host, cancellationToken).WaitOrAbandonAsync(cancellationToken).ConfigureAwait(false);
            return addresses.OrderBy(static a => a.AddressFamily != AddressFamily.InterNetwork).FirstOrDefault();
        }
        catch (SocketException)
        {
            return null; // probably transient, because the relay was just reached by name; the next round retries
        }
    }

    private sealed record StunTransaction(byte[] Id, Signal ResponseSignal)
    {
        public IPEndPoint? ObservedAddress
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }
    }
}
