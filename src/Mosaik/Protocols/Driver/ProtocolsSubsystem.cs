using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Protocols.Driver;

/// <summary>
/// Runs the application's custom protocols. It owns one acceptor per listener and the outbound links (point-to-point message connections),
/// and closes them when the node leaves.
/// </summary>
internal sealed class ProtocolsSubsystem(LocalNode node, NetworkDiscovery discovery, ILogger logger) : ISubsystem
{
    /// <summary>The limit on listeners, whose names must all fit in one TLS ALPN list.</summary>
    internal const int MaxListeners = 200;

    /// <summary>
    /// The timeout for exchanging message layouts (schemas). The peer responds only after authorizing this node, which may require a ping
    /// of up to 5 s.
    /// </summary>
    private static readonly TimeSpan LayoutExchangeTimeout = TimeSpan.FromSeconds(15);

    private readonly Lock _lock = new();
    private readonly List<CustomProtocolAcceptor> _acceptors = [];
    private readonly LinkedList<SynchronizedLink> _outboundLinks = [];
    private readonly TaskSet _linkMonitorTasks = new(node.Links.Scheduler);
    private bool _isLeaving;

    public string Name => "custom protocols";

    public LocalNode Node => node;

    public NetworkDiscovery Discovery => discovery;

    public ILogger Logger => logger;

    public TimeProvider Time => node.Links.TimeProvider;

    public TaskScheduler Scheduler => node.Links.Scheduler;

    /// <summary>Rate-limits log messages that a peer can trigger, so that the peer cannot flood the log.</summary>
    public LogLimiter LogLimiter { get; } = new(node.Links.TimeProvider);

    /// <summary>Starts serving a protocol.</summary>
    public void Add(CustomProtocolAcceptor acceptor)
    {
        lock (_lock)
        {
            if (_isLeaving)
                throw new NetworkClosedException(node.Failure);
            OptionCheck.Require(_acceptors.Count < MaxListeners, "protocol",
                $"cannot be added, because a node can listen for at most {MaxListeners} protocols");
            OptionCheck.Require(
                node.Router.TryAdd(acceptor.Protocol, acceptor),
                nameof(Name), // the error blames the protocol's Name, not this class's property
                $"is {acceptor.Protocol.Alpn}, for which this node already has a listener; dispose that listener first");
            _acceptors.Add(acceptor);
        }
    }

    public void Remove(CustomProtocolAcceptor acceptor)
    {
        lock (_lock)
            _acceptors.Remove(acceptor);
    }

    /// <summary>Opens a link to a peer, provided that the peer is authorized.</summary>
    public async ValueTask<SynchronizedLink> DialAsync(
        WireProtocol protocol, LinkLayouts? layouts, EndpointAddress peer, LinkAuthorizer authorizer, TimeSpan drainTimeout,
        CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _isLeaving))
            throw new NetworkClosedException(node.Failure);

        // Introduce this node to an unknown peer first, so that the peer need not connect back to identify it.
        if (discovery.Catalog.GetKnown(peer.Id) is null)
            await discovery.SyncIgnoringClockSkewAsync(peer, cancellationToken).ConfigureAwait(false);
        var authorization = await authorizer.AuthorizeAsync(peer, cancellationToken).ConfigureAwait(false);
        if (authorization.RejectionReason is { } rejectionReason)
            throw new LinkException(LinkPhase.Open, LinkErrorKind.Unknown, peer.Id,
                $"Did not connect to {peer.Id:N}, because the dial options reject it: {rejectionReason}.");
        var rawLink = await OpenAsync(protocol, layouts, peer, cancellationToken).ConfigureAwait(false);
        if (rawLink.Alpn == layouts?.Alpn) // the peer chose the protocol variant that starts with a layout exchange
            await VerifyLayoutsAsync(rawLink, protocol, layouts, cancellationToken).ConfigureAwait(false);
        var link = new SynchronizedLink(this, rawLink, protocol.MaxInboundPayload, drainTimeout);
        lock (_lock)
        {
            if (!_isLeaving)
            {
                var listNode = _outboundLinks.AddLast(link);
                _linkMonitorTasks.Start(() => WatchAsync(listNode, authorizer, authorization));
                return link;
            }
        }

        await link.DisposeAsync().ConfigureAwait(false);
        throw new NetworkClosedException(node.Failure);
    }

    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        // Stop the listeners first, because their handlers may need outbound links to finish.
        await Task.WhenAll(BeginLeaving().Select(static a => a.StopAsync().AsTask())).ConfigureAwait(false);
        SynchronizedLink[] links;
        lock (_lock)
            links = [.. _outboundLinks];
        await Task.WhenAll(links.Select(static l => l.CloseAsync(CloseCode.GracefulShutdown, "").AsTask())).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        // The node's termination has already closed all links.
        foreach (var acceptor in BeginLeaving())
        {
            acceptor.CancelHandlers();
            await acceptor.StopAsync().ConfigureAwait(false);
        }

        await _linkMonitorTasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    private CustomProtocolAcceptor[] BeginLeaving()
    {
        lock (_lock)
        {
            _isLeaving = true;
            return [.. _acceptors];
        }
    }

    private async ValueTask<Link> OpenAsync(WireProtocol protocol, LinkLayouts? layouts, EndpointAddress peer, CancellationToken cancellationToken)
    {
        try
        {
            var layoutProtocol = layouts is null ? null : WireProtocol.CreateCustom(layouts.Alpn, protocol.MaxInboundPayload);
            return await node.OpenLinkAsync(protocol, peer, layoutProtocol, node.Termination, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException e) when (e.IsProtocolRefused)
        {
            var message =
                $"{peer.Id:N} does not serve {protocol.Alpn}. Check that its listener has started and uses the same protocol name.";
            throw new LinkException(LinkPhase.Open, LinkErrorKind.InvalidAlpn, peer.Id, message, null, e) { ExpectedAlpn = protocol.Alpn };
        }
    }

    /// <summary>Exchanges the message layouts and checks that they are compatible. Disposes the link before throwing.</summary>
    private async ValueTask VerifyLayoutsAsync(Link link, WireProtocol protocol, LinkLayouts layouts, CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(Time, LayoutExchangeTimeout, "Comparing the message types", link.RemoteId, null, cancellationToken);
        try
        {
            if (await layouts.ExchangeAsync(link, deadline).ConfigureAwait(false) is not { } conflict)
                return;

            // Wait for the peer to close the link, so that it receives this node's layouts and can log the conflict too.
            await ((Task)link.Connection.WaitClosedAsync(deadline.Token).AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new LinkException(
                LinkPhase.Open, LinkErrorKind.Decode, link.RemoteId,
                $"{link.RemoteId:N} serves {protocol.Alpn} with incompatible message types. {conflict}");
        }
        catch (LinkException e) when (
            e.Kind == LinkErrorKind.Io && link.Connection.CloseInfo is { IsRemote: true, Kind: TransportCloseKind.Application })
        {
            // The peer has rejected this node. The first operation on the closed link reports the rejection, just as it would without a
            // layout exchange.
        }
        catch
        {
            await link.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Closes an outbound link if its peer loses access, and stops tracking the link once it is closed.</summary>
    private async Task WatchAsync(LinkedListNode<SynchronizedLink> listNode, LinkAuthorizer authorizer, LinkAuthorizer.LinkAuthorization authorization)
    {
        var connection = listNode.Value.Connection;
        await authorizer.WatchAsync(connection, authorization).ConfigureAwait(false);
        await connection.WaitClosedAsync().ConfigureAwait(false);
        lock (_lock)
            _outboundLinks.Remove(listNode);
    }
}
