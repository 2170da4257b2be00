using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>
/// Decides when this node runs a <i>sync</i>, in which it and one peer exchange snapshots of their catalogs. A catalog holds an <i>entry</i>
/// (a signed self-description) for each known node. Entries normally spread by gossip, and syncs fill the gaps. The class does no I/O. Its
/// caller starts the syncs that <see cref="CollectDue"/> returns, and calls <see cref="OnSendingSnapshot"/> and <see cref="OnFinished"/>.
/// </summary>
/// <remarks>
/// <para>A peer moves from Queued to Syncing, and then to Synced or Failed. A failed peer is queued again after a backoff. A new gossip
/// neighbor first waits in AwaitingGossip, because its entry may arrive without a sync. Background syncs come from four queues:</para>
/// <list type="number">
/// <item>Priority: bootstrap peers, peers that the application specified, and gossip neighbors. A bootstrap peer is synced again after a
/// lost connection, because it may have restarted with an empty catalog and no peers to contact.</item>
/// <item>Refresh: if gossip does not distribute this node's entry, periodic syncs keep the entry from expiring on the peers.</item>
/// <item>Reconnect: missing peers, which have disappeared without a leave notification.</item>
/// <item>Learned: peers that other nodes have reported. With gossip, only a random sample is synced and the others are "skipped", so that
/// the traffic per node does not grow with the network.</item>
/// </list>
/// <para>An explicit <see cref="Request"/> bypasses the queues. It can share a running sync only until that sync sends its snapshot of the
/// catalog, which guarantees that the snapshot includes the requester's changes.</para>
/// </remarks>
/// <param name="random">Selects the sample of learned peers, and adds jitter to the timers.</param>
/// <param name="refreshInterval">The interval of refresh syncs, or null if gossip makes them unnecessary.</param>
internal sealed partial class SyncTable(RandomSource random, TimeSpan? refreshInterval)
{
    public const int MaxBackgroundSyncs = 8;
    public const int MaxSyncsPerPeer = 2;
    public const int MaxRefreshSyncs = 4;
    public const int MaxLearnedPeerSyncs = 2;
    public const int MaxReconnectSyncs = 4;

    private static readonly TimeSpan MinRetryInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<PeerId, PeerSyncState> _peers = [];

    // Learned peers that were not sampled for a sync. In a large network that is nearly all peers, so only their ids are stored.
    private readonly HashSet<PeerId> _skippedPeers = [];
    private readonly RunningSyncs _runningSyncs = new();
    private readonly PeerQueue _priorityQueue = new();
    private readonly PeerQueue _refreshQueue = new();
    private readonly PeerQueue _reconnectQueue = new();
    private readonly LearnedPeerQueue _learnedQueue = new(random);
    private TimeSpan? _refreshInterval = refreshInterval;

    public int BackgroundSyncCount => _runningSyncs.BackgroundCount;

    /// <summary>The approximate number of entries in a snapshot.</summary>
    public int CatalogSize
    {
        get => _learnedQueue.CatalogSize;
        set => _learnedQueue.CatalogSize = value;
    }

    /// <summary>
    /// Whether gossip distributes this node's entry, so that no periodic refresh is needed and syncs only recover missed entries.
    /// </summary>
    private bool UsesGossip => _refreshInterval is null;

    private bool CanStartLearnedPeerSync => !UsesGossip || _runningSyncs.GetCount(SyncKind.Learned) < MaxLearnedPeerSyncs;

