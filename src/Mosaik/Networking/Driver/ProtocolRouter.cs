using System.Collections.Frozen;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Accepts connections and dispatches each to its protocol's handler in a dedicated task, subject to the protocol's connection limits.
/// </summary>
/// <remarks>
/// Call order: <see cref="Register"/> for every built-in protocol, <see cref="Start"/>, <see cref="StopAccepting"/>, and then, after the
/// node's termination token is cancelled, <see cref="DisposeAsync"/>, which awaits all tasks that the router started. While the router
/// runs, <see cref="TryAdd"/> and <see cref="Remove"/> manage custom protocols.
/// </remarks>
/// <param name="transport">The transport to accept connections from.</param>
/// <param name="context">The node's link context.</param>
/// <param name="onOpened">Called with each inbound connection and its remote address.</param>
/// <param name="onClosed">Called when a connection closes, with the remote address that it had when it opened.</param>
/// <param name="onFailed">Called if accepting fails, which is fatal for the node.</param>
internal sealed class ProtocolRouter(
    ITransport transport,
    LinkContext context,
    Action<ITransportConnection, TransportAddress> onOpened,
    Action<ITransportConnection, TransportAddress> onClosed,
    Action<Exception> onFailed) : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _acceptCancellation = new();
    private readonly Dictionary<WireProtocol, IProtocolHandler> _handlers = [];
    private readonly TaskSet _connectionTasks = new(context.Scheduler);
    private readonly List<string> _acceptedAlpn = []; // in the order passed to the transport; empty while the router is not accepting
    private volatile FrozenDictionary<string, Route> _routes = FrozenDictionary<string, Route>.Empty;
    private Task _acceptLoop = Task.CompletedTask;

    public int ActiveConnectionCount => _connectionTasks.Count;

    /// <summary>Registers a protocol's handler. Must be called before <see cref="Start"/>.</summary>
    public void Register(WireProtocol protocol, IProtocolHandler handler)
    {
        if (_routes.Count > 0)
            throw new InvalidOperationException("Protocols must be registered before the node starts accepting connections.");
        _handlers.Add(protocol, handler);
    }

    /// <summary>Starts accepting connections. Unregistered protocol names are rejected during the handshake.</summary>
    public void Start()
    {
        _routes = _handlers.SelectMany(entry => CreateRoutes(entry.Key, entry.Value)).ToFrozenDictionary(StringComparer.Ordinal);
        _acceptedAlpn.AddRange(WireProtocol.All.Where(_handlers.ContainsKey).SelectMany(p => p.AcceptedAlpn));
        transport.SetAcceptedAlpn([.. _acceptedAlpn]);
        _acceptLoop = context.Scheduler.Start(RunAcceptLoopAsync);
    }

    /// <summary>Adds a protocol after <see cref="Start"/>. Its alternative names are preferred to its primary name.</summary>
    /// <returns>False if the name is already registered.</returns>
    /// <exception cref="NetworkClosedException">Accepting has stopped.</exception>
    public bool TryAdd(WireProtocol protocol, IProtocolHandler handler)
    {
        lock (_lock)
        {
            if (_acceptedAlpn.Count == 0)
                throw new NetworkClosedException();
            if (_routes.ContainsKey(protocol.Alpn))
                return false;
            _routes = _routes.Concat(CreateRoutes(protocol, handler)).ToFrozenDictionary(StringComparer.Ordinal);

            // A peer that offers several names gets the first match in this list. Reversing puts the primary name last.
            _acceptedAlpn.AddRange(protocol.AcceptedAlpn.Reverse());
            transport.SetAcceptedAlpn([.. _acceptedAlpn]);
            return true;
        }
    }

    /// <summary>Undoes <see cref="TryAdd"/>. Existing connections stay open.</summary>
    public void Remove(WireProtocol protocol)
    {
        lock (_lock)
        {
            _routes = _routes.Where(route => route.Value.Protocol != protocol).ToFrozenDictionary(StringComparer.Ordinal);
            if (_acceptedAlpn.RemoveAll(protocol.AcceptedAlpn.Contains) > 0)
                transport.SetAcceptedAlpn([.. _acceptedAlpn]);
        }
    }

    /// <summary>Stops accepting connections. Existing connections stay open.</summary>
    public void StopAccepting()
    {
        lock (_lock)
        {
            _acceptedAlpn.Clear();
            transport.SetAcceptedAlpn([]);
        }

        _acceptCancellation.Cancel();
    }

    /// <summary>Waits for all tasks to complete. The node's termination token must already be cancelled.</summary>
    public async ValueTask DisposeAsync()
    {
        StopAccepting();
        await _acceptLoop.ConfigureAwait(false);
        await _connectionTasks.WhenEmptyAsync().ConfigureAwait(false);
        _acceptCancellation.Dispose();
    }

    private IEnumerable<KeyValuePair<string, Route>> CreateRoutes(WireProtocol protocol, IProtocolHandler handler)
    {
        var route = new Route(protocol, handler, new ConnectionSlots(protocol, context.Scheduler, hasNetworkKey: transport is KeyedTransport));
        return protocol.AcceptedAlpn.Select(alpn => KeyValuePair.Create(alpn, route)); // all names share one connection limit
    }

    private async Task RunAcceptLoopAsync()
    {
        try
        {
            while (true)
            {
                var connection = await transport.AcceptAsync(_acceptCancellation.Token).ConfigureAwait(false);
                var acceptedAt = context.TimeProvider.GetTimestamp();
                _connectionTasks.Start(() => ServeAsync(connection, acceptedAt));
            }
        }
        catch (OperationCanceledException)
        {
            // StopAccepting was called.
        }
        catch (Exception e)
        {
            if (!_acceptCancellation.IsCancellationRequested && !context.Termination.IsCancellationRequested)
                onFailed(e);
        }
    }

    private async Task ServeAsync(ITransportConnection connection, long acceptedAt)
    {
        var (peer, address) = (connection.RemoteId, connection.RemoteAddress);
        onOpened(connection, address);
        NetworkLog.Accepted(context.Logger, peer, address, connection.Alpn);
        Route? admittedRoute = null;
        try
        {
            if (!_routes.TryGetValue(connection.Alpn, out var route))
            {
                Refuse(connection, "unexpected protocol", CloseCode.InvalidAlpn);
                return;
            }

            var inbound = new InboundConnection(context, route.Protocol, connection, acceptedAt);
            if (!await AcquireSlotAsync(route, inbound).ConfigureAwait(false))
                return;
            admittedRoute = route;
            await route.Handler.ServeAsync(inbound, context.Termination).ConfigureAwait(false);
            await connection.WaitClosedAsync(context.Termination).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            // The exchange failed or the node is stopping. The failing code has already logged anything relevant.
            connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
        }
        catch (Exception e)
        {
            NetworkLog.HandlerFailed(context.Logger, e, connection.Alpn, connection.RemoteId);
            connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
        }
        finally
        {
            admittedRoute?.Slots.ReleaseSlot(connection);
            onClosed(connection, address);
        }
    }

    private async ValueTask<bool> AcquireSlotAsync(Route route, InboundConnection inbound)
    {
        var connection = inbound.Connection;
        using var deadline = inbound.StartDeadline(context.Termination);
        try
        {
            if (await route.Slots.TryAcquireAsync(connection, deadline.Token).ConfigureAwait(false))
                return true;
            Refuse(connection, "too many connections", route.Protocol.RefusalCode);
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            Refuse(connection, "no place in time", route.Protocol.TimeoutCode);
        }

        return false;
    }

    private void Refuse(ITransportConnection connection, string reason, CloseCode code)
    {
        connection.Abort(code, code.Name);
        context.OnRefused(reason, connection.RemoteId, connection.Alpn);
    }

    private sealed record Route(WireProtocol Protocol, IProtocolHandler Handler, ConnectionSlots Slots);
}
