using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Recovery;

internal sealed partial class LossDetector
{
    private TimeSpan PeriodWithBackoff(TimeSpan period) =>
        TimeSpan.FromTicks(period.Ticks << Math.Min(ProbeTimeoutCount, MaxBackoffExponent));

    /// <summary>
    /// Whether the peer has validated our address. Always true on a server. True on a client once a Handshake packet is acknowledged or the
    /// handshake is confirmed (RFC 9002 §A.8).
    /// </summary>
    private bool PeerCompletedAddressValidation => _isServer || _handshakeAckReceived || IsHandshakeConfirmed;

    /// <summary>
    /// Handles the loss timer. Either declares packets lost by the time threshold, or requeues the oldest unacknowledged frames and sets
    /// <see cref="PacketSpace.ProbesPending"/>. Does nothing before <see cref="NextTimeout"/>.
    /// </summary>
    public void OnTimeout(TimeSpan now)
    {
        if (NextTimeout is not { } deadline || now < deadline)
            return;
        if (EarliestLossSpace() is { } lossSpace)
        {
            DetectLost(now, lossSpace);
            SetTimer(now);
            return;
        }

        if (HasAckElicitingInFlight)
        {
            if (Congestion.MaxDatagramSize > CongestionController.SmallestDatagramSize)
                OnLargePacketLost(now);
            (_, var space) = ProbeTimeAndSpace(now);
            if (space is not null)
            {
                Probe(space, ProbesPerTimeout);
                // Handshake data is sent in both Initial and Handshake packets. Probe both spaces, to recover in one round trip (RFC 9002
                // §6.2.4).
                if (space.Id == PacketSpaceId.Initial && _spaces[(int)PacketSpaceId.Handshake].Sent.AckElicitingCount > 0)
                    Probe(_spaces[(int)PacketSpaceId.Handshake], 1);
            }
        }
        else
        {
            // Anti-deadlock probe: the server may be blocked by its amplification limit.
            Probe(AntiDeadlockSpace, 1);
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
        Probe(_spaces[(int)PacketSpaceId.Application], 1);
        SetTimer(now);
    }

    /// <summary>
    /// Requeues the frames of all outstanding 1-RTT packets so that another path can send them. The packets remain outstanding.
    /// </summary>
    public void RetransmitAll() => Retransmit(_spaces[(int)PacketSpaceId.Application], int.MaxValue);

    private void OnLargePacketLost(TimeSpan now)
    {
        LargeLossRounds++;
        _largeLossesSince = now;
    }

    private PacketSpace AntiDeadlockSpace => _spaces[(int)(HasHandshakeKeys ? PacketSpaceId.Handshake : PacketSpaceId.Initial)];

    private void Probe(PacketSpace s, int packets)
    {
        s.ProbesPending = packets;
        Retransmit(s, packets);
    }

    private void Retransmit(PacketSpace s, int packets)
    {
        // Remove the requeued frames from their packets. Each frame is then reported only once, and the next timeout moves on to later
        // packets.
        for (var n = s.Sent.First; n < s.Sent.End && packets > 0; n++)
        {
            if (!s.Sent.IsOutstanding(n))
                continue;
            ref var packet = ref s.Sent[n];
            if (!packet.AckEliciting || packet.Frames.Count == 0)
                continue;
            _handler.OnFramesLost(s.Id, packet.Frames.AsSpan());
            packet.Frames.Release();
            packets--;
        }
    }

    private PacketSpace? EarliestLossSpace()
    {
        PacketSpace? earliest = null;
        foreach (var s in _spaces)
        {
            if (s.LossTime is not null && (earliest is null || s.LossTime < earliest.LossTime))
                earliest = s;
        }
        return earliest;
    }

    private (TimeSpan? Time, PacketSpace? Space) ProbeTimeAndSpace(TimeSpan now)
    {
        if (!HasAckElicitingInFlight)
            return (now + PeriodWithBackoff(Rtt.ProbeTimeoutBase), AntiDeadlockSpace);
        TimeSpan? time = null;
        PacketSpace? space = null;
        foreach (var s in _spaces)
        {
            if (s.Sent.AckElicitingCount == 0)
                continue;
            var period = Rtt.ProbeTimeoutBase;
            if (s.Id == PacketSpaceId.Application)
            {
                // The peer may be unable to decrypt 1-RTT packets until the handshake is confirmed (RFC 9002 §6.2.1).
                if (!IsHandshakeConfirmed)
                    break;
                period += PeerMaxAckDelay;
            }
            var t = s.TimeOfLastAckElicitingPacket + PeriodWithBackoff(period);
            if (time is null || t < time)
            {
                time = t;
                space = s;
            }
        }
        return (time, space);
    }

    private void SetTimer(TimeSpan now)
    {
        _timerSetAt = now;
        _timerIsStale = true;
    }

    private TimeSpan? ComputeTimeout(TimeSpan now)
    {
        if (EarliestLossSpace() is { } lossSpace)
            return lossSpace.LossTime;
        if (_amplificationLimited || (!HasAckElicitingInFlight && PeerCompletedAddressValidation))
            return null;
        return ProbeTimeAndSpace(now).Time;
    }
}
