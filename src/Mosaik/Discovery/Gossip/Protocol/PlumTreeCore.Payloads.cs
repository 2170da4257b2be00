using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Receives, caches and requests payloads. Eager neighbors form the broadcast tree and are sent full payloads. Lazy neighbors are sent only
// payload ids (IHave). Graft makes a link eager, and Prune makes it lazy. A payload's "round" is its hop count.
internal sealed partial class PlumTreeCore
{
    private void OnBroadcast(PeerId from, BroadcastMessage message, TimeSpan now)
    {
        if (!message.VerifyId())
        {
            _effects.Refuse(from, GossipFault.BadId);
            return;
        }

        if (_recent.Contains(message.Id))
        {
            if (MayPrune(message.Id))
                Prune(from);
            return;
        }

        if (message.Scope.IsSwarm)
            OnNew(from, message, now);
        _effects.Emit(new GossipEvent.Received(message.Content, message.Scope, from));
    }

    /// <summary>Caches a newly received payload and forwards it to the other neighbors.</summary>
    private void OnNew(PeerId from, BroadcastMessage message, TimeSpan now)
    {
        UpdatePruningPayload(message.Id, now);
        _graftTimers.Remove(message.Id);
        var wasAnnounced = _missing.Remove(message.Id, out var sources);
        if (message.Scope.Round == ushort.MaxValue)
        {
            _recent.Put(message.Id, now);
            EnforceCacheLimits();
            return; // the hop count would overflow
        }

        var round = (ushort)(message.Scope.Round + 1);
        var next = message with { Scope = GossipScope.SwarmAt(round) };
        Cache(next, now);
        EagerPush(next, except: from);
        LazyPush(next.Id, round, except: from, now);
        if (wasAnnounced)
            Optimize(from, round, sources!); // not null: Remove returned true
    }

    /// <summary>
    /// Shortens the broadcast tree. If another neighbor advertised the payload with a much lower hop count, grafts the link to that
    /// neighbor and prunes the link that delivered the payload.
    /// </summary>
    private void Optimize(PeerId from, ushort round, List<Source> sources)
    {
        Source? best = null;
        foreach (var source in sources)
        {
            if (IsNeighbor(source.Peer) && (best is null || source.Round < best.Value.Round))
                best = source;
        }

        if (best is not { } shortest || shortest.Round >= round || round - shortest.Round < _options.OptimizationThreshold)
            return;
        if (!_eager.Contains(shortest.Peer))
        {
            ToEager(shortest.Peer);
            _effects.Send(shortest.Peer, new GraftMessage(null, shortest.Round));
        }

        Prune(from);
    }

    /// <summary>
    /// Tracks the payload with the smallest id in the current pruning window. Only duplicates of that payload trigger Prune, because
    /// pruning for several concurrent payloads could split the tree.
    /// </summary>
    private void UpdatePruningPayload(MessageId id, TimeSpan now)
    {
        if (_pruningPayload is { } other && now - _pruningSince < PruningWindow && other.Value < id.Value)
            return;
        _pruningPayload = id;
        _pruningSince = now;
    }

    private bool MayPrune(MessageId id) => _emulatesIrohGossip || id == _pruningPayload;

    private void Prune(PeerId peer)
    {
        if (!IsNeighbor(peer))
            return;
        ToLazy(peer);
        _effects.Send(peer, PruneMessage.Instance);
    }

    private void OnIHave(PeerId from, IHaveMessage message, TimeSpan now)
    {
        if (!IsNeighbor(from))
            return;
        TimeSpan? graftDelay = null;
        foreach (var item in message.Items)
        {
            if (_recent.Contains(item.Id))
                continue;
            AddSource(item, from, now);
            if (_graftTimers.Count < MaxMissing && _graftTimers.Add(item.Id))
                _effects.Schedule(graftDelay ??= GetFirstGraftDelay(), new GossipTimer.SendGraft(item.Id));
        }
    }

    /// <summary>
    /// Returns how long to wait for an advertised payload before requesting it. The delay includes four round trips (eight hops), because
    /// the payload's path through the tree can be that much longer than the advertisement's path without needing replacement.
    /// </summary>
    private TimeSpan GetFirstGraftDelay() => _options.GraftTimeout1 + (4 * RoundTrips.Largest(_eager.Concat(_lazy)));

    private void AddSource(AdvertisedPayload item, PeerId from, TimeSpan now)
    {
        if (!_missing.TryGet(item.Id, out var sources))
        {
            if (_missing.Count >= MaxMissing && _missing.TryPeekOldest(out var oldest, out _))
                _missing.Remove(oldest, out _);
            sources = [];
            _missing.Put(item.Id, sources, now);
        }

        if (sources.Count < MaxSources)
            sources.Add(new Source(from, item.Round));
    }

    private void OnGraftTimer(MessageId id)
    {
        _graftTimers.Remove(id);
        if (_recent.Contains(id) || !_missing.TryGet(id, out var sources))
            return;
        var at = sources.FindIndex(s => IsNeighbor(s.Peer));
        if (at < 0)
        {
            _missing.Remove(id, out _);
            return;
        }

        var source = sources[at];
        sources.RemoveRange(0, at + 1);
        if (sources.Count == 0)
            _missing.Remove(id, out _);
        ToEager(source.Peer);
        _effects.Send(source.Peer, new GraftMessage(id, source.Round));
        _effects.Schedule(_options.GraftTimeout2 + (1.1 * RoundTrips.To(source.Peer)), new GossipTimer.SendGraft(id));
    }

    private void OnGraft(PeerId from, GraftMessage message)
    {
        if (!IsNeighbor(from))
            return;
        ToEager(from);
        if (message.Id is { } id && _recent.TryGet(id, out var content, out var round))
            _effects.Send(from, new BroadcastMessage(id, content, GossipScope.SwarmAt(round)));
    }

    private void Cache(BroadcastMessage message, TimeSpan now)
    {
        _recent.Put(message.Id, message.Content, message.Scope.Round, now);
        EnforceCacheLimits();
    }

    private void EnforceCacheLimits()
    {
        while (_recent.Count > MaxReceived)
            _recent.RemoveOldest();
        while (_recent.CachedBytes > MaxCachedBytes)
            _recent.DropOldestPayload();
    }

    private void Sweep(TimeSpan now)
    {
        _recent.RemoveOlderThan(_options.MessageCacheRetention, _options.MessageIdRetention, now);
        _missing.RemoveOlderThan(_options.MessageIdRetention, now);
        _effects.Schedule(_options.CacheSweepInterval, new GossipTimer.Sweep());
    }
}
