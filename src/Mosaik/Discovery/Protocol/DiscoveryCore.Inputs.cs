using System.Diagnostics;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol;

// The processing before and after every input to the discovery state machine, which does no I/O but lists the required actions in Effects.
// The catalog holds the signed entry of each known peer, and a sync exchanges catalogs with one peer. An entry is fresh until it expires.
// A missing peer has disappeared without a leave notification, and this node tries to reconnect to it.
internal sealed partial class DiscoveryCore
{
    private DiscoveryTime _now; // the time of the current input
    private long _reportedRemovalCount;

    /// <summary>
    /// Starts an input. Use it as <c>using var input = BeginInput(now);</c> so that <see cref="CompleteInput"/> runs on every exit path.
    /// </summary>
    private InputScope BeginInput(DiscoveryTime now)
    {
        _now = now;
        return new InputScope(this);
    }

    /// <summary>Passes an input's changes between the core's components, and publishes the catalog.</summary>
    private void CompleteInput(DiscoveryTime now)
    {
        if (_announceCore is not null) // null if this node does not use gossip
            MergeAnnounceEffects(_announceCore.Effects, now);
        SettleLayout(now);
        foreach (var change in _catalog.Changes)
        {
            if (change.IsExpiry && _catalog.GetSigned(change.Id) is null) // the entry has expired, and no new entry has replaced it
                MarkMissing(change.OldEntry!, now); // not null for a removal
            if (change.Kind == PeerChangeKind.Removed)
                OnPeerRemoved(change.Id);
        }

        Effects.HasNewSnapshot |= _catalog.Publish();
        Effects.Changes.AddRange(_catalog.Changes);
        _catalog.Changes.Clear();
        Effects.RemovedSignedCount += (int)(_catalog.RemovedSignedCount - _reportedRemovalCount);
        _reportedRemovalCount = _catalog.RemovedSignedCount;
        if (_isOnline)
            RequestDueSyncsAndProbes(now);
    }

    private void RequestDueSyncsAndProbes(DiscoveryTime now)
    {
        var firstNewSync = Effects.CatalogSyncs.Count;
        _syncs.CollectDue(now.Monotonic, _isFresh, Effects.CatalogSyncs);
        // A missing peer's address may have expired, so put it back into the address book before the sync.
        for (var i = firstNewSync; i < Effects.CatalogSyncs.Count; i++)
            RestoreAddress(Effects.CatalogSyncs[i].Peer);
        _rttProber.CollectDue(now.Monotonic, _getSignedPeers, _isFreshSigned, Effects.RttProbes);
    }

    private void MergeAnnounceEffects(AnnounceEffects effects, DiscoveryTime now)
    {
        Effects.Announce |= effects.Announce;
        Effects.RenewVersion |= effects.RenewVersion;
        Effects.CanceledJoins.AddRange(effects.CanceledJoins);
        Effects.Joins.AddRange(effects.Joins);
        foreach (var id in effects.Joins)
            RestoreAddress(id);
        foreach (var id in effects.UnknownNeighbors)
            _syncs.AddCandidate(id, SyncReason.Neighbor, now.Monotonic, _options.PurgeAfter);
        foreach (var id in effects.PeersToResync)
            _syncs.QueueResync(id, now.Monotonic);
        effects.Clear();
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        _catalog.CheckInvariants();
        Invariant.Holds(_missingPeers.Ids.Count <= MissingPeers.MaxPeers && !_missingPeers.Contains(State.LocalId));
        Invariant.Holds(_isOnline || Effects.RttProbes.Count == 0, "no peer is pinged before the node is online");
    }

    private readonly ref struct InputScope(DiscoveryCore core)
    {
        public void Dispose()
        {
            core.CompleteInput(core._now);
            core.CheckInvariants();
        }
    }
}