    /// <summary>Queues, postpones or skips a sync. A peer that the application specified is retried for <paramref name="retryPeriod"/>.</summary>
    public void AddCandidate(PeerId id, SyncReason reason, TimeSpan now, TimeSpan retryPeriod)
    {
        if (reason == SyncReason.Learned && _skippedPeers.Contains(id))
            return;
        if (Find(id) is not { } peer)
        {
            if (reason == SyncReason.Neighbor && UsesGossip)
                WaitForGossip(id, FindOrAdd(id), now);
            else
                EnqueueOrSkipNewPeer(id, reason, now, retryPeriod);
            return;
        }
        if (peer.Phase == SyncPhase.AwaitingGossip)
        {
            // Being reported as a neighbor again changes nothing. Any other reason ends the wait.
            if (reason != SyncReason.Neighbor)
                EnqueueOrSkip(id, peer, reason, now, retryPeriod);
            return;
        }
        var hadPriority = peer.HasPriority;
        peer.RecordReason(reason, now, retryPeriod);
        if (peer.Phase == SyncPhase.Failed && now - peer.LastFailureAt >= MinRetryInterval)
            Enqueue(id, peer);
        else if (peer.Phase == SyncPhase.Queued && peer.HasPriority && !hadPriority)
            _priorityQueue.Add(id); // the peer has gained priority; its item in the previous queue will be skipped
    }

    /// <summary>
    /// Queues another sync with priority. If a sync is already running, the new sync starts afterward, because the running sync may already
    /// have sent an older snapshot.
    /// </summary>
    public void QueueResync(PeerId id, TimeSpan now)
    {
        var peer = FindOrAdd(id);
        if (peer.Phase == SyncPhase.Failed && now - peer.LastFailureAt < MinRetryInterval)
            return; // a retry is already scheduled
        if (peer.Phase == SyncPhase.Syncing)
        {
            peer.NeedsAnotherSync = true;
            return;
        }
        peer.SetPhase(SyncPhase.Queued);
        _priorityQueue.Add(id);
    }

    /// <summary>
    /// Randomly decides whether this node should contact a peer that all nodes would otherwise contact simultaneously. About 32 nodes are
    /// selected, regardless of the network size.
    /// </summary>
    public bool IsRandomlySelected() => _learnedQueue.IsRandomlySelected();

    /// <summary>Whether the table tracks the peer. False for a peer that is known only because the application supplied its entry.</summary>
    public bool Contains(PeerId id) => _peers.ContainsKey(id) || _skippedPeers.Contains(id);

    /// <summary>Retries a missing peer (one that has disappeared unexpectedly) until <see cref="StopReconnecting"/> is called.</summary>
    public void StartReconnecting(PeerId id, TimeSpan now)
    {
        FindOrAdd(id).IsMissing = true;
        OnConnectionLost(id, now);
    }

    public void StopReconnecting(PeerId id)
    {
        if (!_peers.TryGetValue(id, out var peer) || !peer.IsMissing)
            return;
        peer.IsMissing = false;
        if (peer is { Phase: SyncPhase.Queued, IsBootstrap: false })
            Skip(peer);
    }

    /// <summary>Discards the state of a peer that has left or expired.</summary>
    public void RemovePeer(PeerId id)
    {
        if (_skippedPeers.Remove(id) || !_peers.TryGetValue(id, out var peer))
            return;
        if (!peer.IsBootstrap)
        {
            _peers.Remove(id);
            return;
        }
        peer.IsMissing = false;
        if (peer.Phase == SyncPhase.Synced)
            Enqueue(id, peer); // bootstrap peers are always retried
    }

    /// <summary>Discards the state of a peer without an entry, unless a sync or a retry is pending. The timer of that retry then decides.</summary>
    public void RemoveIfIdle(PeerId id)
    {
        if (_peers.GetValueOrDefault(id) is { Phase: SyncPhase.Synced, IsBootstrap: false })
            _peers.Remove(id);
    }

    /// <summary>Records that a sync found new peers, which suggests that more may exist.</summary>
    /// <param name="syncId">The id of the outbound sync, or null for an inbound sync.</param>
    public void OnNewPeersFound(long? syncId)
    {
        _learnedQueue.OnNewPeersFound();
        if (syncId is { } outboundSyncId && _runningSyncs.Find(outboundSyncId) is { } sync)
            sync.FoundNewPeers = true;
    }

    /// <summary>Marks a peer as synced when it starts an inbound sync, since that merges both catalogs.</summary>
    public void OnInboundSync(PeerId id, TimeSpan now) => MarkSynced(id, now);

    /// <summary>
    /// Queues a sync after an inbound sync has failed. <see cref="OnInboundSync"/> marked the peer as synced, but the peer did not receive this
    /// node's snapshot.
    /// </summary>
    public void OnInboundSyncFailed(PeerId id)
    {
        if (Find(id) is { Phase: SyncPhase.Synced } peer)
            Enqueue(id, peer);
    }

