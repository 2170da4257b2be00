using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Driver.Files;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Connects the sans-I/O endpoint core to threads and sockets. It owns the event loop (<see cref="EndpointEventLoop"/>), the sockets
/// (<see cref="EndpointSockets"/>), the send path (<see cref="BatchSender"/>) and the connection drivers
/// (<see cref="EndpointConnections"/>).
/// </summary>
/// <remarks>
/// Public members are thread-safe, except for members whose comment says that they require the <see cref="DriverLock"/>. A turn is one
/// iteration of the event loop. <see cref="EndpointSockets"/> describes the shared, side and dedicated sockets.
/// </remarks>
internal sealed class QuicEndpointDriver : IEventLoopSteps
{
    /// <summary>How long closing waits for a blocked socket to accept the close packets.</summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    private readonly QuicOptions _options;
    private readonly ILogger _logger;
    private readonly Ed25519SigningKey _identity;
    private readonly KeyLogFile? _keyLogFile;
    private readonly QuicEndpointCore _core;
    private readonly EndpointSockets _sockets;
    private readonly BatchSender _sender;
    private readonly OperationQueue<bool> _pendingEndpointCloses = new();
    private TimeSpan _closeDeadline;
    private bool _isStopped;

    public QuicEndpointDriver(QuicOptions options)
    {
        _options = options;
        _logger = (ILogger?)options.LoggerFactory?.CreateLogger("Mosaik.Quic") ?? NullLogger.Instance;
        _identity = Ed25519SigningKey.FromSeed(options.IdentitySeed.Span);
        PublicKey = _identity.PublicKey.ToArray();
        var keyLog = KeyLogFile.CreateSink(options, _logger, out _keyLogFile);
        var isKeyLogging = keyLog is not null;
        _core = new QuicEndpointCore(CreateSettings(options, keyLog));
        Connections = new EndpointConnections(this, _core, _logger);
        EventLoop = new EndpointEventLoop(this, options.TimeProvider, options.Scheduler);
        try
        {
            _sockets = new EndpointSockets(this, options, isKeyLogging, _logger);
        }
        catch
        {
            EventLoop.Dispose();
            _identity.Dispose();
            _keyLogFile?.Dispose();
            throw;
        }

        _sender = new BatchSender(_core, _sockets, isKeyLogging, _logger);
        LocalEndPoints = _sockets.LocalEndPoints;
        _sockets.Start();
        Log.Listening(_logger, string.Join(", ", LocalEndPoints), Convert.ToHexStringLower(PublicKey.Span));
    }

    public EndpointEventLoop EventLoop { get; }

    /// <summary>The connection drivers. Requires the driver lock.</summary>
    public EndpointConnections Connections { get; }

    public TaskScheduler Scheduler => _options.Scheduler;

    public bool DatagramsEnabled => _options.DatagramQueueLength > 0;

    public ReadOnlyMemory<byte> PublicKey { get; }

    public IReadOnlyList<IPEndPoint> LocalEndPoints { get; }

    /// <summary>The cached current time. Requires the driver lock.</summary>
    public TimeSpan Now => EventLoop.Now;

    /// <summary>The exception that all operations throw once the endpoint is closed.</summary>
    public QuicException? ClosedError { get; private set; }

    bool IEventLoopSteps.IsStopped => _isStopped;

    bool IEventLoopSteps.HasWork => _core.HasWork;

    TimeSpan IEventLoopSteps.NextDeadline
    {
        get
        {
            var next = _core.NextTimeout ?? TimeSpan.MaxValue;
            if (_sender.RetryAt < next)
                next = _sender.RetryAt;
            if (_sockets.SideSockets.NextTimeout < next)
                next = _sockets.SideSockets.NextTimeout;
            return _sockets.ReopenAt is { } reopenAt && reopenAt < next ? reopenAt : next;
        }
    }

    /// <summary>Starts an operation that may have to wait.</summary>
    public ValueTask<T> Start<T>(DriverOperation<T> operation, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<T>(cancellationToken);
        operation.Token = cancellationToken;
        EventLoop.Post(operation);
        var task = operation.Task;
        operation.RegisterCancellation();
        return task;
    }

