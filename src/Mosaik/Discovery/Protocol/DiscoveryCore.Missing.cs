using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Reconnects to missing peers, which disappeared without announcing a departure.
internal sealed partial class DiscoveryCore
{
    private readonly MissingPeers _missing = new();
    private TimeSpan _lookAt;

    /// <summary>Returns the join candidates: peers with fresh entries, and missing peers.</summary>
    private List<PeerId> JoinablePeers(DiscoveryTime now) =>
    [
        .. _catalog.State.Signed.Keys.Concat(_catalog.State.Unsigned.Keys).Where(id => _catalog.IsFresh(id, now.WallMs)),
        .. _missing.Ids.Where(id => !_catalog.IsFresh(id, now.WallMs)),
    ];

    /// <summary>Restores a missing peer's last address to the address book before a dial, because no other source may have it.</summary>
    private void Recall(PeerId id)
    {
        if (_missing.AddressOf(id) is { } address)
            Effects.Recalled.Add(address);
    }

    /// <summary>Detecting missing peers requires gossip, because it relies on keep-alives.</summary>
    private bool IsLooking => _announce is not null && _online && !_left;

    /// <summary>Scans the catalog for peers whose keep-alives are overdue, and expires old missing peers.</summary>
    private void Look(DiscoveryTime now)
    {
        if (!IsLooking || now.Monotonic < _lookAt)
            return;
        _lookAt = now.Monotonic + MissingPeers.LookInterval;
        _plainPings.TakeDue(
            now.Monotonic, _catalog.State.Signed.Keys.Where(id => _isFreshSigned(id) && _catalog.GetSigned(id) is { Entry.IsPlain: true }), Effects.Pings);
        foreach (var entry in _catalog.TakeOverdue(now.WallMs))
            Miss(entry.Entry, now);
        if (_announce is { IsAlone: true })
            return; // an isolated node keeps its missing peers, because it has no others
        foreach (var id in _missing.TakeExpired(now.Monotonic))
            _syncs.EndLookingFor(id);
    }

    /// <summary>Starts reconnecting to a peer that has disappeared. Peers known only through fed entries are ignored.</summary>
    private void Miss(PeerEntry entry, DiscoveryTime now)
    {
        if (_left || _missing.Contains(entry.Id) || !_syncs.Knows(entry.Id) || !_syncs.IsDrawn())
            return;
        _missing.TryAdd(entry, now.Monotonic, out var evicted);
        if (evicted is { } other)
            _syncs.EndLookingFor(other);
        _syncs.LookFor(entry.Id, now.Monotonic);
    }

    private void OnHeard(PeerId id, bool isFirstHand, DiscoveryTime now)
    {
        if (_catalog.GetSigned(id) is not { } entry || !_missing.TryFind(id, entry.Version, isFirstHand, now.Monotonic))
            return;
        _syncs.EndLookingFor(id);
        if (isFirstHand)
            _announce?.OnFound(id);
    }
}
