using Microsoft.Extensions.Logging;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Tracks an endpoint's connections, its accept queue and its pending close operations. The caller must hold the <see cref="DriverLock"/>.
/// </summary>
internal sealed class EndpointConnections(QuicEndpointDriver driver, QuicEndpointCore core, ILogger logger)
{
    private const int MaxQueuedIcmpReports = 64;

    private readonly LinkedList<ConnectionDriver> _connections = new();
    private readonly LinkedList<ConnectionDriver> _acceptQueue = new();
    private readonly OperationQueue<QuicConnection> _pendingAccepts = new();
    private readonly List<ConnectionDriver> _pendingCloses = [];
    private int _queuedIcmpReportCount;

    public ConnectionDriver Register(QuicConnectionCore connectionCore)
    {
        var connection = new ConnectionDriver(driver, connectionCore);
        connectionCore.Listener = connection;
        connection.ListNode = _connections.AddLast(connection);
        driver.EventLoop.TimerResolution.SetHighResolution(true); // the default of 15.6 ms on Windows would delay packets and ACKs
        return connection;
    }

    /// <summary>Dispatches all pending connection events. Returns true if there were any.</summary>
    public bool DispatchEvents()
    {
        var hasEvents = false;
        while (core.TryPollEvent(out var connectionCore, out var e))
        {
            hasEvents = true;
            // An incoming connection gets a driver only when its handshake completes.
            if (connectionCore.Listener is null && e.Kind == ConnectionEventKind.Connected)
                Register(connectionCore);
            connectionCore.Listener?.OnEvent(e);
        }

        return hasEvents;
    }

    public ValueTask<QuicConnection> AcceptAsync(CancellationToken cancellationToken) =>
        driver.Start(new AcceptOperation(this, driver), cancellationToken);

    /// <summary>Handles a completed handshake. An incoming connection completes a pending accept call or joins the accept queue.</summary>
    public void OnConnected(ConnectionDriver connection)
    {
        Log.Connected(
            logger, connection.Id, connection.RemoteEndPoint, connection.IsClient ? "client" : "server", connection.Alpn);
        if (connection.IsClient)
            return;
        if (_pendingAccepts.TryDequeue(out var operation))
        {
            core.ReleaseAcceptSlot(connection.Core); // the connection no longer counts toward AcceptQueueCapacity
            operation.SetResult(connection.Connection);
        }
        else
        {
            _acceptQueue.AddLast(connection);
        }
    }

    /// <summary>
    /// Handles an ICMP "port unreachable" message. <paramref name="rejectedDatagram"/> is the start of the rejected datagram. This method is
    /// thread-safe.
    /// </summary>
    public void OnPortUnreachable(ReadOnlySpan<byte> rejectedDatagram)
    {
        // Only established connections are of interest. Their packets have a short header: a first byte below 0x80, followed by the
        // destination connection id.
        if (rejectedDatagram is not [< 0x80, .. var destination] || Volatile.Read(ref _queuedIcmpReportCount) >= MaxQueuedIcmpReports)
            return;
        Interlocked.Increment(ref _queuedIcmpReportCount);
        driver.EventLoop.Run(static state => state.Self.ReportPortUnreachable(state.Destination), (Self: this, Destination: destination.ToArray()));
    }

    public void OnClosed(ConnectionDriver connection, QuicCloseInfo info) =>
        Log.Closed(logger, connection.Id, connection.RemoteEndPoint, info);

    /// <summary>
    /// Removes a drained connection from the connection list and the accept queue, so that closed connections do not accumulate.
    /// </summary>
    public void OnDrained(ConnectionDriver connection)
    {
        if (connection.ListNode is { } node)
            _connections.Remove(node);
        connection.ListNode = null;
        _acceptQueue.Remove(connection);
        driver.EventLoop.TimerResolution.SetHighResolution(_connections.Count > 0);
    }

    /// <summary>Registers a connection whose caller waits for the close packet to be sent.</summary>
    public void AddPendingClose(ConnectionDriver connection) => _pendingCloses.Add(connection);

    /// <summary>
    /// Completes the close operations whose CONNECTION_CLOSE packet has been sent. Call only when no datagrams are waiting for a blocked
    /// socket.
    /// </summary>
    public void CompletePendingCloses() => _pendingCloses.RemoveAll(static connection =>
    {
        if (connection.Core.IsClosePending)
            return false;
        connection.OnCloseSent();
        return true;
    });

    public void FailPendingAccepts(QuicException error) => _pendingAccepts.FailAll(error);

    /// <summary>Fails all connections without notifying their peers, because the endpoint has stopped.</summary>
    public void AbortAll(QuicException error)
    {
        for (var node = _connections.First; node is not null; node = node.Next)
        {
            node.Value.OnEndpointStopped(error);
            node.Value.ListNode = null; // its Drained event may still be pending
        }

        _connections.Clear();
        _acceptQueue.Clear();
        _pendingCloses.Clear();
        driver.EventLoop.TimerResolution.SetHighResolution(false);
    }

    // ICMP is not authenticated, so accept a report only if it contains a current connection id, which an off-path attacker cannot guess
    // (RFC 9000 §14.2.1). The argument starts with the rejected packet's destination connection id.
    private void ReportPortUnreachable(byte[] destination)
    {
        Interlocked.Decrement(ref _queuedIcmpReportCount);
        foreach (var connection in _connections)
        {
            if (connection.Connection.PortUnreachableCallback is not { } onPortUnreachable)
                continue;
            var currentId = connection.Core.RemoteIds.Current;
            if (!currentId.IsEmpty && ConnectionId.TryRead(destination, currentId.Length, out var id) && id == currentId)
                onPortUnreachable();
        }
    }

    private void ReleaseAcceptSlot(QuicConnectionCore connectionCore) => core.ReleaseAcceptSlot(connectionCore);

    private sealed class AcceptOperation(EndpointConnections connections, QuicEndpointDriver driver)
        : DriverOperation<QuicConnection>(driver)
    {
        protected override void CompleteOrWait()
        {
            if (Driver.ClosedError is { } error)
            {
                SetException(error);
            }
            else if (connections._acceptQueue.First is { } first)
            {
                connections._acceptQueue.RemoveFirst();
                connections.ReleaseAcceptSlot(first.Value.Core);
                SetResult(first.Value.Connection);
            }
            else
            {
                connections._pendingAccepts.Add(this);
            }
        }

        protected override void RemoveFromWaitQueue() => connections._pendingAccepts.Remove(this);
    }
}
