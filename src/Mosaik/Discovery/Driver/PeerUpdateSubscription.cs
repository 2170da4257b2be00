using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>The accumulated changes to one peer that a <see cref="PeerUpdateSubscription"/> has not read yet.</summary>
/// <param name="PeerId">The peer.</param>
/// <param name="Entry">The peer's latest entry if it was updated, even by a keep-alive; otherwise null.</param>
/// <param name="RttChanged">Whether its smoothed round-trip time changed.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SubscribedPeerUpdate(PeerId PeerId, PeerEntry? Entry, bool RttChanged);

/// <summary>
/// Subscribes to changes in the catalog entries and round-trip times of selected peers. Updates are coalesced per peer, so the queue holds
/// at most one item for each of those peers, even if the reader is slow.
/// </summary>
/// <remarks>
/// A peer's removal from the catalog is not reported, because open connections keep using its last known entry. To consume updates, wait on
/// the signal passed to the constructor, then call <see cref="TryTake"/> until it returns false. Thread-safe, with a single reader. Lock
/// order: the hub's lock, then the queue's lock.
/// </remarks>
internal sealed class PeerUpdateSubscription(DiscoveryHub hub, Signal signal) : IDisposable
{
    private readonly CoalescingQueue<SubscribedPeerUpdate> _pendingUpdates = new(static (queuedUpdate, update) =>
        update with { Entry = update.Entry ?? queuedUpdate.Entry, RttChanged = update.RttChanged || queuedUpdate.RttChanged });

    /// <summary>Subscribes to a peer. Idempotent.</summary>
    public void Subscribe(PeerId peer) => hub.SubscribeToPeer(peer, this);

    public void Unsubscribe(PeerId peer) => hub.UnsubscribeFromPeer(peer, this);

    public bool TryTake(out SubscribedPeerUpdate update) => _pendingUpdates.TryTake(out update);

    /// <summary>Unsubscribes from all peers.</summary>
    public void Dispose() => hub.UnsubscribeFromAllPeers(this);

    internal void Post(SubscribedPeerUpdate update)
    {
        _pendingUpdates.Add(update.PeerId, update);

        signal.Set();
    }
}
