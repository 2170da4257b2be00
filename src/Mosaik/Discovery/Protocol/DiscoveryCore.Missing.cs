using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Reconnects to missing peers, which disappeared without announcing a departure.
internal sealed partial class DiscoveryCore
{
    private readonly MissingPeers _missing = new();
    private TimeSpan _nextScanAt;

    /// <summary>Returns the join candidates: peers with fresh entries, and missing peers.</summary>
    private List<PeerId> JoinablePeers(DiscoveryTime now) =>
    [
        .. _catalog.State.Signed.Keys.Concat(_catalog.State.Unsigned.Keys).Where(id => _catalog.IsFresh(id, now.WallMs)),
        .. _missing.Ids.Where(id => !_catalog.IsFresh(id, now.WallMs)),
    ];

    /// <summary>Restores a missing peer's last address to the address book before a dial, because no other source may have it.</summary>
    private void RestoreAddress(PeerId id)
    {
        if (_missing.AddressOf(id) is { } address)
            Effects.RestoredAddresses.Add(address);
    }

    /// <summary>Detecting missing peers requires gossip, because it relies on keep-alives.</summary>
    private bool DetectsMissingPeers => _announce is not null && _online && !_hasLeft;

    /// <summary>Scans the catalog for peers whose keep-alives are overdue, and expires old missing peers.</summary>
    private void ScanForMissingPeers(DiscoveryTime now)
    {
        if (!DetectsMissingPeers || now.Monotonic < _nextScanAt)
            return;
        _nextScanAt = now.Monotonic + MissingPeers.ScanInterval;
        _rustPings.TakeDue(
            now.Monotonic, _catalog.State.Signed.Keys.Where(id => _isFreshSigned(id) && _catalog.GetSigned(id) is { Entry.IsRustPeer: true }), Effects.Pings);
        foreach (var entry in _catalog.TakeOverdue(now.WallMs))
            MarkMissing(entry.Entry, now);
        if (_announce is { IsIsolated: true })
            return; // an isolated node keeps its missing peers, because it has no others
        foreach (var id in _missing.TakeExpired(now.Monotonic))
            _syncs.StopReconnecting(id);
    }

    /// <summary>Starts reconnecting to a peer that has disappeared. Peers known only through fed entries are ignored.</summary>
    private void MarkMissing(PeerEntry entry, DiscoveryTime now)
    {
        if (_hasLeft || _missing.Contains(entry.Id) || !_syncs.Knows(entry.Id) || !_syncs.IsRandomlySelected())
            return;
        _missing.TryAdd(entry, now.Monotonic, out var evicted);
        if (evicted is { } other)
            _syncs.StopReconnecting(other);
        _syncs.StartReconnecting(entry.Id, now.Monotonic);
    }

    private void OnPeerSeen(PeerId id, bool isDirect, DiscoveryTime now)
    {
        if (_catalog.GetSigned(id) is not { } entry || !_missing.TryMarkReturned(id, entry.Version, isDirect, now.Monotonic))
            return;
        _syncs.StopReconnecting(id);
        if (isDirect)
            _announce?.OnFound(id);
    }
}
