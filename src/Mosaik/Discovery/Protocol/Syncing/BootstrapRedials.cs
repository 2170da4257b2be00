using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>
/// Schedules extra connection attempts during a dial of a bootstrap peer. Nodes start in any order, and a node with no other peer would
/// otherwise wait for the next handshake retransmission.
/// </summary>
/// <remarks>
/// A dial lasts 10 s, and its handshake is sent at 0, 1, 3 and 7 s. The extra attempts fill the other seconds, with jitter so that nodes
/// waiting for the same peer do not stay synchronized. The total of ten messages is the limit for an address that has not responded.
/// </remarks>
internal static class BootstrapRedials
{
    private const double MaxJitterSeconds = 0.2;

    private static readonly double[] Seconds = [2, 4, 5, 6, 8, 9];

    /// <summary>Returns the times of the extra attempts, relative to the start of the dial.</summary>
    public static TimeSpan[] CreateSchedule(RandomSource random) =>
        [.. Seconds.Select(second => TimeSpan.FromSeconds(second - (MaxJitterSeconds * random.NextDouble())))];
}
