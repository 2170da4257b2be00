namespace Mosaik.Quic.Recovery;

/// <summary>Decides when an ACK frame is due in one packet number space.</summary>
/// <remarks>
/// <para>An ACK is due after two or more ack-eliciting packets that together fill a datagram (RFC 9000 §13.2). It is due immediately for a
/// packet that is out of order, is marked CE, follows an idle period, or is an Initial or Handshake packet. Otherwise it is due after
/// <see cref="MaxAckDelay"/>. Only ack-eliciting packets count, which prevents ACK loops.</para> <para>As in TCP (RFC 5681 §4.2, cited by
/// RFC 9000 §13.2.2), small packets are counted by bytes. Congestion windows are in bytes, and acknowledging every second small message
/// would cost more than the messages.</para> <para>Call <see cref="OnPacketReceived"/> for each new packet, then <see cref="IsDue"/> once
/// per batch so that the batch gets one ACK, and <see cref="OnAckSent"/> after writing the frame. Include <see cref="Deadline"/> in the
/// connection's next timeout.</para>
/// </remarks>
internal sealed class AckPolicy
{
    /// <summary>The number of ack-eliciting packets required to trigger an ACK (RFC 9000 §13.2.2).</summary>
    public const int AckElicitingThreshold = 2;

    /// <summary>
    /// The bytes required to trigger an ACK: half the minimum congestion window (RFC 9002 §7.2), so that a delayed ACK never blocks the
    /// sender.
    /// </summary>
    public const int AckElicitingBytes = 1200;

    /// <summary>Our max_ack_delay, the protocol's default, hence not sent as a parameter.</summary>
    public static readonly TimeSpan MaxAckDelay = TimeSpan.FromMilliseconds(25);

    /// <summary>After this much silence, no second packet is likely to follow, and delaying the ACK would only cost a timer wake-up.</summary>
    public static readonly TimeSpan IdleAfter = TimeSpan.FromMilliseconds(200);

    private readonly bool _delaysAcks;
    private int _unacknowledgedEliciting;
    private long _unacknowledgedBytes;
    private bool _immediate;
    private ulong? _largest;
    private TimeSpan _largestReceivedAt;
    private TimeSpan? _elicitedAt;

    /// <summary>A policy for one space; only the application space delays its ACKs.</summary>
    public AckPolicy(PacketSpaceId space) => _delaysAcks = space == PacketSpaceId.Application;

    /// <summary>When the delayed ACK is due; null if none is pending.</summary>
    public TimeSpan? Deadline { get; private set; }

    /// <summary>Whether packets arrived that no ACK frame has reported yet.</summary>
    public bool HasUnreported { get; private set; }

    /// <summary>Whether an ack-eliciting packet is unacknowledged, so that any outgoing packet should include an ACK.</summary>
    public bool IsPending => _unacknowledgedEliciting > 0;

    /// <summary>Records an authenticated packet that is not a duplicate.</summary>
    public void OnPacketReceived(
        TimeSpan now, ulong packetNumber, int size, bool ackEliciting, bool congestionExperienced = false)
    {
        var inOrder = _largest is null || packetNumber == _largest + 1;
        HasUnreported = true;
        if (_largest is null || packetNumber > _largest)
        {
            _largest = packetNumber;
            _largestReceivedAt = now;
        }
        if (!ackEliciting)
            return;

        _unacknowledgedEliciting++;
        _unacknowledgedBytes += size;
        if (!_delaysAcks || !inOrder || congestionExperienced || now - _elicitedAt >= IdleAfter)
            _immediate = true;
        _elicitedAt = now;
        Deadline ??= now + MaxAckDelay;
    }

    /// <summary>Whether an ACK must be sent now, even in a packet of its own.</summary>
    public bool IsDue(TimeSpan now) =>
        IsPending && (_immediate || now >= Deadline
            || (_unacknowledgedEliciting >= AckElicitingThreshold && _unacknowledgedBytes >= AckElicitingBytes));

    /// <summary>How long the largest received packet has waited: the ACK Delay field before scaling.</summary>
    public TimeSpan AckDelay(TimeSpan now) =>
        _largest is null || now < _largestReceivedAt ? TimeSpan.Zero : now - _largestReceivedAt;

    /// <summary>An ACK frame with everything received so far was written.</summary>
    public void OnAckSent()
    {
        _unacknowledgedEliciting = 0;
        _unacknowledgedBytes = 0;
        _immediate = false;
        HasUnreported = false;
        Deadline = null;
    }
}
