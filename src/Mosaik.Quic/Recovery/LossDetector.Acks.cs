using Mosaik.Quic.Congestion;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Recovery;

// Processes an ACK frame in three steps: BeginAck, ProcessAckRange for each range, and EndAck, which also detects losses. Besides reducing
// the congestion window, losses are tracked in three ways:
// - A loss run is a series of lost packets with no acknowledged packet between them. A long run means persistent congestion.
// - A loss is spurious if the packet is acknowledged after all. A window reduction is undone if all its losses were spurious.
// - A large packet has more than 1200 bytes. Losing such packets in several round trips suggests that the path MTU has shrunk.
internal sealed partial class LossDetector
{
    private readonly SpuriousLossDetector _spuriousLosses = new();

    // The following fields describe the ACK frame being processed, from BeginAck to EndAck.
    private PacketSpace? _ackSpace;
    private ulong _ackLargest;
    private ulong _ackDelayField;
    private ulong _ackRangeLimit;        // the next range must end below this number
    private bool _hasNewlyAcked;
    private bool _includesAckEliciting;
    private ulong _ackedEcnCount;        // acknowledged packets that were sent with an ECN mark
    private bool _hasAckedEcnOnPath;     // whether any such packet was sent on the current path
    private long _ackedBytes;            // bytes that may grow the congestion window
    private TimeSpan? _ackLargestSentAt; // when the largest acknowledged packet was sent, if it is newly acknowledged
    private TimeSpan? _ackNewestSentAt;  // when the current path's newest acknowledged packet was sent

    /// <summary>Starts processing an ACK frame. After an error, the caller must close the connection.</summary>
    public QuicError? BeginAck(PacketSpaceId space, ulong largest, ulong ackDelay)
    {
        var packetSpace = this[space];
        if (largest >= packetSpace.NextPacketNumber)
            return QuicError.ProtocolViolation;
        _ackSpace = packetSpace;
        _ackLargest = largest;
        _ackDelayField = ackDelay;
        _ackRangeLimit = largest + 1;
        _hasNewlyAcked = false;
        _includesAckEliciting = false;
        _ackedEcnCount = 0;
        _hasAckedEcnOnPath = false;
        _ackedBytes = 0;
        _ackLargestSentAt = null;
        _ackNewestSentAt = null;
        return null;
    }

    /// <summary>Processes one ACK range. Ranges must be passed newest first.</summary>
    public QuicError? ProcessAckRange(ulong smallest, ulong largest)
    {
        var packetSpace = _ackSpace ?? throw new InvalidOperationException("BeginAck must be called first.");
        if (smallest > largest || largest >= _ackRangeLimit)
            return QuicError.FrameEncodingError;
        _ackRangeLimit = smallest;
        if (packetSpace.ContainsUnsent(smallest, largest))
            return QuicError.ProtocolViolation;

        if (packetSpace.Id == PacketSpaceId.Application && _spuriousLosses.OnRangeAcknowledged(smallest, largest))
        {
            Congestion.UndoReduction();
            Congestion.Ecn.OnLossesUndone();
        }
        var first = Math.Max(smallest, packetSpace.Sent.FirstNumber);
        var end = Math.Min(largest + 1, packetSpace.Sent.EndNumber);
        for (var packetNumber = first; packetNumber < end; packetNumber++)
        {
            if (packetSpace.Sent.IsOutstanding(packetNumber))
                OnPacketAcknowledged(packetSpace, packetNumber);
        }
        return null;
    }

