using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>The state machine of a node's connection to a relay: reconnection, failure detection and the send queue.</summary>
/// <remarks>
/// <para>The phases cycle through Waiting, Opening and Open. After a failure, the client retries after a random delay, with exponential
/// backoff from 10 ms to 16 s. A connection that lasts 30 s resets the backoff.</para>
/// <para>The client sends a ping on connecting, after receiving nothing for 15 s, and when the network changes. The connection is considered
/// lost if no frame arrives within 5 s of a ping, or if a write blocks for 10 s. One <see cref="RelayLink"/> per connection tracks this.</para>
/// </remarks>
internal sealed class RelayClientCore
{
    /// <summary>The timeout of one attempt, including DNS, TLS and authentication.</summary>
    public static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    public const int MaxQueuedDatagrams = 256;

    /// <summary>The maximum time that a datagram stays queued before it is dropped.</summary>
    public static readonly TimeSpan MaxQueueTime = TimeSpan.FromSeconds(3);

    private const int MaxQueuedBytes = 4 << 20;

    private static readonly TimeSpan IdleTimeBeforePing = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinBackOff = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan MaxBackOff = TimeSpan.FromSeconds(16);
    private static readonly TimeSpan BackOffResetAfter = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RefusedRetryDelay = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxRestartTime = TimeSpan.FromMinutes(1);

    private readonly RandomSource _random;
    private readonly RelaySendQueue _sendQueue = new(MaxQueuedDatagrams, MaxQueuedBytes, MaxQueueTime);
    private RelayLink _link;
    private Phase _phase;
    private TimeSpan _nextAttemptAt;
    private TimeSpan _openedAt;
    private TimeSpan _closeDeadline;
    private TimeSpan? _announcedReconnectAt;
    private TimeSpan _restartDeadline;
    private int _failureCount;

    /// <summary>Creates the state machine. The first connection attempt is due immediately.</summary>
    public RelayClientCore(RandomSource random, TimeSpan now)
    {
        _random = random;
        _link = CreateLink();
        _nextAttemptAt = now;
        _restartDeadline = now;
    }

    private enum Phase
    {
        Waiting,
        Opening,
        Open,
        Closing,
        Closed,
    }

    /// <summary>The state reported to the node.</summary>
    public RelayClientState State { get; private set; } = new RelayClientState.Connecting(null);

    /// <summary>Whether there is a connection to read and write.</summary>
    public bool IsOpen => _phase is Phase.Open or Phase.Closing;

    /// <summary>Whether <see cref="Close"/> was called. An open connection still flushes its queue.</summary>
    public bool IsClosing => _phase is Phase.Closing or Phase.Closed;

    /// <summary>The number of datagrams that expired or were dropped because the queue was full.</summary>
    public long DroppedCount => _sendQueue.DroppedCount;

    /// <summary>The time at which <see cref="HandleTimeout"/> or the next connection attempt is due.</summary>
    public TimeSpan NextTimeout => _phase switch
    {
        Phase.Waiting => _nextAttemptAt,
        Phase.Open => _link.NextTimeout,
        Phase.Closing => _closeDeadline,
        _ => TimeSpan.MaxValue,
    };

    public bool IsAttemptDue(TimeSpan now) => _phase == Phase.Waiting && now >= _nextAttemptAt;

    /// <summary>Whether the relay has announced a restart, during which failures are expected.</summary>
    public bool IsRestarting(TimeSpan now) => now < _restartDeadline;

    /// <summary>Starts an attempt. Report its outcome with <see cref="Open"/>, <see cref="OnConnectionLost"/> or <see cref="OnRefused"/>.</summary>
    public void BeginAttempt() => _phase = Phase.Opening;

    /// <summary>Opens the link after the relay has authenticated the node.</summary>
    public void Open(TimeSpan now)
    {
        if (_phase != Phase.Opening)
            return;
        _phase = Phase.Open;
        State = new RelayClientState.Connected();
        _openedAt = now;
        _link = CreateLink();
        _link.RecordActivity(now);
        _link.SendPing(now);
    }

