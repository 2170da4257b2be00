namespace Mosaik.Quic.Recovery;

/// <summary>
/// Receives notifications when sent frames are acknowledged or lost. The connection implements this interface and forwards each frame to
/// the component that sent it.
/// </summary>
/// <remarks>
/// Each frame is reported at most once. To retransmit frames in a probe packet, the loss detector reports them as lost even though the
/// original packet may still arrive. This is safe because receivers tolerate duplicate frames. The span is valid only during the call.
/// Implementations must not call back into the <see cref="LossDetector"/>.
/// </remarks>
internal interface ISentFrameHandler
{
    void OnFramesAcknowledged(PacketSpaceId space, ReadOnlySpan<SentFrame> frames);

    /// <summary>Retransmits the frames whose information is still current (RFC 9000 §13.3).</summary>
    void OnFramesLost(PacketSpaceId space, ReadOnlySpan<SentFrame> frames);
}
