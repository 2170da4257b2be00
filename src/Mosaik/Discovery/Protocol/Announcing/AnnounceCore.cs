using Mosaik.Primitives;
using Mosaik.Quic;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>A pure state machine that decides when to broadcast the local entry, and which peers to join to get gossip neighbors.</summary>
/// <remarks>
/// <para>Announcing: each new version is broadcast immediately. A new neighbor triggers a rebroadcast of the same bytes. An entry older
/// than 5 s (or half the tolerated clock skew) is refreshed first, so that receivers do not reject it as stale. Neighbors that appear
/// within 100 ms of an announcement share one more at the end of that window. Nothing is queued while there are no neighbors, because the
/// first one triggers an announcement. When partitions merge, the nodes of the smaller ones announce again
/// (<see cref="OnDiscovered"/>).</para> <para>Joining: an isolated node joins all bootstrap peers and up to 16 random known peers,
/// immediately and then with a backoff of 2 s to 60 s that resets when conditions change. Newly observed peers are joined as soon as the
/// previous attempt is 500 ms old. After losing its last neighbor, a node also gives gossip 500 ms to find a replacement.</para> <para>Once
/// the node has neighbors and the attempt is over, unanswered joins are withdrawn. Otherwise all nodes would join a late bootstrap peer
/// simultaneously, and each join would evict a neighbor. The first nodes that sync with that peer join it (<see cref="OnReached"/>), and
/// the others learn of it by gossip.</para> <para>An entry too large for gossip (<see cref="IsOversized"/>) is sent to neighbors through
/// syncs, and the sync table refreshes all other peers.</para> <para>The neighbor set mirrors gossip's events, and is replaced after a lag.
/// <see cref="AnnounceClock"/> schedules keep-alives, which arrive here as ordinary new versions.</para>
/// </remarks>
internal sealed class AnnounceCore(DiscoveryOptions options, RandomSource random)
{
    /// <summary>The maximum number of catalog peers joined per round.</summary>
    public const int MaxJoins = 16;

    /// <summary>
    /// The maximum number of joins between two rounds. A first sync reveals all peers together, and each join causes random walks and may
    /// evict a neighbor.
    /// </summary>
    public const int MaxJoinsBetweenRounds = 3;

    /// <summary>Neighbors that appear within this time after an announcement share the next one.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long to wait for a join, or for gossip to replace the last neighbor from its passive view, before joining more peers. Needless
    /// joins cause churn, because they evict other nodes' neighbors.
    /// </summary>
    public static readonly TimeSpan AttemptTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>The time that an announcement may need to reach all connected nodes.</summary>
    public static readonly TimeSpan PropagationTime = TimeSpan.FromSeconds(2);

    /// <summary>The entry is announced again if more than one in this many peers missed it.</summary>
    private const int ReannounceDivisor = 4;

    private const double FirstBackoffSeconds = 2;
    private const double MaxBackoffSeconds = 60;

    private readonly SortedSet<PeerId> _neighbors = [];
    private readonly HashSet<PeerId> _joined = [];
    private readonly List<PeerId> _queuedJoins = []; // observed during an attempt
    private readonly HashSet<PeerId> _pendingJoins = []; // joined while isolated, with no response yet
    private readonly HashSet<PeerId> _unreachable = [];
    private PeerVersion _published;
    private PeerVersion? _announced;
    private TimeSpan? _announcedAt;
    private int _uninformedPeers; // peers that were running at the last announcement but did not receive it
    private TimeSpan? _reannounceAt;
    private TimeSpan _rejoinAt;
    private TimeSpan _attemptEnds;
    private double _backoffSeconds = FirstBackoffSeconds;
    private bool _hasHadNeighbor;
    private bool _started;
    private bool _restamping;
    private bool _hasLeft;

    /// <summary>The actions that the caller must perform.</summary>
    public AnnounceEffects Effects { get; } = new();

    public int NeighborCount => _neighbors.Count;

    public bool IsIsolated => _neighbors.Count == 0;

    /// <summary>Whether the entry published last is too large for gossip.</summary>
    public bool IsOversized { get; private set; }

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next, or null if no timer is pending.</summary>
    public TimeSpan? NextDue => _hasLeft ? null
        : IsIsolated ? (_started ? NextJoin : null)
        : _pendingJoins.Count > 0 && !(_reannounceAt < _attemptEnds) ? _attemptEnds
        : _reannounceAt;

    private TimeSpan NextJoin => _queuedJoins.Count > 0 ? Min(_rejoinAt, _attemptEnds) : _rejoinAt;

