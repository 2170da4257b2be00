using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A change in this node's catalog of peers.</summary>
/// <remarks>
/// The catalog already contains the change when the event is delivered. The events for one peer arrive in order.
/// </remarks>
public abstract record DiscoveryEvent
{
    private protected DiscoveryEvent()
    {
    }

    /// <summary>A peer was added to the catalog.</summary>
    /// <param name="Entry">The peer's entry.</param>
    /// <param name="Signed">The entry with the peer's signature, or null if the entry was inserted locally.</param>
    public sealed record PeerDiscovered(PeerEntry Entry, SignedPeerEntry? Signed) : DiscoveryEvent;

    /// <summary>A peer's entry was replaced by a newer one.</summary>
    /// <param name="Entry">The new entry.</param>
    /// <param name="Signed">The entry with the peer's signature, or null if the entry was inserted locally.</param>
    /// <param name="ContentChanged">False for a keep-alive, in which only the version and the signature change.</param>
    public sealed record PeerUpdated(PeerEntry Entry, SignedPeerEntry? Signed, bool ContentChanged) : DiscoveryEvent;

    /// <summary>A peer left the network, its entry expired, or it was removed from the catalog.</summary>
    /// <param name="PeerId">The peer.</param>
    public sealed record PeerDeparted(PeerId PeerId) : DiscoveryEvent;

    /// <summary>The subscriber did not keep up, so the oldest events were dropped.</summary>
    /// <param name="Missed">The number of dropped events.</param>
    public sealed record Lagged(long Missed) : DiscoveryEvent;
}
