namespace Mosaik.Quic.Recovery;

/// <summary>A run of consecutive lost packets in one space, used to detect persistent congestion (RFC 9002 §7.6.2).</summary>
/// <remarks>
/// The run ends when a packet that was sent between two lost packets is acknowledged. The run also ends when any packet sent since the
/// start of the run is acknowledged in another packet number space. This second rule is slightly more conservative than the RFC.
/// </remarks>
internal struct LossRun
{
    private bool _isActive;

    /// <summary>When the first ack-eliciting lost packet was sent.</summary>
    public TimeSpan FirstSentAt { get; private set; }

    /// <summary>When the last ack-eliciting lost packet was sent.</summary>
    public TimeSpan LastSentAt { get; private set; }

    public readonly TimeSpan Duration => _isActive ? LastSentAt - FirstSentAt : TimeSpan.Zero;

    /// <summary>Adds a lost ack-eliciting packet.</summary>
    public void Extend(TimeSpan timeSent)
    {
        if (!_isActive)
        {
            _isActive = true;
            FirstSentAt = timeSent;
        }
        LastSentAt = timeSent;
    }

    /// <summary>Ends the run because a later packet in this space was acknowledged.</summary>
    public void Reset() => _isActive = false;

    /// <summary>
    /// Handles an acknowledged packet from another space: ends the run if that packet was sent at or after <see cref="FirstSentAt"/>.
    /// </summary>
    public void ResetIfStartedAtOrBefore(TimeSpan timeSent)
    {
        if (_isActive && timeSent >= FirstSentAt)
            _isActive = false;
    }
}
