using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Recovery;

// One timer serves two purposes (RFC 9002 §6.1.2, §6.2). If a packet is outstanding although a later one was acknowledged, the timer declares
// it lost at the time threshold. Otherwise it is the probe timeout, which requeues the oldest unacknowledged frames and then doubles.
internal sealed partial class LossDetector
{
    // Unlike RFC 9002 §6.2.1, an established connection stops doubling at one second or four periods, whichever is longer. The connection
    // would otherwise stay idle after an outage for as long as the outage has lasted.
    private TimeSpan ApplyBackoff(TimeSpan period) => TimeSpan.FromTicks(Math.Min(
        period.Ticks << Math.Min(ProbeTimeoutCount, MaxBackoffExponent),
        IsHandshakeConfirmed ? Math.Max(4 * period.Ticks, TimeSpan.TicksPerSecond) : long.MaxValue));

    /// <summary>
    /// Whether the peer has validated our address. Always true on a server. True on a client once a Handshake packet is acknowledged or the
    /// handshake is confirmed (RFC 9002 §A.8).
    /// </summary>
    private bool PeerCompletedAddressValidation => _isServer || _handshakeAckReceived || IsHandshakeConfirmed;

    /// <summary>
    /// Handles the loss timer. Either declares packets lost by the time threshold, or requeues the oldest unacknowledged frames and sets
    /// <see cref="PacketSpace.PendingProbeCount"/>. Does nothing before <see cref="NextTimeout"/>.
    /// </summary>
    public void OnTimeout(TimeSpan now)
    {
        if (NextTimeout is not { } deadline || now < deadline)
            return;
        if (FindEarliestLossSpace() is { } lossSpace)
        {
            DetectLostPackets(now, lossSpace);
            SetTimer(now);
            return;
        }

        if (HasAckElicitingInFlight)
        {
            if (Congestion.MaxDatagramSize > CongestionController.MinDatagramSize)
                OnLargePacketLost(now); // the path MTU may have shrunk
            (_, var space) = GetProbeTimeAndSpace(now);
            if (space is not null)
            {
                QueueProbes(space, ProbesPerTimeout);
                // Handshake data is sent in both Initial and Handshake packets. Probe both spaces, to recover in one round trip (RFC 9002
                // §6.2.4).
                if (space.Id == PacketSpaceId.Initial && this[PacketSpaceId.Handshake].Sent.AckElicitingCount > 0)
                    QueueProbes(this[PacketSpaceId.Handshake], packetCount: 1);
            }
        }
        else
        {
            // Only a client gets here. The server may be blocked by its amplification limit, which this anti-deadlock probe raises.
            QueueProbes(AntiDeadlockSpace, packetCount: 1);
        }
        ProbeTimeoutCount++;
        SetTimer(now);
    }

    /// <summary>
    /// Sends a probe regardless of the congestion window and resets the backoff, because the route may have changed. Requires a confirmed
    /// handshake.
    /// </summary>
    public void ProbeNow(TimeSpan now)
    {
        ProbeTimeoutCount = 0;
        QueueProbes(this[PacketSpaceId.Application], packetCount: 1);
        SetTimer(now);
    }

    /// <summary>
    /// Requeues the frames of all outstanding 1-RTT packets so that another path can send them. The packets remain outstanding.
    /// </summary>
    public void RetransmitAll() => Retransmit(this[PacketSpaceId.Application], packetCount: int.MaxValue);

    private void OnLargePacketLost(TimeSpan now)
    {
        LargePacketLossRounds++;
        _lastLargePacketLossAt = now;
    }

    private PacketSpace AntiDeadlockSpace => this[HasHandshakeKeys ? PacketSpaceId.Handshake : PacketSpaceId.Initial];

    private void QueueProbes(PacketSpace packetSpace, int packetCount)
    {
        packetSpace.PendingProbeCount = packetCount;
        Retransmit(packetSpace, packetCount);
    }

    private void Retransmit(PacketSpace packetSpace, int packetCount)
    {
        // Remove the requeued frames from their packets. Each frame is then reported only once, and the next timeout moves on to later
        // packets.
        for (var packetNumber = packetSpace.Sent.FirstNumber; packetNumber < packetSpace.Sent.EndNumber && packetCount > 0; packetNumber++)
        {
            if (!packetSpace.Sent.IsOutstanding(packetNumber))
                continue;
            ref var packet = ref packetSpace.Sent[packetNumber];
            if (!packet.IsAckEliciting || packet.Frames.Count == 0)
                continue;
            _handler.OnFramesLost(packetSpace.Id, packet.Frames.AsSpan());
            packet.Frames.Release();
            packetCount--;
        }
    }

    private PacketSpace? FindEarliestLossSpace()
    {
        PacketSpace? earliest = null;
        foreach (var packetSpace in _spaces)
        {
            if (packetSpace.LossTime is not null && (earliest is null || packetSpace.LossTime < earliest.LossTime))
                earliest = packetSpace;
        }
        return earliest;
    }

    private (TimeSpan? Time, PacketSpace? Space) GetProbeTimeAndSpace(TimeSpan now)
    {
        if (!HasAckElicitingInFlight)
            return (now + ApplyBackoff(Rtt.ProbeTimeoutBase), AntiDeadlockSpace);
        TimeSpan? time = null;
        PacketSpace? space = null;
        foreach (var packetSpace in _spaces)
        {
            if (packetSpace.Sent.AckElicitingCount == 0)
                continue;
            var period = Rtt.ProbeTimeoutBase;
            if (packetSpace.Id == PacketSpaceId.Application)
            {
                // The peer may be unable to decrypt 1-RTT packets until the handshake is confirmed (RFC 9002 §6.2.1).
                if (!IsHandshakeConfirmed)
                    break;
                period += PeerMaxAckDelay;
            }
            var deadline = packetSpace.TimeOfLastAckElicitingPacket + ApplyBackoff(period);
            if (time is null || deadline < time)
            {
                time = deadline;
                space = packetSpace;
            }
        }
        return (time, space);
    }

    private void SetTimer(TimeSpan now)
    {
        _timerSetAt = now;
        _timerIsStale = true; // NextTimeout calls ComputeTimeout when it is next read
    }

    private TimeSpan? ComputeTimeout(TimeSpan now)
    {
        if (FindEarliestLossSpace() is { } lossSpace)
            return lossSpace.LossTime;
        if (_amplificationLimited || (!HasAckElicitingInFlight && PeerCompletedAddressValidation))
            return null;
        return GetProbeTimeAndSpace(now).Time;
    }
}
