using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// A transport decorator that returns only connections whose peer has proved that it has the network key, a secret that all nodes share
/// (docs/protocol/links.md#the-network-key). It sits below all protocols, so no protocol can skip the check.
/// <para>The client sends an <i>offer</i>: a fixed marker, followed by two proofs, so that the key can be rotated. The server
/// responds with its own proof. Each proof covers a channel binding (TLS keying material and both node ids), so it cannot be replayed on
/// another connection.</para>
/// </summary>
/// <remarks>The node owns <paramref name="inner"/>. Rejected peers are recorded in <paramref name="faults"/>.</remarks>
internal sealed partial class KeyedTransport(ITransport inner, NetworkKey key, LinkContext context, TaskSet tasks, ContactFaults faults) : ITransport
{
    /// <summary>
    /// The limit on unauthenticated inbound connections. On overflow the oldest is closed, because legitimate peers authenticate within a
    /// round trip.
    /// </summary>
    internal const int MaxUnauthenticatedConnections = 1024;

    private const string NoKeyReason = "has no network key", DifferentKeyReason = "has a different network key";

    private static readonly TimeSpan AuthenticationTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly LinkedList<ITransportConnection> _unauthenticatedConnections = [];
    private readonly Mailbox<ITransportConnection> _authenticatedConnections = new(MaxUnauthenticatedConnections, context.Scheduler);
    private readonly LogLimiter _logLimiter = new(context.TimeProvider, TimeSpan.FromMinutes(1));
    private int _isAccepting;

    public event EventHandler? LocalAddressesChanged
    {
        add => inner.LocalAddressesChanged += value;
        remove => inner.LocalAddressesChanged -= value;
    }

    public PeerId LocalId => inner.LocalId;

    public IReadOnlyList<IPEndPoint> LocalEndPoints => inner.LocalEndPoints;

    public IReadOnlyList<IPEndPoint> LocalAddresses => inner.LocalAddresses;

    public TransportAddress.Relay? HomeRelay => inner.HomeRelay;

    public void SetAcceptedAlpn(IReadOnlyList<string> protocols) => inner.SetAcceptedAlpn(protocols);

    public ValueTask<PeerId> IdentifyAsync(IPEndPoint at, string alpn, CancellationToken cancellationToken = default) =>
        inner.IdentifyAsync(at, alpn, cancellationToken);

