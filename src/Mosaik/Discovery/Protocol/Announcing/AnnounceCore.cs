using Mosaik.Primitives;
using Mosaik.Quic;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>
/// A state machine without I/O that decides when to announce (gossip) this node's peer entry, its signed description of itself.
/// It also decides which peers to join, that is, to ask to become gossip neighbors. A node without neighbors is isolated.
/// </summary>
/// <remarks>
/// <para>Each node keeps the entries that it knows in its catalog. Besides gossiping, two nodes can sync their catalogs directly.</para>
/// <para>The entry is announced when it has a new version, when this node gains a neighbor, and when network partitions merge.
/// An isolated node queues no announcements, because its first neighbor triggers one.</para>
/// <para>An isolated node runs join rounds with exponential backoff. Each round joins all bootstrap peers and some random peers from the
/// catalog. Between rounds, the node also joins a few newly discovered peers.</para>
/// <para>If the entry is too large for gossip (<see cref="IsOversized"/>), this class requests catalog syncs with the neighbors instead.
/// All other peers get the entry through periodic syncs.</para>
/// <para>The neighbor set is maintained from gossip events, and is rebuilt if events were dropped. Keep-alives are scheduled by
/// <see cref="KeepAliveSchedule"/>, and reach this class as ordinary new versions.</para>
/// </remarks>
internal sealed class AnnounceCore(DiscoveryOptions options, RandomSource random)
{
    /// <summary>The maximum number of catalog peers joined per round, in addition to the bootstrap peers.</summary>
    public const int MaxJoinsPerRound = 16;

    /// <summary>
    /// The maximum number of joins between two rounds. The first catalog sync discovers all peers simultaneously. Joining all of them would
    /// be expensive, because each join is forwarded through the network and may evict a neighbor.
    /// </summary>
    public const int MaxJoinsBetweenRounds = 3;

    /// <summary>The minimum time between an announcement and its repetition for new neighbors.</summary>
    public static readonly TimeSpan MinReannounceInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long to wait for a join to succeed, or for gossip to replace a lost last neighbor, before joining more peers. Unnecessary joins
    /// cause churn, because they evict other nodes' neighbors.
    /// </summary>
    public static readonly TimeSpan JoinAttemptTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>The time that an announcement may need to reach all connected nodes.</summary>
    public static readonly TimeSpan PropagationTime = TimeSpan.FromSeconds(2);

    /// <summary>The entry is announced again if more than one in this many peers have missed it.</summary>
    private const int UninformedPeerDivisor = 4;

    private const double FirstBackoffSeconds = 2;
    private const double MaxBackoffSeconds = 60;

    private readonly SortedSet<PeerId> _neighbors = [];
    private readonly HashSet<PeerId> _selectedPeers = []; // chosen for a join since the last round; also scratch space during a round
    private readonly List<PeerId> _queuedJoins = []; // peers to join when the current attempt times out
    private readonly HashSet<PeerId> _pendingJoins = []; // joined while isolated, with no response yet
    private readonly HashSet<PeerId> _unreachableBootstrapPeers = [];
    private PeerVersion _publishedVersion; // the local entry's version; Update is its timestamp, in Unix milliseconds
    private PeerVersion? _announcedVersion;
    private TimeSpan? _announcedAt;
    private int _uninformedPeerCount; // peers that were running at the last announcement but did not receive it
    private TimeSpan? _reannounceAt;
    private TimeSpan _nextRoundAt;
    private TimeSpan _joinAttemptDeadline;
    private double _backoffSeconds = FirstBackoffSeconds;
    private bool _hasHadNeighbor;
    private bool _isSubscribed;
    private bool _isNewVersionRequested;
    private bool _hasLeft;

    /// <summary>The actions that the caller must perform.</summary>
    public AnnounceEffects Effects { get; } = new();

    public int NeighborCount => _neighbors.Count;

    public bool IsIsolated => _neighbors.Count == 0;

    /// <summary>Whether the entry published last is too large for gossip.</summary>
    public bool IsOversized { get; private set; }

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next, or null if no timer is pending.</summary>
    public TimeSpan? NextDueAt
    {
        get
        {
            if (_hasLeft)
                return null;
            if (IsIsolated)
                return _isSubscribed ? NextJoinAt : null;
            return _pendingJoins.Count == 0 ? _reannounceAt : Min(_reannounceAt ?? TimeSpan.MaxValue, _joinAttemptDeadline);
        }
    }

