using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// This part of the core reconnects to missing peers: peers that disappeared without sending a leave notification.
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
    /// also drives <see cref="Rust.RustPeerPings"/>.
    /// </summary>
    private void ScanForMissingPeers(DiscoveryTime now)
    {
        if (!DetectsMissingPeers || now.Monotonic < _nextScanAt)
            return;
        _nextScanAt = now.Monotonic + MissingPeers.ScanInterval;
        _rustPings.CollectDue(
            now.Monotonic, _catalog.State.SignedEntries.Keys.Where(id => _isFreshSigned(id) && _catalog.GetSigned(id) is { Entry.IsRustPeer: true }), Effects.Pings);
        foreach (var entry in _catalog.TakeOverdue(now.WallMs))
            MarkMissing(entry.Entry, now);
        if (_announceCore is { IsIsolated: true })
            return; // a node without neighbors never gives up on missing peers
        foreach (var id in _missingPeers.TakeExpired(now.Monotonic))
            _syncs.StopReconnecting(id);
    }

    /// <summary>
    /// Starts reconnecting to a peer that has disappeared. In a large network, only about 32 randomly selected nodes do so. Ignores peers
    /// that are known only because the application supplied their entries.
    /// </summary>
    private void MarkMissing(PeerEntry entry, DiscoveryTime now)
    {
        if (_hasLeft || _missingPeers.Contains(entry.Id) || !_syncs.Contains(entry.Id) || !_syncs.IsRandomlySelected())
            return;
        _missingPeers.TryAdd(entry, now.Monotonic, out var evicted);
        if (evicted is { } evictedPeer)
            _syncs.StopReconnecting(evictedPeer);
        _syncs.StartReconnecting(entry.Id, now.Monotonic);
    }

    private void StopReconnectingIfReturned(PeerId id, bool isEntryFromPeerItself, DiscoveryTime now)
    {
        if (_catalog.GetSigned(id) is not { } entry || !_missingPeers.TryMarkReturned(id, entry.Version, isEntryFromPeerItself, now.Monotonic))
            return;
        _syncs.StopReconnecting(id);
        if (isEntryFromPeerItself)
            _announceCore?.OnMissingPeerFound(id);
    }
}
