using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// How far away peers are, for the timers of a topic: one that ends before an answer can be there asks for what is on its way, and every
/// payload then comes two or three times.
/// </summary>
/// <param name="measured">The round-trip time of the connection with a peer; null if there is none.</param>
internal sealed class RoundTrips(Func<PeerId, TimeSpan?> measured)
{
    /// <summary>One neighbor that is far away, or stalls, does not hold up the repair of the tree for longer.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(1);

    /// <summary>Timers as they are configured, which is what iroh-gossip has.</summary>
    public static RoundTrips None { get; } = new(static _ => null);

    /// <summary>The time to a peer and back; zero if it is not known.</summary>
    public TimeSpan To(PeerId peer) => measured(peer) is { } time ? (time < Longest ? time : Longest) : TimeSpan.Zero;

    /// <summary>The largest of some peers'.</summary>
    public TimeSpan Largest(IEnumerable<PeerId> peers) => peers.Select(To).DefaultIfEmpty().Max();
}
