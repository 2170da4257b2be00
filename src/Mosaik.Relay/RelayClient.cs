using System.Net.WebSockets;
using Mosaik.Quic;
using Mosaik.Quic.Crypto;
using Mosaik.Relay.Driver;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Relay;

/// <summary>A node's connection to one relay. The client reconnects automatically until it is disposed.</summary>
/// <remarks>
/// The main loop owns the connection and runs two pumps: one loop that reads frames and one that writes frames. The pumps and
/// <see cref="TrySend"/> share a <see cref="RelayClientCore"/>, the I/O-free state machine that holds the send queue and the timeouts.
/// Its lock is held only briefly, to enqueue or dequeue a message.
/// </remarks>
internal sealed class RelayClient : IAsyncDisposable
{
    private static readonly TimeSpan MaxSleep = TimeSpan.FromMinutes(1);

    private readonly RelayClientOptions _options;
    private readonly IRelayReceiver _receiver;
    private readonly Ed25519SigningKey _key;
    private readonly Lock _lock = new();
    private readonly RelayClientCore _core;
    private readonly Signal _mainLoopSignal;
    private readonly Signal _writerSignal;
    private readonly CancellationTokenSource _shutdown = new();
    private readonly long _startTimestamp;
    private readonly Task _loop;
    private volatile RelayClientState _state;
    private bool _hasLoggedDuplicateId;
    private bool _hasLoggedFailure;
    private long _sentFrameCount;
    private long _receivedFrameCount;
    private int _disposed;

    /// <summary>Starts connecting in the background.</summary>
    public RelayClient(RelayClientOptions options, IRelayReceiver receiver)
    {
        _options = options;
        _receiver = receiver;
        _key = Ed25519SigningKey.FromSeed(options.IdentitySeed.Span);
        _startTimestamp = options.TimeProvider.GetTimestamp();
        _core = new RelayClientCore(options.Random, TimeSpan.Zero);
        _state = _core.State;
        _mainLoopSignal = new Signal(options.Scheduler, options.TimeProvider);
        _writerSignal = new Signal(options.Scheduler, options.TimeProvider);
        _loop = options.Scheduler.Start(RunAsync);
    }

    /// <summary>The relay URL, as configured.</summary>
    public Uri Relay => _options.Relay;

    public RelayClientState State => _state;

    /// <summary>The number of datagrams that expired or were dropped because the queue was full.</summary>
    public long DroppedCount
    {
        get
        {
            lock (_lock)
                return _core.DroppedCount;
        }
    }

    private TimeSpan Now => _options.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>
    /// Sends datagrams to a node through the relay without blocking. While disconnected, up to 256 datagrams are queued for up to 3 s.
    /// </summary>
    /// <param name="destination">The node's id, 32 bytes.</param>
    /// <param name="ecn">The ECN bits.</param>
    /// <param name="segmentSize">The length of every datagram except the last; 0 for a single datagram.</param>
    /// <param name="datagrams">The datagrams, back to back.</param>
    /// <returns>
    /// False if any datagrams were dropped because the queue is full or the relay has rejected this node. QUIC retransmits the lost data.
    /// </returns>
    public bool TrySend(ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(destination.Length, RelayFrame.IdLength, nameof(destination));
        var isBatch = segmentSize > 0 && segmentSize < datagrams.Length;

        // A large batch is split into several frames, but never within a datagram.
        var maxBytesPerFrame = isBatch ? RelayFrame.MaxDatagramBytes / segmentSize * segmentSize : RelayFrame.MaxDatagramBytes;
        if (datagrams.IsEmpty || maxBytesPerFrame == 0 || (!isBatch && datagrams.Length > maxBytesPerFrame))
            return false;
        var isQueued = true;
        for (var rest = datagrams; !rest.IsEmpty;)
        {
            var chunk = rest[..Math.Min(rest.Length, maxBytesPerFrame)];
            rest = rest[chunk.Length..];
            var message = RelayMessage.FromDatagrams(destination, ecn, segmentSize, chunk);
            lock (_lock)
                isQueued &= _core.TrySend(message, isBatch ? (chunk.Length + segmentSize - 1) / segmentSize : 1, Now);
        }

        _writerSignal.Set();
        return isQueued;
    }

    /// <summary>Checks the relay's reachability immediately, because the host's addresses have changed.</summary>
    public void OnNetworkChanged()
    {
        UpdateCore(core => core.OnNetworkChanged(Now));
        _mainLoopSignal.Set();
    }

    /// <summary>Disconnects, after flushing the queue for at most one second.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
        {
            bool isOpen;
            lock (_lock)
            {
                _core.Close(Now);
                isOpen = _core.IsOpen;
            }

            if (!isOpen)
                _shutdown.Cancel();
            _writerSignal.Set();
            _mainLoopSignal.Set();
        }

