using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver.Sharing;

/// <summary>
/// Multiplexes the links (message channels) of one protocol over one connection per peer, regardless of which side opened it. A peer that
/// does not support sharing gets one connection per link (docs/protocol/links.md#shared-connections). Thread-safe. If several callers need
/// a connection to the same peer, the first caller dials (connects), and the others join that pending dial: they wait for its result.
/// </summary>
/// <param name="node">This node.</param>
/// <param name="connectionProtocol">The protocol of the shared connections.</param>
/// <param name="linkProtocol">The protocol of the links.</param>
/// <param name="handler">Serves inbound links.</param>
/// <param name="idleTimeout">How long a connection without links is kept.</param>
internal sealed class SharedConnections(
    LocalNode node, WireProtocol connectionProtocol, WireProtocol linkProtocol, IProtocolHandler handler, TimeSpan idleTimeout) : IProtocolHandler
{
    /// <summary>
    /// A caller shares a pending connection attempt only if the attempt is younger than this. An older attempt retransmits less often, and
    /// may lack addresses that were learned since.
    /// </summary>
    private static readonly TimeSpan MaxJoinableDialAge = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, List<SharedConnection>> _connectionsByPeer = [];
    private readonly Dictionary<PeerId, PendingDial> _pendingDials = [];

    /// <summary>A simulation hook that receives the stream or dedicated connection on which a link is about to open.</summary>
    public Action<ITransportConnection>? LinkOpening { get; set; }

    /// <summary>Opens a link, on which the caller must send first. Disallow sharing if the peer is known not to support it.</summary>
    public async ValueTask<Link> OpenLinkAsync(EndpointAddress address, bool allowSharing, CancellationToken cancellationToken)
    {
        var connection = allowSharing
            ? await ConnectAsync(address, cancellationToken).ConfigureAwait(false)
            : await node.ConnectAsync(linkProtocol, address, cancellationToken).ConfigureAwait(false);
        LinkOpening?.Invoke(connection);
        return await Link.OpenAsync(node.Links, linkProtocol, connection, node.Termination, cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        // Register the connection only when its first link arrives. Until then, the peer may still close it and use a connection that this
        // node opened instead.
        var sharedConnection = new SharedConnection(node.Links, linkProtocol, inbound.Connection, idleTimeout);
        await RunAsync(sharedConnection, () =>
        {
            PendingDial? dial;
            lock (_lock)
            {
                Add(sharedConnection);
                _pendingDials.Remove(inbound.RemoteId, out dial);
            }

            // Callers that wait for an outbound dial can use this inbound connection instead.
            dial?.Completed.TrySetResult(new SharedDialResult(CanShare: true, Failure: null));
        }).ConfigureAwait(false);
    }

    /// <summary>Returns a stream of the shared connection (wrapped as a connection), or else a dedicated connection.</summary>
    private async ValueTask<ITransportConnection> ConnectAsync(EndpointAddress address, CancellationToken cancellationToken)
    {
        var peer = address.Id;
        var canJoinPendingDial = true; // false once the peer has turned out not to support sharing
        while (true)
        {
            SharedConnection? sharedConnection;
            PendingDial? existingDial = null, newDial = null;
            lock (_lock)
            {
                sharedConnection = SelectConnection(peer);
                if (sharedConnection is null && canJoinPendingDial)
                {
                    if (_pendingDials.TryGetValue(peer, out var dial) && node.Now - dial.StartedAt < MaxJoinableDialAge)
                        existingDial = dial;
                    else
                        _pendingDials[peer] = newDial = new PendingDial(node.Now, new Completion<SharedDialResult>(node.Links.Scheduler));
                }
            }

            if (sharedConnection is not null)
                return await sharedConnection.OpenAsync(cancellationToken).ConfigureAwait(false);
            if (existingDial is null)
            {
                if (await DialAsync(address, newDial, cancellationToken).ConfigureAwait(false) is { } dedicatedConnection)
                    return dedicatedConnection;
                continue; // a shared connection exists now
            }

            var outcome = await existingDial.Completed.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (outcome.Failure is { } failure)
                throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, peer, failure.Message, null, failure);
            canJoinPendingDial = outcome.CanShare;
        }
    }

    /// <returns>A dedicated connection if the peer does not support sharing, or null if a shared connection now exists.</returns>
    private async ValueTask<ITransportConnection?> DialAsync(EndpointAddress address, PendingDial? dial, CancellationToken cancellationToken)
    {
        var outcome = new SharedDialResult(CanShare: true, Failure: null); // if this caller cancels, a waiter takes over
        try
        {
            var connection = await node.ConnectAsync(linkProtocol, address, preferredProtocol: connectionProtocol, cancellationToken).ConfigureAwait(false);
            if (connection.Alpn != connectionProtocol.Alpn)
            {
                outcome = new SharedDialResult(CanShare: false, Failure: null);
                return connection;
            }

            RegisterOutbound(connection);
            return null;
        }
        catch (MosaikException e)
        {
            outcome = new SharedDialResult(CanShare: false, e);
            throw;
        }
        finally
        {
            lock (_lock)
            {
                if (dial is not null && _pendingDials.GetValueOrDefault(address.Id) == dial)
                    _pendingDials.Remove(address.Id);
            }

            dial?.Completed.TrySetResult(outcome);
        }
    }

    private void RegisterOutbound(ITransportConnection connection)
    {
        if (connection.CloseInfo is { } closeInfo)
            throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, connection.RemoteId, $"The connection to {connection.RemoteId:N} was {closeInfo}.");
        SharedConnection? sharedConnection = null;
        lock (_lock)
        {
            if (SelectConnection(connection.RemoteId) is null)
                Add(sharedConnection = new SharedConnection(node.Links, linkProtocol, connection, idleTimeout));
        }

        if (sharedConnection is null)
            connection.Abort(CloseCode.None, ""); // another connection was registered first
        else
            node.StartBackgroundTask(() => RunAsync(sharedConnection, onFirstLink: null));
    }

    private async Task RunAsync(SharedConnection sharedConnection, Action? onFirstLink)
    {
        try
        {
            await sharedConnection.RunAsync(handler, onFirstLink).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                var peer = sharedConnection.Connection.RemoteId;
                if (_connectionsByPeer.TryGetValue(peer, out var connections) && connections.Remove(sharedConnection) && connections.Count == 0)
                    _connectionsByPeer.Remove(peer);
            }
        }
    }

    private void Add(SharedConnection sharedConnection)
    {
        if (!_connectionsByPeer.TryGetValue(sharedConnection.Connection.RemoteId, out var connections))
            _connectionsByPeer[sharedConnection.Connection.RemoteId] = connections = [];
        connections.Add(sharedConnection);
    }

    /// <summary>
    /// Selects the connection for a new link. If both nodes connected simultaneously, both prefer the connection opened by the node with
    /// the lower id, so the other connection becomes idle. A connection is skipped if it has received nothing since a newer connection was
    /// created, because the peer may have restarted.
    /// </summary>
    private SharedConnection? SelectConnection(PeerId peer)
    {
        if (!_connectionsByPeer.TryGetValue(peer, out var connections) || connections.FindLast(static c => c.IsOpen) is not { } newest)
            return null;
        var liveConnections = connections.FindAll(c => c.IsOpen && c.LastReceivedAt >= newest.CreatedAt);
        var prefersOutbound = node.Id < peer;
        return liveConnections.Find(c => c.Connection.IsDialler == prefersOutbound) ?? liveConnections.FirstOrDefault();
    }

    private sealed record PendingDial(TimeSpan StartedAt, Completion<SharedDialResult> Completed);

    /// <param name="CanShare">False if the peer does not support sharing, so each caller must connect separately.</param>
    /// <param name="Failure">The error, if the peer is unreachable.</param>
    private sealed record SharedDialResult(bool CanShare, MosaikException? Failure);
}
