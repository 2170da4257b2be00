using Mosaik.Quic.Congestion;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Recovery;

internal sealed partial class LossDetector
{
    private readonly SpuriousLosses _spurious = new();
    private PacketSpace? _ackSpace;          // set between BeginAck and EndAck
    private ulong _ackLargest;
    private ulong _ackDelayField;
    private ulong _ackBelow;                 // ranges must end below this number
    private bool _ackedAny;
    private bool _ackedEliciting;
    private ulong _ackedMarked;              // acknowledged packets that were sent with an ECN mark
    private bool _ackedMarkOnPath;              // whether any such packet was sent on the current path
    private long _ackedBytes;                // bytes that may grow the congestion window
    private TimeSpan? _ackLargestSentAt;     // when the largest acknowledged packet was sent, if it is newly acknowledged
    private TimeSpan? _ackNewestSentAt;      // send time of this path's newest acknowledged packet

    /// <summary>Starts processing an ACK frame. After an error, the caller must close the connection.</summary>
    public QuicError? BeginAck(PacketSpaceId space, ulong largest, ulong ackDelay)
    {
        var s = this[space];
        if (largest >= s.NextPacketNumber)
            return QuicError.ProtocolViolation;
        _ackSpace = s;
        _ackLargest = largest;
        _ackDelayField = ackDelay;
        _ackBelow = largest + 1;
        _ackedAny = false;
        _ackedEliciting = false;
        _ackedMarked = 0;
        _ackedMarkOnPath = false;
        _ackedBytes = 0;
        _ackLargestSentAt = null;
        _ackNewestSentAt = null;
        return null;
    }

    /// <summary>Processes one ACK range. Ranges must be passed newest first.</summary>
    public QuicError? AckRange(ulong smallest, ulong largest)
    {
        var s = _ackSpace ?? throw new InvalidOperationException("BeginAck must be called first.");
        if (smallest > largest || largest >= _ackBelow)
            return QuicError.FrameEncodingError;
        _ackBelow = smallest;
        if (s.CoversUnsent(smallest, largest))
            return QuicError.ProtocolViolation;

        if (s.Id == PacketSpaceId.Application && _spurious.Remove(smallest, largest))
        {
            Congestion.UndoReduction();
            Congestion.Ecn.OnLossesUndone();
        }
        var first = Math.Max(smallest, s.Sent.First);
        var end = Math.Min(largest + 1, s.Sent.End);
        for (var n = first; n < end; n++)
        {
            if (s.Sent.IsOutstanding(n))
                Acknowledge(s, n);
        }
        return null;
    }

    /// <summary>Finishes the frame: samples the RTT, detects losses, updates the congestion window and resets the probe timer.</summary>
    public void EndAck(TimeSpan now, EcnCounts? ecn = null)
    {
        var s = _ackSpace ?? throw new InvalidOperationException("BeginAck must be called first.");
        _ackSpace = null;
        var isNewest = s.LargestAcknowledged is null || _ackLargest > s.LargestAcknowledged;
        if (isNewest)
            s.LargestAcknowledged = _ackLargest;
        if (!_isServer && s.Id == PacketSpaceId.Handshake)
            _handshakeAckReceived = true;
        if (!_ackedAny)
            return;

        TimeSpan? sample = null;
        if (_ackLargestSentAt is { } sentAt && _ackedEliciting)
        {
            sample = now - sentAt;
            Rtt.Update(now - sentAt, DecodeAckDelay(s.Id));
            _firstSampleAt ??= now;
        }
        if (_ackNewestSentAt is { } newest)
            BreakRunsOfOtherSpaces(s.Id, newest);

        var reduced = DetectLost(now, s);
        // Ignore the ECN counts in a reordered ACK frame, because they may be lower than the counts already processed.
        if (isNewest && s.MarkedPackets > 0)
            reduced |= OnEcnCounts(now, s, ecn ?? default);
        // Packets sent before a reduction must not grow the window (RFC 9002 §7.3.2).
        if (_ackedBytes > 0 && !reduced && _ackNewestSentAt is { } newestSentAt)
            Congestion.OnAcknowledged(now, newestSentAt, _ackedBytes, Rtt.Smoothed, sample);
        if (PeerCompletedAddressValidation)
            ProbeTimeoutCount = 0;
        SetTimer(now);
    }

    private bool OnEcnCounts(TimeSpan now, PacketSpace s, in EcnCounts counts)
    {
        var isCongested = Congestion.Ecn.OnAcknowledged(
            _ackedMarked, _ackedMarkOnPath, s.MarkedPackets,
            (s.Ecn.Ect0, s.Ecn.Ect1, s.Ecn.CongestionExperienced), (counts.Ect0, counts.Ect1, counts.CongestionExperienced));
        s.Ecn = counts;
        if (!isCongested || _ackNewestSentAt is not { } sentAt || !Congestion.OnLost(now, sentAt, 0))
            return false;
        // ECN marks caused this reduction, so spurious losses in the same round must not undo it.
        _spurious.Clear();
        Congestion.KeepReduction();
        return true;
    }

