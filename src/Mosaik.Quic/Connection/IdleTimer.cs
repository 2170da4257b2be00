using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>How long a connection waits for its peer, and the PING that keeps it from ending in silence (RFC 9000 §10.1).</summary>
internal sealed class IdleTimer(ConnectionSettings settings, LossDetector loss, TimeSpan start)
{
    private TimeSpan _timeout = settings.IdleTimeout;
    private TimeSpan _idleSince = start;
    private TimeSpan _keepAliveInterval;    // known with the peer's parameters
    private TimeSpan? _handshakeDeadline = start + settings.HandshakeTimeout;
    private TimeSpan? _keepAliveDeadline;
    private bool _sentSinceLastReceive;

    /// <summary>Of the path that carries the data.</summary>
    public LossDetector Loss { get; set; } = loss;

    /// <summary>How long a connection, or one of its paths, may be quiet; zero = for ever.</summary>
    public TimeSpan KeepAliveInterval => _keepAliveInterval;

    /// <summary>Whether the peer is to be made to answer.</summary>
    public bool IsPingPending { get; private set; }

    /// <summary>The earliest of its deadlines; <see cref="TimeSpan.MaxValue"/> if there is none.</summary>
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
    /// Never earlier than after three probe timeouts, so that a lost packet does not end the connection. Computed when it is
    /// read: it moves with every packet.
    /// </summary>
    private TimeSpan IdleDeadline
    {
        get
        {
            if (_timeout <= TimeSpan.Zero)
                return TimeSpan.MaxValue;
            var minimum = Loss.ThreeProbeTimeouts;
            return _idleSince + (_timeout > minimum ? _timeout : minimum);
        }
    }

    /// <summary>The shorter timeout of both ends holds.</summary>
    public void ApplyPeerParameters(TransportParameters peer)
    {
        var theirs = TimeSpan.FromMilliseconds(
            Math.Min(peer.MaxIdleTimeoutMilliseconds, ConnectionSettings.LongestTimeout.TotalMilliseconds));
        if (_timeout == TimeSpan.Zero || (theirs != TimeSpan.Zero && theirs < _timeout))
            _timeout = theirs;
        // Or silence would end connections that are to outlive it.
        var longestSilence = _timeout == TimeSpan.Zero ? TimeSpan.MaxValue : _timeout / 3;
        _keepAliveInterval = settings.KeepAliveInterval < longestSilence ? settings.KeepAliveInterval : longestSilence;
    }

    /// <summary>The handshake was in time; from now on the connection is kept alive.</summary>
    public void OnHandshakeComplete() => _handshakeDeadline = null;

    /// <summary>An authentic packet came: the peer lives.</summary>
    public void OnReceived(TimeSpan now)
    {
        _sentSinceLastReceive = false;
        Restart(now);
    }

    /// <summary>The first ack-eliciting packet after something was received restarts the timer, too.</summary>
    public void OnAckElicitingSent(TimeSpan now)
    {
        if (_sentSinceLastReceive)
            return;
        _sentSinceLastReceive = true;
        Restart(now);
    }

    /// <summary>Why the connection has waited long enough, if it has.</summary>
    public QuicCloseKind? Expiry(TimeSpan now) =>
        now >= _handshakeDeadline ? QuicCloseKind.HandshakeTimeout : now >= IdleDeadline ? QuicCloseKind.IdleTimeout : null;

    /// <summary>Asks for a PING if the connection has been quiet for long enough.</summary>
    public bool TryKeepAlive(TimeSpan now)
    {
        if (!(now >= _keepAliveDeadline))
            return false;
        AskForPing();
        _keepAliveDeadline = now + _keepAliveInterval;
        return true;
    }

    /// <summary>The peer is to be made to answer.</summary>
    public void AskForPing()
    {
        IsPingPending = true;
    }

    /// <summary>Last in a packet: any ack-eliciting frame before it does the work of the PING.</summary>
    public void WritePing(ref FrameWriter writer, ref SentFrameList frames)
    {
        foreach (ref readonly var frame in frames.AsSpan())
            IsPingPending &= frame.Kind == SentFrameKind.Ack;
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