    /// <summary>Starts an operation whose result is not needed.</summary>
    public ValueTask StartUntyped<T>(DriverOperation<T> operation, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        operation.Token = cancellationToken;
        EventLoop.Post(operation);
        var task = operation.UntypedTask;
        operation.RegisterCancellation();
        return task;
    }

    /// <summary>Implements <see cref="QuicEndpoint.ConnectAsync"/>, which has already validated and copied the arguments.</summary>
    public ValueTask<QuicConnection> ConnectAsync(
        IPEndPoint remote, ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn, CancellationToken cancellationToken) =>
        Start(new ConnectOperation(this, remote, peerKey, serverName, alpn), cancellationToken);

    public void SetAcceptedAlpn(IReadOnlyList<string> alpn) =>
        EventLoop.Run(static state => state.Core.AcceptedAlpn = state.Alpn, (Core: _core, Alpn: alpn));

    public void NotifyNetworkChanged() => EventLoop.Run(static driver => driver.OnNetworkChanged(), this);

    public void SetDirectAddresses(IReadOnlyList<IPEndPoint> addresses) => EventLoop.Run(
        static state => state.Driver._core.SetLocalAddresses(state.Driver.Now, state.Addresses), (Driver: this, Addresses: addresses));

    /// <summary>Queues a datagram of another protocol; see <see cref="QuicEndpoint.SendForeignDatagram"/>.</summary>
    public void SendNonQuic(IPEndPoint remote, byte[] datagram) => EventLoop.Run(
        static state =>
        {
            if (state.Driver._isStopped)
                return;
            state.Driver._core.SendNonQuic(state.Driver.SelectPath(state.Remote), state.Datagram);
            state.Driver.EventLoop.RequestTurn();
        },
        (Driver: this, Remote: remote, Datagram: datagram));

    public void OpenSideSocket(IPEndPoint local, IPEndPoint remote) => EventLoop.Run(
        static state =>
        {
            if (state.Driver._isStopped)
                return;
            state.Driver._sockets.OpenSideSocket(state.Driver.Now, state.Local, state.Remote);
            state.Driver.EventLoop.RequestTurn();
        },
        (Driver: this, Local: local, Remote: remote));

    public void CloseSideSockets() => EventLoop.Run(static sockets => sockets.SideSockets.Close(static _ => true), _sockets);

    /// <summary>See <see cref="QuicEndpoint.DisposeAsync"/>.</summary>
    public ValueTask CloseAsync() => StartUntyped(new CloseOperation(this), CancellationToken.None);

    public void Abort() => EventLoop.Run(
        static driver => driver.AbortWithError(new QuicException(QuicErrorKind.EndpointClosed, "The endpoint was aborted.")), this);

    /// <summary>Handles a socket that can no longer receive.</summary>
    public void OnSocketFailed(EndpointSocket socket, Exception exception)
    {
        Log.ReceiveFailed(_logger, socket.LocalEndPoint, exception);
        EventLoop.Run(
            static state => state.Driver.RecoverFromSocketFailure(state.Socket, state.Exception),
            (Driver: this, Socket: socket, Exception: exception));
    }

    /// <summary>Returns the path for initiating traffic to a peer. Requires the driver lock.</summary>
    public PathAddress SelectPath(IPEndPoint remote) => _sockets.SelectPath(remote);

    /// <summary>Starts a connection attempt. Requires the driver lock.</summary>
    /// <exception cref="QuicException">The connection limit is reached, or a socket cannot be opened.</exception>
    public ConnectionDriver Connect(IPEndPoint remote, ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn)
    {
        // Without a peer key, the connection only asks a server for this node's public address. That must be the shared socket's address.
        var path = peerKey.IsEmpty ? _sockets.SelectPath(remote) : _sockets.CreateClientPath(remote);
        if (_core.Connect(Now, path, peerKey, serverName, alpn) is { } core)
            return Connections.Register(core);
        _sockets.CloseDedicated(path.DedicatedSocketId);
        throw new QuicException(
            QuicErrorKind.ConnectFailed,
            "The endpoint has reached its connection limit (MaxConnections).",
            new QuicCloseInfo(QuicCloseKind.Transport, IsRemote: false, (ulong)QuicError.ConnectionRefused, ""));
    }

