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
    private int _ackOnlyInARow;

    /// <summary>Creates a space. It skips packet numbers if <paramref name="random"/> is given (1-RTT only).</summary>
    public PacketSpace(PacketSpaceId id, RandomSource? random = null)
    {
        Id = id;
        Acks = new AckPolicy(id);
        if (random is not null)
        {
            _skipper = new PacketNumberSkipper(random);
            NextPacketNumber = _skipper.NextUsable(0);
        }
    }

    public PacketSpaceId Id { get; }

    public ulong NextPacketNumber { get; private set; }

    /// <summary>The sent packets that are neither acknowledged nor lost.</summary>
    public SentPackets Sent { get; } = new();

    /// <summary>Packet numbers received.</summary>
    public AckRanges Received { get; } = new();

    /// <summary>Decides when to send an ACK frame.</summary>
    public AckPolicy Acks { get; }

    /// <summary>The largest number that the peer has acknowledged, which is the base for packet number encoding.</summary>
    public ulong? LargestAcknowledged { get; internal set; }

    /// <summary>The latest ECN counts that the peer reported.</summary>
    public EcnCounts Ecn { get; internal set; }

    /// <summary>The ECN counts of received packets, reported in our ACK frames.</summary>
    public EcnCounts ReceivedMarks { get; private set; }

    /// <summary>The number of packets sent with an ECN mark.</summary>
    internal ulong MarkedPackets { get; set; }

    /// <summary>Ack-eliciting packets to send now regardless of the congestion window (RFC 9002 §6.2.4).</summary>
    public int ProbesPending { get; internal set; }

    /// <summary>Whether the keys and state were discarded, so that the space no longer sends or receives.</summary>
    public bool IsDiscarded { get; internal set; }

    /// <summary>When the next outstanding packet reaches the time threshold for loss, or null.</summary>
    internal TimeSpan? LossTime { get; set; }

    /// <summary>When the newest ack-eliciting packet was sent.</summary>
    internal TimeSpan TimeOfLastAckElicitingPacket { get; set; }

    /// <summary>The current run of consecutive lost packets, used to detect persistent congestion.</summary>
    internal LossRun LossRun;

    /// <summary>
    /// Whether to add a PING to an ACK-only packet. Without the PING, the peer would never acknowledge our ACK frames, and old ranges could
    /// never be removed from <see cref="Received"/> (RFC 9000 §13.2.4).
    /// </summary>
    public bool ShouldElicitAck => _ackOnlyInARow >= AckOnlyPacketsBeforePing;

    internal ReadOnlySpan<ulong> SkippedNumbers => _skipper is null ? [] : _skipper.Skipped;

    /// <summary>Updates the ECN counts and the ACK policy after a packet's frames have been processed.</summary>
    public void OnPacketReceived(
        TimeSpan now, ulong packetNumber, int size, bool ackEliciting, Ecn ecn = Quic.Ecn.NotEct)
    {
        var marks = ReceivedMarks;
        ReceivedMarks = ecn switch
        {
            Quic.Ecn.Ect0 => marks with { Ect0 = marks.Ect0 + 1 },
            Quic.Ecn.Ect1 => marks with { Ect1 = marks.Ect1 + 1 },
            Quic.Ecn.Ce => marks with { CongestionExperienced = marks.CongestionExperienced + 1 },
            _ => marks,
        };
        Acks.OnPacketReceived(now, packetNumber, size, ackEliciting, ecn == Quic.Ecn.Ce);
    }

    /// <summary>Returns <see cref="NextPacketNumber"/> and advances it.</summary>
    internal ulong TakePacketNumber(bool ackEliciting)
    {
        var taken = NextPacketNumber;
        NextPacketNumber = _skipper is null ? taken + 1 : _skipper.NextUsable(taken + 1);
        _ackOnlyInARow = ackEliciting ? 0 : _ackOnlyInARow + 1;
        return taken;
    }

    /// <summary>Whether a range contains a number that was never sent.</summary>
    internal bool CoversUnsent(ulong smallest, ulong largest) =>
        largest >= NextPacketNumber || (_skipper is not null && _skipper.ContainsSkipped(smallest, largest));
}
