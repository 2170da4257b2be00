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
    public const int MaxJoinsAtOnce = 3;

    /// <summary>Neighbors that appear within this time after an announcement share the next one.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long to wait for a join, or for gossip to replace the last neighbor from its passive view, before joining more peers. Needless
    /// joins cause churn, because they evict other nodes' neighbors.
    /// </summary>
    public static readonly TimeSpan AttemptTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The time that an announcement may need to reach all connected nodes.</summary>
    public static readonly TimeSpan SpreadTime = TimeSpan.FromSeconds(2);

    /// <summary>The entry is announced again if more than one in this many peers missed it.</summary>
    private const int ShareOfStrangers = 4;

    private const double FirstBackoffSeconds = 2;
    private const double LastBackoffSeconds = 60;

    private readonly SortedSet<PeerId> _neighbors = [];
    private readonly HashSet<PeerId> _joined = [];
    private readonly List<PeerId> _next = []; // observed during an attempt
    private readonly HashSet<PeerId> _awaited = []; // joined while isolated, with no response yet
    private readonly HashSet<PeerId> _missed = [];
    private PeerVersion _published;
    private PeerVersion? _announced;
    private TimeSpan? _announcedAt;
    private int _strangers; // peers that were running at the last announcement but did not receive it
    private TimeSpan? _shareAt;
    private TimeSpan _rejoinAt;
    private TimeSpan _attemptEnds;
    private double _backoffSeconds = FirstBackoffSeconds;
    private bool _hasHadNeighbor;
    private bool _started;
    private bool _restamping;
    private bool _left;

    /// <summary>The actions that the caller must perform.</summary>
    public AnnounceEffects Effects { get; } = new();

    public int NeighborCount => _neighbors.Count;

    public bool IsAlone => _neighbors.Count == 0;

    /// <summary>Whether the entry published last is too large for gossip.</summary>
    public bool IsOversized { get; private set; }

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next, or null if no timer is pending.</summary>
    public TimeSpan? NextDue => _left ? null
        : IsAlone ? (_started ? NextJoin : null)
        : _awaited.Count > 0 && !(_shareAt < _attemptEnds) ? _attemptEnds
        : _shareAt;

    private TimeSpan NextJoin => _next.Count > 0 ? Min(_rejoinAt, _attemptEnds) : _rejoinAt;

    /// <summary>Starts joining after the topic was subscribed or resubscribed. Existing neighbors are reported afterward.</summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        _started = true;
        _neighbors.Clear();
        _awaited.Clear();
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
        if (!IsAlone && (_announced is not { } announced || version.IsNewerThan(announced)))
            Announce(now);
    }

    /// <summary>Handles a new gossip neighbor.</summary>
    /// <param name="id">The neighbor.</param>
    /// <param name="isKnown">Whether the catalog has an unexpired signed entry for it.</param>
    /// <param name="now">The current time.</param>
    public void OnNeighborUp(PeerId id, bool isKnown, DiscoveryTime now)
    {
        // Gossip does not replay the announcements that a node missed while it had no neighbors.
        var wasIsolated = IsAlone && _hasHadNeighbor;
        if (!_neighbors.Add(id))
            return;
        _hasHadNeighbor = true;
        _awaited.Remove(id);
        _next.Clear();
        _shareAt ??= _announcedAt is { } last && now.Monotonic - last < Window ? last + Window : now.Monotonic;
        if (IsOversized || wasIsolated)
            Effects.Refreshes.Add(id);
        else if (!isKnown)
            Effects.Observed.Add(id);
        ShareIfDue(now);
    }

    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        if (_neighbors.Remove(id) && IsAlone)
            RestartBackoff(now.Monotonic + AttemptTime);
    }

    /// <summary>Replaces the neighbor set after gossip events were dropped.</summary>
    public void OnLagged(IReadOnlyCollection<PeerId> neighbors, Predicate<PeerId> isKnown, DiscoveryTime now)
    {
        foreach (var gone in _neighbors.Except(neighbors).ToArray())
            OnNeighborDown(gone, now);
        foreach (var id in neighbors.Order())
            OnNeighborUp(id, isKnown(id), now);
        if (IsAlone)
            RestartBackoff(now.Monotonic);
        else
            Effects.Refreshes.Add(AnyNeighbor());
    }

    /// <summary>If the node is isolated, joins a newly observed or reached peer after the current attempt.</summary>
    public void OnObserved(PeerId id, DiscoveryTime now)
    {
        if (!_started || _left || !IsAlone)
            return;
        // Peers over the limit remain candidates for the next round.
        if (_joined.Count < MaxJoinsAtOnce && _joined.Add(id))
            _next.Add(id);
        JoinNext(now.Monotonic);
        // This join replaces the immediate round. The next round follows after the initial backoff.
        _rejoinAt = Min(_rejoinAt, now.Monotonic + Jittered(FirstBackoffSeconds));
        _backoffSeconds = 2 * FirstBackoffSeconds;
    }

    /// <summary>Records that a peer is unreachable or has left the catalog. Only bootstrap peers are tracked.</summary>
    public void OnMissed(PeerId id)
    {
        if (options.BootstrapPeers.Any(p => p.Id == id))
            _missed.Add(id);
    }

    /// <summary>
    /// Handles a successful sync in either direction. A previously unreachable bootstrap peer is joined even if the node has neighbors,
    /// because it may be on the other side of a partition.
    /// </summary>
    public void OnReached(PeerId id, DiscoveryTime now)
    {
        var wasMissed = _missed.Remove(id);
        _awaited.Remove(id); // gossip can reach it too, so keep the join
        if (IsAlone)
            OnObserved(id, now);
        else if (wasMissed && _started && !_left && !_neighbors.Contains(id))
            Effects.Joins.Add(id);
    }

    /// <summary>
    /// Joins a Rust peer that has synced with us, if the active view has a free slot; one peer per attempt. Without working DNS, such a
    /// peer cannot initiate joins.
    /// </summary>
    public void OnPlainPeerCame(PeerId id, DiscoveryTime now)
    {
        if (!_started || _left || IsAlone || _neighbors.Contains(id) || Effects.Joins.Contains(id)
            || _neighbors.Count >= options.Gossip.ActiveViewCapacity || now.Monotonic < _attemptEnds)
        {
            return;
        }
        Effects.Joins.Add(id);
        _attemptEnds = now.Monotonic + AttemptTime;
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
        if (_announcedAt is not { } at || now.Monotonic - at < SpreadTime)
            return; // the announcement may still be in flight
        var sinceSpread = now.Monotonic - at - SpreadTime;
        if (started > Saturating.Subtract(now.WallMs, (long)sinceSpread.TotalMilliseconds))
            return;
        _strangers++;
        if (ShareOfStrangers * _strangers > peers && !IsAlone && !IsOversized)
            Restamp();
    }

    /// <summary>Records that a peer's announcement arrived, so the peer is in this partition and need not be joined.</summary>
    public void OnAnnounced(PeerId id)
    {
        _missed.Remove(id);
        _awaited.Remove(id);
    }

    /// <summary>
    /// Joins a missing peer that has responded, even if the node has neighbors, because it may be on the other side of a partition.
    /// </summary>
    public void OnFound(PeerId id)
    {
        if (_started && !_left && !IsAlone && !_neighbors.Contains(id))
            Effects.Joins.Add(id);
    }

    /// <summary>Joins peers that the application has specified, regardless of the current neighbors.</summary>
    public void OnDialled(IEnumerable<PeerId> peers)
    {
        if (!_started || _left)
            return;
        foreach (var id in peers)
        {
            _awaited.Remove(id); // never withdraw an explicit join
            Effects.Joins.Add(id);
        }
    }

    /// <summary>Resets the join backoff after an address change or clock jump, because failed joins may succeed now.</summary>
    public void OnCircumstancesChanged(DiscoveryTime now)
    {
        if (IsAlone)
            RestartBackoff(now.Monotonic);
    }

    /// <summary>Syncs with a neighbor after a clock jump, to recover announcements that were rejected for their timestamps.</summary>
    public void OnClockSet(DiscoveryTime now)
    {
        OnCircumstancesChanged(now);
        if (!IsAlone && !_left)
            Effects.Refreshes.Add(AnyNeighbor());
    }

    /// <summary>Stops all announcing and joining.</summary>
    public void Leave() => _left = true;

    /// <summary>Performs the announcements, joins and withdrawals that are due.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="freshPeers">Returns the join candidates. Called only when they are needed.</param>
    public void HandleTimeout(DiscoveryTime now, Func<List<PeerId>> freshPeers)
    {
        if (!IsAlone)
        {
            ShareIfDue(now);
            WithdrawIfDue(now.Monotonic);
        }
        else if (_started && !_left && now.Monotonic >= _rejoinAt)
        {
            Rejoin(now.Monotonic, freshPeers());
        }
        else if (!_left)
        {
            JoinNext(now.Monotonic);
        }
    }

    /// <summary>Announces the entry for new neighbors once the coalescing window has ended.</summary>
    private void ShareIfDue(DiscoveryTime now)
    {
        if (_left || _shareAt is not { } at || now.Monotonic < at)
            return;
        if (IsOversized)
        {
            _shareAt = null; // the neighbors get the entry through syncs
        }
        else if (Saturating.Subtract(now.WallMs, _published.Update) <= options.MaxAnnouncedAgeMs)
        {
            Announce(now);
        }
        else
        {
            _shareAt = null;
            Restamp();
        }
    }

    private void Restamp()
    {
        Effects.Restamp |= !_restamping && !_left;
        _restamping = true;
    }

    /// <summary>Withdraws unanswered joins. Sync retries will find those peers later.</summary>
    private void WithdrawIfDue(TimeSpan now)
    {
        if (_awaited.Count == 0 || now < _attemptEnds)
            return;
        foreach (var id in _awaited.Order())
        {
            Effects.Withdrawn.Add(id);
            OnMissed(id);
        }
        _awaited.Clear();
    }

    private void Announce(DiscoveryTime now)
    {
        _shareAt = null;
        if (_left)
            return;
        if (IsOversized)
        {
            Effects.Refreshes.AddRange(_neighbors);
            return;
        }
        Effects.Announce = true;
        _announced = _published;
        _announcedAt = now.Monotonic;
        _strangers = 0;
    }

    private PeerId AnyNeighbor() => _neighbors.ElementAt(random.NextBelow(_neighbors.Count));

    private void RestartBackoff(TimeSpan at)
    {
        _shareAt = null;
        _backoffSeconds = FirstBackoffSeconds;
        _rejoinAt = at;
        _attemptEnds = at;
    }

    private void JoinNext(TimeSpan now)
    {
        if (_next.Count == 0 || now < _attemptEnds)
            return;
        Effects.Joins.AddRange(_next);
        _awaited.UnionWith(_next);
        _next.Clear();
        _attemptEnds = now + AttemptTime;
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
        _awaited.UnionWith(_joined);
        if (_joined.Count > 0)
            _attemptEnds = now + AttemptTime;
        _joined.Clear();
        _next.Clear();
        _rejoinAt = now + Jittered(_backoffSeconds);
        _backoffSeconds = Math.Min(LastBackoffSeconds, _backoffSeconds * 2);
    }

    private TimeSpan Jittered(double seconds) => TimeSpan.FromSeconds(seconds * (0.8 + (0.4 * random.NextDouble())));
}
