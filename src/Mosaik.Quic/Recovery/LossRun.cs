using System.Runtime.InteropServices;

namespace Mosaik.Quic.Recovery;

/// <summary>A run of consecutive lost packets in one space, used to detect persistent congestion (RFC 9002 §7.6.2).</summary>
/// <remarks>
/// The run ends when a packet that was sent between two lost packets is acknowledged. The run also ends when any packet sent since the
/// start of the run is acknowledged in another packet number space. This second rule is slightly more conservative than the RFC.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal struct LossRun
{
    private TimeSpan? _firstSentAt;
    private TimeSpan _lastSentAt;

    public readonly TimeSpan Duration => (_lastSentAt - _firstSentAt) ?? TimeSpan.Zero;

    /// <summary>Adds a lost ack-eliciting packet.</summary>
    public void Extend(TimeSpan timeSent)
    {
        _firstSentAt ??= timeSent;
        _lastSentAt = timeSent;
    }

    /// <summary>Ends the run because a later packet in this space was acknowledged.</summary>
    public void Reset() => _firstSentAt = null;

    /// <summary>
    /// Handles an acknowledged packet from another space: ends the run if that packet was sent at or after the first lost packet.
    /// </summary>
    public void ResetIfStartedAtOrBefore(TimeSpan timeSent)
    {
        if (timeSent >= _firstSentAt)
            _firstSentAt = null;
    }
}
