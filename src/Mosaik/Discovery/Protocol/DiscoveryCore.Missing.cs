using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Reconnects to missing peers: peers that disappeared without sending a leave notification. Every peer gossips its entry in the catalog
// (the membership list) as a keep-alive. If that is overdue, this node retries catalog syncs until the peer returns or is given up.
internal sealed partial class DiscoveryCore
{
    private readonly MissingPeers _missingPeers = new();
    private TimeSpan _nextScanAt;

    /// <summary>Returns the peers that can be asked to become gossip neighbors: peers with unexpired entries, and missing peers.</summary>
    private List<PeerId> GetJoinablePeers(DiscoveryTime now) =>
    [
        .. _catalog.State.SignedEntries.Keys.Concat(_catalog.State.UnsignedEntries.Keys).Where(id => _catalog.IsFresh(id, now.WallMs)),
        .. _missingPeers.Ids.Where(id => !_catalog.IsFresh(id, now.WallMs)),
    ];

    /// <summary>
    /// Adds a missing peer's last known address back to the address book before connecting. The address may have expired everywhere else.
    /// </summary>
    private void RestoreAddress(PeerId id)
    {
        if (_missingPeers.GetLastAddress(id) is { } address)
            Effects.RestoredAddresses.Add(address);
    }

    /// <summary>Whether to scan for missing peers. Scanning requires gossip, which delivers the keep-alives.</summary>
    private bool DetectsMissingPeers => _announceCore is not null && _isOnline && !_hasLeft;

    /// <summary>
    /// Marks peers as missing if their keep-alives are overdue, and gives up on peers that have been missing for too long. The same timer
    /// also schedules the pings that make Rust peers switch to this node's current address (<see cref="Rust.RustPeerPings"/>).
    /// </summary>
    private void ScanForMissingPeers(DiscoveryTime now)
    {
        if (!DetectsMissingPeers || now.Monotonic < _nextScanAt)
            return;
        _nextScanAt = now.Monotonic + MissingPeers.ScanInterval;
        // _isFreshSigned tests whether a peer has a signed entry that has not expired.
        var rustPeers = _catalog.State.SignedEntries.Keys.Where(id => _isFreshSigned(id) && _catalog.GetSigned(id) is { Entry.IsRustPeer: true });
        _rustPings.CollectDue(now.Monotonic, rustPeers, Effects.Pings);
        foreach (var entry in _catalog.TakeOverdue(now.WallMs))
            MarkMissing(entry.Entry, now);
        if (_announceCore is { IsIsolated: true })
            return; // a node without neighbors never gives up on missing peers
        foreach (var id in _missingPeers.TakeExpired(now.Monotonic))
            GiveUp(id);
    }

    // The removal of a missing peer's entry has spared its sync state, so nothing else would remove that state.
    private void GiveUp(PeerId id)
    {
        _syncs.StopReconnecting(id);
        if (!_catalog.Contains(id))
            _syncs.RemoveIfIdle(id);
    }

    private void MarkMissing(PeerEntry entry, DiscoveryTime now)
    {
        if (_hasLeft || _missingPeers.Contains(entry.Id))
            return;
        if (!_syncs.Contains(entry.Id))
            return; // the peer is known only because the application supplied its entry
        if (!_syncs.IsRandomlySelected())
            return; // in a large network, only about 32 nodes try to reconnect
        _missingPeers.TryAdd(entry, now.Monotonic, out var evicted);
        if (evicted is { } evictedPeer)
            GiveUp(evictedPeer);
        _syncs.StartReconnecting(entry.Id, now.Monotonic);
    }

    // isEntryFromPeerItself is true after a direct catalog sync with the peer, and false if its entry arrived otherwise, such as by gossip.
    private void StopReconnectingIfReturned(PeerId id, bool isEntryFromPeerItself, DiscoveryTime now)
    {
        if (_catalog.GetSigned(id) is not { } entry || !_missingPeers.TryMarkReturned(id, entry.Version, isEntryFromPeerItself, now.Monotonic))
            return;
        _syncs.StopReconnecting(id);
        if (isEntryFromPeerItself)
            _announceCore?.OnMissingPeerFound(id);
    }
}
