using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Recovery;

/// <summary>The state of a packet number in loss recovery.</summary>
internal enum SentPacketState : byte
{
    /// <summary>The number was skipped or the slot was never used.</summary>
    NotSent,

    /// <summary>Sent, but neither acknowledged nor lost yet.</summary>
    Outstanding,

    Acknowledged,

    Lost,
}

/// <summary>The record of one sent packet (RFC 9002 §A.1.1). <see cref="SentPackets"/> indexes it by packet number.</summary>
internal struct SentPacket
{
    public TimeSpan TimeSent;

    /// <summary>The packet's frames, released by <see cref="SentPackets"/>.</summary>
    public SentFrameList Frames;

    /// <summary>The size in bytes, including the QUIC header and tag but not the UDP and IP headers.</summary>
    public int Size;

    /// <summary>
    /// The controller of the path on which the packet was sent, which also identifies that path; null for a packet to an address other than
    /// the current one. Only packets of the current path produce RTT samples.
    /// </summary>
    public CongestionController? Congestion;

    public SentPacketState State;

    public bool IsAckEliciting;

    /// <summary>Whether the packet is an MTU probe, whose loss does not indicate congestion (RFC 9000 §14.4).</summary>
    public readonly bool IsMtuProbe => Frames.Count == 1 && Frames[0].Kind == SentFrameKind.MtuProbe;

    public bool IsEcnMarked;

    /// <summary>Whether the packet counts toward bytes in flight: it is ack-eliciting or padded.</summary>
    public bool IsInFlight;
}
