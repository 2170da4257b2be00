using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Recovery;

/// <summary>The state of one packet number space: sent packets, received packets and pending ACKs.</summary>
/// <remarks>
/// <see cref="NextPacketNumber"/> does not advance until <see cref="LossDetector.OnPacketSent"/>, so an empty packet can simply be
/// discarded. Only the <see cref="LossDetector"/> writes the loss detection fields.
/// </remarks>
internal sealed class PacketSpace
{
    /// <summary>After this many consecutive ACK-only packets, a PING is added so that the peer acknowledges our ACKs.</summary>
    public const int AckOnlyPacketsBeforePing = 32;

    private readonly PacketNumberSkipper? _skipper;
    private int _consecutiveAckOnlyCount;

    /// <summary>
    /// Creates a space. If <paramref name="random"/> is given (1-RTT only), it skips packet numbers to detect optimistic ACK attacks.
    /// </summary>
    public PacketSpace(PacketSpaceId id, RandomSource? random = null)
    {
        Id = id;
        Acks = new AckPolicy(id);
        if (random is not null)
        {
            _skipper = new PacketNumberSkipper(random);
            NextPacketNumber = _skipper.AdvancePastSkipped(0);
        }
    }

    public PacketSpaceId Id { get; }

    public ulong NextPacketNumber { get; private set; }

    /// <summary>The sent packets that are neither acknowledged nor lost.</summary>
    public SentPackets Sent { get; } = new();

    public AckRanges Received { get; } = new();

    public AckPolicy Acks { get; }

    /// <summary>The largest number that the peer has acknowledged, which is the base for packet number encoding.</summary>
    public ulong? LargestAcknowledged { get; internal set; }

    /// <summary>The latest ECN counts that the peer reported.</summary>
    public EcnCounts PeerEcnCounts { get; internal set; }

    /// <summary>The ECN counts of received packets, reported in our ACK frames.</summary>
    public EcnCounts ReceivedEcnCounts { get; private set; }

    internal ulong EcnMarkedPacketCount { get; set; }

    /// <summary>Ack-eliciting packets to send now regardless of the congestion window (RFC 9002 §6.2.4).</summary>
    public int PendingProbeCount { get; internal set; }

    /// <summary>Whether the keys and state were discarded, so that the space no longer sends or receives.</summary>
    public bool IsDiscarded { get; internal set; }

    /// <summary>When the next outstanding packet reaches the time threshold for loss, or null.</summary>
    internal TimeSpan? LossTime { get; set; }

    internal TimeSpan TimeOfLastAckElicitingPacket { get; set; }

    /// <summary>The current run of consecutive lost packets, used to detect persistent congestion.</summary>
    internal LossRun LossRun;

    /// <summary>
    /// Whether to add a PING to an ACK-only packet. Without the PING, the peer would never acknowledge our ACK frames, and old ranges could
    /// never be removed from <see cref="Received"/> (RFC 9000 §13.2.4).
    /// </summary>
    public bool ShouldElicitAck => _consecutiveAckOnlyCount >= AckOnlyPacketsBeforePing;

    internal ReadOnlySpan<ulong> SkippedNumbers => _skipper is null ? [] : _skipper.SkippedNumbers;

    /// <summary>Updates the ECN counts and the ACK policy after a packet's frames have been processed.</summary>
    public void OnPacketReceived(
        TimeSpan now, ulong packetNumber, int size, bool ackEliciting, Ecn ecn = Quic.Ecn.NotEct)
    {
        var counts = ReceivedEcnCounts;
        ReceivedEcnCounts = ecn switch
        {
            Quic.Ecn.Ect0 => counts with { Ect0 = counts.Ect0 + 1 },
            Quic.Ecn.Ect1 => counts with { Ect1 = counts.Ect1 + 1 },
            Quic.Ecn.Ce => counts with { CongestionExperienced = counts.CongestionExperienced + 1 },
            _ => counts,
        };
        Acks.OnPacketReceived(now, packetNumber, size, ackEliciting, ecn == Quic.Ecn.Ce);
    }

    /// <summary>Returns <see cref="NextPacketNumber"/> and advances it.</summary>
    internal ulong TakePacketNumber(bool ackEliciting)
    {
        var packetNumber = NextPacketNumber;
        NextPacketNumber = _skipper is null ? packetNumber + 1 : _skipper.AdvancePastSkipped(packetNumber + 1);
        _consecutiveAckOnlyCount = ackEliciting ? 0 : _consecutiveAckOnlyCount + 1;
        return packetNumber;
    }

    /// <summary>Whether a range contains a number that was never sent.</summary>
    internal bool ContainsUnsent(ulong smallest, ulong largest) =>
        largest >= NextPacketNumber || (_skipper is not null && _skipper.ContainsSkipped(smallest, largest));
}
