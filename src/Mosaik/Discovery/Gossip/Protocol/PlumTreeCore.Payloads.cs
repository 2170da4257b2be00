using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Receives, caches and requests payloads. Eager neighbors form the broadcast tree and are sent full payloads. Lazy neighbors are sent only
// payload ids (IHave). Graft makes a link eager, and Prune makes it lazy. A payload's "round" is its hop count. A payload with swarm scope
// is forwarded to the whole topic; any other payload is only for the sender's neighbors.
//
// A payload that was advertised by IHave but has not arrived is "missing", and its advertisers are its "sources". A timer requests it from
// one source after another. A duplicate payload reveals a redundant link, which is pruned.
internal sealed partial class PlumTreeCore
{
    private void OnBroadcast(PeerId sender, BroadcastMessage message, TimeSpan now)
    {
        if (!message.VerifyId())
        {
            effects.ReportRejection(sender, GossipFault.BadId);
            return;
        }

        if (_recentPayloads.Contains(message.Id))
        {
            if (MayPrune(message.Id))
                Prune(sender);
            return;
        }

        if (message.Scope.IsSwarm)
            OnNewPayload(sender, message, now);
        effects.Emit(new GossipEvent.Received(message.Content, message.Scope, sender));
    }

    /// <summary>Caches a newly received payload and forwards it to the other neighbors.</summary>
    private void OnNewPayload(PeerId sender, BroadcastMessage message, TimeSpan now)
    {
        UpdatePruningPayload(message.Id, now);
        _graftTimers.Remove(message.Id);
        var wasAdvertised = _missingPayloads.Remove(message.Id, out var sources);
        if (message.Scope.Round == ushort.MaxValue)
        {
            _recentPayloads.Put(message.Id, now);
            EnforceCacheLimits();
            return; // the hop count would overflow
        }

        var round = (ushort)(message.Scope.Round + 1);
        var forwardedMessage = message with { Scope = GossipScope.FromSwarmRound(round) };
        CachePayload(forwardedMessage, now);
        EagerPush(forwardedMessage, except: sender);
        LazyPush(forwardedMessage.Id, round, except: sender, now);
        if (wasAdvertised)
            OptimizeTree(sender, round, sources!); // not null: Remove returned true
    }

    /// <summary>
    /// Shortens the broadcast tree. If another neighbor advertised the payload with a much lower hop count, grafts the link to that
    /// neighbor and prunes the link that delivered the payload.
    /// </summary>
    private void OptimizeTree(PeerId sender, ushort round, List<Source> sources)
    {
        Source? bestSource = null;
        foreach (var source in sources)
        {
            if (TreatsAsNeighbor(source.Peer) && (bestSource is null || source.Round < bestSource.Value.Round))
                bestSource = source;
        }

        if (bestSource is not { } closestSource || closestSource.Round >= round || round - closestSource.Round < options.OptimizationThreshold)
            return;
        if (!_eagerPeers.Contains(closestSource.Peer))
        {
            MakeEager(closestSource.Peer);
            effects.Send(closestSource.Peer, new GraftMessage(Id: null, closestSource.Round)); // no id: the payload has already arrived
        }

        Prune(sender);
    }

    /// <summary>
    /// Chooses the only payload whose duplicates may trigger Prune, because pruning for several concurrent payloads could split the tree.
    /// The smallest id wins, so that all nodes choose the same payload. The choice expires after <see cref="PruningWindow"/>.
    /// </summary>
    private void UpdatePruningPayload(MessageId id, TimeSpan now)
    {
        if (_pruningPayload is { } currentId && now - _pruningWindowStart < PruningWindow && currentId.Value < id.Value)
            return;
        _pruningPayload = id;
        _pruningWindowStart = now;
    }

    private bool MayPrune(MessageId id) => emulatesIrohGossip || id == _pruningPayload; // Rust's iroh-gossip prunes on every duplicate

    private void Prune(PeerId peer)
    {
        if (!TreatsAsNeighbor(peer))
            return;
        MakeLazy(peer);
        effects.Send(peer, PruneMessage.Instance);
    }

    private void OnIHave(PeerId sender, IHaveMessage message, TimeSpan now)
    {
        if (!TreatsAsNeighbor(sender))
            return;
        TimeSpan? graftDelay = null;
        foreach (var item in message.Items)
        {
            if (_recentPayloads.Contains(item.Id))
                continue;
            AddSource(item, sender, now);
            if (_graftTimers.Count < MaxMissingPayloads && _graftTimers.Add(item.Id))
                effects.Schedule(graftDelay ??= GetFirstGraftDelay(), new GossipTimer.SendGraft(item.Id));
        }
    }

    /// <summary>
    /// Returns how long to wait for an advertised payload before requesting it. Even in a healthy tree, the payload may travel up to eight
    /// hops more than its advertisement, so the delay includes four round trips.
    /// </summary>
    private TimeSpan GetFirstGraftDelay() => options.GraftTimeout1 + (4 * RttProvider.GetMaxRtt(_eagerPeers.Concat(_lazyPeers)));

    private void AddSource(AdvertisedPayload item, PeerId sender, TimeSpan now)
    {
        if (!_missingPayloads.TryGet(item.Id, out var sources))
        {
            if (_missingPayloads.Count >= MaxMissingPayloads && _missingPayloads.TryPeekOldest(out var oldest, out _))
                _missingPayloads.Remove(oldest, out _);
            sources = [];
            _missingPayloads.Put(item.Id, sources, now);
        }

        if (sources.Count < MaxSourcesPerPayload)
            sources.Add(new Source(sender, item.Round));
    }

    private void OnGraftTimer(MessageId id)
    {
        _graftTimers.Remove(id);
        if (_recentPayloads.Contains(id) || !_missingPayloads.TryGet(id, out var sources))
            return;
        var index = sources.FindIndex(s => TreatsAsNeighbor(s.Peer));
        if (index < 0)
        {
            _missingPayloads.Remove(id, out _);
            return;
        }

        var source = sources[index];
        sources.RemoveRange(0, index + 1);
        if (sources.Count == 0)
            _missingPayloads.Remove(id, out _);
        MakeEager(source.Peer);
        effects.Send(source.Peer, new GraftMessage(id, source.Round));

        // Try the next source if this one does not respond. The round-trip time gets a margin of 10%.
        effects.Schedule(options.GraftTimeout2 + (1.1 * RttProvider.GetRtt(source.Peer)), new GossipTimer.SendGraft(id));
    }

    private void OnGraft(PeerId sender, GraftMessage message)
    {
        if (!TreatsAsNeighbor(sender))
            return;
        MakeEager(sender);
        if (message.Id is { } id && _recentPayloads.TryGet(id, out var content, out var round))
            effects.Send(sender, new BroadcastMessage(id, content, GossipScope.FromSwarmRound(round)));
    }

    private void CachePayload(BroadcastMessage message, TimeSpan now)
    {
        _recentPayloads.Put(message.Id, message.Content, message.Scope.Round, now);
        EnforceCacheLimits();
    }

    private void EnforceCacheLimits()
    {
        while (_recentPayloads.IdCount > MaxRecentIds)
            _recentPayloads.RemoveOldest();
        while (_recentPayloads.CachedBytes > MaxCachedBytes)
            _recentPayloads.DropOldestPayload();
    }

    private void Sweep(TimeSpan now)
    {
        _recentPayloads.RemoveOlderThan(options.MessageCacheRetention, options.MessageIdRetention, now);
        _missingPayloads.RemoveOlderThan(options.MessageIdRetention, now);
        effects.Schedule(options.CacheSweepInterval, new GossipTimer.Sweep());
    }
}
