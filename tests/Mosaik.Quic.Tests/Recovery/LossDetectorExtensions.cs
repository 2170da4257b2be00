using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Recovery;

internal static class LossDetectorExtensions
{
    /// <summary>Passes a whole ACK frame to the detector, in the steps that a connection takes while it parses one.</summary>
    public static QuicError? OnAckReceived(
        this LossDetector loss, TimeSpan now, PacketSpaceId space, ulong ackDelay, ReadOnlySpan<PacketNumberRange> newestFirst, EcnCounts? ecn = null)
    {
        if (loss.BeginAck(space, newestFirst[0].Largest, ackDelay) is { } error)
            return error;
        foreach (var range in newestFirst)
        {
            if (loss.ProcessAckRange(range.Smallest, range.Largest) is { } rangeError)
                return rangeError;
        }

        loss.EndAck(now, ecn);
        return null;
    }
}
