using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol;

/// <summary>Discovery as a pure state machine: inputs and both clocks go in, <see cref="Effects"/> come out.</summary>
/// <remarks>
/// <para>Parts: the catalog (<see cref="CatalogStore"/>), when to sync with whom (<see cref="SyncTable"/>), when to
/// refresh the own entry (<see cref="AnnounceClock"/>), when to broadcast it and whom to join
/// (<see cref="AnnounceCore"/>), whom to look for (<see cref="MissingPeers"/>), whom to ping (<see cref="RttProber"/>,
/// <see cref="PlainPeerPings"/>), and what to do about entries with our own id (<see cref="IdentityGuard"/>). They do not know each other; the core
/// carries the facts between them: a new or updated peer is observed (unless it was fed in), a removed one forgotten or
/// looked for.</para>
/// <para>Use: any input, <see cref="GoOnline"/> among them once; after each input the owner executes the effects,
/// clears them, and calls <see cref="HandleTimeout"/> no later than <see cref="NextTimeout"/>. Every input that has effects goes
/// through one door, <see cref="Begin"/>.</para>
/// <para>It verifies nothing, signs nothing and sends nothing: entries come in verified, syncs and pings are run by the
/// owner, which reports how they ended. The own entry lives in <c>LocalEntry</c>.</para>
/// </remarks>
internal sealed partial class DiscoveryCore
{
    private readonly DiscoveryOptions _options;
    private readonly CatalogStore _catalog;
    private readonly SyncTable _syncs;
    private readonly AnnounceClock _clock;
    private readonly AnnounceCore? _announce;
    private readonly RttProber _prober;
    private readonly PlainPeerPings _plainPings = new();
    private readonly IdentityGuard _identity;
    private readonly WallClockWatch _wallClock;
    private bool _online;
    private bool _left;

    // Made once: they are asked after every input.
    private readonly Predicate<PeerId> _isFresh;
    private readonly Predicate<PeerId> _isFreshSigned;
    private readonly Func<IEnumerable<PeerId>> _signed;
    private readonly Func<List<PeerId>> _joinable;

    /// <summary>Makes the core of one node.</summary>
    /// <param name="network">Its network.</param>
    /// <param name="self">Its id.</param>
    /// <param name="options">Its settings.</param>
    /// <param name="random">Its randomness.</param>
    /// <param name="announces">
    /// Whether the node has gossip. Without, its entry is kept alive by syncs alone.
    /// </param>
    public DiscoveryCore(NetworkId network, PeerId self, DiscoveryOptions options, RandomSource random, bool announces = false)
    {
        _options = options;
        _catalog = new CatalogStore(network, self, options);
        _syncs = new SyncTable(random, announces || options.IsObserver ? null : RefreshInterval);
        _clock = new AnnounceClock(options, random);
        _announce = announces ? new AnnounceCore(options, random) : null;
        _prober = new RttProber(options, random);
        _identity = new IdentityGuard(options);
        _wallClock = new WallClockWatch();
        _isFresh = id => _catalog.IsFresh(id, _now.WallMs);
        _isFreshSigned = id => _catalog.IsFreshSigned(id, _now.WallMs);
        _signed = () => _catalog.State.Signed.Keys;
        _joinable = () => JoinablePeers(_now);
    }

    /// <summary>How often the entry of a node that is not announced reaches each peer.</summary>
    private TimeSpan RefreshInterval => _options.PurgeAfter / 3;

    /// <summary>What the owner has to do now.</summary>
    public DiscoveryEffects Effects { get; } = new();

    /// <summary>The catalog as published last.</summary>
    public CatalogState State => _catalog.State;

    /// <summary>The own entry is about to be made with this time; later jumps of the wall clock are noticed.</summary>
    public void WatchClock(DiscoveryTime now) => _wallClock.Look(now);