    private void Acknowledge(PacketSpace s, ulong packetNumber)
    {
        ref var packet = ref s.Sent[packetNumber];
        _ackedAny = true;
        _ackedEliciting |= packet.AckEliciting;
        if (packet.IsMarked)
            _ackedMarked++;
        if (ReferenceEquals(packet.Congestion, Congestion))
        {
            _ackedMarkOnPath |= packet.IsMarked;
            if (packetNumber == _ackLargest)
                _ackLargestSentAt = packet.TimeSent;
            if (_ackNewestSentAt is null || packet.TimeSent > _ackNewestSentAt)
                _ackNewestSentAt = packet.TimeSent;
            if (packet.InFlight && Congestion.MayGrow(packet.TimeSent))
                _ackedBytes += packet.Size;
            if (packet.Size > CongestionController.SmallestDatagramSize)
                LargeLossRounds = 0;
        }
        RemoveFromFlight(in packet);
        // All older packets are already acknowledged or lost, so this ACK ends the current run of losses.
        if (packetNumber == s.Sent.First)
            s.LossRun.Break();
        _handler.OnFramesAcknowledged(s.Id, packet.Frames.AsSpan());
        s.Sent.Resolve(packetNumber, SentPacketState.Acknowledged);
    }

    private TimeSpan DecodeAckDelay(PacketSpaceId space)
    {
        if (space != PacketSpaceId.Application)
            return TimeSpan.Zero;
        // The field may be any varint. Clamp it to one hour, which exceeds every max_ack_delay (2^14 ms) and cannot overflow.
        var limit = (ulong)TimeSpan.FromHours(1).TotalMicroseconds;
        var microseconds = _ackDelayField > limit >> _ackDelayExponent ? limit : _ackDelayField << _ackDelayExponent;
        var delay = TimeSpan.FromMicroseconds((long)microseconds);
        return IsHandshakeConfirmed && delay > PeerMaxAckDelay ? PeerMaxAckDelay : delay;
    }

    /// <summary>Declares packets lost, and returns whether the congestion window was reduced (RFC 9002 §A.10, §B.8).</summary>
    private bool DetectLost(TimeSpan now, PacketSpace s)
    {
        s.LossTime = null;
        if (s.LargestAcknowledged is not { } largestAcknowledged)
            return false;
        var delay = Rtt.LossDelay;
        var newestLostSentAt = TimeSpan.MinValue;
        long lostBytes = 0;
        var persistent = false;
        var lostLarge = false;
        var wasTesting = Congestion.Ecn.IsTesting;

        // Check packets from oldest to newest. Stop at the first packet that is not lost, because newer packets cannot be lost either.
        while (s.Sent.Count > 0 && s.Sent.First < largestAcknowledged)
        {
            var n = s.Sent.First;
            ref var packet = ref s.Sent[n];
            var lost = largestAcknowledged - n >= PacketThreshold || now - packet.TimeSent >= delay;
            if (!lost)
            {
                s.LossTime = packet.TimeSent + delay;
                break;
            }
            RemoveFromFlight(in packet);
            if (packet.IsMarked)
                packet.Congestion?.Ecn.OnLost(now, packet.TimeSent);
            if (ReferenceEquals(packet.Congestion, Congestion) && !packet.IsMtuProbe)
            {
                if (packet.InFlight)
                {
                    lostBytes += packet.Size;
                    _spurious.Add(n);
                    newestLostSentAt = packet.TimeSent;
                    lostLarge |= packet.Size > CongestionController.SmallestDatagramSize && packet.TimeSent >= _largeLossesSince;
                }
                if (packet.AckEliciting && packet.TimeSent > _firstSampleAt)
                {
                    s.LossRun.Extend(packet.TimeSent);
                    persistent |= s.LossRun.Duration > PersistentCongestionDuration;
                }
            }
            LostPackets++;
            _handler.OnFramesLost(s.Id, packet.Frames.AsSpan());
            s.Sent.Resolve(n, SentPacketState.Lost);
            if (s.Sent.SkippedAcknowledgedPacket)
                s.LossRun.Break();
        }
        if (lostBytes == 0)
            return false;
        if (lostLarge)
            OnLargePacketLost(now);
        var reduced = Congestion.OnLost(now, newestLostSentAt, lostBytes);
        _spurious.EndBatch(reduced);
        if (s.Id != PacketSpaceId.Application)
            _spurious.Clear();      // only the application space tracks spurious losses
        if (wasTesting && Congestion.Ecn.HasFailed)
        {
            // The path dropped the packets because of their ECN marks, not because of congestion.
            Congestion.UndoReduction();
            return false;
        }
        if (persistent)
        {
            Congestion.OnPersistentCongestion();
            Rtt.RestartMinimum();
            s.LossRun.Break();
            reduced = true;
        }
        return reduced;
    }

    private TimeSpan PersistentCongestionDuration => (Rtt.ProbeTimeoutBase + PeerMaxAckDelay) * PersistentCongestionThreshold;

    private void BreakRunsOfOtherSpaces(PacketSpaceId space, TimeSpan timeSent)
    {
        foreach (var other in _spaces)
        {
            if (other.Id != space)
                other.LossRun.BreakIfStartedBy(timeSent);
        }
    }
}
