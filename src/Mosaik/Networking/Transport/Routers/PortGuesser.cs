using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// Negotiates port guessing, a technique for traversing a symmetric NAT, with peers whose connections remain relayed
/// (docs/protocol/routers.md#port-guessing). Once a direct path is found, all connections to that peer use it.
/// </summary>
/// <remarks>
/// The two nodes connect through the relay and exchange offers, which state each node's public address and NAT behavior. The offers decide
/// which side opens many ports on its NAT. The other side sends datagrams to guessed ports until one arrives. Both sides then call
/// <c>onPathFound</c>, which must not block or throw. Thread-safe.
/// </remarks>
internal sealed class PortGuesser(
    QuicEndpoint endpoint, IPAddress localAddress, TransportOptions options, TaskSet tasks,
    Action<PeerId> onPathFound, ILogger logger, CancellationToken stop)
{
    /// <summary>The protocol name. Rust nodes do not support it.</summary>
    public const string Alpn = "/mosaik/ports/1";

    private const ulong DoneCloseCode = 0, BusyCloseCode = 1;

    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(6);

    private readonly Lock _lock = new();
    private readonly PortGuessSchedule _schedule = new(options.SecretKey.PeerId);
    private readonly List<PortGuessAttempt> _attempts = [];
    private readonly long _startTimestamp = options.TimeProvider.GetTimestamp();
    private NatObservation? _observation;
    private IPAddress? _lastKnownPublicIp;

    private TimeSpan Now => options.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>Returns the direct path last found to a peer, or null.</summary>
    public IPEndPoint? GetPath(PeerId peer)
    {
        lock (_lock)
            return _schedule.GetPath(peer);
    }

    /// <summary>
    /// Sets this node's observed address and NAT behavior. Null means that they are unknown or that guessing is unnecessary. A new IP
    /// address discards the paths found so far, and closes the extra sockets that were kept for them.
    /// </summary>
    public void SetObservation(NatObservation? observation)
    {
        bool addressChanged;
        lock (_lock)
        {
            addressChanged = observation is not null && !observation.Address.Address.Equals(_lastKnownPublicIp);
            _observation = observation;
            _lastKnownPublicIp = observation?.Address.Address ?? _lastKnownPublicIp;
            if (addressChanged)
                _schedule.Clear();
        }

        if (addressChanged)
            endpoint.CloseSideSockets();
    }

    /// <summary>Handles a non-QUIC datagram on the node's main port. Does not block.</summary>
    public void OnReceived(IPEndPoint sender, ReadOnlySpan<byte> datagram)
    {
        PortGuessAttempt[] attempts;
        lock (_lock)
            attempts = [.. _attempts];
        foreach (var attempt in attempts)
            attempt.OnReceived(sender, datagram);
    }

    /// <summary>Starts an attempt, if one is due, for an outbound connection that has found no direct path. Does not block.</summary>
    public void OnStillRelayed(RelayEndPoint relayEndPoint)
    {
        lock (_lock)
        {
            if (_observation is not { } observation || _schedule.TryStartOutbound(Now, relayEndPoint.Peer) is not { } failedAttempts)
                return;
            var localOffer = new PortGuessOffer(observation, Round: failedAttempts);
            tasks.Start(() => RunAsync(relayEndPoint.Peer, localOffer, ConnectAsync, isOutbound: true));
        }

        ValueTask<QuicConnection> ConnectAsync(CancellationToken token) =>
            endpoint.ConnectAsync(relayEndPoint, relayEndPoint.Peer.ToByteArray(), [Alpn], token);
    }

    /// <summary>
    /// Takes ownership of an inbound <see cref="Alpn"/> connection, and closes it unless the peer is admitted. Does not block.
    /// </summary>
    public void Serve(QuicConnection connection, Func<PeerId, bool> isAdmitted)
    {
        var peer = PeerId.FromRawUnchecked(connection.PeerKey.Span); // authenticated by the handshake
        var isPeerAdmitted = isAdmitted(peer);
        NatObservation? observation;
        lock (_lock)
        {
            observation = isPeerAdmitted ? _observation : null;
            if (observation is not null && _schedule.TryAccept(Now, peer))
            {
                tasks.Start(() => RunAsync(peer, new PortGuessOffer(observation, Round: 0), connect: _ => new(connection), isOutbound: false));
                return;
            }
        }

        connection.Abort(observation is null ? DoneCloseCode : BusyCloseCode);
    }

    private static async Task<PortGuessOffer?> ReadOfferAsync(QuicStream stream, CancellationToken token)
    {
        var bytes = new byte[PortGuessOffer.EncodedLength];
        var length = 0;
        while (length < bytes.Length && await stream.ReadAsync(bytes.AsMemory(length), token).ConfigureAwait(false) is > 0 and var bytesRead)
            length += bytesRead;
        return PortGuessOffer.Decode(bytes.AsSpan(0, length));
    }

    private async Task RunAsync(PeerId peer, PortGuessOffer localOffer, Func<CancellationToken, ValueTask<QuicConnection>> connect, bool isOutbound)
    {
        using var timeout = new CancellationTokenSource(AttemptTimeout, options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stop);
        var attempt = new PortGuessAttempt(endpoint, localAddress, options);
        var isFound = false;
        QuicConnection? connection = null;
        lock (_lock)
            _attempts.Add(attempt);
        try
        {
            connection = await connect(linked.Token).ConfigureAwait(false);
            await NegotiateAndRunAsync(connection, localOffer, attempt, OnFound, linked.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException or ObjectDisposedException)
        {
            // The peer does not support the protocol, closed the connection or timed out. The finally block determines the outcome.
        }
        finally
        {
            var outcome = isFound ? PortGuessOutcome.Found : ClassifyFailure(attempt, connection);
            connection?.Abort(DoneCloseCode);
            lock (_lock)
            {
                _attempts.Remove(attempt);
                _schedule.CompleteAttempt(Now, peer, isOutbound, outcome, attempt.SentCount);
            }

            RouterLog.PortGuessingCompleted(logger, peer, outcome, attempt.SentCount);
        }

        void OnFound(IPEndPoint path)
        {
            isFound = true;
            lock (_lock)
                _schedule.OnPathFound(peer, path);
            onPathFound(peer);
        }
    }

    private static PortGuessOutcome ClassifyFailure(PortGuessAttempt attempt, QuicConnection? connection)
    {
        if (attempt.SentCount > 0)
            return PortGuessOutcome.Missed;
        var isPeerBusy = connection?.CloseInfo is { Kind: QuicCloseKind.Application, IsRemote: true, Code: BusyCloseCode };
        return isPeerBusy ? PortGuessOutcome.Busy : PortGuessOutcome.Declined;
    }

    private static async Task NegotiateAndRunAsync(
        QuicConnection connection, PortGuessOffer localOffer, PortGuessAttempt attempt, Action<IPEndPoint> onFound, CancellationToken token)
    {
        var stream = await (connection.IsClient
            ? connection.OpenStreamAsync(QuicStreamDirection.Bidirectional, token)
            : connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional, token)).ConfigureAwait(false);
        await stream.WriteAsync(localOffer.Encode(), token).ConfigureAwait(false);
        if (await ReadOfferAsync(stream, token).ConfigureAwait(false) is not { } peerOffer)
            return;
        // An external peer must not be able to direct probes at this node's private network.
        if (EndpointAddress.IsPrivate(peerOffer.Observation.Address.Address) && !EndpointAddress.IsPrivate(localOffer.Observation.Address.Address))
            return;
        var (clientOffer, serverOffer) = connection.IsClient ? (localOffer, peerOffer) : (peerOffer, localOffer);
        if (PortGuessOffer.ShouldClientOpenPorts(clientOffer, serverOffer) is not { } clientOpensPorts)
            return; // guessing cannot help with these two NATs

        await (clientOpensPorts == connection.IsClient
            ? attempt.OpenPortsAndWaitAsync(connection, stream, peerOffer.Observation.Address, onFound, token)
            : attempt.SendGuessesAsync(connection, stream, peerOffer, onFound, token)).ConfigureAwait(false);
    }
}