    /// <summary>Schedules a retry after a failed attempt or a lost connection.</summary>
    public void OnConnectionLost(string reason, TimeSpan now)
    {
        if (_phase is Phase.Waiting or Phase.Closed)
            return;
        if (_phase == Phase.Open && now - _openedAt >= BackOffResetAfter)
            _failureCount = 0;
        Disconnect(IsClosing ? State : new RelayClientState.Connecting(reason));
        _nextAttemptAt = now + ComputeNextBackOff();
        if (_announcedReconnectAt is not { } reconnectAt)
            return;

        // A restarting relay gives all clients the same reconnect time, so spread them over a tenth of its restart window.
        var maxJitter = Max(_restartDeadline - reconnectAt, TimeSpan.Zero) / 10;
        _nextAttemptAt = Max(_nextAttemptAt, reconnectAt + (maxJitter * _random.NextDouble()));
        _announcedReconnectAt = null;
    }

    /// <summary>Drops the queued datagrams and schedules a delayed retry after the relay has rejected the node.</summary>
    public void OnRefused(string reason, TimeSpan now)
    {
        if (_phase is Phase.Waiting or Phase.Closed)
            return;
        Disconnect(new RelayClientState.Refused(reason));
        _sendQueue.Clear();
        _nextAttemptAt = now + RefusedRetryDelay;
    }

    /// <summary>Starts closing. An open connection has up to one second to flush its queue.</summary>
    public void Close(TimeSpan now)
    {
        if (_phase == Phase.Open)
        {
            _phase = Phase.Closing;
            _closeDeadline = now + CloseTimeout;
        }
        else if (!IsClosing)
        {
            _phase = Phase.Closing; // makes Disconnect enter Closed instead of Waiting
            Disconnect(State);
        }
    }

    /// <summary>
    /// Pings or reconnects immediately after the host's addresses change, because the connection may have failed silently or the relay may
    /// have become reachable. A rejected client also reconnects, because the rejection may have come from a proxy in the previous network.
    /// </summary>
    public void OnNetworkChanged(TimeSpan now)
    {
        if (_phase == Phase.Open)
            _link.SchedulePing(now);
        else if (_phase == Phase.Waiting && now < _nextAttemptAt)
            _nextAttemptAt = now;
    }

    /// <summary>Sends a ping if one is due, and enforces the ping, write and close timeouts.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        if (_phase == Phase.Closing && now >= _closeDeadline)
            Disconnect(State);
        else if (_phase == Phase.Open && _link.HandleTimeout(now) is { } reason)
            OnConnectionLost(reason, now);
    }

    /// <summary>Queues datagrams and takes ownership of the message.</summary>
    /// <returns>False if the datagrams were dropped.</returns>
    public bool TrySend(RelayMessage message, int datagramCount, TimeSpan now)
    {
        if (_phase is not (Phase.Closing or Phase.Closed) && State is not RelayClientState.Refused)
            return _sendQueue.TryAdd(message, datagramCount, now);
        message.Release();
        return false;
    }

    /// <summary>Dequeues the next message. Call <see cref="OnWritten"/> when the write completes.</summary>
    public bool TryDequeue(TimeSpan now, out RelayMessage message)
    {
        message = default;
        return IsOpen && _link.TryDequeue(now, out message);
    }

    public void OnWritten() => _link.OnWritten();

    /// <summary>Handles a control frame. Any frame proves that the relay is alive.</summary>
    public void Receive(RelayFrame frame, TimeSpan now)
    {
        _link.RecordActivity(now);
        _link.ReplyIfPing(frame);
        if (frame.Type != RelayFrameType.Restarting)
            return;
        _announcedReconnectAt = now + Min(frame.ReconnectDelay, MaxRestartTime);
        _restartDeadline = now + Min(frame.RetryDuration, MaxRestartTime);
    }

    /// <summary>Records that datagrams arrived, which proves that the relay is alive.</summary>
    public void RecordActivity(TimeSpan now) => _link.RecordActivity(now);

    /// <summary>Counts a malformed frame, and drops the connection after too many.</summary>
    public void ReceiveMalformed(TimeSpan now)
    {
        if (_link.ReceiveMalformed() is { } reason)
            OnConnectionLost(reason, now);
    }

    private RelayLink CreateLink() => new(_sendQueue, _random, IdleTimeBeforePing, WriteTimeout);

    private void Disconnect(RelayClientState state)
    {
        _phase = IsClosing ? Phase.Closed : Phase.Waiting;
        State = state;
        _link.OnClosed();
        if (_phase == Phase.Closed)
            _sendQueue.Clear();
    }

    private TimeSpan ComputeNextBackOff()
    {
        var ceiling = MinBackOff * Math.Pow(2, Math.Min(++_failureCount, 16));
        return MinBackOff + ((Min(ceiling, MaxBackOff) - MinBackOff) * _random.NextDouble());
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;
}
