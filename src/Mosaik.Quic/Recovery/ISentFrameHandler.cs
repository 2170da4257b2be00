namespace Mosaik.Quic.Recovery;

/// <summary>
/// Is notified when sent frames are acknowledged or lost. The connection implements it and forwards each frame to the component that sent
/// it.
/// </summary>
/// <remarks>
/// Each frame is reported at most once. Frames retransmitted in a probe are reported as lost although the original may still arrive; all
/// frames tolerate duplication. The span is valid only during the call. Implementations must not call back into the
/// <see cref="LossDetector"/>.
/// </remarks>
internal interface ISentFrameHandler
{
    void OnFramesAcknowledged(PacketSpaceId space, ReadOnlySpan<SentFrame> frames);

    /// <summary>Retransmits the frames whose information is still current (RFC 9000 §13.3).</summary>
    void OnFramesLost(PacketSpaceId space, ReadOnlySpan<SentFrame> frames);
}