    /// <summary>Finishes the frame: samples the RTT, detects losses, updates the congestion window and resets the probe timer.</summary>
    public void EndAck(TimeSpan now, EcnCounts? ecn = null)
    {
        var packetSpace = _ackSpace ?? throw new InvalidOperationException("BeginAck must be called first.");
        _ackSpace = null;
        var raisesLargestAcknowledged = packetSpace.LargestAcknowledged is null || _ackLargest > packetSpace.LargestAcknowledged;
        if (raisesLargestAcknowledged)
            packetSpace.LargestAcknowledged = _ackLargest;
        if (!_isServer && packetSpace.Id == PacketSpaceId.Handshake)
            _handshakeAckReceived = true;
        if (!_hasNewlyAcked)
            return;

        TimeSpan? rttSample = null;
        if (_ackLargestSentAt is { } sentAt && _includesAckEliciting)
        {
            rttSample = now - sentAt;
            Rtt.Update(now - sentAt, DecodeAckDelay(packetSpace.Id));
            _firstRttSampleAt ??= now;
        }
        if (_ackNewestSentAt is { } newest)
            EndLossRunsInOtherSpaces(packetSpace.Id, newest);

        var wasWindowReduced = DetectLostPackets(now, packetSpace);
        // Ignore the ECN counts in a reordered ACK frame, because they may be lower than the counts already processed.
        if (raisesLargestAcknowledged && packetSpace.EcnMarkedPacketCount > 0)
            wasWindowReduced |= OnEcnCounts(now, packetSpace, ecn ?? default);
        // Packets sent before a reduction must not grow the window (RFC 9002 §7.3.2).
        if (_ackedBytes > 0 && !wasWindowReduced && _ackNewestSentAt is { } newestSentAt)
            Congestion.OnAcknowledged(now, newestSentAt, _ackedBytes, Rtt.Smoothed, rttSample);
        if (PeerCompletedAddressValidation)
            ProbeTimeoutCount = 0;
        SetTimer(now);
    }

    /// <summary>Handles the frame's ECN counts. Returns true if they reduced the congestion window.</summary>
    private bool OnEcnCounts(TimeSpan now, PacketSpace packetSpace, in EcnCounts counts)
    {
        var previous = packetSpace.PeerEcnCounts;
        var isCongested = Congestion.Ecn.OnAcknowledged(
            _ackedEcnCount, _hasAckedEcnOnPath, packetSpace.EcnMarkedPacketCount,
            (previous.Ect0, previous.Ect1, previous.CongestionExperienced), (counts.Ect0, counts.Ect1, counts.CongestionExperienced));
        packetSpace.PeerEcnCounts = counts;
        if (!isCongested || _ackNewestSentAt is not { } sentAt)
            return false;
        var wasWindowReduced = Congestion.OnLost(now, sentAt, bytes: 0); // a congestion mark is handled like a loss
        if (!wasWindowReduced)
            return false;
        // ECN marks caused this reduction, so spurious losses in the same round must not undo it.
        _spuriousLosses.Clear();
        Congestion.ConfirmReduction();
        return true;
    }

    // Each path has its own congestion controller, so the controller identifies the path.
    private bool WasSentOnCurrentPath(in SentPacket packet) => ReferenceEquals(packet.Congestion, Congestion);

