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
/// <para>Each node signs a peer entry that describes it, and collects the other nodes' entries in a catalog (<see cref="CatalogStore"/>).
/// Entries spread in two ways. A node announces its own entry by gossip (<see cref="AnnounceCore"/>).
/// Two nodes also exchange their whole catalogs in a sync (<see cref="SyncTable"/>).</para>
/// <para>An entry is "fresh" until it expires, and keep-alives renew it. A node that stops gracefully announces its departure. A peer that
/// disappears without a departure is "missing", and this node tries to reconnect to it.</para>
/// <para>The driver calls <see cref="GoOnline"/> once. After each input it performs and clears the effects, and it calls
/// <see cref="HandleTimeout"/> no later than <see cref="GetNextTimeout"/>. Input methods open a scope with <see cref="BeginInput"/>, which
/// stores the time in <c>_now</c> and collects the effects when it is disposed.</para>
/// <para>The core does not verify, sign or send anything. The driver verifies entries, runs syncs and pings, and reports their results.</para>
/// </remarks>
internal sealed partial class DiscoveryCore
{
    private readonly DiscoveryOptions _options;
    private readonly CatalogStore _catalog;
    private readonly SyncTable _syncs;
    private readonly KeepAliveSchedule _keepAlives;
    private readonly AnnounceCore? _announceCore; // null if this node does not use gossip
    private readonly RttProber _rttProber;
    private readonly RustPeerPings _rustPings = new(); // makes Rust peers switch to this node's current address
    private readonly IdentityGuard _identityGuard; // detects another process that uses this node's id
    private readonly WallClockJumpDetector _clockJumpDetector;
    private bool _isOnline;
    private bool _hasLeft;

    // Cached delegates, because they are used after every input.
    private readonly Predicate<PeerId> _isFresh;
    private readonly Predicate<PeerId> _isFreshSigned;
    private readonly Func<IEnumerable<PeerId>> _getSignedPeers;
    private readonly Func<List<PeerId>> _getJoinablePeers;

    public DiscoveryCore(NetworkId network, PeerId localId, DiscoveryOptions options, RandomSource random, bool usesGossip = false)
    {
        _options = options;
        _catalog = new CatalogStore(network, localId, options);
        _layouts = new EntryLayoutCore(options.EntryLayout);

        // Without gossip, periodic syncs keep the local entry fresh on the peers. An observer only reads catalogs, and shares no entry.
        var needsPeriodicSyncs = !usesGossip && !options.IsObserver;
        _syncs = new SyncTable(random, needsPeriodicSyncs ? PeriodicSyncInterval : null);
        _keepAlives = new KeepAliveSchedule(options, random);
        _announceCore = usesGossip ? new AnnounceCore(options, random) : null;
        _rttProber = new RttProber(options, random);
        _identityGuard = new IdentityGuard(options);
        _clockJumpDetector = new WallClockJumpDetector();
        _isFresh = id => _catalog.IsFresh(id, _now.WallMs);
        _isFreshSigned = id => _catalog.IsFreshSigned(id, _now.WallMs);
        _getSignedPeers = () => _catalog.State.SignedEntries.Keys;
        _getJoinablePeers = () => GetJoinablePeers(_now);
    }

    /// <summary>If gossip does not carry the local entry, each peer is synced three times per entry lifetime (<c>PurgeAfter</c>).</summary>
    private TimeSpan PeriodicSyncInterval => _options.PurgeAfter / 3;

    /// <summary>The actions that the driver must perform.</summary>
    public DiscoveryEffects Effects { get; } = new();

    /// <summary>The most recently published catalog snapshot.</summary>
    public CatalogState State => _catalog.State;

    /// <summary>Sets the baseline for detecting clock jumps. Call it before the local entry is created.</summary>
    public void SetClockBaseline(DiscoveryTime now) => _clockJumpDetector.Detect(now);

    /// <summary>Starts the timers and schedules syncs with the bootstrap peers.</summary>
    public void GoOnline(DiscoveryTime now)
    {
        if (_isOnline)
            return;
        using var input = BeginInput(now);
        _isOnline = true;
        _keepAlives.Start(now.Monotonic);
        _rttProber.Start(now.Monotonic);
        _rustPings.Start(now.Monotonic);
        foreach (var peer in _options.BootstrapPeers)
            AddSyncCandidate(peer.Id, SyncReason.Bootstrap, now);
    }

