using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// Provides round-trip times for a topic's timeouts. A timeout shorter than the round trip would request payloads that are still in flight,
/// so each would arrive two or three times.
/// </summary>
/// <param name="measured">The round-trip time of the connection with a peer; null if there is none.</param>
internal sealed class RoundTrips(Func<PeerId, TimeSpan?> measured)
{
    /// <summary>The cap keeps one distant or stalled neighbor from delaying tree repair.</summary>
    private static readonly TimeSpan MaxRtt = TimeSpan.FromSeconds(1);

    /// <summary>Reports zero for all peers, which leaves the configured timeouts unchanged, as in iroh-gossip.</summary>
    public static RoundTrips None { get; } = new(static _ => null);

    /// <summary>Returns the round-trip time to a peer, or zero if it is unknown.</summary>
    public TimeSpan To(PeerId peer) => measured(peer) is { } time ? (time < MaxRtt ? time : MaxRtt) : TimeSpan.Zero;

    /// <summary>Returns the maximum round-trip time among the peers.</summary>
    public TimeSpan Largest(IEnumerable<PeerId> peers) => peers.Select(To).DefaultIfEmpty().Max();
}
