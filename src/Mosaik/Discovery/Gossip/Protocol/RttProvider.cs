using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// Provides the round-trip times that are added to gossip timeouts. With a timeout shorter than the round trip, a node would request
/// payloads that are still in flight, and would receive each payload two or three times.
/// </summary>
/// <param name="getMeasuredRtt">Returns the round-trip time to a peer, or null if there is no connection.</param>
internal sealed class RttProvider(Func<PeerId, TimeSpan?> getMeasuredRtt)
{
    /// <summary>
    /// The upper limit for reported times, so that one distant or stalled neighbor cannot delay the repair of the broadcast tree.
    /// </summary>
    private static readonly TimeSpan RttCap = TimeSpan.FromSeconds(1);

    /// <summary>Reports zero for all peers, which leaves the configured timeouts unchanged, as in iroh-gossip.</summary>
    public static RttProvider None { get; } = new(static _ => null);

    /// <summary>Returns the round-trip time to a peer, or zero if it is unknown.</summary>
    public TimeSpan GetRtt(PeerId peer) => getMeasuredRtt(peer) is { } time ? (time < RttCap ? time : RttCap) : TimeSpan.Zero;

    public TimeSpan GetMaxRtt(IEnumerable<PeerId> peers) => peers.Select(GetRtt).DefaultIfEmpty().Max();
}
