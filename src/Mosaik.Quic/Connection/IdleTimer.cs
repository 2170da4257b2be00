using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>The idle timeout, handshake timeout and keep-alive timer of a connection (RFC 9000 §10.1).</summary>
internal sealed class IdleTimer(ConnectionSettings settings, LossDetector lossDetector, TimeSpan start)
{
    private TimeSpan _timeout = settings.IdleTimeout;
    private TimeSpan _idleSince = start;
    private TimeSpan _keepAliveInterval;    // set when the peer's parameters arrive
    private TimeSpan? _handshakeDeadline = start + settings.HandshakeTimeout;
    private TimeSpan? _keepAliveDeadline;
    private bool _sentSinceLastReceive;

    /// <summary>The loss detector of the active path.</summary>
    public LossDetector Loss { get; set; } = lossDetector;

    /// <summary>The idle time after which the connection or one of its paths sends a PING; zero = never.</summary>
    public TimeSpan KeepAliveInterval => _keepAliveInterval;

    public bool IsPingPending { get; private set; }

    /// <summary>The earliest of the three deadlines, or <see cref="TimeSpan.MaxValue"/> if none is set.</summary>
    public TimeSpan NextTimeout
    {
        get
        {
            var next = IdleDeadline;
            if (_handshakeDeadline < next)
                next = _handshakeDeadline.Value;
            return _keepAliveDeadline < next ? _keepAliveDeadline.Value : next;
        }
    }

    /// <summary>
    /// The time at which the connection times out. The timeout is at least three probe timeouts, so that one lost packet does not close the
    /// connection. Computed on demand because every packet changes the deadline.
    /// </summary>
    private TimeSpan IdleDeadline
    {
        get
        {
            if (_timeout <= TimeSpan.Zero)
                return TimeSpan.MaxValue;
            var minTimeout = Loss.ThreeProbeTimeouts;
            return _idleSince + (_timeout > minTimeout ? _timeout : minTimeout);
        }
    }

    /// <summary>Uses the shorter of the local idle timeout and the peer's idle timeout.</summary>
    public void ApplyPeerParameters(TransportParameters peer)
    {
        var peerTimeout = TimeSpan.FromMilliseconds(
            Math.Min(peer.MaxIdleTimeoutMilliseconds, ConnectionSettings.MaxTimeout.TotalMilliseconds));
        if (_timeout == TimeSpan.Zero || (peerTimeout != TimeSpan.Zero && peerTimeout < _timeout))
            _timeout = peerTimeout;
        // Allow at least three keep-alives per idle timeout, so that the connection survives a lost one.
        var maxInterval = _timeout == TimeSpan.Zero ? TimeSpan.MaxValue : _timeout / 3;
        _keepAliveInterval = settings.KeepAliveInterval < maxInterval ? settings.KeepAliveInterval : maxInterval;
    }

    /// <summary>Cancels the handshake timeout and enables keep-alives.</summary>
    public void OnHandshakeComplete() => _handshakeDeadline = null;

    /// <summary>Restarts the timer when an authenticated packet arrives.</summary>
    public void OnReceived(TimeSpan now)
    {
        _sentSinceLastReceive = false;
        Restart(now);
    }

    /// <summary>Restarts the timer if this is the first ack-eliciting packet sent since a packet was last received.</summary>
    public void OnAckElicitingSent(TimeSpan now)
    {
        if (_sentSinceLastReceive)
            return;
        _sentSinceLastReceive = true;
        Restart(now);
    }

    public QuicCloseKind? GetExpiredTimeout(TimeSpan now)
    {
        if (now >= _handshakeDeadline)
            return QuicCloseKind.HandshakeTimeout;
        return now >= IdleDeadline ? QuicCloseKind.IdleTimeout : null;
    }

    /// <summary>Requests a PING if the keep-alive interval has elapsed.</summary>
    public bool TryScheduleKeepAlive(TimeSpan now)
    {
        if (_keepAliveDeadline is not { } deadline || now < deadline)
            return false;
        RequestPing();
        _keepAliveDeadline = now + _keepAliveInterval;
        return true;
    }

    public void RequestPing()
    {
        IsPingPending = true;
    }

    /// <summary>Writes a pending PING unless the packet is already ack-eliciting. Call after all other frames.</summary>
    public void WritePing(ref FrameWriter writer, ref SentFrameList frames)
    {
        foreach (ref readonly var frame in frames.AsSpan())
            IsPingPending &= frame.Kind == SentFrameKind.Ack; // any other frame elicits an ACK, so no PING is needed
        if (!IsPingPending || !writer.TryWritePing())
            return;
        IsPingPending = false;
        frames.Add(new SentFrame(SentFrameKind.Ping));
    }

    private void Restart(TimeSpan now)
    {
        _idleSince = now;
        if (_keepAliveInterval > TimeSpan.Zero && _handshakeDeadline is null)
            _keepAliveDeadline = now + _keepAliveInterval;
    }
}
