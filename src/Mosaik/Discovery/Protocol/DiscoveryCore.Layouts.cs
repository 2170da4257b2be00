using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Applies the decisions of EntryLayoutCore to the catalog, so that the catalog lists only peers that can read this node's entry.
internal sealed partial class DiscoveryCore
{
    private const int MaxSyncsAfterSwitch = 8;

    private static readonly TimeSpan ReannounceDelay = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan MinLayoutSyncInterval = TimeSpan.FromSeconds(1);

    private readonly EntryLayoutCore _layouts;
    private TimeSpan _nextLayoutSyncAt;

    /// <summary>The layout in which the driver must publish the local entry.</summary>
    public EntryLayout Layout => _layouts.Layout;

    /// <inheritdoc cref="EntryLayoutCore.OlderPeer"/>
    public PeerId? OlderPeer => _layouts.OlderPeer;

    private UpsertResult UpsertOrExclude(SignedPeerEntry entry, EntrySource source, DiscoveryTime now)
    {
        if (_options.Gossip.EmulatesRust && entry.Entry.Layout.Kind != Layout)
            return UpsertResult.Invalid;
        if (_layouts.Admits(entry.Entry))
            return _catalog.Upsert(entry, now.WallMs, source.ClockLagMs);
        if (_catalog.FindRejectionReason(entry, now.WallMs) is { } rejection)
            return rejection;
        Exclude(entry);
        return UpsertResult.Rejected;
    }

    private void Exclude(SignedPeerEntry entry)
    {
        _catalog.RemoveSigned(entry.Id); // possibly the entry from before the peer's upgrade, which must not hold the layout back
        _layouts.Exclude(entry);
        Effects.ExcludedPeers.Add(entry.Entry);
    }

    /// <summary>Passes the catalog's changes to the layout core, including the changes that its decisions cause.</summary>
    private void SettleLayout(DiscoveryTime now)
    {
        var (changes, formerLayout) = (_catalog.Changes, Layout);
        for (var next = 0; next < changes.Count;)
        {
            for (; next < changes.Count; next++)
                _layouts.OnCatalogChanged(changes[next].Id, changes[next].SignedEntry?.Entry);
            foreach (var peer in _layouts.GetDisplacedPeers())
                Exclude(_catalog.GetSigned(peer)!); // not null: the layout core tracks only signed entries
            foreach (var entry in _layouts.TakeAdmittedEntries())
                _catalog.Upsert(entry, now.WallMs);
        }

        // The peers that have caused a switch could not read this node's entry, and may lack a gossip neighbor that delivers the new one.
        // A sync can be held up by earlier failures, so the entry is also announced again when those peers have found neighbors.
        if (Layout != formerLayout)
        {
            _keepAlives.BringForward(now.Monotonic + ReannounceDelay);
            foreach (var peer in _layouts.DecidingPeers.Take(_syncs.IsRandomlySelected() ? MaxSyncsAfterSwitch : 0))
                _syncs.QueueResync(peer, now.Monotonic);
        }

        // A peer that switches to the other layout probably knows a node whose next announcement is up to a minute away.
        foreach (var change in changes)
        {
            if (change.SignedEntry?.Entry.Layout.Kind is not { } layout || layout == Layout || layout == change.OldEntry?.Layout.Kind)
                continue;
            if (now.Monotonic < _nextLayoutSyncAt || !_catalog.Contains(change.Id) || !_syncs.IsRandomlySelected())
                continue;
            _nextLayoutSyncAt = now.Monotonic + MinLayoutSyncInterval;
            _syncs.QueueResync(change.Id, now.Monotonic);
        }
    }
}
