using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Recovery;

/// <summary>
/// Loss detection and probe timeouts for a connection's three packet number spaces (RFC 9002 §6, appendix A). With multipath, each
/// additional path has its own detector and uses only the application space.
/// </summary>
/// <remarks>
/// <para>A packet is declared lost if a later packet has been acknowledged and one of two thresholds is reached: the packet numbers differ
/// by at least three, or the packet was sent at least 9/8 RTT ago. If nothing is acknowledged within the probe timeout, two probe packets
/// retransmit the oldest unacknowledged frames. The probe timeout is smoothed RTT + 4 × RTT variation + the peer's max_ack_delay, and
/// doubles each time it expires. A client keeps the probe timer running until the server has validated the client's address, because the
/// anti-amplification limit may be blocking the server. ACKs and losses are reported to the <see cref="CongestionController"/> and the
/// <see cref="ISentFrameHandler"/>. Adaptive reordering thresholds are not implemented.</para>
/// <para>An ACK resets the probe backoff only after the peer has validated our address. Discarding a packet number space always resets it.</para>
/// <para>Call <see cref="OnPacketSent"/> for each packet. For each ACK frame, call <see cref="BeginAck"/>, <see cref="ProcessAckRange"/> per
/// range, then <see cref="EndAck"/>, and close the connection on any error. Call <see cref="OnTimeout"/> at <see cref="NextTimeout"/>.</para>
/// </remarks>
internal sealed partial class LossDetector
{
    /// <summary>The reordering threshold: packet n is declared lost once packet n + 3 or higher is acknowledged (RFC 9002 §6.1.1).</summary>
    public const ulong PacketThreshold = 3;

    /// <summary>Congestion is persistent if all packets are lost for this many probe timeouts (RFC 9002 §7.6.1).</summary>
    public const int PersistentCongestionThreshold = 3;

    /// <summary>The number of probe packets sent when the probe timer expires (RFC 9002 §6.2.4).</summary>
    public const int ProbesPerTimeout = 2;

    /// <summary>Caps the backoff at 2^20 times the base timeout, to avoid overflow.</summary>
    private const int MaxBackoffExponent = 20;

    private static readonly TimeSpan DefaultMaxAckDelay = TimeSpan.FromMilliseconds(25);

    private readonly bool _isServer;
    private readonly ISentFrameHandler _handler;
    private readonly PacketSpace[] _spaces;

    private TimeSpan? _firstRttSampleAt;
    private TimeSpan _lastLargePacketLossAt;
    private int _ackDelayExponent = 3; // the default of RFC 9000 §18.2
    private bool _handshakeAckReceived;
    private bool _amplificationLimited;
    private TimeSpan? _nextTimeout;
    private TimeSpan _timerSetAt;
    private bool _timerIsStale;

    /// <summary>If <paramref name="skipRandom"/> is given, random application packet numbers are skipped to detect optimistic ACKs.</summary>
    public LossDetector(
        bool isServer,
        RttEstimator rtt,
        CongestionController congestion,
        ISentFrameHandler handler,
        RandomSource? skipRandom = null)
    {
        _isServer = isServer;
        _handler = handler;
        Rtt = rtt;
        Congestion = congestion;
        _spaces =
        [
            new(PacketSpaceId.Initial),
            new(PacketSpaceId.Handshake),
            new(PacketSpaceId.Application, skipRandom),
        ];
    }

    /// <summary>The round-trip estimate of the path in use.</summary>
    public RttEstimator Rtt { get; private set; }

    /// <summary>The congestion controller of the path in use.</summary>
    public CongestionController Congestion { get; private set; }