    /// <summary>The node is online: the first refresh is due, and the bootstrap peers are observed.</summary>
    public void GoOnline(DiscoveryTime now)
    {
        if (_online)
            return;
        using var input = Begin(now);
        _online = true;
        _clock.Start(now.Monotonic);
        _prober.Start(now.Monotonic);
        _plainPings.Begin(now.Monotonic);
        foreach (var peer in _options.BootstrapPeers)
            Observe(peer.Id, SyncReason.Bootstrap, now);
    }

    /// <summary>Offers verified entries; the result has one item for each of them.</summary>
    /// <param name="entries">The entries.</param>
    /// <param name="source">Where they come from.</param>
    /// <param name="now">Both clocks.</param>
    public UpsertResult[] Offer(
        IReadOnlyList<SignedPeerEntry> entries, EntrySource source, DiscoveryTime now)
    {
        using var input = Begin(now);
        var results = new UpsertResult[entries.Count];
        var before = _catalog.Count;
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            results[i] = _catalog.Upsert(entry, now.WallMs);
            Effects.Results.Add((entry.Id, results[i]));
            if (results[i] == UpsertResult.Self)
                OnOwnEntry(entry, now);
        }
        // Only now is it known how many there are, which tells how many of them are worth a sync.
        _syncs.CatalogSize = _catalog.Count;
        for (var i = 0; i < entries.Count; i++)
        {
            if (results[i] is not (UpsertResult.New or UpsertResult.Updated))
                continue;
            if (source.Learns)
                OnLearnt(entries[i].Id, now);
            if (results[i] == UpsertResult.New)
                _announce?.OnDiscovered(entries[i].Version.Start, _catalog.Count, now);
            if (source.IsSync)
                continue;
            OnHeard(entries[i].Id, isFirstHand: false, now);
            if (source.Learns)
                _announce?.OnAnnounced(entries[i].Id);
        }
        if (_catalog.Count > before && source.IsSync)
            _syncs.OnNews(source.SyncId);
        if (source.IsSync && _announce is { IsAlone: false })
            PassOnWhatGossipMissed(entries, results, before, now);
        if (source.SyncingPeer is { } peer && _catalog.Contains(peer))
            _syncs.OnInbound(peer, now.Monotonic);
        return results;
    }

    /// <summary>Puts in an unsigned entry; false when it is refused.</summary>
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

    /// <summary>The process that signed a version has left at the given time.</summary>
    public DepartureDecision Depart(PeerId peer, PeerVersion last, long timestampMs, DiscoveryTime now)
    {
        using var input = Begin(now);
        var decision = _catalog.Depart(peer, last, timestampMs, now.WallMs);
        if (decision is DepartureDecision.Removed or DepartureDecision.TombstoneOnly)
            Forget(peer);
        return decision;
    }

    /// <summary>Takes in a measured round-trip time.</summary>
    public void SampleRtt(PeerId id, TimeSpan rtt, DiscoveryTime now)
    {
        using var input = Begin(now);
        if (_catalog.SampleRtt(id, rtt))
            Effects.Rtts.Add(id);
        if (_catalog.Contains(id))
            _prober.OnSample(id, now.Monotonic);
    }

    /// <summary>The topic is subscribed: announcing and joining begin, or begin anew.</summary>
    public void OnSubscribed(DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnSubscribed(now);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>Gossip has a new direct neighbor.</summary>
    public void OnNeighborUp(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnNeighborUp(id, _catalog.IsFreshSigned(id, now.WallMs), now);
    }

    /// <summary>Gossip has lost a direct neighbor.</summary>
    public void OnNeighborDown(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnNeighborDown(id, now);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>Gossip was read too slowly; these are the neighbors.</summary>
    public void OnLagged(IReadOnlyCollection<PeerId> neighbors, DiscoveryTime now)
    {
        using var input = Begin(now);
        _announce?.OnLagged(neighbors, id => _catalog.IsFreshSigned(id, now.WallMs), now);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>The own entry was published in a new version.</summary>
    public void OnOwnPublished(PeerVersion version, bool isOversized, DiscoveryTime now)
    {
        if (_announce is null)
            return;
        using var input = Begin(now);
        _announce.OnPublished(version, isOversized, now);
        _syncs.SetRefreshInterval(_announce.IsOversized ? RefreshInterval : null, now.Monotonic);
    }

    /// <summary>The own address has changed: who could not be reached may be now.</summary>
    public void OnAddressChanged(DiscoveryTime now)
    {
        using var input = Begin(now);
        _syncs.RetryFailed();
        _plainPings.Begin(now.Monotonic);
        _announce?.OnCircumstancesChanged(now);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>
    /// The node leaves: nothing more is announced. Returns how many neighbors would hear a farewell.
    /// </summary>
    public int Leave()
    {
        _left = true;
        _announce?.Leave();
        return _announce?.NeighborCount ?? 0;
    }

    /// <summary>The user names peers: they are synced with and joined.</summary>
    public void Dial(IEnumerable<PeerId> peers, DiscoveryTime now)
    {
        using var input = Begin(now);
        PeerId[] others = [.. peers.Where(id => id != _catalog.State.Self)];
        foreach (var id in others)
            _syncs.Observe(id, SyncReason.Dialled, now.Monotonic, _options.PurgeAfter);
        _announce?.OnDialled(others);
    }

    /// <summary>A peer was heard of.</summary>
    public void Observe(PeerId id, SyncReason reason, DiscoveryTime now)
    {
        if (id == _catalog.State.Self)
            return;
        using var input = Begin(now);
        _syncs.Observe(id, reason, now.Monotonic, _options.PurgeAfter);
    }

    /// <summary>
    /// The peer may be there, says somebody who need not be right. It is joined if the node is alone.
    /// </summary>
    public void OnHint(PeerId id, DiscoveryTime now)
    {
        if (id == _catalog.State.Self)
            return;
        using var input = Begin(now);
        OnLearnt(id, now);
    }

    /// <summary>
    /// A connection with the peer has ended without a word from either end: it may have been started anew, and know
    /// nobody.
    /// </summary>
    public void OnConnectionLost(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _syncs.OnConnectionLost(id, now.Monotonic);
        if (_catalog.GetSigned(id) is { } entry)
            Miss(entry.Entry, now);
    }

    /// <summary>A peer has synced with us, or began to and did not end it properly.</summary>
    public void OnInboundSync(PeerId id, bool completed, DiscoveryTime now)
    {
        using var input = Begin(now);
        if (completed && _catalog.Contains(id))
        {
            _syncs.OnInbound(id, now.Monotonic);
            _announce?.OnReached(id, now);
            if (_catalog.GetSigned(id) is { Entry.IsPlain: true })
                _announce?.OnPlainPeerCame(id, now);
            OnHeard(id, isFirstHand: true, now);
        }
        else if (!completed)
            _syncs.OnInboundFailed(id);
    }

    /// <summary>A sync on request: joined, started, or null when it has to wait for a slot.</summary>
    public SyncStart? RequestSync(PeerId id) => _syncs.Request(id);

    /// <summary>A sync is about to send its snapshot.</summary>
    public void OnSnapshotSent(long syncId) => _syncs.OnSnapshotSent(syncId);

    /// <summary>
    /// Whether a background sync that reaches its peer only now is to be left to others. A configured peer that comes
    /// late was looked for by everybody: about 32 of them are enough to tell it all, the others hear of it by gossip, and
    /// it of them. Who is not announced has to tell it by itself.
    /// </summary>
    public bool IsLeftToOthers(long syncId) =>
        _announce is { IsAlone: false, IsOversized: false } && _syncs.IsFirstContact(syncId) && !_syncs.IsDrawn();

    /// <summary>A sync has ended.</summary>
    public void OnSyncFinished(SyncStart sync, SyncOutcome outcome, DiscoveryTime now)
    {
        using var input = Begin(now);
        _syncs.OnFinished(sync.SyncId, outcome, now.Monotonic);
        if (outcome == SyncOutcome.Succeeded)
        {
            _announce?.OnReached(sync.Peer, now);
            OnHeard(sync.Peer, isFirstHand: true, now);
        }
        else if (outcome != SyncOutcome.LeftToOthers)
        {
            _announce?.OnMissed(sync.Peer);
        }
    }

    /// <summary>A ping on behalf of <see cref="DiscoveryEffects.Probes"/> has ended.</summary>
    public void OnProbeFinished(PeerId id, DiscoveryTime now)
    {
        using var input = Begin(now);
        _prober.OnProbeFinished(id);
    }

    /// <summary>When <see cref="HandleTimeout"/> is to be called, as a delay from now; null for never.</summary>
    public TimeSpan? NextTimeout(DiscoveryTime now)
    {
        TimeSpan? next = _online && !_left ? _clock.Next - now.Monotonic : null;
        if (IsLooking)
            next = Min(next, _lookAt - now.Monotonic);
        if (_announce?.NextDue is { } announce)
            next = Min(next, announce - now.Monotonic);
        if (!_left && _identity.NextLook is { } look)
            next = Min(next, look - now.Monotonic);
        if (_catalog.EarliestExpiryMs != long.MaxValue)
        {
            // Fresh up to and including the expiry, hence gone one millisecond later.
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
    /// Before every other input: what comes in must not be taken for something that was measured by the clock before it was
    /// set.
    /// </summary>
    public void LookAtClock(DiscoveryTime now)
    {
        if (_wallClock.Look(now) is var setBy && setBy != TimeSpan.Zero)
            OnClockSet(setBy, now);
    }

    /// <summary>Time has passed.</summary>
    public void HandleTimeout(DiscoveryTime now)
    {
        using var input = Begin(now);
        LookAtClock(now);
        Look(now);
        LookForTwin(now);
        _catalog.Purge(now.WallMs);
        Effects.Restamp |= _online && !_left && _clock.TryTick(now.Monotonic);
        _announce?.HandleTimeout(now, _joinable);
    }

    /// <summary>
    /// Where a sync brings something new to a node that knew most already, gossip has missed it: parts of the network
    /// that began apart do not hear what was said in the others before. The entry is the message it was announced with,
    /// so who had it does not pass it on again.
    /// </summary>
    private void PassOnWhatGossipMissed(
        IReadOnlyList<SignedPeerEntry> entries, UpsertResult[] results, int before, DiscoveryTime now)
    {
        if (_catalog.Count - before > before)
            return; // it is this node that is new
        for (var i = 0; i < results.Length; i++)
        {
            // Older ones would be taken for stale, and their peers are about to announce newer ones.
            if (results[i] == UpsertResult.New
                && Saturating.IsWithin(entries[i].Version.Update, now.WallMs, _options.MaxAnnouncedAgeMs))
                Effects.PassedOn.Add(entries[i]);
        }
    }

    /// <summary>
    /// Times measured by the wall clock move along with it, and what was refused or failed by the wrong time is tried
    /// again.
    /// </summary>
    private void OnClockSet(TimeSpan by, DiscoveryTime now)
    {
        _catalog.OnClockSet((long)by.TotalMilliseconds, now.WallMs);
        if (_left)
            return;
        Effects.ClockSetBy = by;
        _syncs.RetryFailed();
        _announce?.OnClockSet(now);
    }

    private void OnLearnt(PeerId id, DiscoveryTime now)
    {
        _syncs.Observe(id, SyncReason.Learnt, now.Monotonic, _options.PurgeAfter);
        _announce?.OnObserved(id, now);
    }

    /// <summary>The peer has said goodbye.</summary>
    private void Forget(PeerId id)
    {
        _missing.Remove(id);
        OnRemoved(id);
    }

    private void OnRemoved(PeerId id)
    {
        if (!_missing.Contains(id))
            _syncs.Forget(id);
        _prober.Forget(id);
        _announce?.OnMissed(id);
    }

    private static TimeSpan Min(TimeSpan? x, TimeSpan y) => x < y ? x.Value : y;
}