    /// <summary>Cleans up after the core has removed a connection. Requires the driver lock.</summary>
    public void OnDrained(ConnectionDriver connection)
    {
        Connections.OnDrained(connection);
        if (connection.IsClient)
            _sockets.CloseDedicated(connection.Core.Path.DedicatedSocketId);
    }

    /// <summary>Processes received datagrams. Requires the driver lock.</summary>
    public void Receive(ReceivedDatagrams datagrams, EndpointSocket socket)
    {
        if (_isStopped)
        {
            datagrams.Release();
            return;
        }

        socket.LastReceivedAt = Now;
        var path = new PathAddress(datagrams.Remote, datagrams.LocalAddress, socket.DedicatedSocketId) { SharedSocketId = socket.SharedSocketId };
        QuicConnectionCore? connection = null;
        // With receive offload (GRO), the buffer holds several datagrams of SegmentSize bytes each.
        var segmentSize = datagrams.SegmentSize > 0 ? Math.Min(datagrams.SegmentSize, datagrams.Length) : datagrams.Length;
        try
        {
            for (var offset = 0; offset < datagrams.Length; offset += segmentSize)
            {
                var length = Math.Min(segmentSize, datagrams.Length - offset);
                var outcome = _core.HandleDatagram(Now, path, datagrams.Ecn, datagrams.Buffer.AsSpan(offset, length), out connection);
                if (outcome == DatagramOutcome.NonQuic)
                    _options.ForeignDatagramReceived?.Invoke(datagrams.Remote, datagrams.Buffer.AsMemory(offset, length));
            }
        }
        catch (Exception e)
        {
            // The peer's input triggered a bug. Abort only that peer's connection.
            Log.DatagramFailed(_logger, datagrams.Remote, e);
            connection?.Abort(Now);
        }

        datagrams.Release();
        // Notify only the last connection. A batch has a single sender, so its datagrams almost always belong to the same connection.
        connection?.Listener?.OnReceived(Now);
    }

    bool IEventLoopSteps.DispatchEvents() => Connections.DispatchEvents();

    void IEventLoopSteps.HandleTimeouts()
    {
        if (_sockets.ReopenAt <= Now)
            ReopenSockets();
        if (_sockets.SideSockets.NextTimeout <= Now)
            _sockets.SideSockets.CloseIdle(Now);
        if (_core.NextTimeout <= Now)
            _core.HandleTimeouts(Now);
    }

    bool IEventLoopSteps.Transmit(int maxBatches)
    {
        var result = _sender.Send(Now, maxBatches);
        if (result != BatchSendResult.WouldBlock)
            Connections.CompletePendingCloses();
        // A closing endpoint stops when its close packets are sent, or when a blocked socket has delayed them for too long.
        var isDoneSending = result == BatchSendResult.Completed || (result == BatchSendResult.WouldBlock && Now >= _closeDeadline);
        if (!_pendingEndpointCloses.IsEmpty && isDoneSending)
            Stop();
        return result == BatchSendResult.LimitReached; // true if more batches may be waiting
    }

    /// <summary>Stops the endpoint after an unexpected exception. Requires the driver lock.</summary>
    public void OnTurnFailed(Exception error)
    {
        Log.EventLoopFailed(_logger, error);
        AbortWithError(new QuicException(QuicErrorKind.EndpointClosed, "The endpoint failed.", error));
    }

    private EndpointSettings CreateSettings(QuicOptions options, Action<string>? keyLog)
    {
        var settings = EndpointSettings.FromOptions(options, _identity, keyLog);
        settings = settings with { Connection = settings.Connection with { PathSelector = SelectPath } };
        if (QlogTraceFactory.CreateIfEnabled(options, _logger) is { } qlog)
            settings = settings with { Connection = settings.Connection with { TraceFactory = qlog.CreateTrace } };
        if (options.ConfigureConnectionSettings is { } adjust)
            settings = settings with { Connection = adjust(settings.Connection) };
        return settings;
    }

