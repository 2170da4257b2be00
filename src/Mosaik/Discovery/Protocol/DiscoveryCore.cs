using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// The discovery protocol as a state machine without I/O. The caller (the driver) supplies inputs and the current time, and performs the
/// actions listed in <see cref="Effects"/>.
/// </summary>
/// <remarks>
/// <para>The core coordinates independent components: the peer catalog (<see cref="CatalogStore"/>), the scheduling of catalog exchanges,
/// called syncs (<see cref="SyncTable"/>), keep-alives (<see cref="AnnounceClock"/>), gossip announcements and joins
/// (<see cref="AnnounceCore"/>), reconnection (<see cref="MissingPeers"/>), pings (<see cref="RttProber"/>, <see cref="RustPeerPings"/>)
/// and duplicate id detection (<see cref="IdentityGuard"/>). A new or updated peer becomes a candidate for a sync, unless the application
/// supplied its entry. A removed peer is either discarded or marked as missing for reconnection.</para>
/// <para>The driver calls <see cref="GoOnline"/> once. After each input it performs and clears the effects, and it calls
/// <see cref="HandleTimeout"/> no later than <see cref="NextTimeout"/>. Every input method that can produce effects must first call
/// <see cref="Begin"/>.</para>
/// <para>The core does not verify, sign or send anything. The driver verifies entries, runs syncs and pings, and reports their results.
/// This node's own entry is stored in <c>LocalEntry</c>.</para>
/// </remarks>
internal sealed partial class DiscoveryCore
{
    private readonly DiscoveryOptions _options;
    private readonly CatalogStore _catalog;
    private readonly SyncTable _syncs;
    private readonly AnnounceClock _clock;
    private readonly AnnounceCore? _announce;
    private readonly RttProber _prober;
    private readonly RustPeerPings _rustPings = new();
    private readonly IdentityGuard _identity;
    private readonly WallClockJumpDetector _wallClock;
    private bool _online;
    private bool _hasLeft;

    // Cached delegates, because they are used after every input.
    private readonly Predicate<PeerId> _isFresh;
    private readonly Predicate<PeerId> _isFreshSigned;
    private readonly Func<IEnumerable<PeerId>> _signed;
    private readonly Func<List<PeerId>> _joinable;

    /// <summary>Creates the core of one node.</summary>
    /// <param name="network">The network id.</param>
    /// <param name="self">The local node id.</param>
    /// <param name="options">The discovery options.</param>
    /// <param name="random">The random source.</param>
    /// <param name="announces">Whether the node uses gossip. If false, periodic syncs keep the node's entry from expiring on its peers.</param>
    public DiscoveryCore(NetworkId network, PeerId self, DiscoveryOptions options, RandomSource random, bool announces = false)
    {
        _options = options;
        _catalog = new CatalogStore(network, self, options);
        _syncs = new SyncTable(random, announces || options.IsObserver ? null : RefreshInterval);
        _clock = new AnnounceClock(options, random);
        _announce = announces ? new AnnounceCore(options, random) : null;
        _prober = new RttProber(options, random);
        _identity = new IdentityGuard(options);
        _wallClock = new WallClockJumpDetector();
        _isFresh = id => _catalog.IsFresh(id, _now.WallMs);
        _isFreshSigned = id => _catalog.IsFreshSigned(id, _now.WallMs);
        _signed = () => _catalog.State.Signed.Keys;
        _joinable = () => JoinablePeers(_now);
    }

    /// <summary>How often each peer is synced while the local entry is not announced by gossip.</summary>
    private TimeSpan RefreshInterval => _options.PurgeAfter / 3;

    /// <summary>The actions that the driver must perform.</summary>
    public DiscoveryEffects Effects { get; } = new();

    /// <summary>The most recently published catalog snapshot.</summary>
    public CatalogState State => _catalog.State;

    /// <summary>Sets the baseline for detecting clock jumps. Call it before the local entry is created.</summary>
    public void WatchClock(DiscoveryTime now) => _wallClock.Detect(now);

    /// <summary>Starts the timers and schedules syncs with the bootstrap peers.</summary>
    public void GoOnline(DiscoveryTime now)
    {
        if (_online)
            return;
        using var input = Begin(now);
        _online = true;
        _clock.Start(now.Monotonic);
        _prober.Start(now.Monotonic);
        _rustPings.Begin(now.Monotonic);
        foreach (var peer in _options.BootstrapPeers)
            Observe(peer.Id, SyncReason.Bootstrap, now);
    }