    private TimeSpan NextJoinAt => _queuedJoins.Count > 0 ? Min(_nextRoundAt, _joinAttemptDeadline) : _nextRoundAt;

    private bool CanJoin => _isSubscribed && !_hasLeft;

    /// <summary>
    /// Starts joining peers after the gossip topic was subscribed or resubscribed. Gossip then reports any existing neighbors as new.
    /// </summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        _isSubscribed = true;
        _neighbors.Clear();
        _pendingJoins.Clear();
        RestartBackoff(now.Monotonic);
    }

    /// <summary>Announces a new version of the local entry, unless this node is isolated.</summary>
    public void OnPublished(PeerVersion version, bool isOversized, DiscoveryTime now)
    {
        _publishedVersion = version;
        IsOversized = isOversized;
        _isNewVersionRequested = false;
        if (!IsIsolated && (_announcedVersion is not { } announcedVersion || version.IsNewerThan(announcedVersion)))
            Announce(now);
    }

    /// <summary>Handles a new gossip neighbor. <paramref name="isKnown"/> means that this node has its unexpired signed entry.</summary>
    public void OnNeighborUp(PeerId id, bool isKnown, DiscoveryTime now)
    {
        // Gossip does not replay missed announcements, so a node that was isolated syncs even with a peer that it has synced with before.
        var wasIsolated = IsIsolated && _hasHadNeighbor;
        if (!_neighbors.Add(id))
            return;
        _hasHadNeighbor = true;
        _pendingJoins.Remove(id);
        _queuedJoins.Clear();
        _reannounceAt ??= _announcedAt is { } announcedAt && now.Monotonic - announcedAt < MinReannounceInterval
            ? announcedAt + MinReannounceInterval
            : now.Monotonic;
        if (IsOversized || wasIsolated)
            Effects.PeersToResync.Add(id);
        else if (!isKnown)
            Effects.UnknownNeighbors.Add(id); // requests a sync only if there has been none with this peer
        ReannounceIfDue(now);
    }

    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        if (_neighbors.Remove(id) && IsIsolated)
            RestartBackoff(now.Monotonic + JoinAttemptTimeout); // gossip may find a replacement in the meantime
    }

    /// <summary>Replaces the neighbor set after gossip events were dropped.</summary>
    public void OnGossipLagged(IReadOnlyCollection<PeerId> neighbors, Predicate<PeerId> isKnown, DiscoveryTime now)
    {
        foreach (var lostNeighbor in _neighbors.Except(neighbors).ToArray())
            OnNeighborDown(lostNeighbor, now);
        foreach (var id in neighbors.Order())
            OnNeighborUp(id, isKnown(id), now);
        if (IsIsolated)
            RestartBackoff(now.Monotonic);
        else
            Effects.PeersToResync.Add(PickRandomNeighbor());
    }

    /// <summary>
    /// Handles a newly discovered or reached peer. If this node is isolated, it joins the peer once the current join attempt has timed out.
    /// </summary>
    public void JoinIfIsolated(PeerId id, DiscoveryTime now)
    {
        if (!CanJoin || !IsIsolated)
            return;
        // Peers over the limit remain candidates for the next round.
        if (_selectedPeers.Count < MaxJoinsBetweenRounds && _selectedPeers.Add(id))
            _queuedJoins.Add(id);
        JoinQueuedPeers(now.Monotonic);
        // Reset the backoff, counting this join as the first round. The next round follows after the initial backoff delay.
        _nextRoundAt = Min(_nextRoundAt, now.Monotonic + AddJitter(FirstBackoffSeconds));
        _backoffSeconds = 2 * FirstBackoffSeconds;
    }

    /// <summary>Records that a peer is unreachable or has left the catalog. Only bootstrap peers are tracked.</summary>
    public void OnUnreachable(PeerId id)
    {
        if (options.BootstrapPeers.Any(p => p.Id == id))
            _unreachableBootstrapPeers.Add(id);
    }

    /// <summary>
    /// Handles a successful inbound or outbound catalog sync. If the peer is a previously unreachable bootstrap peer, it is joined even if
    /// this node has neighbors, because the peer may be on the other side of a partition.
    /// </summary>
    public void OnPeerSynced(PeerId id, DiscoveryTime now)
    {
        var wasUnreachable = _unreachableBootstrapPeers.Remove(id);
        _pendingJoins.Remove(id); // the peer is reachable, so its join must not be canceled
        if (IsIsolated)
            JoinIfIsolated(id, now);
        else if (wasUnreachable && CanAddAnotherNeighbor(id))
            Effects.Joins.Add(id);
    }

    /// <summary>
    /// Joins a Rust peer that has synced with this node, because Rust peers cannot initiate joins without working DNS. Does nothing if this
    /// node has the maximum number of neighbors or another join attempt is in progress.
    /// </summary>
    public void OnRustPeerSynced(PeerId id, DiscoveryTime now)
    {
        if (!CanAddAnotherNeighbor(id) || Effects.Joins.Contains(id))
            return;
        if (_neighbors.Count >= options.Gossip.ActiveViewCapacity || now.Monotonic < _joinAttemptDeadline)
            return;
        Effects.Joins.Add(id);
        _joinAttemptDeadline = now.Monotonic + JoinAttemptTimeout;
    }

    /// <summary>
    /// Detects merged partitions. A newly discovered peer that was already running at the time of the last announcement is assumed to have
    /// missed it. If more than a quarter of all peers missed the announcement, the local entry is announced again. Nodes on a much larger
    /// side of the partition stay below this threshold, and their entries spread through catalog syncs instead.
    /// </summary>
    /// <param name="peerStartMs">The peer's start time, in Unix milliseconds.</param>
    /// <param name="peers">How many peers are known now.</param>
    /// <param name="now">The current time.</param>
    public void ReannounceIfPartitionsMerged(long peerStartMs, int peers, DiscoveryTime now)
    {
        if (_announcedAt is not { } at || now.Monotonic - at < PropagationTime)
            return; // the announcement may still be in flight
        var timeSincePropagation = now.Monotonic - at - PropagationTime;
        if (peerStartMs > Saturating.Subtract(now.WallMs, (long)timeSincePropagation.TotalMilliseconds))
            return; // the peer started after the announcement had spread, so it is a new node and no sign of a partition
        _uninformedPeerCount++;
        if (UninformedPeerDivisor * _uninformedPeerCount > peers && !IsIsolated && !IsOversized)
            RequestNewVersion();
    }

    /// <summary>Records that a peer's announcement arrived, so the peer is in this partition and need not be joined.</summary>
    public void OnAnnouncementReceived(PeerId id)
    {
        _unreachableBootstrapPeers.Remove(id);
        _pendingJoins.Remove(id);
    }

    /// <summary>
    /// Joins a peer that had disappeared and has now responded. The peer may be on the other side of a partition, so it is joined even
    /// though this node has neighbors.
    /// </summary>
    public void OnMissingPeerFound(PeerId id)
    {
        if (CanAddAnotherNeighbor(id))
            Effects.Joins.Add(id);
    }

    /// <summary>Joins peers that the application has specified, regardless of the current neighbors.</summary>
    public void OnDialRequested(IEnumerable<PeerId> peers)
    {
        if (!CanJoin)
            return;
        foreach (var id in peers)
        {
            _pendingJoins.Remove(id); // never cancel a join that the application requested
            Effects.Joins.Add(id);
        }
    }

    /// <summary>Resets the join backoff after an address change or clock jump, because failed joins may succeed now.</summary>
    public void RetryIfIsolated(DiscoveryTime now)
    {
        if (IsIsolated)
            RestartBackoff(now.Monotonic);
    }

    /// <summary>Syncs with a neighbor after a clock jump, to recover announcements that were rejected for their timestamps.</summary>
    public void OnClockJump(DiscoveryTime now)
    {
        RetryIfIsolated(now);
        if (!IsIsolated && !_hasLeft)
            Effects.PeersToResync.Add(PickRandomNeighbor());
    }

    public void Leave() => _hasLeft = true;

    /// <summary>Requests the announcements, joins and join cancellations that are due.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="getJoinablePeers">Returns the peers that can be joined. Called only when a join round is due.</param>
    public void HandleTimeout(DiscoveryTime now, Func<List<PeerId>> getJoinablePeers)
    {
        if (!IsIsolated)
        {
            ReannounceIfDue(now);
            CancelTimedOutJoins(now.Monotonic);
        }
        else if (CanJoin && now.Monotonic >= _nextRoundAt)
        {
            StartJoinRound(now.Monotonic, getJoinablePeers());
        }
        else if (!_hasLeft)
        {
            JoinQueuedPeers(now.Monotonic);
        }
    }

    private bool CanAddAnotherNeighbor(PeerId id) => CanJoin && !IsIsolated && !_neighbors.Contains(id);

    /// <summary>
    /// Repeats the announcement for new neighbors. Receivers would reject an old entry as stale, so such an entry gets a new version first.
    /// </summary>
    private void ReannounceIfDue(DiscoveryTime now)
    {
        if (_hasLeft || _reannounceAt is not { } at || now.Monotonic < at)
            return;
        if (IsOversized)
        {
            _reannounceAt = null; // the neighbors get the entry through syncs
        }
        else if (Saturating.Subtract(now.WallMs, _publishedVersion.Update) <= options.MaxAnnouncedAgeMs)
        {
            Announce(now);
        }
        else
        {
            _reannounceAt = null;
            RequestNewVersion();
        }
    }

    private void RequestNewVersion()
    {
        Effects.RenewVersion |= !_isNewVersionRequested && !_hasLeft;
        _isNewVersionRequested = true;
    }

    /// <summary>
    /// Cancels unanswered joins once this node has neighbors. Otherwise, a bootstrap peer that starts late would receive joins from all
    /// nodes simultaneously, and each join would evict one of its neighbors. Instead, only the first nodes that sync with that peer join it
    /// (<see cref="OnPeerSynced"/>). The other nodes learn about it through gossip.
    /// </summary>
    private void CancelTimedOutJoins(TimeSpan now)
    {
        if (_pendingJoins.Count == 0 || now < _joinAttemptDeadline)
            return;
        foreach (var id in _pendingJoins.Order())
        {
            Effects.CanceledJoins.Add(id);
            OnUnreachable(id);
        }
        _pendingJoins.Clear();
    }

    private void Announce(DiscoveryTime now)
    {
        _reannounceAt = null;
        if (_hasLeft)
            return;
        if (IsOversized)
        {
            Effects.PeersToResync.AddRange(_neighbors);
            return;
        }
        Effects.Announce = true;
        _announcedVersion = _publishedVersion;
        _announcedAt = now.Monotonic;
        _uninformedPeerCount = 0;
    }

    private PeerId PickRandomNeighbor() => _neighbors.ElementAt(random.NextBelow(_neighbors.Count));

    private void RestartBackoff(TimeSpan at)
    {
        _reannounceAt = null;
        _backoffSeconds = FirstBackoffSeconds;
        _nextRoundAt = at;
        _joinAttemptDeadline = at;
    }

    private void JoinQueuedPeers(TimeSpan now)
    {
        if (_queuedJoins.Count == 0 || now < _joinAttemptDeadline)
            return;
        Effects.Joins.AddRange(_queuedJoins);
        _pendingJoins.UnionWith(_queuedJoins);
        _queuedJoins.Clear();
        _joinAttemptDeadline = now + JoinAttemptTimeout;
    }

    private void StartJoinRound(TimeSpan now, List<PeerId> candidates)
    {
        _selectedPeers.Clear();
        foreach (var peer in options.BootstrapPeers)
            _selectedPeers.Add(peer.Id);
        for (var i = 0; i < MaxJoinsPerRound && candidates.Count > 0; i++)
        {
            var at = random.NextBelow(candidates.Count);
            _selectedPeers.Add(candidates[at]);
            candidates[at] = candidates[^1];
            candidates.RemoveAt(candidates.Count - 1);
        }
        Effects.Joins.AddRange(_selectedPeers.Order()); // sorted, so that the message order does not depend on hash order
        _pendingJoins.UnionWith(_selectedPeers);
        if (_selectedPeers.Count > 0)
            _joinAttemptDeadline = now + JoinAttemptTimeout;
        _selectedPeers.Clear();
        _queuedJoins.Clear();
        _nextRoundAt = now + AddJitter(_backoffSeconds);
        _backoffSeconds = Math.Min(MaxBackoffSeconds, _backoffSeconds * 2);
    }

    private TimeSpan AddJitter(double seconds) => TimeSpan.FromSeconds(seconds * (0.8 + (0.4 * random.NextDouble())));
}
