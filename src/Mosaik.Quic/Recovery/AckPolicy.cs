namespace Mosaik.Quic.Recovery;

/// <summary>Decides when an ACK frame is due in one packet number space.</summary>
/// <remarks>
/// <para>An ACK is due after two or more ack-eliciting packets that total at least 1200 bytes (RFC 9000 §13.2). An ACK is due immediately
/// for a packet that is out of order, is marked ECN-CE, follows an idle period, or is an Initial or Handshake packet. Otherwise the ACK is
/// due after <see cref="MaxAckDelay"/>. Only ack-eliciting packets trigger an ACK, which prevents ACK loops.</para> <para>The byte
/// threshold follows TCP (RFC 5681 §4.2, cited by RFC 9000 §13.2.2). Acknowledging every second small packet would cost more than the
/// packets themselves, and is unnecessary because congestion windows are measured in bytes.</para> <para>Call
/// <see cref="OnPacketReceived"/> for each new packet, then <see cref="IsDue"/> once per batch so that the batch gets one ACK, and
/// <see cref="OnAckSent"/> after writing the frame. Include <see cref="Deadline"/> in the connection's next timeout.</para>
/// </remarks>
internal sealed class AckPolicy(PacketSpaceId space)
{
    /// <summary>The number of ack-eliciting packets required to trigger an ACK (RFC 9000 §13.2.2).</summary>
    public const int AckElicitingThreshold = 2;

    /// <summary>
    /// The bytes required to trigger an ACK: half the minimum congestion window (RFC 9002 §7.2), so that a delayed ACK never blocks the
    /// sender.
    /// </summary>
    public const int AckElicitingByteThreshold = 1200;

    /// <summary>
    /// After this many packets without a gap or a congestion mark, the sender's window is unlikely to be minimal, so the byte threshold
    /// doubles. The ACK for a request of about 1 KB can then share a packet with the response, even if an fsync delays that response.
    /// </summary>
    public const int UncongestedPacketCount = 64;

    /// <summary>The local max_ack_delay. It equals the protocol default, so the transport parameter is omitted.</summary>
    public static readonly TimeSpan MaxAckDelay = TimeSpan.FromMilliseconds(25);

    /// <summary>
    /// A packet that arrives after this much idle time is acknowledged immediately. A second packet is unlikely to follow, so delaying the
    /// ACK would only add a timer wake-up.
    /// </summary>
    public static readonly TimeSpan IdleThreshold = TimeSpan.FromMilliseconds(200);

    private readonly bool _delaysAcks = space == PacketSpaceId.Application;
    private int _pendingAckElicitingCount;
    private long _unacknowledgedBytes;
    private long _packetsSinceCongestion;
    private bool _isImmediateAckDue;
    private ulong? _largestReceived;
    private TimeSpan _largestReceivedAt;
    private TimeSpan? _lastAckElicitingAt;

    /// <summary>When the delayed ACK is due; null if none is pending.</summary>
    public TimeSpan? Deadline { get; private set; }

    /// <summary>Whether packets arrived that no ACK frame has reported yet.</summary>
    public bool HasUnreportedPackets { get; private set; }

    /// <summary>Whether an ack-eliciting packet has not been acknowledged yet. If so, any outgoing packet should include an ACK frame.</summary>
    public bool IsPending => _pendingAckElicitingCount > 0;

    private int ByteThreshold => _packetsSinceCongestion > UncongestedPacketCount ? 2 * AckElicitingByteThreshold : AckElicitingByteThreshold;

    /// <summary>Records an authenticated packet that is not a duplicate.</summary>
    public void OnPacketReceived(
        TimeSpan now, ulong packetNumber, int size, bool ackEliciting, bool congestionExperienced = false)
    {
        var inOrder = _largestReceived is null || packetNumber == _largestReceived + 1;
        _packetsSinceCongestion = inOrder && !congestionExperienced ? _packetsSinceCongestion + 1 : 0;
        HasUnreportedPackets = true;
        if (_largestReceived is null || packetNumber > _largestReceived)
        {
            _largestReceived = packetNumber;
            _largestReceivedAt = now;
        }
        if (!ackEliciting)
            return;

        _pendingAckElicitingCount++;
        _unacknowledgedBytes += size;
        var followsIdlePeriod = _lastAckElicitingAt is { } previousAt && now - previousAt >= IdleThreshold;
        if (!_delaysAcks || !inOrder || congestionExperienced || followsIdlePeriod)
            _isImmediateAckDue = true;
        _lastAckElicitingAt = now;
        Deadline ??= now + MaxAckDelay;
    }

    /// <summary>Whether an ACK must be sent now, even in a packet of its own.</summary>
    public bool IsDue(TimeSpan now) => IsPending && (_isImmediateAckDue || now >= Deadline || AreThresholdsReached);

    private bool AreThresholdsReached => _pendingAckElicitingCount >= AckElicitingThreshold && _unacknowledgedBytes >= ByteThreshold;

    /// <summary>Returns the time since the highest-numbered packet arrived, which is the unscaled value of the ACK Delay field.</summary>
    public TimeSpan GetAckDelay(TimeSpan now) =>
        _largestReceived is null || now < _largestReceivedAt ? TimeSpan.Zero : now - _largestReceivedAt;

    /// <summary>Records that an ACK frame for all received packets was written.</summary>
    public void OnAckSent()
    {
        _pendingAckElicitingCount = 0;
        _unacknowledgedBytes = 0;
        _isImmediateAckDue = false;
        HasUnreportedPackets = false;
        Deadline = null;
    }
}