    /// <summary>Submits verified entries to the catalog, and returns one result per entry.</summary>
    /// <param name="entries">The entries.</param>
    /// <param name="source">The origin of the entries.</param>
    /// <param name="now">The current time.</param>
    public UpsertResult[] Offer(
        IReadOnlyList<SignedPeerEntry> entries, EntrySource source, DiscoveryTime now)
    {
        using var input = Begin(now);
        var results = new UpsertResult[entries.Count];
        var countBefore = _catalog.Count;
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            results[i] = _catalog.Upsert(entry, now.WallMs);
            Effects.Results.Add((entry.Id, results[i]));
            if (results[i] == UpsertResult.Self)
                OnEntryWithLocalId(entry, now);
        }
        // In a large network, only a random sample of peers is synced. The sampling rate depends on the catalog size, so update the size
        // before scheduling syncs.
        _syncs.CatalogSize = _catalog.Count;
        for (var i = 0; i < entries.Count; i++)
        {
            if (results[i] is not (UpsertResult.New or UpsertResult.Updated))
                continue;
            if (source.TriggersSync)
                OnLearned(entries[i].Id, now);
            if (results[i] == UpsertResult.New)
                _announce?.OnDiscovered(entries[i].Version.Start, _catalog.Count, now);
            if (source.IsSync)
                continue;
            OnPeerSeen(entries[i].Id, isDirect: false, now);
            if (source.TriggersSync)
                _announce?.OnAnnounced(entries[i].Id);
        }
        if (_catalog.Count > countBefore && source.IsSync)
            _syncs.OnNewPeersFound(source.SyncId);
        if (source.IsSync && _announce is { IsIsolated: false })
            ForwardMissedEntries(entries, results, countBefore, now);
        if (source.SyncingPeer is { } peer && _catalog.Contains(peer))
            _syncs.OnInbound(peer, now.Monotonic);
        return results;
    }

    /// <summary>Inserts an unsigned entry. Returns false if it is rejected.</summary>
    public bool Insert(PeerEntry entry, DiscoveryTime now)
    {
        using var input = Begin(now);
        return _catalog.Insert(entry, now.WallMs);
    }

    /// <summary>Removes an unsigned entry; false when there is none.</summary>
    public bool RemoveUnsigned(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        return _catalog.RemoveUnsigned(id);
    }

    /// <summary>Removes all unsigned entries; false when there are none.</summary>
    public bool ClearUnsigned(DiscoveryTime now)
    {
        using var input = Begin(now);
        return _catalog.ClearUnsigned();
    }

    /// <summary>Applies a departure whose signature is valid.</summary>
    public DepartureDecision Depart(Departure departure, DiscoveryTime now) => Depart(departure.PeerId, departure.LastVersion, departure.TimestampMs, now);

    /// <summary>Applies the departure of the process that signed version <paramref name="last"/>.</summary>
    public DepartureDecision Depart(PeerId peer, PeerVersion last, long timestampMs, DiscoveryTime now)
    {
        using var input = Begin(now);
        var decision = _catalog.Depart(peer, last, timestampMs, now.WallMs);
        if (decision is DepartureDecision.Removed or DepartureDecision.TombstoneOnly)
            OnDeparted(peer);
        return decision;
    }

    public void SampleRtt(PeerId id, TimeSpan rtt, DiscoveryTime now)
    {
        using var input = Begin(now);
        if (_catalog.SampleRtt(id, rtt))
            Effects.Rtts.Add(id);
        if (_catalog.Contains(id))
            _prober.OnSample(id, now.Monotonic);
    }

    /// <summary>Starts or restarts announcing and joining after the topic was subscribed.</summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnSubscribed(now);
        _announce?.HandleTimeout(now, _joinable);
    }

    public void OnNeighborUp(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnNeighborUp(id, _catalog.IsFreshSigned(id, now.WallMs), now);
    }

    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnNeighborDown(id, now);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>Replaces the neighbor set after gossip events were dropped.</summary>
    public void OnLagged(IReadOnlyCollection<PeerId> neighbors, DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnLagged(neighbors, id => _catalog.IsFreshSigned(id, now.WallMs), now);
        _announce?.HandleTimeout(now, _joinable);
    }

    public void OnLocalEntryPublished(PeerVersion version, bool isOversized, DiscoveryTime now)
    {
        if (_announce is null)
            return;
        using var input = Begin(now);
        _announce.OnPublished(version, isOversized, now);
        _syncs.SetRefreshInterval(_announce.IsOversized ? RefreshInterval : null, now.Monotonic);
    }

    /// <summary>Retries unreachable peers after the local address has changed.</summary>
    public void OnAddressChanged(DiscoveryTime now)
    {
        using var input = Begin(now);
        _syncs.RetryFailed();
        _rustPings.Begin(now.Monotonic);
        _announce?.RetryIfIsolated(now);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>Stops announcing. Returns the number of gossip neighbors to send a leave notification to.</summary>
    public int Leave()
    {
        _hasLeft = true;
        _announce?.Leave();
        return _announce?.NeighborCount ?? 0;
    }

    /// <summary>Syncs with and joins peers that the application has specified.</summary>
    public void Dial(IEnumerable<PeerId> peers, DiscoveryTime now)
    {
        using var input = Begin(now);
        PeerId[] others = [.. peers.Where(id => id != _catalog.State.Self)];
        foreach (var id in others)
            _syncs.Observe(id, SyncReason.Dialled, now.Monotonic, _options.PurgeAfter);
        _announce?.OnDialled(others);
    }

    /// <summary>Makes a peer a candidate for a sync.</summary>
    public void Observe(PeerId id, SyncReason reason, DiscoveryTime now)
    {
        if (id == _catalog.State.Self)
            return;
        using var input = Begin(now);
        _syncs.Observe(id, reason, now.Monotonic, _options.PurgeAfter);
    }

    /// <summary>Handles an unverified report of a peer. The peer becomes a sync candidate, and is joined if this node is isolated.</summary>
    public void OnHint(PeerId id, DiscoveryTime now)
    {
        if (id == _catalog.State.Self)
            return;
        using var input = Begin(now);
        OnLearned(id, now);
    }

    /// <summary>Handles a connection that was lost without a graceful close. The peer may have restarted with an empty catalog.</summary>
    public void OnConnectionLost(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _syncs.OnConnectionLost(id, now.Monotonic);
        if (_catalog.GetSigned(id) is { } entry)
            MarkMissing(entry.Entry, now);
    }

    /// <summary>Handles an inbound sync that has completed or failed.</summary>
    public void OnInboundSync(PeerId id, bool completed, DiscoveryTime now)
    {
        using var input = Begin(now);
        if (completed && _catalog.Contains(id))
        {
            _syncs.OnInbound(id, now.Monotonic);
            _announce?.OnReached(id, now);
            if (_catalog.GetSigned(id) is { Entry.IsRustPeer: true })
                _announce?.OnRustPeerSynced(id, now);
            OnPeerSeen(id, isDirect: true, now);
        }
        else if (!completed)
            _syncs.OnInboundFailed(id);
    }

    /// <summary>
    /// Handles an explicit sync request by starting a sync or sharing a running sync. Returns null if the caller must wait for a running
    /// sync to finish.
    /// </summary>
    public SyncStart? RequestSync(PeerId id) => _syncs.Request(id);

    public void OnSnapshotSent(long syncId) => _syncs.OnSnapshotSent(syncId);

    /// <summary>
    /// Whether to postpone the first sync with a bootstrap peer. A bootstrap peer that starts late would otherwise receive syncs from all
    /// nodes. About 32 randomly selected nodes are enough, because gossip spreads the remaining entries. A node never postpones the sync if
    /// gossip cannot deliver its own entry.
    /// </summary>
    public bool IsDeferred(long syncId) =>
        _announce is { IsIsolated: false, IsOversized: false } && _syncs.IsFirstBootstrapSync(syncId) && !_syncs.IsRandomlySelected();

    public void OnSyncFinished(SyncStart sync, SyncOutcome outcome, DiscoveryTime now)
    {
        using var input = Begin(now);
        _syncs.OnFinished(sync.SyncId, outcome, now.Monotonic);
        if (outcome == SyncOutcome.Succeeded)
        {
            _announce?.OnReached(sync.Peer, now);
            OnPeerSeen(sync.Peer, isDirect: true, now);
        }
        else if (outcome != SyncOutcome.Deferred)
        {
            _announce?.OnUnreachable(sync.Peer);
        }
    }

    /// <summary>Called when a ping requested through <see cref="DiscoveryEffects.Probes"/> has finished.</summary>
    public void OnProbeFinished(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _prober.OnProbeFinished(id);
    }

    /// <summary>Returns the delay until <see cref="HandleTimeout"/> must be called, or null if no timer is pending.</summary>
    public TimeSpan? NextTimeout(DiscoveryTime now)
    {
        TimeSpan? next = _online && !_hasLeft ? _clock.Next - now.Monotonic : null;
        if (DetectsMissingPeers)
            next = Min(next, _nextScanAt - now.Monotonic);
        if (_announce?.NextDue is { } announce)
            next = Min(next, announce - now.Monotonic);
        if (!_hasLeft && _identity.NextProbe is { } look)
            next = Min(next, look - now.Monotonic);
        if (_catalog.EarliestExpiryMs != long.MaxValue)
        {
            // An entry is still valid at its expiry time, so purge it one millisecond later.
            var delayMs = Saturating.Add(Saturating.Subtract(_catalog.EarliestExpiryMs, now.WallMs), 1);
            next = Min(next, TimeSpan.FromMilliseconds(Math.Min(delayMs, (long)TimeSpan.FromDays(1).TotalMilliseconds)));
        }
        if (_online && _syncs.NextDue(now.Monotonic) is { } sync)
            next = Min(next, sync - now.Monotonic);
        if (_online && _prober.NextDue is { } probe)
            next = Min(next, probe - now.Monotonic);
        return next < TimeSpan.Zero ? TimeSpan.Zero : next;
    }

    /// <summary>
    /// Detects a wall clock jump and adjusts the stored timestamps. Call this before every input. Otherwise timestamps recorded after the
    /// jump would be adjusted too.
    /// </summary>
    public void DetectClockJump(DiscoveryTime now)
    {
        if (_wallClock.Detect(now) is var jump && jump != TimeSpan.Zero)
            OnClockJump(jump, now);
    }

    public void HandleTimeout(DiscoveryTime now)
    {
        using var input = Begin(now);
        DetectClockJump(now);
        ScanForMissingPeers(now);
        ProbeForDuplicate(now);
        _catalog.Purge(now.WallMs);
        Effects.RenewVersion |= _online && !_hasLeft && _clock.TryTick(now.Monotonic);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>
    /// Rebroadcasts entries that this node learned from a sync although gossip should have delivered them. This happens, for example, if
    /// they were announced during a network partition. The bytes are identical to the original announcement, so nodes that have already
    /// seen it drop the duplicate.
    /// </summary>
    private void ForwardMissedEntries(
        IReadOnlyList<SignedPeerEntry> entries, UpsertResult[] results, int countBefore, DiscoveryTime now)
    {
        if (_catalog.Count - countBefore > countBefore)
            return; // the catalog more than doubled, so this node has just joined and the other nodes know these entries
        for (var i = 0; i < results.Length; i++)
        {
            // Forward only recent entries. Receivers would reject older entries as stale, and those peers will announce new versions soon
            // anyway.
            if (results[i] == UpsertResult.New
                && Saturating.IsWithin(entries[i].Version.Update, now.WallMs, _options.MaxAnnouncedAgeMs))
                Effects.Forwarded.Add(entries[i]);
        }
    }

    /// <summary>Shifts the catalog's timestamps, and retries operations that may have failed because of the wrong time.</summary>
    private void OnClockJump(TimeSpan jump, DiscoveryTime now)
    {
        _catalog.OnClockJump((long)jump.TotalMilliseconds, now.WallMs);
        if (_hasLeft)
            return;
        Effects.ClockJump = jump;
        _syncs.RetryFailed();
        _announce?.OnClockJump(now);
    }

    private void OnLearned(PeerId id, DiscoveryTime now)
    {
        _syncs.Observe(id, SyncReason.Learned, now.Monotonic, _options.PurgeAfter);
        _announce?.OnObserved(id, now);
    }

    private void OnDeparted(PeerId id)
    {
        _missing.Remove(id);
        OnRemoved(id);
    }

    private void OnRemoved(PeerId id)
    {
        if (!_missing.Contains(id))
            _syncs.Forget(id);
        _prober.Forget(id);
        _announce?.OnUnreachable(id);
    }

    private static TimeSpan Min(TimeSpan? x, TimeSpan y) => x < y ? x.Value : y;
}