        await _loop.ConfigureAwait(false);
        _key.Dispose();
        RelayClientLog.Disconnected(_options.Logger, Relay, _sentFrameCount, _receivedFrameCount, DroppedCount);
    }

    private async Task RunAsync()
    {
        while (!_shutdown.IsCancellationRequested)
        {
            try
            {
                await BeginAttemptWhenDueAsync().ConfigureAwait(false);
                using var socket = await ConnectAsync().ConfigureAwait(false);
                await RunConnectionAsync(socket).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (_shutdown.IsCancellationRequested)
            {
                return;
            }
            catch (RelayRefusedException refusal)
            {
                UpdateCore(core => core.OnRefused(refusal.Message, Now));
            }
            catch (Exception failure) // every failure is retried
            {
                UpdateCore(core => core.OnConnectionLost(DescribeFailure(failure), Now));
            }

            PublishState();
        }
    }

    private async ValueTask BeginAttemptWhenDueAsync()
    {
        while (true)
        {
            TimeSpan nextTimeout;
            lock (_lock)
            {
                if (_core.IsAttemptDue(Now))
                {
                    _core.BeginAttempt();
                    return;
                }

                nextTimeout = _core.NextTimeout;
            }

            await _mainLoopSignal.WaitAsync(GetDelayUntil(nextTimeout), _shutdown.Token).ConfigureAwait(false);
        }
    }

    private async ValueTask<WebSocket> ConnectAsync()
    {
        using var timeout = new CancellationTokenSource(RelayClientCore.ConnectTimeout, _options.TimeProvider);
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, _shutdown.Token);
        WebSocket? socket = null;
        try
        {
            socket = await (_options.OpenSocket ?? RelayDialer.OpenAsync)(_options, linkedCancellation.Token).ConfigureAwait(false);
            await AuthenticateAsync(socket, linkedCancellation.Token).ConfigureAwait(false);
            return socket;
        }
        catch (Exception failure)
        {
            socket?.Dispose();
            if (timeout.IsCancellationRequested && !_shutdown.IsCancellationRequested)
                throw new TimeoutException($"it did not respond within {RelayClientCore.ConnectTimeout.TotalSeconds} s", failure);
            throw;
        }
    }

    private async ValueTask AuthenticateAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        var handshake = new RelayClientHandshake(_key);
        while (handshake.IsAdmitted is null)
        {
            if (await socket.ReceiveFrameAsync(cancellationToken).ConfigureAwait(false) is not { } message)
                throw new WebSocketException("it closed the connection before it admitted this node");
            var response = handshake.Receive(message.Span);
            message.Release();
            if (response is not null)
                await socket.SendFrameAsync(response, cancellationToken).ConfigureAwait(false);
            else if (handshake is { IsAdmitted: null, FailureReason: { } problem })
                throw new WebSocketException(problem);
        }

        if (handshake.IsAdmitted == false)
            throw new RelayRefusedException(handshake.FailureReason ?? "it gave no reason");
    }

    /// <summary>Runs the pumps and timers until the core closes the connection.</summary>
    private async ValueTask RunConnectionAsync(WebSocket socket)
    {
        UpdateCore(core => core.Open(Now));
        PublishState();
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(_shutdown.Token);
        var readTask = _options.Scheduler.Start(() => PumpAsync(ReadAsync(socket, linkedCancellation.Token)));
        var writeTask = _options.Scheduler.Start(() => PumpAsync(WriteAsync(socket, linkedCancellation.Token)));
        while (UpdateCore(core => core.HandleTimeout(Now)) is { } nextTimeout)
        {
            _writerSignal.Set(); // a ping may have been queued
            await _mainLoopSignal.WaitAsync(GetDelayUntil(nextTimeout)).ConfigureAwait(false);
        }

        linkedCancellation.Cancel();
        socket.Abort();
        _writerSignal.Set();
        await readTask.ConfigureAwait(false);
        await writeTask.ConfigureAwait(false);
        if (_core.IsClosing)
            _shutdown.Cancel();
    }

    /// <summary>Runs a pump, and reports the connection as lost when the pump exits.</summary>
    private async Task PumpAsync(ValueTask pump)
    {
        var reason = "it closed the connection";
        try
        {
            await pump.ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            reason = DescribeFailure(failure);
        }

        UpdateCore(core => core.OnConnectionLost(reason, Now));
        _mainLoopSignal.Set();
    }

    private async ValueTask ReadAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        while (await socket.ReceiveFrameAsync(cancellationToken).ConfigureAwait(false) is { } message)
        {
            _receivedFrameCount++;
            try
            {
                Receive(message.Span);
            }
            finally
            {
                message.Release();
            }
        }
    }

    private async ValueTask WriteAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        while (true)
        {
            RelayMessage message;
            bool isOpen, isClosing;
            lock (_lock)
            {
                _core.OnWritten(); // clears the write timeout of the previous message, if any
                _core.TryDequeue(Now, out message);
                isOpen = _core.IsOpen;
                isClosing = _core.IsClosing;
            }

            if (message.Buffer is not null)
            {
                try
                {
                    await socket.SendFrameAsync(message.Memory, cancellationToken).ConfigureAwait(false);
                    _sentFrameCount++;
                }
                finally
                {
                    message.Release();
                }
            }
            else if (isOpen && isClosing)
            {
                // Wait until the read pump sees the relay's close frame. Aborting earlier could discard the last writes.
                await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken).ConfigureAwait(false);
                while (true) // exits by cancellation
                    await _writerSignal.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
            else
            {
                await _writerSignal.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private void Receive(ReadOnlySpan<byte> message)
    {
        if (!RelayFrame.TryRead(message, out var frame))
        {
            UpdateCore(core => core.ReceiveMalformed(Now));
            _mainLoopSignal.Set();
            return;
        }

        if (frame.Type is RelayFrameType.RelayToClientDatagram or RelayFrameType.RelayToClientDatagramBatch)
        {
            lock (_lock)
                _core.RecordActivity(Now);
            _receiver.OnReceived(this, frame.Id, frame.Ecn, frame.SegmentSize, frame.Payload);
            return;
        }

        lock (_lock)
            _core.Receive(frame, Now);
        _writerSignal.Set(); // a pong may have been queued
        LogStatusFrame(frame);
    }

    private void LogStatusFrame(RelayFrame frame)
    {
        switch (frame.Type)
        {
            case RelayFrameType.Restarting:
                RelayClientLog.Restarting(_options.Logger, Relay);
                break;
            case RelayFrameType.Health or RelayFrameType.Status:
                // A Health frame reports a second connection with this node's id as free text, and a Status frame as a code.
                var isDuplicateId = frame.Type == RelayFrameType.Health
                    ? frame.Text.Contains("with the same", StringComparison.OrdinalIgnoreCase)
                    : frame.Payload[0] == (byte)RelayStatus.SameIdElsewhere;
                var text = frame.Type == RelayFrameType.Health ? frame.Text : ((RelayStatus)frame.Payload[0]).ToString();
                if (!isDuplicateId)
                    RelayClientLog.StatusReceived(_options.Logger, Relay, text);
                else if (!_hasLoggedDuplicateId)
                    RelayClientLog.DuplicateId(_options.Logger, Relay, text);
                _hasLoggedDuplicateId |= isDuplicateId;
                break;
        }
    }

    /// <summary>Runs an action on the core under the lock.</summary>
    /// <returns>The core's next timeout, or null if no connection is open.</returns>
    private TimeSpan? UpdateCore(Action<RelayClientCore> change)
    {
        lock (_lock)
        {
            change(_core);
            return _core.IsOpen ? _core.NextTimeout : null;
        }
    }

    /// <summary>Logs the state and notifies the receiver, if the state has changed.</summary>
    private void PublishState()
    {
        RelayClientState state;
        bool isFailureExpected;
        lock (_lock)
            (state, isFailureExpected) = (_core.State, _core.IsRestarting(Now) || _core.IsClosing);
        if (state == _state)
            return;
        _state = state;
        switch (state)
        {
            case RelayClientState.Connected:
                RelayClientLog.Connected(_options.Logger, Relay);
                _hasLoggedFailure = false;
                break;
            case RelayClientState.Connecting { Failure: { } failure } when isFailureExpected || _hasLoggedFailure:
                RelayClientLog.StillUnavailable(_options.Logger, Relay, failure);
                break;
            case RelayClientState.Connecting { Failure: { } failure }:
                RelayClientLog.Unavailable(_options.Logger, Relay, failure);
                _hasLoggedFailure = true;
                break;
            case RelayClientState.Refused refused:
                RelayClientLog.Refused(_options.Logger, Relay, refused.Reason);
                break;
        }

        _receiver.OnStateChanged(this, state);
    }

    /// <summary>
    /// Returns the delay until a deadline, rounded up to milliseconds. Timers round down, so the loop would otherwise wake too early and
    /// spin.
    /// </summary>
    private TimeSpan GetDelayUntil(TimeSpan nextTimeout)
    {
        var sleep = nextTimeout - Now;
        return sleep > MaxSleep ? MaxSleep : TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(sleep.TotalMilliseconds)));
    }

    /// <summary>Returns a failure's message, preferring the innermost exception because it describes the root cause.</summary>
    private static string DescribeFailure(Exception failure) =>
        failure is TimeoutException ? failure.Message : failure.GetBaseException().Message.TrimEnd('.');
}