    /// <summary>Collects the syncs to start now. Call it after every input and timeout.</summary>
    public void CollectDue(TimeSpan now, Predicate<PeerId> hasUnexpiredEntry, List<SyncStart> starts)
    {
        RunDueTimers(now, hasUnexpiredEntry);
        _learnedQueue.AdvanceTo(now); // a token bucket limits the rate of syncs with learned peers
        while (_runningSyncs.BackgroundCount < MaxBackgroundSyncs && DequeueNext(out var kind) is { } nextPeer)
        {
            if (TryStartBackground(nextPeer, kind) is { } start)
                starts.Add(start);
        }
    }

    /// <summary>Returns the time at which <see cref="CollectDue"/> must be called next, or null if no timer is pending.</summary>
    public TimeSpan? GetNextDueTime(TimeSpan now)
    {
        var timerDueAt = NextTimerAt;
        if (_runningSyncs.BackgroundCount >= MaxBackgroundSyncs || _learnedQueue.IsEmpty || !CanStartLearnedPeerSync)
            return timerDueAt;
        var dequeueAt = _learnedQueue.GetNextDequeueTime(now, UsesGossip);
        return timerDueAt < dequeueAt ? timerDueAt : dequeueAt;
    }

    /// <summary>
    /// Handles an explicit request by sharing a sync that has not sent its snapshot, or by starting a new sync. Returns null if the
    /// per-peer limit is reached and the caller must wait.
    /// </summary>
    public SyncStart? Request(PeerId id)
    {
        if (_runningSyncs.FindShareable(id) is { } sharedSync)
            return new SyncStart(sharedSync.Id, id, IsNew: false);
        return _runningSyncs.GetCount(id) < MaxSyncsPerPeer ? _runningSyncs.Start(id, SyncKind.Priority, isBackground: false) : null;
    }

    /// <summary>Called just before a sync sends its snapshot. From then on, new requests cannot share the sync.</summary>
    public void OnSendingSnapshot(long syncId)
    {
        if (_runningSyncs.Find(syncId) is { } sync)
            sync.HasCapturedSnapshot = true;
    }

    /// <summary>
    /// Whether the sync is the first background sync with a bootstrap peer. Such a sync may be <i>deferred</i> once: while many nodes sync with
    /// that peer, this node waits for gossip instead.
    /// </summary>
    public bool IsFirstBootstrapSync(long syncId) =>
        _runningSyncs.Find(syncId) is { IsBackground: true } sync
        && _peers.TryGetValue(sync.Peer, out var peer)
        && peer is { IsBootstrap: true, WasDeferred: false } && peer.SyncedAt == default; // never synced

    public void OnFinished(long syncId, SyncOutcome outcome, TimeSpan now)
    {
        if (_runningSyncs.Remove(syncId) is not { } sync)
            return;
        if (outcome == SyncOutcome.Succeeded && (!sync.IsBackground || Contains(sync.Peer))) // the peer may have left during the sync
            MarkSynced(sync.Peer, now);
        else if (outcome == SyncOutcome.Deferred)
            Defer(sync.Peer, now);
        else if (sync.IsBackground && _peers.TryGetValue(sync.Peer, out var peer) && peer.Phase == SyncPhase.Syncing)
            RecordFailure(sync.Peer, peer, outcome, now);
        if (outcome == SyncOutcome.Succeeded && sync is { Kind: SyncKind.Learned, FoundNewPeers: false })
            OnNoNewPeersFound();

        // Queue the sync that QueueResync postponed while this sync was running.
        if (!sync.IsBackground || !_peers.TryGetValue(sync.Peer, out var peerState) || !peerState.NeedsAnotherSync)
            return;
        peerState.NeedsAnotherSync = false;
        if (outcome == SyncOutcome.Succeeded)
            QueueResync(sync.Peer, now);
    }

