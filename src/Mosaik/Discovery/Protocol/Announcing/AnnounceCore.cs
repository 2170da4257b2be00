using Mosaik.Primitives;
using Mosaik.Quic;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>
/// When the own entry is broadcast, and how the node gets and keeps neighbors to broadcast to, as a pure state
/// machine.
/// </summary>
/// <remarks>
/// <para>Announcing: a published version that is newer than the last announced one is broadcast at once. A new
/// neighbor is sent the entry as it is, the same bytes, unless it is older than 5 s or half the tolerated drift: then it is
/// refreshed first, so that no receiver takes it for a stale one. Neighbors that appear within 100 ms of an
/// announcement share one more at the end of that window. Without neighbors nothing waits but the fact that there is
/// something to say, and the first neighbor hears it: every new neighbor does. Where parts of the network that have
/// not heard each other meet, those in the smaller ones announce themselves anew (<see cref="OnDiscovered"/>).</para>
/// <para>Membership: while there is no neighbor, all bootstrap peers and up to 16 random known ones are joined, at
/// once and then with a backoff of 2 s … 60 s, which starts over when something has changed. Peers observed meanwhile
/// are joined at once, unless another attempt is less than 500 ms old: then they are the next ones. Who loses its last
/// neighbor gives gossip as long to find another one by itself.</para>
/// <para>Once there are neighbors and the attempt is over, who could not be reached is no longer waited for. A way in
/// that comes last would be joined by all others at once, and each of them would cost somebody a neighbor. The first
/// syncs that reach it join it (<see cref="OnReached"/>), and the others hear of it.</para>
/// <para>An entry too large for gossip is not announced (<see cref="IsOversized"/>); neighbors are synced with
/// instead, and the sync table refreshes everybody else.</para>
/// <para>The set of neighbors is that of gossip, told by ups and downs and, after a lag, as a whole. The keep-alive
/// itself is <see cref="AnnounceClock"/>: its refresh is a publication like any other.</para>
/// </remarks>
internal sealed class AnnounceCore(DiscoveryOptions options, RandomSource random)
{
    /// <summary>Most catalog peers of one round of joining.</summary>
    public const int MaxJoins = 16;

    /// <summary>
    /// Most joins between two rounds. A first sync observes everybody at once, and each join costs the network a walk
    /// of news and a neighbor that has to make room.
    /// </summary>
    public const int MaxJoinsAtOnce = 3;

    /// <summary>Neighbors that appear so soon after an announcement share the next one.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long an attempt to get a neighbor has before others are joined: those asked to take the node in may answer,
    /// and after the loss of the last neighbor gossip asks peers it has in reserve. A join makes others lose a
    /// neighbor, who look for new ones in turn.
    /// </summary>
    public static readonly TimeSpan AttemptTime = TimeSpan.FromMilliseconds(500);

    /// <summary>How long an announcement may take to everybody who is connected.</summary>
    public static readonly TimeSpan SpreadTime = TimeSpan.FromSeconds(2);

    /// <summary>One peer in so many that has not heard an announcement is reason for another one.</summary>
    private const int ShareOfStrangers = 4;

    private const double FirstBackoffSeconds = 2;
    private const double LastBackoffSeconds = 60;

    private readonly SortedSet<PeerId> _neighbors = [];
    private readonly HashSet<PeerId> _joined = [];
    private readonly List<PeerId> _next = []; // observed during an attempt
    private readonly HashSet<PeerId> _awaited = []; // joined while alone, and not seen yet
    private readonly HashSet<PeerId> _missed = [];
    private PeerVersion _published;
    private PeerVersion? _announced;
    private TimeSpan? _announcedAt;
    private int _strangers; // peers that were there when the own entry was announced last, and have not heard it
    private TimeSpan? _shareAt;
    private TimeSpan _rejoinAt;
    private TimeSpan _attemptEnds;
    private double _backoffSeconds = FirstBackoffSeconds;
    private bool _hasHadNeighbor;
    private bool _started;
    private bool _restamping;
    private bool _left;

    /// <summary>What the owner has to do now.</summary>
    public AnnounceEffects Effects { get; } = new();

    /// <summary>How many neighbors there are.</summary>
    public int NeighborCount => _neighbors.Count;

    /// <summary>Whether nobody would hear a broadcast.</summary>
    public bool IsAlone => _neighbors.Count == 0;

    /// <summary>Whether the entry published last is too large for gossip.</summary>
    public bool IsOversized { get; private set; }

    /// <summary>When <see cref="HandleTimeout"/> has something to do next; null for never by itself.</summary>
    public TimeSpan? NextDue => _left ? null
        : IsAlone ? (_started ? NextJoin : null)
        : _awaited.Count > 0 && !(_shareAt < _attemptEnds) ? _attemptEnds
        : _shareAt;

    private TimeSpan NextJoin => _next.Count > 0 ? Min(_rejoinAt, _attemptEnds) : _rejoinAt;

