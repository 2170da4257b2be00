using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>
/// Chooses the next frame to write on an open relay connection, and detects connection failures with pings and write timeouts. Both the
/// client and the server use this class.
/// </summary>
/// <param name="datagrams">The queue of outgoing datagrams.</param>
/// <param name="random">Generates ping payloads.</param>
/// <param name="idleTimeBeforePing">How long the peer may be idle before it is pinged.</param>
/// <param name="writeTimeout">How long a write may block.</param>
internal sealed class RelayLink(RelaySendQueue datagrams, RandomSource random, TimeSpan idleTimeBeforePing, TimeSpan writeTimeout)
{
    // The capacity of the control frame queue. If a peer sends pings faster than it reads the pongs, the excess pongs are dropped.
    private const int MaxControlFrames = 16;

    private const int MaxMalformedFrames = 16;

    private static readonly TimeSpan PongTimeout = TimeSpan.FromSeconds(5);

    private readonly Queue<RelayMessage> _controlFrames = new();
    private TimeSpan _pingAt = TimeSpan.MaxValue;
    private TimeSpan? _pongDeadline;
    private TimeSpan? _writeDeadline;
    private int _malformedCount;

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next.</summary>
    public TimeSpan NextTimeout => _writeDeadline is { } writeDeadline && writeDeadline < NextPingTimeout ? writeDeadline : NextPingTimeout;

    private TimeSpan NextPingTimeout => _pongDeadline ?? _pingAt;

    /// <summary>Sends a ping when it is due.</summary>
    /// <returns>The reason if the connection has timed out, otherwise null.</returns>
    public string? HandleTimeout(TimeSpan now)
    {
        if (now >= _writeDeadline)
            return $"it has not accepted any data for {writeTimeout.TotalSeconds} s";
        if (now >= _pongDeadline)
            return $"it has not answered a ping for {PongTimeout.TotalSeconds} s";
        if (_pongDeadline is null && now >= _pingAt)
            SendPing(now);
        return null;
    }

    public void SendPing(TimeSpan now)
    {
        Span<byte> data = stackalloc byte[RelayFrame.PingLength];
        random.Fill(data);
        SendControl(RelayFrameWriter.EncodePing(data));
        _pongDeadline = now + PongTimeout;
    }

    /// <summary>Makes a ping due immediately, because the peer may have become unreachable.</summary>
    public void SchedulePing(TimeSpan now) => _pingAt = now;

    /// <summary>Queues a control frame, which has priority over datagrams.</summary>
    public void SendControl(ReadOnlySpan<byte> frame)
    {
        if (_controlFrames.Count < MaxControlFrames)
            _controlFrames.Enqueue(RelayMessage.CopyFrom(frame));
    }

    /// <summary>Dequeues the next message. Call <see cref="OnWritten"/> when the write completes.</summary>
    public bool TryDequeue(TimeSpan now, out RelayMessage message)
    {
        if (!_controlFrames.TryDequeue(out message) && !datagrams.TryDequeue(now, out message))
            return false;
        _writeDeadline = now + writeTimeout;
        return true;
    }

    public void OnWritten() => _writeDeadline = null;

    /// <summary>Resets the ping timers. Any received frame proves that the peer is alive.</summary>
    public void RecordActivity(TimeSpan now)
    {
        _pingAt = now + idleTimeBeforePing;
        _pongDeadline = null;
    }

    public void ReplyIfPing(RelayFrame frame)
    {
        if (frame.Type == RelayFrameType.Ping)
            SendControl(RelayFrameWriter.EncodePong(frame.Payload));
    }

    /// <summary>Counts a malformed frame.</summary>
    /// <returns>The reason to close the connection if there were too many, otherwise null.</returns>
    public string? ReceiveMalformed() =>
        ++_malformedCount > MaxMalformedFrames ? $"more than {MaxMalformedFrames} of its frames were malformed" : null;

    /// <summary>Discards the control frames. Datagrams stay queued for the next connection.</summary>
    public void OnClosed()
    {
        while (_controlFrames.TryDequeue(out var message))
            message.Release();
    }
}
