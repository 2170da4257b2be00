using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>
/// Schedules extra connection attempts while a node connects to a bootstrap peer. The peer may not have started yet. Without the extra
/// attempts, the node would notice the peer only at the next handshake retransmission, which can be seconds later.
/// </summary>
/// <remarks>
/// A connection attempt (dial) lasts 10 s, and sends its handshake at 0, 1, 3 and 7 s. The extra attempts are timed so that one handshake
/// is sent every second. Jitter keeps nodes that wait for the same peer from staying synchronized. The total of ten handshakes is the
/// maximum allowed for an address that has not responded.
/// </remarks>
internal static class BootstrapRedials
{
    private const double MaxJitterSeconds = 0.2;

    private static readonly double[] AttemptOffsetsSeconds = [2, 4, 5, 6, 8, 9];

    /// <summary>Returns the times of the extra attempts, relative to the start of the dial.</summary>
    public static TimeSpan[] CreateSchedule(RandomSource random) =>
        [.. AttemptOffsetsSeconds.Select(offset => TimeSpan.FromSeconds(offset - (MaxJitterSeconds * random.NextDouble())))];
}