    /// <summary>
    /// The node is online and the topic subscribed, for the first time or anew after it had ended: joining begins, and
    /// the neighbors there are follow.
    /// </summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        _started = true;
        _neighbors.Clear();
        _awaited.Clear();
        RestartBackoff(now.Monotonic);
    }

    /// <summary>The own entry was published.</summary>
    /// <param name="version">Its version.</param>
    /// <param name="isOversized">Whether it is too large for gossip.</param>
    /// <param name="now">Both clocks.</param>
    public void OnPublished(PeerVersion version, bool isOversized, DiscoveryTime now)
    {
        _published = version;
        IsOversized = isOversized;
        _restamping = false;
        if (!IsAlone && (_announced is not { } announced || version.IsNewerThan(announced)))
            Announce(now);
    }

    /// <summary>Gossip has a new direct neighbor.</summary>
    /// <param name="id">The neighbor.</param>
    /// <param name="isKnown">Whether the catalog holds a fresh signed entry of it.</param>
    /// <param name="now">Both clocks.</param>
    public void OnNeighborUp(PeerId id, bool isKnown, DiscoveryTime now)
    {
        // Gossip does not replay the announcements that a node misses between two neighbors.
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

    /// <summary>Gossip has lost a neighbor.</summary>
    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        if (_neighbors.Remove(id) && IsAlone)
            RestartBackoff(now.Monotonic + AttemptTime);
    }

    /// <summary>Messages and ups and downs were missed: this is the exact set of neighbors.</summary>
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

    /// <summary>
    /// A peer was newly observed, or proved to be there: it is joined if the node is alone, after the attempt that is
    /// under way.
    /// </summary>
    public void OnObserved(PeerId id, DiscoveryTime now)
    {
        if (!_started || _left || !IsAlone)
            return;
        // What does not find room is among the candidates of the next round.
        if (_joined.Count < MaxJoinsAtOnce && _joined.Add(id))
            _next.Add(id);
        JoinNext(now.Monotonic);
        // This join takes the place of the round at once; the next one comes after the first interval.
        _rejoinAt = Min(_rejoinAt, now.Monotonic + Jittered(FirstBackoffSeconds));
        _backoffSeconds = 2 * FirstBackoffSeconds;
    }

    /// <summary>
    /// The peer could not be reached, or is gone from the catalog. Remembered of bootstrap peers only.
    /// </summary>
    public void OnMissed(PeerId id)
    {
        if (options.BootstrapPeers.Any(p => p.Id == id))
            _missed.Add(id);
    }

    /// <summary>
    /// A sync with the peer, ours or its own, has succeeded. A bootstrap peer that was missed before is joined although
    /// there are neighbors: the network may have been split, and it is the way to the other part.
    /// </summary>
    public void OnReached(PeerId id, DiscoveryTime now)
    {
        var wasMissed = _missed.Remove(id);
        _awaited.Remove(id); // gossip reaches it, too
        if (IsAlone)
            OnObserved(id, now);
        else if (wasMissed && _started && !_left && !_neighbors.Contains(id))
            Effects.Joins.Add(id);
    }

    /// <summary>
    /// A plain peer has synced with us. Where no DNS answers it cannot join anybody by itself, so it is joined while there is room for a
    /// neighbor; one peer per attempt.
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
    /// A peer is new in the catalog. If it was there already when the own entry was announced last, it has not heard
    /// that. Where this holds for more than a quarter of all peers two parts of the network have met, and the own entry
    /// is announced anew. In the larger part it does not: a sync tells the others of the few that have come.
    /// </summary>
    /// <param name="started">When its run began, in Unix milliseconds.</param>
    /// <param name="peers">How many peers are known now.</param>
    /// <param name="now">Both clocks.</param>
    public void OnDiscovered(long started, int peers, DiscoveryTime now)
    {
        if (_announcedAt is not { } at || now.Monotonic - at < SpreadTime)
            return; // it may be about to hear it
        var sinceSpread = now.Monotonic - at - SpreadTime;
        if (started > Saturating.Subtract(now.WallMs, (long)sinceSpread.TotalMilliseconds))
            return;
        _strangers++;
        if (ShareOfStrangers * _strangers > peers && !IsAlone && !IsOversized)
            Restamp();
    }

    /// <summary>The peer was announced by gossip: it is in this part of the network, and need not be joined.</summary>
    public void OnAnnounced(PeerId id)
    {
        _missed.Remove(id);
        _awaited.Remove(id);
    }

    /// <summary>
    /// A peer that was missed has answered: it is joined although there are neighbors, for it may be in another part
    /// of a network that was split.
    /// </summary>
    public void OnFound(PeerId id)
    {
        if (_started && !_left && !IsAlone && !_neighbors.Contains(id))
            Effects.Joins.Add(id);
    }

    /// <summary>The user wants to know these peers: gossip joins them, whatever neighbors there are.</summary>
    public void OnDialled(IEnumerable<PeerId> peers)
    {
        if (!_started || _left)
            return;
        foreach (var id in peers)
        {
            _awaited.Remove(id); // however long it takes
            Effects.Joins.Add(id);
        }
    }

    /// <summary>The own address has changed, or the clock was put right: what failed before may work now.</summary>
    public void OnCircumstancesChanged(DiscoveryTime now)
    {
        if (IsAlone)
            RestartBackoff(now.Monotonic);
    }

    /// <summary>
    /// The wall clock was set: what others have said may have been refused for its time, and is asked for.
    /// </summary>
    public void OnClockSet(DiscoveryTime now)
    {
        OnCircumstancesChanged(now);
        if (!IsAlone && !_left)
            Effects.Refreshes.Add(AnyNeighbor());
    }

    /// <summary>The node leaves: from now on nothing is announced, and nobody joined.</summary>
    public void Leave() => _left = true;

    /// <summary>Time has passed.</summary>
    /// <param name="now">Both clocks.</param>
    /// <param name="freshPeers">The peers of the catalog, asked for when they are needed.</param>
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

    /// <summary>New neighbors are told, at once or at the end of the window.</summary>
    private void ShareIfDue(DiscoveryTime now)
    {
        if (_left || _shareAt is not { } at || now.Monotonic < at)
            return;
        if (IsOversized)
        {
            _shareAt = null; // they are synced with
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

    /// <summary>Who was asked to take the node in, and could not be reached, is left to the syncs.</summary>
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
        Effects.Joins.AddRange(_joined.Order()); // no order of a hash table on the wire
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