    public ValueTask<ITransportConnection> ConnectAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, string alpn, CancellationToken cancellationToken = default) =>
        AuthenticateAsClientAsync(inner.ConnectAsync(peer, addresses, alpn, cancellationToken), cancellationToken);

    public ValueTask<ITransportConnection> ConnectAnyAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
        AuthenticateAsClientAsync(inner.ConnectAnyAsync(peer, addresses, protocols, cancellationToken), cancellationToken);

    public ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default)
    {
        if (Interlocked.Exchange(ref _isAccepting, 1) == 0)
            tasks.Start(AcceptAllAsync);
        return _authenticatedConnections.ReadAsync(cancellationToken);
    }

    public void Abort() => inner.Abort();

    public ValueTask DisposeAsync() => inner.DisposeAsync();

    /// <returns>False if the stream ends before the buffer is full.</returns>
    private static async ValueTask<bool> TryReadExactlyAsync(ITransportStream stream, Memory<byte> buffer, CancellationToken token)
    {
        while (!buffer.IsEmpty)
        {
            var bytesRead = await stream.ReadAsync(buffer, token).ConfigureAwait(false);
            if (bytesRead <= 0)
                return false;
            buffer = buffer[bytesRead..];
        }

        return true;
    }

    /// <summary>Fills the buffer, and verifies that the stream ends immediately afterwards.</summary>
    private static async ValueTask<bool> TryReadExactlyToEndAsync(ITransportStream stream, Memory<byte> buffer, CancellationToken token) =>
        await TryReadExactlyAsync(stream, buffer, token).ConfigureAwait(false) && await stream.ReadAsync(new byte[1], token).ConfigureAwait(false) == 0;

    private async ValueTask<ITransportConnection> AuthenticateAsClientAsync(ValueTask<ITransportConnection> connectTask, CancellationToken token)
    {
        var connection = await connectTask.ConfigureAwait(false);
        try
        {
            var binding = GetChannelBinding(connection);
            var response = new byte[NetworkKey.ProofLength];
            var stream = await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional, token).ConfigureAwait(false);
            await stream.WriteAsync(key.CreateOffer(binding), completeWrites: true, token).ConfigureAwait(false);
            if (await TryReadExactlyToEndAsync(stream, response, token).ConfigureAwait(false) && key.VerifyResponse(binding, response))
                return OnAuthenticated(connection);
        }
        catch (TransportException e) when (e.CloseInfo?.RemoteCode is { } code && (code == CloseCode.WrongKey || code == CloseCode.ProtocolViolation))
        {
            // A server without a key reads the offer as an invalid message, and closes with ProtocolViolation.
            throw RefuseWithException(connection, code == CloseCode.WrongKey ? DifferentKeyReason : NoKeyReason);
        }
        catch
        {
            connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
            throw;
        }

        throw RefuseWithException(connection, DifferentKeyReason);
    }

    private async Task AcceptAllAsync()
    {
        try
        {
            while (true)
            {
                var connection = await inner.AcceptAsync(context.Termination).ConfigureAwait(false);
                var listNode = TrackUnauthenticated(connection);
                tasks.Start(() => AuthenticateAsServerAsync(listNode));
            }
        }
        catch (Exception e)
        {
            _authenticatedConnections.Complete(e); // propagate the error to callers of AcceptAsync
        }
    }

    private LinkedListNode<ITransportConnection> TrackUnauthenticated(ITransportConnection connection)
    {
        LinkedListNode<ITransportConnection> listNode;
        ITransportConnection oldest;
        lock (_lock)
        {
            listNode = _unauthenticatedConnections.AddLast(connection);
            if (_unauthenticatedConnections.Count <= MaxUnauthenticatedConnections)
                return listNode;
            oldest = _unauthenticatedConnections.First!.Value; // the list is over its limit, so it is not empty
            _unauthenticatedConnections.RemoveFirst();
        }

        oldest.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
        context.OnRefused("too many connections", oldest.RemoteId, oldest.Alpn);
        return listNode;
    }

    private async Task AuthenticateAsServerAsync(LinkedListNode<ITransportConnection> listNode)
    {
        var connection = listNode.Value;
        using var deadline = new Deadline(context.TimeProvider, AuthenticationTimeout,
            "Verifying the network key", connection.RemoteId, null, context.Termination);
        try
        {
            if (await VerifyClientAsync(connection, deadline.Token).ConfigureAwait(false) is { } problem)
                Refuse(connection, problem);
            else if (!await _authenticatedConnections.PostAsync(OnAuthenticated(connection), deadline.Token).ConfigureAwait(false))
                connection.Abort(CloseCode.None, "");
        }
        catch (Exception e) when (e is TransportException or OperationCanceledException)
        {
            // The peer only queried this node's identity or did not respond, or the node is stopping.
            if (deadline.IsExpired)
                context.OnRefused("no proof of the key in time", connection.RemoteId, connection.Alpn);
            connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
        }
        finally
        {
            lock (_lock)
            {
                if (listNode.List is not null)
                    _unauthenticatedConnections.Remove(listNode);
            }
        }
    }

    /// <returns>The reason for rejecting the client, or null if its proof was valid and the response was sent.</returns>
    private async ValueTask<string?> VerifyClientAsync(ITransportConnection connection, CancellationToken token)
    {
        var offer = new byte[NetworkKey.OfferLength];
        var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional, token).ConfigureAwait(false);
        var isMarkerComplete = await TryReadExactlyAsync(stream, offer.AsMemory(..NetworkKey.MarkerLength), token).ConfigureAwait(false);
        if (!isMarkerComplete || !NetworkKey.StartsWithMarker(offer))
            return NoKeyReason;
        var isOfferComplete = await TryReadExactlyToEndAsync(stream, offer.AsMemory(NetworkKey.MarkerLength), token).ConfigureAwait(false);
        if (!isOfferComplete || key.CreateResponse(GetChannelBinding(connection), offer) is not { } response)
            return DifferentKeyReason;

        await stream.WriteAsync(response, completeWrites: true, token).ConfigureAwait(false);
        try
        {
            // The protocol handler may close immediately, which would discard an unacknowledged response.
            await stream.WaitAllAcknowledgedAsync(token).ConfigureAwait(false);
        }
        catch (TransportException) when (connection.CloseInfo is { IsRemote: true })
        {
            // The peer is authenticated, so the data that it sent before closing must still be served.
        }

        return null;
    }

    private byte[] GetChannelBinding(ITransportConnection connection)
    {
        Span<byte> keyingMaterial = stackalloc byte[NetworkKey.KeyingMaterialLength];
        connection.ExportKeyingMaterial(NetworkKey.ExporterLabel, [], keyingMaterial);
        return connection.IsDialler
            ? NetworkKey.CreateBinding(keyingMaterial, LocalId, connection.RemoteId)
            : NetworkKey.CreateBinding(keyingMaterial, connection.RemoteId, LocalId);
    }

    /// <summary>
    /// Clears the network key errors recorded for the peer. Errors are also matched by address, because a node that was restarted with the
    /// correct key may have a new identity.
    /// </summary>
    private ITransportConnection OnAuthenticated(ITransportConnection connection)
    {
        faults.RemoveResolved(fault => fault.IsKeyFault && (fault.Peer == connection.RemoteId || fault.Target == connection.RemoteAddress.ToString()));
        return connection;
    }

    private TransportException RefuseWithException(ITransportConnection connection, string problem)
    {
        Refuse(connection, problem);
        return new TransportException(
            TransportErrorKind.ConnectFailed, $"The peer {problem}. Set the same network key on all nodes.", connection.CloseInfo);
    }

    private void Refuse(ITransportConnection connection, string problem)
    {
        connection.Abort(CloseCode.WrongKey, "the network has a key, and all its nodes need the same one");
        context.Metrics.OnRefused("wrong key");
        var outboundKind = problem == NoKeyReason ? ContactFaultKind.PeerHasNoKey : ContactFaultKind.DifferentKey;
        var kind = connection.IsDialler ? outboundKind : ContactFaultKind.CallerRefused;
        faults.Report(new ContactFault(kind, connection.RemoteAddress.ToString()) { Peer = connection.RemoteId });
        if (_logLimiter.ShouldLog(problem, out var suppressed))
            LogRefused(context.Logger, connection.RemoteId, connection.RemoteAddress, problem, suppressed);
    }

    [LoggerMessage(1060, LogLevel.Warning,
        "Rejected {Peer:N} at {Address}, which {Problem}. All nodes of a network need the same key, or RustCompatible if some are Rust nodes ({Suppressed} "
        + "similar messages suppressed)")]
    private static partial void LogRefused(ILogger logger, PeerId peer, TransportAddress address, string problem, int suppressed);
}
