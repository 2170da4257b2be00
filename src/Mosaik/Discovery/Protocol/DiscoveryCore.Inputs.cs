using System.Diagnostics;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol;

// This part of the core contains the processing that runs before and after every input to the state machine.
internal sealed partial class DiscoveryCore
{
    private DiscoveryTime _now; // the time of the current input
    private long _departuresSeen;

    /// <summary>
    /// Starts an input. Use it as <c>using var input = BeginInput(now);</c> so that <see cref="Finish"/> runs on every exit path.
    /// </summary>
    private InputScope Begin(DiscoveryTime now)
    {
        _now = now;
        return new InputScope(this);
    }

    /// <summary>
    /// Completes an input. Passes changes between the core's components, publishes the catalog, and requests the catalog syncs and
    /// round-trip time probes that are due.
    /// </summary>
    private void Finish(DiscoveryTime now)
    {
        if (_announce is not null)
            TakeAnnounceEffects(_announce.Effects, now);
        foreach (var change in _catalog.Changes)
        {
            if (change.IsPurge && _catalog.GetSigned(change.Id) is null)
                MarkMissing(change.Old!, now); // not null for a removal
            if (change.Kind == PeerChangeKind.Removed)
                OnRemoved(change.Id);
        }
        Effects.Published |= _catalog.Publish();
        Effects.Changes.AddRange(_catalog.Changes);
        _catalog.Changes.Clear();
        Effects.SignedDepartures += (int)(_catalog.SignedDepartures - _departuresSeen);
        _departuresSeen = _catalog.SignedDepartures;
        if (!_online)
            return;
        var started = Effects.Syncs.Count;
        _syncs.TakeDue(now.Monotonic, _isFresh, Effects.Syncs);
        for (var i = started; i < Effects.Syncs.Count; i++)
            RestoreAddress(Effects.Syncs[i].Peer);
        _prober.TakeDue(now.Monotonic, _signed, _isFreshSigned, Effects.Probes);
    }

    private void TakeAnnounceEffects(AnnounceEffects effects, DiscoveryTime now)
    {
        Effects.Announce |= effects.Announce;
        Effects.RenewVersion |= effects.RenewVersion;
        Effects.WithdrawnJoins.AddRange(effects.WithdrawnJoins);
        Effects.Joins.AddRange(effects.Joins);
        foreach (var id in effects.Joins)
            RestoreAddress(id);
        foreach (var id in effects.UnknownNeighbors)
            _syncs.Observe(id, SyncReason.Neighbor, now.Monotonic, _options.PurgeAfter);
        foreach (var id in effects.PeersToResync)
            _syncs.Refresh(id, now.Monotonic);
        effects.Clear();
    }

    [Conditional("CHECKED")]
    private void Check()
    {
        _catalog.Check();
        Invariant.Holds(_missing.Ids.Count <= MissingPeers.MaxPeers && !_missing.Contains(State.Self));
        Invariant.Holds(_online || Effects.Probes.Count == 0, "no peer is pinged before the node is online");
    }

    private readonly ref struct InputScope(DiscoveryCore core)
    {
        public void Dispose()
        {
            core.Finish(core._now);
            core.Check();
        }
    }
}