    /// <summary>
    /// When <see cref="OnTimeout"/> must be called, or null. Computed on demand, to avoid recomputing it for each packet in a batch.
    /// </summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            if (_timerIsStale)
            {
                _timerIsStale = false;
                _nextTimeout = ComputeTimeout(_timerSetAt);
            }
            return _nextTimeout;
        }
    }

    /// <summary>
    /// The number of round trips in which datagrams larger than 1200 bytes were lost. Reset when such a datagram is acknowledged. Used to
    /// detect a reduced path MTU.
    /// </summary>
    public int LargePacketLossRounds { get; private set; }

    /// <summary>The number of consecutive probe timeouts.</summary>
    public int ProbeTimeoutCount { get; private set; }

    public bool IsHandshakeConfirmed { get; private set; }

    /// <summary>Whether the packets that are sent now are marked as ECN-capable.</summary>
    public bool IsEcnMarking { get; set; }

    /// <summary>
    /// Whether Handshake keys are available. If so, a client sends its anti-deadlock probe as a Handshake packet instead of an Initial
    /// packet.
    /// </summary>
    public bool HasHandshakeKeys { get; set; }

    public TimeSpan PeerMaxAckDelay { get; private set; } = DefaultMaxAckDelay;

    /// <summary>
    /// The probe timeout of the application space, without backoff. The closing period and the minimum idle timeout are multiples of this
    /// value (RFC 9000 §10).
    /// </summary>
    public TimeSpan ProbeTimeout => Rtt.ProbeTimeoutBase + PeerMaxAckDelay;

    /// <summary>How long a connection waits for late packets (RFC 9000 §10.1, §10.2; RFC 9001 §6.5).</summary>
    public TimeSpan ThreeProbeTimeouts => TimeSpan.FromTicks(ProbeTimeout.Ticks * 3);

    /// <summary>Whether any space has outstanding ack-eliciting packets.</summary>
    public bool HasAckElicitingInFlight =>
        _spaces[0].Sent.AckElicitingCount + _spaces[1].Sent.AckElicitingCount + _spaces[2].Sent.AckElicitingCount > 0;

    public ulong LostPacketCount { get; private set; }

    public PacketSpace this[PacketSpaceId space] => _spaces[(int)space];

    /// <summary>Applies the peer's ACK delay transport parameters. RFC 9000 §18.2 limits the exponent to 20.</summary>
    public void SetPeerAckDelay(int ackDelayExponent, TimeSpan maxAckDelay)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)ackDelayExponent, 20u, nameof(ackDelayExponent));
        _ackDelayExponent = ackDelayExponent;
        PeerMaxAckDelay = maxAckDelay;
    }

    /// <summary>Records the packet built with the space's <see cref="PacketSpace.NextPacketNumber"/>.</summary>
    /// <param name="now">The time of sending.</param>
    /// <param name="space">The packet's space.</param>
    /// <param name="size">Bytes of the whole packet.</param>
    /// <param name="ackEliciting">Whether it has a frame other than ACK, PADDING and CONNECTION_CLOSE.</param>
    /// <param name="inFlight">Whether it is ack-eliciting or padded.</param>
    /// <param name="frames">The packet's frames. They are moved out of the list, which is left empty.</param>
    /// <returns>The packet number.</returns>
    public ulong OnPacketSent(
        TimeSpan now, PacketSpaceId space, int size, bool ackEliciting, bool inFlight, ref SentFrameList frames)
    {
        var packetSpace = this[space];
        if (packetSpace.IsDiscarded)
            throw new InvalidOperationException("The packet number space was discarded.");
        var packetNumber = packetSpace.TakePacketNumber(ackEliciting);
        packetSpace.Sent.Add(packetNumber, now, size, ackEliciting, inFlight, Congestion, ref frames);
        if (IsEcnMarking)
        {
            packetSpace.Sent[packetNumber].IsEcnMarked = true;
            packetSpace.EcnMarkedPacketCount++;
            Congestion.Ecn.OnSent();
        }
        if (inFlight)
        {
            Congestion.OnPacketSent(now, size);
            if (ackEliciting)
            {
                packetSpace.TimeOfLastAckElicitingPacket = now;
                if (packetSpace.PendingProbeCount > 0)
                    packetSpace.PendingProbeCount--;
            }
            SetTimer(now);
        }
        return packetNumber;
    }

    /// <summary>
    /// Records a 1-RTT packet sent outside the current path. It affects neither the congestion window nor the timer (RFC 9000 §9.4).
    /// </summary>
    public void OnOffPathPacketSent(TimeSpan now, int size, ref SentFrameList frames)
    {
        var packetSpace = this[PacketSpaceId.Application];
        var packetNumber = packetSpace.TakePacketNumber(ackEliciting: true);
        // The peer acknowledges this packet, but it is recorded as not ack-eliciting, so that it cannot cause a probe timeout.
        packetSpace.Sent.Add(packetNumber, now, size, ackEliciting: false, inFlight: false, congestion: null, ref frames);
    }

    /// <summary>Enables probe timeouts for the application space.</summary>
    public void OnHandshakeConfirmed(TimeSpan now)
    {
        IsHandshakeConfirmed = true;
        SetTimer(now);
    }

    /// <summary>Suspends the probe timer while the amplification limit blocks sending (RFC 9002 §6.2.2.1).</summary>
    public void SetAmplificationLimited(TimeSpan now, bool isLimited)
    {
        if (_amplificationLimited == isLimited)
            return;
        _amplificationLimited = isLimited;
        SetTimer(now);
    }

    /// <summary>Drops a space's packets, without declaring them lost, when its keys are discarded (RFC 9002 §6.4).</summary>
    public void DiscardSpace(TimeSpan now, PacketSpaceId space)
    {
        var packetSpace = this[space];
        if (packetSpace.IsDiscarded)
            return;
        packetSpace.IsDiscarded = true;
        packetSpace.Acks.OnAckSent(); // cancels any pending ACK
        ClearSentPackets(now, packetSpace);
    }

    /// <summary>
    /// After a Retry, requeues all Initial frames without counting them as lost. Packet numbers are not reset (RFC 9002 §6.3, RFC 9000
    /// §17.2.5.3).
    /// </summary>
    public void OnRetry(TimeSpan now)
    {
        var packetSpace = this[PacketSpaceId.Initial];
        for (var n = packetSpace.Sent.FirstNumber; n < packetSpace.Sent.EndNumber; n++)
        {
            if (packetSpace.Sent.IsOutstanding(n))
                _handler.OnFramesLost(packetSpace.Id, packetSpace.Sent[n].Frames.AsSpan());
        }
        ClearSentPackets(now, packetSpace);
    }

    /// <summary>
    /// Switches to another path's RTT estimator and congestion controller. Packets sent on the old path do not affect the new path's state
    /// (RFC 9000 §9.4). Does nothing if the controller is unchanged.
    /// </summary>
    public void OnPathChanged(TimeSpan now, RttEstimator rtt, CongestionController congestion)
    {
        if (ReferenceEquals(congestion, Congestion))
            return;
        Rtt = rtt;
        Congestion = congestion;
        _firstRttSampleAt = rtt.HasSample ? now : null;
        ProbeTimeoutCount = 0;
        LargePacketLossRounds = 0;
        _spuriousLosses.Clear();
        foreach (var packetSpace in _spaces)
            packetSpace.LossRun.Reset();
        SetTimer(now);
    }

    /// <summary>
    /// Resets the probe backoff that built up while the old address was unreachable, so that lost data is retransmitted promptly.
    /// </summary>
    public void OnPathValidated(TimeSpan now)
    {
        ProbeTimeoutCount = 0;
        SetTimer(now);
    }

    private void ClearSentPackets(TimeSpan now, PacketSpace packetSpace)
    {
        for (var n = packetSpace.Sent.FirstNumber; n < packetSpace.Sent.EndNumber; n++)
        {
            if (packetSpace.Sent.IsOutstanding(n))
                RemoveFromFlight(in packetSpace.Sent[n]);
        }
        packetSpace.Sent.Clear();
        packetSpace.LossTime = null;
        packetSpace.PendingProbeCount = 0;
        ProbeTimeoutCount = 0;
        SetTimer(now);
    }

    /// <summary>
    /// Subtracts a packet from the bytes in flight on the path that it was sent on. Previous paths are updated too, because the connection
    /// may migrate back.
    /// </summary>
    private static void RemoveFromFlight(in SentPacket packet)
    {
        if (packet.IsInFlight)
            packet.Congestion?.OnPacketRemoved(packet.Size);
    }
}