    /// <summary>Starts joining after the topic was subscribed or resubscribed. Existing neighbors are reported afterward.</summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        _started = true;
        _neighbors.Clear();
        _pendingJoins.Clear();
        RestartBackoff(now.Monotonic);
    }

    /// <summary>Handles a new version of the local entry.</summary>
    /// <param name="version">Its version.</param>
    /// <param name="isOversized">Whether it is too large for gossip.</param>
    /// <param name="now">The current time.</param>
    public void OnPublished(PeerVersion version, bool isOversized, DiscoveryTime now)
    {
        _published = version;
        IsOversized = isOversized;
        _restamping = false;
        if (!IsIsolated && (_announced is not { } announced || version.IsNewerThan(announced)))
            Announce(now);
    }

    /// <summary>Handles a new gossip neighbor.</summary>
    /// <param name="id">The neighbor.</param>
    /// <param name="isKnown">Whether the catalog has an unexpired signed entry for it.</param>
    /// <param name="now">The current time.</param>
    public void OnNeighborUp(PeerId id, bool isKnown, DiscoveryTime now)
    {
        // Gossip does not replay the announcements that a node missed while it had no neighbors.
        var wasIsolated = IsIsolated && _hasHadNeighbor;
        if (!_neighbors.Add(id))
            return;
        _hasHadNeighbor = true;
        _pendingJoins.Remove(id);
        _queuedJoins.Clear();
        _reannounceAt ??= _announcedAt is { } last && now.Monotonic - last < Window ? last + Window : now.Monotonic;
        if (IsOversized || wasIsolated)
            Effects.Refreshes.Add(id);
        else if (!isKnown)
            Effects.Observed.Add(id);
        ReannounceIfDue(now);
    }

    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        if (_neighbors.Remove(id) && IsIsolated)
            RestartBackoff(now.Monotonic + AttemptTimeout);
    }

    /// <summary>Replaces the neighbor set after gossip events were dropped.</summary>
    public void OnLagged(IReadOnlyCollection<PeerId> neighbors, Predicate<PeerId> isKnown, DiscoveryTime now)
    {
        foreach (var gone in _neighbors.Except(neighbors).ToArray())
            OnNeighborDown(gone, now);
        foreach (var id in neighbors.Order())
            OnNeighborUp(id, isKnown(id), now);
        if (IsIsolated)
            RestartBackoff(now.Monotonic);
        else
            Effects.Refreshes.Add(AnyNeighbor());
    }

    /// <summary>If the node is isolated, joins a newly observed or reached peer after the current attempt.</summary>
    public void OnObserved(PeerId id, DiscoveryTime now)
    {
        if (!_started || _hasLeft || !IsIsolated)
            return;
        // Peers over the limit remain candidates for the next round.
        if (_joined.Count < MaxJoinsBetweenRounds && _joined.Add(id))
            _queuedJoins.Add(id);
        JoinNext(now.Monotonic);
        // This join replaces the immediate round. The next round follows after the initial backoff.
        _rejoinAt = Min(_rejoinAt, now.Monotonic + Jittered(FirstBackoffSeconds));
        _backoffSeconds = 2 * FirstBackoffSeconds;
    }

    /// <summary>Records that a peer is unreachable or has left the catalog. Only bootstrap peers are tracked.</summary>
    public void OnUnreachable(PeerId id)
    {
        if (options.BootstrapPeers.Any(p => p.Id == id))
            _unreachable.Add(id);
    }

    /// <summary>
    /// Handles a successful sync in either direction. A previously unreachable bootstrap peer is joined even if the node has neighbors,
    /// because it may be on the other side of a partition.
    /// </summary>
    public void OnReached(PeerId id, DiscoveryTime now)
    {
        var wasUnreachable = _unreachable.Remove(id);
        _pendingJoins.Remove(id); // gossip can reach it too, so keep the join
        if (IsIsolated)
            OnObserved(id, now);
        else if (wasUnreachable && _started && !_hasLeft && !_neighbors.Contains(id))
            Effects.Joins.Add(id);
    }

    /// <summary>
    /// Joins a Rust peer that has synced with us, if the active view has a free slot; one peer per attempt. Without working DNS, such a
    /// peer cannot initiate joins.
    /// </summary>
    public void OnRustPeerSynced(PeerId id, DiscoveryTime now)
    {
        if (!_started || _hasLeft || IsIsolated || _neighbors.Contains(id) || Effects.Joins.Contains(id)
            || _neighbors.Count >= options.Gossip.ActiveViewCapacity || now.Monotonic < _attemptEnds)
        {
            return;
        }
        Effects.Joins.Add(id);
        _attemptEnds = now.Monotonic + AttemptTimeout;
    }

    /// <summary>
    /// Counts a newly discovered peer that was already running at the last announcement, and therefore missed it. If more than a quarter of
    /// all peers did, two partitions have merged and the local entry is announced again. Nodes of a much larger partition stay below that
    /// threshold and rely on syncs.
    /// </summary>
    /// <param name="started">The peer's start time, in Unix milliseconds.</param>
    /// <param name="peers">How many peers are known now.</param>
    /// <param name="now">The current time.</param>
    public void OnDiscovered(long started, int peers, DiscoveryTime now)
    {
        if (_announcedAt is not { } at || now.Monotonic - at < PropagationTime)
            return; // the announcement may still be in flight
        var sinceSpread = now.Monotonic - at - PropagationTime;
        if (started > Saturating.Subtract(now.WallMs, (long)sinceSpread.TotalMilliseconds))
            return;
        _uninformedPeers++;
        if (ReannounceDivisor * _uninformedPeers > peers && !IsIsolated && !IsOversized)
            Restamp();
    }

    /// <summary>Records that a peer's announcement arrived, so the peer is in this partition and need not be joined.</summary>
    public void OnAnnounced(PeerId id)
    {
        _unreachable.Remove(id);
        _pendingJoins.Remove(id);
    }

    /// <summary>
    /// Joins a missing peer that has responded, even if the node has neighbors, because it may be on the other side of a partition.
    /// </summary>
    public void OnFound(PeerId id)
    {
        if (_started && !_hasLeft && !IsIsolated && !_neighbors.Contains(id))
            Effects.Joins.Add(id);
    }

    /// <summary>Joins peers that the application has specified, regardless of the current neighbors.</summary>
    public void OnDialled(IEnumerable<PeerId> peers)
    {
        if (!_started || _hasLeft)
            return;
        foreach (var id in peers)
        {
            _pendingJoins.Remove(id); // never withdraw an explicit join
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
            Effects.Refreshes.Add(AnyNeighbor());
    }

    /// <summary>Stops all announcing and joining.</summary>
    public void Leave() => _hasLeft = true;

    /// <summary>Performs the announcements, joins and withdrawals that are due.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="freshPeers">Returns the join candidates. Called only when they are needed.</param>
    public void HandleTimeout(DiscoveryTime now, Func<List<PeerId>> freshPeers)
    {
        if (!IsIsolated)
        {
            ReannounceIfDue(now);
            WithdrawIfDue(now.Monotonic);
        }
        else if (_started && !_hasLeft && now.Monotonic >= _rejoinAt)
        {
            Rejoin(now.Monotonic, freshPeers());
        }
        else if (!_hasLeft)
        {
            JoinNext(now.Monotonic);
        }
    }

    /// <summary>Announces the entry for new neighbors once the coalescing window has ended.</summary>
    private void ReannounceIfDue(DiscoveryTime now)
    {
        if (_hasLeft || _reannounceAt is not { } at || now.Monotonic < at)
            return;
        if (IsOversized)
        {
            _reannounceAt = null; // the neighbors get the entry through syncs
        }
        else if (Saturating.Subtract(now.WallMs, _published.Update) <= options.MaxAnnouncedAgeMs)
        {
            Announce(now);
        }
        else
        {
            _reannounceAt = null;
            Restamp();
        }
    }

    private void Restamp()
    {
        Effects.Restamp |= !_restamping && !_hasLeft;
        _restamping = true;
    }

    /// <summary>Withdraws unanswered joins. Sync retries will find those peers later.</summary>
    private void WithdrawIfDue(TimeSpan now)
    {
        if (_pendingJoins.Count == 0 || now < _attemptEnds)
            return;
        foreach (var id in _pendingJoins.Order())
        {
            Effects.Withdrawn.Add(id);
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
            Effects.Refreshes.AddRange(_neighbors);
            return;
        }
        Effects.Announce = true;
        _announced = _published;
        _announcedAt = now.Monotonic;
        _uninformedPeers = 0;
    }

    private PeerId AnyNeighbor() => _neighbors.ElementAt(random.NextBelow(_neighbors.Count));

    private void RestartBackoff(TimeSpan at)
    {
        _reannounceAt = null;
        _backoffSeconds = FirstBackoffSeconds;
        _rejoinAt = at;
        _attemptEnds = at;
    }

    private void JoinNext(TimeSpan now)
    {
        if (_queuedJoins.Count == 0 || now < _attemptEnds)
            return;
        Effects.Joins.AddRange(_queuedJoins);
        _pendingJoins.UnionWith(_queuedJoins);
        _queuedJoins.Clear();
        _attemptEnds = now + AttemptTimeout;
    }

    private void Rejoin(TimeSpan now, List<PeerId> candidates)
    {
        _joined.Clear();
        foreach (var peer in options.BootstrapPeers)
            _joined.Add(peer.Id);
        for (var i = 0; i < MaxJoins && candidates.Count > 0; i++)
        {
            var at = random.NextBelow(candidates.Count);
            _joined.Add(candidates[at]);
            candidates[at] = candidates[^1];
            candidates.RemoveAt(candidates.Count - 1);
        }
        Effects.Joins.AddRange(_joined.Order()); // sorted, so that the message order does not depend on hash order
        _pendingJoins.UnionWith(_joined);
        if (_joined.Count > 0)
            _attemptEnds = now + AttemptTimeout;
        _joined.Clear();
        _queuedJoins.Clear();
        _rejoinAt = now + Jittered(_backoffSeconds);
        _backoffSeconds = Math.Min(MaxBackoffSeconds, _backoffSeconds * 2);
    }

    private TimeSpan Jittered(double seconds) => TimeSpan.FromSeconds(seconds * (0.8 + (0.4 * random.NextDouble())));
}