    /// <summary>Adds verified entries to the catalog, and schedules the syncs and gossip that they call for. Returns one result per entry.</summary>
    public UpsertResult[] Offer(IReadOnlyList<SignedPeerEntry> entries, EntrySource source, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        var results = new UpsertResult[entries.Count];
        var countBefore = _catalog.SignedCount;
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            results[i] = UpsertOrExclude(entry, source, now);
            Effects.UpsertResults.Add(results[i]);
            if (results[i] == UpsertResult.Self)
                OnEntryWithLocalId(entry, now);
        }

        // In a large network, only a random sample of peers is synced. The sampling rate depends on the catalog size, so update the size
        // before scheduling syncs.
        _syncs.CatalogSize = _catalog.SignedCount;
        for (var i = 0; i < entries.Count; i++)
        {
            if (results[i] is UpsertResult.New or UpsertResult.Updated)
                OnOfferedEntryAccepted(entries[i], isNewPeer: results[i] == UpsertResult.New, source, now);
        }

        if (_catalog.SignedCount > countBefore && source.IsSync)
            _syncs.OnNewPeersFound(source.OutboundSyncId);
        if (source.IsSync && _announceCore is { IsIsolated: false })
            ForwardMissedEntries(entries, results, countBefore, now);
        if (source.InboundSyncPeer is { } peer && _catalog.Contains(peer))
            _syncs.OnInboundSync(peer, now.Monotonic);
        return results;
    }

    /// <summary>Inserts an unsigned entry, which the local application has supplied for a peer. Returns false if it is rejected.</summary>
    public bool InsertUnsigned(PeerEntry entry, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        return _catalog.InsertUnsigned(entry, now.WallMs);
    }

    public bool RemoveUnsigned(PeerId id, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        return _catalog.RemoveUnsigned(id);
    }

    public bool ClearUnsigned(DiscoveryTime now)
    {
        using var input = BeginInput(now);
        return _catalog.ClearUnsigned();
    }

    /// <summary>Applies a departure whose signature is valid.</summary>
    public DepartureDecision ApplyDeparture(Departure departure, DiscoveryTime now) =>
        ApplyDeparture(departure.PeerId, departure.LastVersion, departure.TimestampMs, now);

    /// <summary>Applies the departure of the process that signed version <paramref name="lastVersion"/>.</summary>
    public DepartureDecision ApplyDeparture(PeerId peer, PeerVersion lastVersion, long timestampMs, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        var decision = _catalog.ApplyDeparture(peer, lastVersion, timestampMs, now.WallMs);
        if (decision is DepartureDecision.Removed or DepartureDecision.TombstoneOnly) // accepted, with or without an entry to remove
            OnDeparted(peer);
        return decision;
    }

    public void RecordRttSample(PeerId id, TimeSpan rtt, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        if (_catalog.RecordRttSample(id, rtt))
            Effects.RttChanges.Add(id);
        if (_catalog.Contains(id))
            _rttProber.OnSample(id, now.Monotonic);
    }

    /// <summary>Starts or restarts announcing and joining after the driver has subscribed to the gossip topic.</summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _announceCore?.OnSubscribed(now);
        _announceCore?.HandleTimeout(now, _getJoinablePeers);
    }

    public void OnNeighborUp(PeerId id, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _announceCore?.OnNeighborUp(id, _catalog.IsFreshSigned(id, now.WallMs), now);
    }

    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _announceCore?.OnNeighborDown(id, now);
        _announceCore?.HandleTimeout(now, _getJoinablePeers);
    }

    /// <summary>Replaces the neighbor set after gossip events were dropped.</summary>
    public void OnGossipLagged(IReadOnlyCollection<PeerId> neighbors, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _announceCore?.OnGossipLagged(neighbors, id => _catalog.IsFreshSigned(id, now.WallMs), now);
        _announceCore?.HandleTimeout(now, _getJoinablePeers);
    }

    public void OnLocalEntryPublished(PeerVersion version, bool isTooLargeForGossip, DiscoveryTime now)
    {
        if (_announceCore is null)
            return;
        using var input = BeginInput(now);
        _announceCore.OnPublished(version, isTooLargeForGossip, now);
        _syncs.SetRefreshInterval(_announceCore.IsOversized ? PeriodicSyncInterval : null, now.Monotonic);
    }

    /// <summary>Retries unreachable peers after the local address has changed.</summary>
    public void OnAddressChanged(DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _syncs.RetryFailed();
        _rustPings.Start(now.Monotonic);
        _announceCore?.RetryIfIsolated(now);
        _announceCore?.HandleTimeout(now, _getJoinablePeers);
    }

    /// <summary>Stops announcing. Returns the number of gossip neighbors to send this node's departure to.</summary>
    public int Leave()
    {
        _hasLeft = true;
        _announceCore?.Leave();
        return _announceCore?.NeighborCount ?? 0;
    }

    /// <summary>Syncs with and joins peers that the application has specified.</summary>
    public void Dial(IEnumerable<PeerId> peers, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        PeerId[] remotePeers = [.. peers.Where(id => id != _catalog.State.LocalId)];
        foreach (var id in remotePeers)
            _syncs.AddCandidate(id, SyncReason.ExplicitDial, now.Monotonic, _options.PurgeAfter);
        _announceCore?.OnDialRequested(remotePeers);
    }

    /// <summary>Proposes a sync with a peer. The <see cref="SyncTable"/> decides whether to queue, postpone or skip it.</summary>
    public void AddSyncCandidate(PeerId id, SyncReason reason, DiscoveryTime now)
    {
        if (id == _catalog.State.LocalId)
            return;
        using var input = BeginInput(now);
        _syncs.AddCandidate(id, reason, now.Monotonic, _options.PurgeAfter);
    }

    /// <summary>Handles an unverified report of a peer. The peer becomes a sync candidate, and is joined if this node is isolated.</summary>
    public void OnPeerHint(PeerId id, DiscoveryTime now)
    {
        if (id == _catalog.State.LocalId)
            return;
        using var input = BeginInput(now);
        OnPeerLearned(id, now);
    }

    /// <summary>Handles a connection that was lost without a graceful close. The peer may have restarted with an empty catalog.</summary>
    public void OnConnectionLost(PeerId id, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _syncs.OnConnectionLost(id, now.Monotonic);
        if (_catalog.GetSigned(id) is { } entry)
            MarkMissing(entry.Entry, now);
    }

    /// <summary>Handles a silent peer that has answered. The sync that follows also joins the peer's gossip.</summary>
    public void OnPeerReturned(PeerId id, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _syncs.OnPeerReturned(id);
    }

    /// <summary>Handles an inbound sync that has completed or failed.</summary>
    public void OnInboundSyncFinished(PeerId id, bool isCompleted, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        if (isCompleted && _catalog.Contains(id))
        {
            _syncs.OnInboundSync(id, now.Monotonic);
            _announceCore?.OnPeerSynced(id, now);
            if (_catalog.GetSigned(id) is { Entry.IsRustPeer: true })
                _announceCore?.OnRustPeerSynced(id, now);
            StopReconnectingIfReturned(id, isEntryFromPeerItself: true, now);
        }
        else if (!isCompleted)
            _syncs.OnInboundSyncFailed(id);
    }

    /// <summary>
    /// Handles an explicit sync request by starting a sync or sharing a running sync. Returns null if the caller must wait for a running
    /// sync to finish.
    /// </summary>
    public SyncStart? RequestSync(PeerId id) => _syncs.Request(id);

    /// <summary>Called just before a sync sends the catalog. Later calls to <see cref="RequestSync"/> cannot share that sync.</summary>
    public void OnSendingSnapshot(long syncId) => _syncs.OnSendingSnapshot(syncId);

    /// <summary>
    /// Whether to postpone the first sync with a bootstrap peer, so that a bootstrap peer that starts late is not flooded by all nodes. Syncs
    /// from about 32 random nodes are enough, because gossip delivers the other entries. A node therefore postpones the sync only if gossip
    /// can deliver its own entry.
    /// </summary>
    public bool ShouldDeferSync(long syncId) =>
        _announceCore is { IsIsolated: false, IsOversized: false } && _syncs.IsFirstBootstrapSync(syncId) && !_syncs.IsRandomlySelected();

    public void OnSyncFinished(SyncStart sync, SyncOutcome outcome, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _syncs.OnFinished(sync.SyncId, outcome, now.Monotonic);
        if (outcome == SyncOutcome.Succeeded)
        {
            _announceCore?.OnPeerSynced(sync.Peer, now);
            StopReconnectingIfReturned(sync.Peer, isEntryFromPeerItself: true, now);
        }
        else if (outcome != SyncOutcome.Deferred)
        {
            _announceCore?.OnUnreachable(sync.Peer);
        }
    }

    /// <summary>Called when a ping requested through <see cref="DiscoveryEffects.RttProbes"/> has finished.</summary>
    public void OnRttProbeFinished(PeerId id, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        _rttProber.OnProbeFinished(id);
    }

    /// <summary>Returns the delay until <see cref="HandleTimeout"/> must be called, or null if no timer is pending.</summary>
    public TimeSpan? GetNextTimeout(DiscoveryTime now)
    {
        TimeSpan? next = _isOnline && !_hasLeft ? _keepAlives.NextDueAt - now.Monotonic : null;
        if (DetectsMissingPeers)
            next = Min(next, _nextScanAt - now.Monotonic);
        if (_announceCore?.NextDueAt is { } announceAt)
            next = Min(next, announceAt - now.Monotonic);
        if (!_hasLeft && _identityGuard.NextProbeAt is { } duplicateProbeAt)
            next = Min(next, duplicateProbeAt - now.Monotonic);
        if (_catalog.EarliestExpiryMs != long.MaxValue)
        {
            // An entry is still valid at its expiry time, so purge it one millisecond later.
            var delayMs = Saturating.Add(Saturating.Subtract(_catalog.EarliestExpiryMs, now.WallMs), 1);
            next = Min(next, TimeSpan.FromMilliseconds(Math.Min(delayMs, (long)TimeSpan.FromDays(1).TotalMilliseconds)));
        }
        if (_isOnline && _syncs.GetNextDueTime(now.Monotonic) is { } sync)
            next = Min(next, sync - now.Monotonic);
        if (_isOnline && _rttProber.NextDueAt is { } rttProbeAt)
            next = Min(next, rttProbeAt - now.Monotonic);
        return next < TimeSpan.Zero ? TimeSpan.Zero : next;
    }

    /// <summary>
    /// Detects a wall clock jump and adjusts the stored timestamps. Call this before every input. Otherwise timestamps recorded after the
    /// jump would be adjusted too.
    /// </summary>
    public void DetectClockJump(DiscoveryTime now)
    {
        var jump = _clockJumpDetector.Detect(now);
        if (jump != TimeSpan.Zero)
            OnClockJump(jump, now);
    }

    public void HandleTimeout(DiscoveryTime now)
    {
        using var input = BeginInput(now);
        DetectClockJump(now);
        ScanForMissingPeers(now);
        ProbeForDuplicateIfDue(now);
        _catalog.Purge(now.WallMs);
        if (_isOnline && !_hasLeft && _keepAlives.TryAdvance(now.Monotonic))
            Effects.RenewVersion = true; // a keep-alive is a new version of the local entry
        _announceCore?.HandleTimeout(now, _getJoinablePeers);
    }

    private void OnOfferedEntryAccepted(SignedPeerEntry entry, bool isNewPeer, EntrySource source, DiscoveryTime now)
    {
        if (source.TriggersSync)
            OnPeerLearned(entry.Id, now);
        if (isNewPeer)
            _announceCore?.ReannounceIfPartitionsMerged(entry.Version.Start, _catalog.SignedCount, now);
        if (!source.IsSync)
            StopReconnectingIfReturned(entry.Id, isEntryFromPeerItself: false, now);
        if (source == EntrySource.Gossip)
            _announceCore?.OnAnnouncementReceived(entry.Id);
    }

    /// <summary>
    /// Rebroadcasts entries that this node learned from a sync although gossip should have delivered them. This happens, for example, if
    /// they were announced during a network partition. The bytes are identical to the original announcement, so nodes that have already
    /// seen it drop the duplicate.
    /// </summary>
    private void ForwardMissedEntries(
        IReadOnlyList<SignedPeerEntry> entries, UpsertResult[] results, int countBefore, DiscoveryTime now)
    {
        if (_catalog.SignedCount - countBefore > countBefore)
            return; // the catalog more than doubled, so this node has just joined and the other nodes know these entries
        for (var i = 0; i < results.Length; i++)
        {
            // Forward only recent entries. Receivers would reject older entries as stale, and those peers will announce new versions soon
            // anyway.
            if (results[i] == UpsertResult.New
                && Saturating.IsWithin(entries[i].Version.Update, now.WallMs, _options.MaxAnnouncedAgeMs))
                Effects.EntriesToForward.Add(entries[i]);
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
        _announceCore?.OnClockJump(now);
    }

    private void OnPeerLearned(PeerId id, DiscoveryTime now)
    {
        _syncs.AddCandidate(id, SyncReason.Learned, now.Monotonic, _options.PurgeAfter);
        _announceCore?.JoinIfIsolated(id, now);
    }

    private void OnDeparted(PeerId id)
    {
        _missingPeers.Remove(id);
        OnPeerRemoved(id);
    }

    private void OnPeerRemoved(PeerId id)
    {
        if (!_missingPeers.Contains(id)) // this node still tries to reconnect to a missing peer
            _syncs.RemovePeer(id);
        _rttProber.RemovePeer(id);
        _announceCore?.OnUnreachable(id);
    }

    private static TimeSpan Min(TimeSpan? x, TimeSpan y) => x is { } value && value < y ? value : y;
}
