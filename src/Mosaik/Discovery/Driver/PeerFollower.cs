using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>The accumulated changes to one peer that a <see cref="PeerFollower"/> has not read yet.</summary>
/// <param name="PeerId">The peer.</param>
/// <param name="Entry">The peer's latest entry if it was updated, even by a keep-alive; otherwise null.</param>
/// <param name="RttChanged">Whether its smoothed round-trip time changed.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FollowedPeerUpdate(PeerId PeerId, PeerEntry? Entry, bool RttChanged);

/// <summary>
/// Subscribes to changes in the catalog entries and round-trip times of selected peers. Updates are coalesced per peer, so the queue holds
/// at most one item for each of those peers, even if the reader is slow.
/// </summary>
/// <remarks>
/// A peer's removal from the catalog is not reported, because open connections keep using its last known entry. To consume updates, wait on
/// the signal passed to the constructor, then call <see cref="TryTake"/> until it returns false. Thread-safe, with a single reader. Lock
/// order: the hub's lock, then the queue's lock.
/// </remarks>
internal sealed class PeerFollower(DiscoveryHub hub, Signal signal) : IDisposable
{
    private readonly CoalescingQueue<FollowedPeerUpdate> _pending = new(static (earlier, update) =>
        update with { Entry = update.Entry ?? earlier.Entry, RttChanged = update.RttChanged || earlier.RttChanged });

    /// <summary>Subscribes to a peer. Idempotent.</summary>
    public void Follow(PeerId peer) => hub.FollowPeer(peer, this);

    public void Unfollow(PeerId peer) => hub.UnfollowPeer(peer, this);

    public bool TryTake(out FollowedPeerUpdate update) => _pending.TryTake(out update);

    /// <summary>Unsubscribes from all peers.</summary>
    public void Dispose() => hub.UnfollowAll(this);

    internal void Post(FollowedPeerUpdate update)
    {
        _pending.Add(update.PeerId, update);

        signal.Set();
    }
}
