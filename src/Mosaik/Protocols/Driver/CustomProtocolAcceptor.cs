using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Protocols.Driver;

/// <summary>
/// Serves one application-defined protocol. For each inbound connection, it authorizes the peer, waits for the first message, and passes the
/// link (the connection's message channel) to the application's handler. On shutdown it drains the links: each link closes at its handler's
/// next receive, so that a request in progress is still answered.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and handlers may use its token after shutdown.")]
internal sealed class CustomProtocolAcceptor(
    ProtocolsSubsystem subsystem,
    WireProtocol protocol,
    LinkLayouts? layouts,
    ListenerOptions options,
    TimeSpan drainTimeout,
    Func<SynchronizedLink, CancellationToken, Task> handler) : IProtocolHandler
{
    private readonly Lock _lock = new();
    private readonly LinkAuthorizer _authorizer = new(subsystem, protocol.Alpn, options.AcceptIf, options.Tickets);
    private readonly LinkedList<SynchronizedLink> _links = [];
    private readonly CancellationTokenSource _admissionCancellation = new(); // cancels connections that are not yet admitted
    private readonly CancellationTokenSource _handlerCancellation = new();
    private readonly Completion _drained = new(subsystem.Scheduler);
    private readonly Completion _stopped = new(subsystem.Scheduler);
    private bool _isStopping;

    public WireProtocol Protocol => protocol;

    public int LinkCount
    {
        get
        {
            lock (_lock)
                return _links.Count;
        }
    }

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        var connection = inbound.Connection;
        if (await AdmitAsync(connection).ConfigureAwait(false) is not { } authorization)
            return;
        var authorizationMonitor = _authorizer.WatchAsync(connection, authorization); // closes the connection if the peer loses access
        try
        {
            if (await AcceptAsync(inbound, termination).ConfigureAwait(false) is { } link)
                await HandleAsync(link).ConfigureAwait(false);
        }
        finally
        {
            connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name); // no effect if already closed
            await authorizationMonitor.ConfigureAwait(false);
        }
    }

    /// <summary>Stops gracefully. Repeated calls wait for the same shutdown.</summary>
    public ValueTask StopAsync()
    {
        lock (_lock)
        {
            if (!_isStopping)
            {
                _isStopping = true;
                subsystem.Node.Router.Remove(protocol);
                subsystem.Scheduler.Post(DrainAsync);
            }
        }

        return _stopped.WaitAsync();
    }

    /// <summary>Cancels the token passed to the handlers. Called when the node stops waiting for them to finish.</summary>
    public void CancelHandlers()
    {
        try
        {
            _handlerCancellation.Cancel();
        }
        catch (AggregateException e)
        {
            ProtocolsLog.CancellationCallbackFailed(subsystem.Logger, e, protocol.Alpn);
        }
    }

    private async ValueTask<LinkAuthorizer.LinkAuthorization?> AdmitAsync(ITransportConnection connection)
    {
        try
        {
            var authorization = await _authorizer.AuthorizeAsync(connection.RemoteId, _admissionCancellation.Token).ConfigureAwait(false);
            if (authorization.RejectionReason is null)
                return authorization;
            _authorizer.Refuse(connection, CloseCode.NotAllowed, authorization.RejectionReason);
        }
        catch (DiscoveryException e) when (e.Error == DiscoveryError.DifferentNetwork)
        {
            _authorizer.Refuse(connection, CloseCode.DifferentNetwork, "it is a node of another network");
        }
        catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
        {
            connection.Abort(CloseCode.GracefulShutdown, CloseCode.GracefulShutdown.Name);
        }
        catch (MosaikException)
        {
            _authorizer.Refuse(connection, CloseCode.UnknownPeer, "it is not in the catalog and did not respond to a ping");
        }

        return null;
    }

    private async ValueTask<SynchronizedLink?> AcceptAsync(InboundConnection inbound, CancellationToken termination)
    {
        // If the link's own deadline expired, the link would close without telling the peer why. Give the link an infinite deadline, and
        // enforce the timeout here so that the close includes a reason.
        var connection = inbound.Connection;
        using var infiniteDeadline = inbound.StartDeadline(TimeSpan.MaxValue, termination);
        using var firstMessageDeadline = inbound.StartDeadline(options.FirstMessageTimeout, _admissionCancellation.Token);
        using var registration = firstMessageDeadline.Token.UnsafeRegister(
            _ =>
            {
                if (firstMessageDeadline.IsExpired)
                    _authorizer.Refuse(connection, CloseCode.Cancelled, "it has sent nothing; the client always sends the first message");
                else
                    connection.Abort(CloseCode.GracefulShutdown, CloseCode.GracefulShutdown.Name);
            },
            null);
        Link? link = null;
        try
        {
            link = await inbound.AcceptLinkAsync(infiniteDeadline, termination).ConfigureAwait(false);
            // A peer that supports schema checks connects with a second ALPN name. Both sides then first compare their layouts (message schemas).
            if (link.Alpn == layouts?.Alpn)
            {
                if (await layouts.ExchangeAsync(link, infiniteDeadline).ConfigureAwait(false) is { } conflict)
                {
                    await RejectIncompatiblePeerAsync(link, conflict).ConfigureAwait(false);
                    return null;
                }

                await link.Receiver.WaitForBytesAsync(termination).ConfigureAwait(false); // the application's first message
            }

            var applicationLink = new SynchronizedLink(subsystem, link, protocol.MaxInboundPayload, drainTimeout);
            link = null; // applicationLink owns the link now
            return applicationLink;
        }
        catch (LinkException e)
        {
            ProtocolsLog.LinkClosed(subsystem.Logger, protocol.Alpn, inbound.RemoteId, e.Message);
            return null;
        }
        finally
        {
            if (link is not null)
                await link.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Rejects a peer whose message types are incompatible. The close waits until the peer has received this node's layouts (schemas), so
    /// that the peer can report the same conflict.
    /// </summary>
    private ValueTask RejectIncompatiblePeerAsync(Link link, string conflict)
    {
        if (subsystem.LogLimiter.ShouldLog(nameof(ProtocolsLog.TypesRefused), out var suppressed))
            ProtocolsLog.TypesRefused(subsystem.Logger, protocol.Alpn, link.RemoteId, conflict, suppressed);
        return link.CloseAsync(CloseCode.ProtocolViolation, options.FirstMessageTimeout);
    }

    private async Task HandleAsync(SynchronizedLink link)
    {
        LinkedListNode<SynchronizedLink>? listNode;
        lock (_lock)
            listNode = _isStopping ? null : _links.AddLast(link);
        var peer = link.Connection.RemoteId;
        try
        {
            if (listNode is null)
                await link.DrainAsync().ConfigureAwait(false);
            else
                await handler(link, _handlerCancellation.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (link.Connection.CloseInfo is not null
            && e is OperationCanceledException or NetworkClosedException or LinkException { Kind: not LinkErrorKind.Encode })
        {
            ProtocolsLog.LinkClosed(subsystem.Logger, protocol.Alpn, peer, e.Message);
        }
        catch (Exception e)
        {
            if (subsystem.LogLimiter.ShouldLog(nameof(ProtocolsLog.HandlerFailed), out var suppressed))
                ProtocolsLog.HandlerFailed(subsystem.Logger, e, protocol.Alpn, peer, suppressed);
            await link.CloseAsync(CloseCode.Cancelled, "the handler has failed; see the server's log").ConfigureAwait(false);
        }
        finally
        {
            await link.DisposeAsync().ConfigureAwait(false);
            RemoveLink(listNode);
        }
    }

    private void RemoveLink(LinkedListNode<SynchronizedLink>? listNode)
    {
        lock (_lock)
        {
            if (listNode is not null)
                _links.Remove(listNode);
            if (!_isStopping || _links.Count > 0)
                return;
        }

        _drained.TrySetResult();
    }

    private SynchronizedLink[] SnapshotLinks()
    {
        lock (_lock)
            return [.. _links];
    }

    private async Task DrainAsync()
    {
        using var deadline = new Deadline(subsystem.Time, drainTimeout, "Draining");
        var closeTasks = Array.ConvertAll(SnapshotLinks(), static link => link.DrainAsync().AsTask());
        _admissionCancellation.Cancel();

        // Null removes nothing, but completes the drain if no link is open.
        RemoveLink(null);
        try
        {
            await _drained.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            var remainingLinks = SnapshotLinks();
            ProtocolsLog.DrainTimedOut(subsystem.Logger, protocol.Alpn, remainingLinks.Length, drainTimeout);
            foreach (var link in remainingLinks)
                link.Connection.Abort(CloseCode.GracefulShutdown, CloseCode.GracefulShutdown.Name);
        }

        try
        {
            CancelHandlers();
            await Task.WhenAll(closeTasks).ConfigureAwait(false);
        }
        finally
        {
            subsystem.Remove(this);
            _stopped.TrySetResult();
        }
    }
}