    private void OnNetworkChanged()
    {
        if (_isStopped)
            return;
        foreach (var core in _core.Connections)
            core.OnNetworkChanged(Now);
    }

    /// <summary>Replaces a failed shared socket, closes a failed side socket, or aborts the connection of a failed dedicated socket.</summary>
    private void RecoverFromSocketFailure(EndpointSocket socket, Exception exception)
    {
        if (socket.IsSideSocket)
            _sockets.SideSockets.Close(entry => entry == socket);
        else if (socket.DedicatedSocketId != 0)
            AbortConnectionOnSocket(socket.DedicatedSocketId);
        else if (_isStopped)
            return;
        else if (_sockets.TryScheduleReopen(socket, exception, Now))
            EventLoop.RequestTurn();
        else
            OnSocketLost(socket, "the replacement sockets failed too.");
    }

    private void AbortConnectionOnSocket(int dedicatedSocketId)
    {
        foreach (var core in _core.Connections)
        {
            if (core.IsClient && core.Path.DedicatedSocketId == dedicatedSocketId)
            {
                core.Abort(Now);
                return;
            }
        }
    }

    private void ReopenSockets()
    {
        if (_sockets.Reopen(Now, out var lostSocket))
            OnNetworkChanged();
        if (lostSocket is { } failure)
            OnSocketLost(failure.Socket, failure.Why);
    }

    private void OnSocketLost(EndpointSocket socket, string reason)
    {
        var failure = socket.Failure!; // only called for failed sockets
        Log.SocketLost(_logger, socket.LocalEndPoint, failure);
        AbortWithError(new QuicException(
            QuicErrorKind.EndpointClosed,
            $"The operating system closed socket {socket.LocalEndPoint} ({failure.Message}), and it could not be replaced: {reason}",
            failure));
    }

    /// <summary>Closes all connections gracefully. <see cref="Stop"/> runs once their close packets are sent.</summary>
    private void BeginClosing()
    {
        ClosedError = new QuicException(QuicErrorKind.EndpointClosed, "The endpoint is closed.");
        _closeDeadline = Now + CloseTimeout;
        _core.AcceptedAlpn = [];
        Connections.FailPendingAccepts(ClosedError);
        foreach (var core in _core.Connections)
            core.Close(Now, code: 0, reason: "");
        EventLoop.RequestTurn();
    }

    /// <summary>Stops the endpoint without notifying peers.</summary>
    private void AbortWithError(QuicException error)
    {
        if (_isStopped)
            return;
        ClosedError ??= error;
        Connections.FailPendingAccepts(ClosedError);
        Stop();
    }

    /// <summary>Closes the sockets and completes all pending operations.</summary>
    private void Stop()
    {
        _isStopped = true;
        try
        {
            EventLoop.Dispose();
            _sockets.Close();
            foreach (var core in _core.Connections.ToArray())
                core.Abort(Now);
            _identity.Dispose();
            _keyLogFile?.Dispose();
        }
        catch (Exception e) // a custom socket or a corrupt connection may throw, and Stop does not run a second time
        {
            Log.EventLoopFailed(_logger, e);
        }

        Connections.AbortAll(ClosedError!); // set before Stop is called
        while (_pendingEndpointCloses.TryDequeue(out var operation))
            operation.SetResult(true);
    }

    private sealed class CloseOperation(QuicEndpointDriver driver) : DriverOperation<bool>(driver)
    {
        protected override void CompleteOrWait()
        {
            if (Driver._isStopped)
            {
                SetResult(true);
                return;
            }

            Driver._pendingEndpointCloses.Add(this);
            if (Driver.ClosedError is null)
                Driver.BeginClosing();
        }

        protected override void RemoveFromWaitQueue() => Driver._pendingEndpointCloses.Remove(this);
    }
}
