using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>The changes of a followed peer since its last update was read.</summary>
/// <param name="PeerId">The peer.</param>
/// <param name="Entry">The peer's latest entry if it was updated, even by a keep-alive; otherwise null.</param>
/// <param name="RttChanged">Whether its smoothed round-trip time changed.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FollowedPeerUpdate(PeerId PeerId, PeerEntry? Entry, bool RttChanged);

/// <summary>
/// Subscribes to entry and round-trip time changes of selected peers. Updates are coalesced per peer, so a slow reader's memory is bounded
/// by the number of followed peers. Other peers cause no work.
/// </summary>
/// <remarks>
/// Departures are not reported, because open connections keep using the last known entry. The owner waits on its signal and then drains the
/// updates. Thread-safe, with a single reader. The hub's lock is acquired before the queue's lock.
/// </remarks>
internal sealed class PeerFollower(DiscoveryHub hub, Signal signal) : IDisposable
{
    private readonly CoalescingQueue<FollowedPeerUpdate> _pending = new(static (earlier, update) =>
        update with { Entry = update.Entry ?? earlier.Entry, RttChanged = update.RttChanged || earlier.RttChanged });

    /// <summary>Subscribes to a peer. Idempotent.</summary>
    public void Follow(PeerId peer) => hub.FollowPeer(peer, this);

    public void Unfollow(PeerId peer) => hub.UnfollowPeer(peer, this);

    /// <summary>Dequeues the oldest update.</summary>
    public bool TryTake(out FollowedPeerUpdate update) => _pending.TryTake(out update);

    /// <summary>Unsubscribes from all peers.</summary>
    public void Dispose() => hub.UnfollowAll(this);

    internal void Post(FollowedPeerUpdate update)
    {
        _pending.Add(update.PeerId, update);

        signal.Set();
    }
}
