using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver.Sharing;

/// <summary>
/// Multiplexes the links of one protocol over one connection per peer, regardless of which side opened it. A peer that does not support
/// sharing gets one connection per link (docs/protocol/links.md#shared-connections). Thread-safe.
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
    private readonly Dictionary<PeerId, List<SharedConnection>> _open = [];
    private readonly Dictionary<PeerId, PendingDial> _dials = [];

    /// <summary>A simulation hook that receives the stream or dedicated connection on which a link is about to open.</summary>
    public Action<ITransportConnection>? Opening { get; set; }

    /// <summary>Opens a link. The caller must send first.</summary>
    /// <param name="address">The peer.</param>
    /// <param name="mayShare">False if the peer is known not to support sharing.</param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    public async ValueTask<Link> OpenLinkAsync(EndpointAddress address, bool mayShare, CancellationToken cancellationToken)
    {
        var connection = mayShare
            ? await ConnectAsync(address, cancellationToken).ConfigureAwait(false)
            : await node.ConnectAsync(linkProtocol, address, cancellationToken).ConfigureAwait(false);
        Opening?.Invoke(connection);
        return await Link.OpenAsync(node.Links, linkProtocol, connection, node.Termination, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        // Register the connection only when its first link arrives. Until then, the peer may still close it and use a connection that this
        // node opened instead.
        var shared = new SharedConnection(node.Links, linkProtocol, inbound.Connection, idleTimeout);
        await RunAsync(shared, () =>
        {
            PendingDial? dial;
            lock (_lock)
            {
                Add(shared);
                _dials.Remove(inbound.RemoteId, out dial);
            }

            dial?.Completed.TrySetResult(new Outcome(CanShare: true, null));
        }).ConfigureAwait(false);
    }

    private async ValueTask<ITransportConnection> ConnectAsync(EndpointAddress address, CancellationToken cancellationToken)
    {
        var peer = address.Id;
        for (var mayWait = true; ;)
        {
            SharedConnection? shared;
            PendingDial? joined = null, started = null;
            lock (_lock)
            {
                shared = SelectConnection(peer);
                if (shared is null && mayWait && (!_dials.TryGetValue(peer, out joined) || node.Now - joined.StartedAt >= MaxJoinableDialAge))
                    (joined, started) = (null, _dials[peer] = new PendingDial(node.Now, new Completion<Outcome>(node.Links.Scheduler)));
            }

            if (shared is not null)
                return await shared.OpenAsync(cancellationToken).ConfigureAwait(false);
            if (joined is null)
            {
                if (await DialAsync(address, started, cancellationToken).ConfigureAwait(false) is { } dedicated)
                    return dedicated;
                continue;
            }

            var outcome = await joined.Completed.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (outcome.Failure is { } failure)
                throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, peer, failure.Message, null, failure);
            mayWait = outcome.CanShare;
        }
    }

    /// <returns>A dedicated connection if the peer does not support sharing, or null if a shared connection now exists.</returns>
    private async ValueTask<ITransportConnection?> DialAsync(EndpointAddress address, PendingDial? dial, CancellationToken cancellationToken)
    {
        var outcome = new Outcome(CanShare: true, null); // if this caller cancels, a waiter takes over
        try
        {
            var connection = await node.ConnectAsync(linkProtocol, address, preferred: connectionProtocol, cancellationToken).ConfigureAwait(false);
            if (connection.Alpn != connectionProtocol.Alpn)
            {
                outcome = new Outcome(CanShare: false, null);
                return connection;
            }

            RegisterOutbound(connection);
            return null;
        }
        catch (MosaikException e)
        {
            outcome = new Outcome(CanShare: false, e);
            throw;
        }
        finally
        {
            lock (_lock)
            {
                if (dial is not null && _dials.GetValueOrDefault(address.Id) == dial)
                    _dials.Remove(address.Id);
            }

            dial?.Completed.TrySetResult(outcome);
        }
    }

    private void RegisterOutbound(ITransportConnection connection)
    {
        if (connection.CloseInfo is { } ended)
            throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, connection.RemoteId, $"The connection to {connection.RemoteId:N} was {ended}.");
        SharedConnection? shared = null;
        lock (_lock)
        {
            if (SelectConnection(connection.RemoteId) is null)
                Add(shared = new SharedConnection(node.Links, linkProtocol, connection, idleTimeout));
        }

        if (shared is null)
            connection.Abort(CloseCode.None, ""); // another connection was registered first
        else
            node.StartBackgroundTask(() => RunAsync(shared, null));
    }

    private async Task RunAsync(SharedConnection shared, Action? onFirstLink)
    {
        try
        {
            await shared.RunAsync(handler, onFirstLink).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                var peer = shared.Connection.RemoteId;
                if (_open.TryGetValue(peer, out var connections) && connections.Remove(shared) && connections.Count == 0)
                    _open.Remove(peer);
            }
        }
    }

    private void Add(SharedConnection shared)
    {
        if (!_open.TryGetValue(shared.Connection.RemoteId, out var connections))
            _open[shared.Connection.RemoteId] = connections = [];
        connections.Add(shared);
    }

    /// <summary>
    /// Selects the connection for a new link. If both nodes connected simultaneously, both prefer the connection opened by the node with
    /// the lower id, so the other connection becomes idle. A connection is skipped if it has received nothing since a newer connection was
    /// created, because the peer may have restarted.
    /// </summary>
    private SharedConnection? SelectConnection(PeerId peer)
    {
        if (!_open.TryGetValue(peer, out var connections) || connections.FindLast(static c => c.IsOpen) is not { } newest)
            return null;
        var alive = connections.FindAll(c => c.IsOpen && c.LastReceivedAt >= newest.CreatedAt);
        return alive.Find(c => c.Connection.IsDialler == node.Id < peer) ?? alive.FirstOrDefault();
    }

    private sealed record PendingDial(TimeSpan StartedAt, Completion<Outcome> Completed);

    /// <param name="CanShare">False if the peer does not support sharing, so each caller must connect separately.</param>
    /// <param name="Failure">The error, if the peer is unreachable.</param>
    private sealed record Outcome(bool CanShare, MosaikException? Failure);
}