    private void EnqueueOrSkipNewPeer(PeerId id, SyncReason reason, TimeSpan now, TimeSpan retryPeriod)
    {
        if (ShouldSkip(reason))
        {
            _skippedPeers.GrowIfFull();
            _skippedPeers.Add(id);
            return;
        }
        var peer = FindOrAdd(id);
        peer.RecordReason(reason, now, retryPeriod);
        Enqueue(id, peer);
    }

    private void EnqueueOrSkip(PeerId id, PeerSyncState peer, SyncReason reason, TimeSpan now, TimeSpan retryPeriod)
    {
        peer.RecordReason(reason, now, retryPeriod);
        // A deferred sync is no longer needed once this node has learned the peer's entry from another node.
        if (ShouldSkip(reason) || (reason == SyncReason.Learned && peer.WasDeferred))
            Skip(peer);
        else
            Enqueue(id, peer);
    }

    private void Enqueue(PeerId id, PeerSyncState peer)
    {
        peer.SetPhase(SyncPhase.Queued);
        if (peer is { IsMissing: true, IsBootstrap: false })
            _reconnectQueue.Add(id);
        else if (peer.HasPriority)
            _priorityQueue.Add(id);
        else
            _learnedQueue.Add(id);
    }

    /// <summary>Whether to skip the sync because the peer is a learned peer that was not selected for the random sample.</summary>
    private bool ShouldSkip(SyncReason reason) => reason == SyncReason.Learned && UsesGossip && !_learnedQueue.IsRandomlySelected();

    /// <summary>Returns a peer's state, or null if it is unknown. Creates the state of a skipped peer on demand.</summary>
    private PeerSyncState? Find(PeerId id)
    {
        if (_peers.TryGetValue(id, out var peer))
            return peer;
        if (!_skippedPeers.Remove(id))
            return null;
        _peers[id] = peer = new PeerSyncState();
        Skip(peer);
        return peer;
    }

    private PeerSyncState FindOrAdd(PeerId id) => Find(id) ?? (_peers[id] = new PeerSyncState());

    /// <summary>
    /// Marks the peer as synced without running a sync. The last sync time is not updated, so the peer is due immediately if periodic syncs
    /// are enabled later.
    /// </summary>
    private static void Skip(PeerSyncState peer) => peer.SetPhase(SyncPhase.Synced);

    /// <summary>Handles a sync that found no new peer. After several in a row, the remaining learned peers are skipped.</summary>
    private void OnNoNewPeersFound()
    {
        if (!UsesGossip || !_learnedQueue.RecordEmptySync())
            return;
        foreach (var id in _learnedQueue.Discard())
        {
            if (_peers.TryGetValue(id, out var peer) && peer is { Phase: SyncPhase.Queued, HasPriority: false })
                Skip(peer);
        }
    }

    private bool IsQueued(PeerId id) => _peers.TryGetValue(id, out var peer) && peer.Phase == SyncPhase.Queued;

    private PeerId? DequeueNext(out SyncKind kind)
    {
        kind = SyncKind.Priority;
        if (_priorityQueue.TryTake(IsQueued, out var nextPeer))
            return nextPeer;
        kind = SyncKind.Refresh;
        if (_runningSyncs.GetCount(SyncKind.Refresh) < MaxRefreshSyncs && _refreshQueue.TryTake(IsQueued, out nextPeer))
            return nextPeer;
        kind = SyncKind.Reconnect;
        if (_runningSyncs.GetCount(SyncKind.Reconnect) < MaxReconnectSyncs && _reconnectQueue.TryTake(IsQueued, out nextPeer))
            return nextPeer;
        kind = SyncKind.Learned;
        return CanStartLearnedPeerSync && _learnedQueue.TryTake(IsQueued, UsesGossip, out nextPeer) ? nextPeer : null;
    }

    private SyncStart? TryStartBackground(PeerId id, SyncKind kind)
    {
        _peers[id].MarkSyncing();
        if (_runningSyncs.FindLatest(id) is not { } runningSync)
            return _runningSyncs.Start(id, kind, isBackground: true);
        // An explicitly requested sync with this peer is already running. Treat it as the background sync, so that it is retried if it
        // fails.
        _runningSyncs.MoveToBackground(runningSync);
        return null;
    }
}