    private void OnPacketAcknowledged(PacketSpace packetSpace, ulong packetNumber)
    {
        ref var packet = ref packetSpace.Sent[packetNumber];
        _hasNewlyAcked = true;
        _includesAckEliciting |= packet.IsAckEliciting;
        if (packet.IsEcnMarked)
            _ackedEcnCount++;
        if (WasSentOnCurrentPath(in packet))
        {
            _hasAckedEcnOnPath |= packet.IsEcnMarked;
            if (packetNumber == _ackLargest)
                _ackLargestSentAt = packet.TimeSent;
            if (_ackNewestSentAt is null || packet.TimeSent > _ackNewestSentAt)
                _ackNewestSentAt = packet.TimeSent;
            if (packet.IsInFlight && Congestion.IsSentAfterReduction(packet.TimeSent))
                _ackedBytes += packet.Size;
            if (packet.Size > CongestionController.MinDatagramSize)
                LargePacketLossRounds = 0;
        }
        RemoveFromFlight(in packet);
        // If this is the oldest outstanding packet, it follows the packets lost so far and ends their loss run.
        if (packetNumber == packetSpace.Sent.FirstNumber)
            packetSpace.LossRun.Reset();
        _handler.OnFramesAcknowledged(packetSpace.Id, packet.Frames.AsSpan());
        packetSpace.Sent.Resolve(packetNumber, SentPacketState.Acknowledged);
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
    private bool DetectLostPackets(TimeSpan now, PacketSpace packetSpace)
    {
        packetSpace.LossTime = null;
        if (packetSpace.LargestAcknowledged is not { } largestAcknowledged)
            return false;
        var delay = Rtt.LossDelay;
        var newestLostSentAt = TimeSpan.MinValue;
        long lostBytes = 0;
        var isPersistentCongestion = false;
        var isLargePacketLost = false;
        var wasTestingEcn = Congestion.Ecn.IsTesting; // it is not yet known whether the path supports ECN

        // Check packets from oldest to newest. Stop at the first packet that is not lost, because newer packets cannot be lost either.
        while (packetSpace.Sent.Count > 0 && packetSpace.Sent.FirstNumber < largestAcknowledged)
        {
            var packetNumber = packetSpace.Sent.FirstNumber;
            ref var packet = ref packetSpace.Sent[packetNumber];
            var isLost = largestAcknowledged - packetNumber >= PacketThreshold || now - packet.TimeSent >= delay;
            if (!isLost)
            {
                packetSpace.LossTime = packet.TimeSent + delay;
                break;
            }
            RemoveFromFlight(in packet);
            if (packet.IsEcnMarked)
                packet.Congestion?.Ecn.OnLost(now, packet.TimeSent); // notifies the path on which the packet was sent
            if (WasSentOnCurrentPath(in packet) && !packet.IsMtuProbe)
            {
                if (packet.IsInFlight)
                {
                    lostBytes += packet.Size;
                    _spuriousLosses.Add(packetNumber);
                    newestLostSentAt = packet.TimeSent;
                    // Ignore packets sent before the last counted loss, so that at most one large packet counts per round trip.
                    isLargePacketLost |= packet.Size > CongestionController.MinDatagramSize && packet.TimeSent >= _lastLargePacketLossAt;
                }
                if (packet.IsAckEliciting && _firstRttSampleAt is { } firstSampleAt && packet.TimeSent > firstSampleAt) // RFC 9002 §7.6.2
                {
                    packetSpace.LossRun.Extend(packet.TimeSent);
                    isPersistentCongestion |= packetSpace.LossRun.Duration > PersistentCongestionDuration;
                }
            }
            LostPacketCount++;
            _handler.OnFramesLost(packetSpace.Id, packet.Frames.AsSpan());
            packetSpace.Sent.Resolve(packetNumber, SentPacketState.Lost);
            if (packetSpace.Sent.AdvancedPastAcknowledgedPacket) // an acknowledged packet lies between this loss and the next
                packetSpace.LossRun.Reset();
        }

        // Report all losses to congestion control as one event.
        if (lostBytes == 0)
            return false;
        if (isLargePacketLost)
            OnLargePacketLost(now);
        var wasWindowReduced = Congestion.OnLost(now, newestLostSentAt, lostBytes);
        _spuriousLosses.EndBatch(wasWindowReduced);
        if (packetSpace.Id != PacketSpaceId.Application)
            _spuriousLosses.Clear();      // only the application space tracks spurious losses
        if (wasTestingEcn && Congestion.Ecn.HasFailed)
        {
            // The path dropped the packets because of their ECN marks, not because of congestion.
            Congestion.UndoReduction();
            return false;
        }
        if (isPersistentCongestion)
        {
            Congestion.OnPersistentCongestion();
            Rtt.ResetMinimum();
            packetSpace.LossRun.Reset();
            wasWindowReduced = true;
        }
        return wasWindowReduced;
    }

    private TimeSpan PersistentCongestionDuration => (Rtt.ProbeTimeoutBase + PeerMaxAckDelay) * PersistentCongestionThreshold;

    private void EndLossRunsInOtherSpaces(PacketSpaceId space, TimeSpan timeSent)
    {
        foreach (var other in _spaces)
        {
            if (other.Id != space)
                other.LossRun.ResetIfStartedAtOrBefore(timeSent);
        }
    }
}
