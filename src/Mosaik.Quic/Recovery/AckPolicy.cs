namespace Mosaik.Quic.Recovery;

/// <summary>Decides when an ACK frame is due in one packet number space.</summary>
/// <remarks>
/// <para>
/// Algorithm (RFC 9000 §13.2): an ACK is due after two ack-eliciting packets that together fill a datagram; at once
/// when a packet arrives out of order or opens a gap, when it is marked CE, and for every ack-eliciting Initial or
/// Handshake packet; otherwise <see cref="MaxAckDelay"/> after the first unacknowledged ack-eliciting packet. Packets
/// that do not elicit an ACK never make one due, so two endpoints cannot acknowledge each other's acknowledgements for
/// ever.
/// </para>
/// <para>
/// Small packets are counted by their bytes, as TCP does (RFC 5681 §4.2, to which RFC 9000 §13.2.2 refers): senders count
/// their window in bytes, and where each datum has a packet of its own, an ACK for every second one costs both ends
/// more than the datums.
/// </para>
/// <para>
/// Method order: <see cref="OnPacketReceived"/> for each new packet of a receive drain; after the whole drain
/// <see cref="IsDue"/>, once, so that a coalesced batch causes one ACK; <see cref="HasUnreported"/> says whether an ACK
/// may ride on a packet that leaves anyway; <see cref="OnAckSent"/> when the frame was written. <see cref="Deadline"/>
/// belongs into the connection's next timeout.
/// </para>
/// </remarks>
internal sealed class AckPolicy
{
    /// <summary>Ack-eliciting packets that may wait for an ACK (RFC 9000 §13.2.2).</summary>
    public const int AckElicitingThreshold = 2;

    /// <summary>
    /// Bytes they have together before an ACK is due: half of the smallest congestion window (RFC 9002 §7.2), so that
    /// nobody waits for an ACK that is not due yet.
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

    /// <summary>When an ACK becomes due by time alone, or null while none is owed.</summary>
    public TimeSpan? Deadline { get; private set; }

    /// <summary>Whether packets arrived that no ACK frame has reported yet.</summary>
    public bool HasUnreported { get; private set; }

    /// <summary>Whether an ack-eliciting packet waits for its ACK: worth riding on any packet that leaves.</summary>
    public bool IsOwed => _unacknowledgedEliciting > 0;

    /// <summary>Notes a packet of so many bytes that was authenticated and is not a duplicate.</summary>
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

    /// <summary>Whether an ACK must be sent now, alone if no other packet leaves.</summary>
    public bool IsDue(TimeSpan now) =>
        IsOwed && (_immediate || now >= Deadline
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
