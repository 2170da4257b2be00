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
/// <param name="sharing">The protocol of the shared connections.</param>
/// <param name="carried">The protocol of the links.</param>
/// <param name="handler">Serves inbound links.</param>
/// <param name="idleAfter">How long a connection without links is kept.</param>
internal sealed class SharedConnections(
    LocalNode node, WireProtocol sharing, WireProtocol carried, IProtocolHandler handler, TimeSpan idleAfter) : IProtocolHandler
{
    /// <summary>Callers do not join an older attempt, because its retransmissions have backed off and its addresses may be incomplete.</summary>
    private static readonly TimeSpan FreshDial = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, List<SharedConnection>> _open = [];
    private readonly Dictionary<PeerId, Dial> _dials = [];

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
            : await node.ConnectAsync(carried, address, cancellationToken).ConfigureAwait(false);
        Opening?.Invoke(connection);
        return await Link.OpenAsync(node.Links, carried, connection, node.Termination, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        // Register the connection only when its first link arrives. Until then, the peer may drop it in favor of one that this node opened.
        var shared = new SharedConnection(node.Links, carried, inbound.Connection, idleAfter);
        await RunAsync(shared, () =>
        {
            Dial? dial;
            lock (_lock)
            {
                Add(shared);
                _dials.Remove(inbound.RemoteId, out dial);
            }

            dial?.Ended.TrySetResult(new Outcome(IsWorthWaiting: true, null));
        }).ConfigureAwait(false);
    }

    private async ValueTask<ITransportConnection> ConnectAsync(EndpointAddress address, CancellationToken cancellationToken)
    {
        var peer = address.Id;
        for (var mayWait = true; ;)
        {
            SharedConnection? shared;
            Dial? joined = null, own = null;
            lock (_lock)
            {
                shared = Choose(peer);
                if (shared is null && mayWait && (!_dials.TryGetValue(peer, out joined) || node.Now - joined.BeganAt >= FreshDial))
                    (joined, own) = (null, _dials[peer] = new Dial(node.Now, new Completion<Outcome>(node.Links.Scheduler)));
            }

            if (shared is not null)
                return await shared.OpenAsync(cancellationToken).ConfigureAwait(false);
            if (joined is null)
            {
                if (await DialAsync(address, own, cancellationToken).ConfigureAwait(false) is { } alone)
                    return alone;
                continue;
            }

            var outcome = await joined.Ended.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (outcome.Failure is { } failure)
                throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, peer, failure.Message, null, failure);
            mayWait = outcome.IsWorthWaiting;
        }
    }

    /// <returns>A dedicated connection if the peer does not support sharing, or null if a shared connection now exists.</returns>
    private async ValueTask<ITransportConnection?> DialAsync(EndpointAddress address, Dial? dial, CancellationToken cancellationToken)
    {
        var outcome = new Outcome(IsWorthWaiting: true, null); // if this caller cancels, a waiter takes over
        try
        {
            var connection = await node.ConnectAsync(carried, address, rather: sharing, cancellationToken).ConfigureAwait(false);
            if (connection.Alpn != sharing.Alpn)
            {
                outcome = new Outcome(IsWorthWaiting: false, null);
                return connection;
            }

            Keep(connection);
            return null;
        }
        catch (MosaikException e)
        {
            outcome = new Outcome(IsWorthWaiting: false, e);
            throw;
        }
        finally
        {
            lock (_lock)
            {
                if (dial is not null && _dials.GetValueOrDefault(address.Id) == dial)
                    _dials.Remove(address.Id);
            }

            dial?.Ended.TrySetResult(outcome);
        }
    }

    private void Keep(ITransportConnection connection)
    {
        if (connection.CloseInfo is { } ended)
            throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, connection.RemoteId, $"The connection to {connection.RemoteId:N} was {ended}.");
        SharedConnection? shared = null;
        lock (_lock)
        {
            if (Choose(connection.RemoteId) is null)
                Add(shared = new SharedConnection(node.Links, carried, connection, idleAfter));
        }

        if (shared is null)
            connection.Abort(CloseCode.None, ""); // another connection was registered first
        else
            node.Own(() => RunAsync(shared, null));
    }

    private async Task RunAsync(SharedConnection shared, Action? used)
    {
        try
        {
            await shared.RunAsync(handler, used).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                var peer = shared.Connection.RemoteId;
                if (_open.TryGetValue(peer, out var all) && all.Remove(shared) && all.Count == 0)
                    _open.Remove(peer);
            }
        }
    }

    private void Add(SharedConnection shared)
    {
        if (!_open.TryGetValue(shared.Connection.RemoteId, out var all))
            _open[shared.Connection.RemoteId] = all = [];
        all.Add(shared);
    }

    /// <summary>
    /// Selects the connection for a new link. After a simultaneous open, both sides prefer the connection opened by the lower id, so the
    /// other becomes idle. A connection that has been silent since a newer one was created is skipped, because its process may have exited.
    /// </summary>
    private SharedConnection? Choose(PeerId peer)
    {
        if (!_open.TryGetValue(peer, out var all) || all.FindLast(static c => c.IsOpen) is not { } newest)
            return null;
        var alive = all.FindAll(c => c.IsOpen && c.HeardAt >= newest.MadeAt);
        return alive.Find(c => c.Connection.IsDialler == node.Id < peer) ?? alive.FirstOrDefault();
    }

    private sealed record Dial(TimeSpan BeganAt, Completion<Outcome> Ended);

    /// <param name="IsWorthWaiting">False if the peer does not support sharing, so each caller must connect separately.</param>
    /// <param name="Failure">The error, if the peer is unreachable.</param>
    private sealed record Outcome(bool IsWorthWaiting, MosaikException? Failure);
}
