using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Distributes catalog changes to event subscriptions, catalog watchers and stream consumers, without waiting for any of them.
/// </summary>
/// <remarks>
/// Posting and subscribing use the same lock, so a subscriber sees exactly the changes made after it subscribed. Abandoned event
/// subscriptions are removed lazily.
/// </remarks>
internal sealed class DiscoveryHub(TaskScheduler scheduler, int eventsBacklog)
{
    private readonly Lock _lock = new();
    private readonly List<WeakReference<EventSubscription>> _events = [];
    private readonly HashSet<EventSubscription> _awaited = [];
    private readonly List<CatalogWatch> _watches = [];
    private readonly Dictionary<StreamId, List<StreamPeers>> _streams = [];
    private readonly Dictionary<PeerId, List<PeerFollower>> _peers = [];
    private bool _ended;
    private Exception? _failure;

    /// <summary>Publishes a state and notifies subscribers of its changes, atomically.</summary>
    public void Post(IReadOnlyList<PeerChange> changes, CatalogState state, Action<CatalogState> publish)
    {
        lock (_lock)
        {
            publish(state);
            foreach (var change in changes)
            {
                if (_events.Count > 0)
                    PostEvent(ToEvent(change));
                PostToStreams(change);
                if (change.New is not null)
                    PostToFollowers(new FollowedPeerUpdate(change.Id, change.New, RttChanged: false));
            }
            foreach (var watch in _watches)
                watch.Post(changes, state);
        }
    }

    /// <summary>Notifies the subscribers of these peers that the peers' smoothed round-trip times have changed.</summary>
    public void PostRtts(IReadOnlyList<PeerId> peers)
    {
        lock (_lock)
        {
            if (_peers.Count == 0)
                return;
            foreach (var peer in peers)
                PostToFollowers(new FollowedPeerUpdate(peer, null, RttChanged: true));
        }
    }

    /// <summary>Notifies subscribers of a new version of the local entry.</summary>
    public void PostLocal(PeerEntry entry, bool contentChanged)
    {
        lock (_lock)
        {
            foreach (var watch in _watches)
                watch.PostLocal();
            if (!contentChanged)
                return;
            PostToFollowers(new FollowedPeerUpdate(entry.Id, entry, RttChanged: false));
            foreach (var peers in _streams.Values.SelectMany(static p => p).Distinct())
                peers.PostOwnEntryChanged();
        }
    }

    public EventSubscription Subscribe(DiscoveryEventOptions options)
    {
        var subscription = new EventSubscription(options, eventsBacklog, scheduler, SetAwaited);
        lock (_lock)
        {
            if (_ended)
                subscription.End(_failure);
            else
                _events.Add(new WeakReference<EventSubscription>(subscription));
        }
        return subscription;
    }

    public CatalogWatch Watch(Func<CatalogState> current)
    {
        lock (_lock)
        {
            var watch = new CatalogWatch(current(), scheduler);
            if (_ended)
                watch.End(_failure);
            else
                _watches.Add(watch);
            return watch;
        }
    }

    public void Unwatch(CatalogWatch watch)
    {
        lock (_lock)
            _watches.Remove(watch);
    }

    /// <summary>
    /// Subscribes to changes in a stream's producers. A stream can have several ids, so <paramref name="streams"/> lists all of them. The
    /// current producers are delivered first.
    /// </summary>
    public StreamPeers Follow(
        StreamId[] streams, PeerId self, Func<StreamId[], IEnumerable<PeerEntry>> current, Signal? signal = null)
    {
        var peers = new StreamPeers(streams, self, signal ?? new Signal(scheduler), Unfollow);
        lock (_lock)
        {
            foreach (var entry in current(streams))
                peers.PostInitial(entry);
            if (_ended)
            {
                peers.End();
                return peers;
            }

            foreach (var stream in streams)
            {
                if (!_streams.TryGetValue(stream, out var followers))
                    _streams[stream] = followers = [];
                followers.Add(peers);
            }
        }
        return peers;
    }

    public void FollowPeer(PeerId peer, PeerFollower follower)
    {
        lock (_lock)
        {
            if (!_peers.TryGetValue(peer, out var followers))
                _peers[peer] = followers = [];
            if (!followers.Contains(follower))
                followers.Add(follower);
        }
    }

    public void UnfollowPeer(PeerId peer, PeerFollower follower)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(peer, out var followers) && followers.Remove(follower) && followers.Count == 0)
                _peers.Remove(peer);
        }
    }

    public void UnfollowAll(PeerFollower follower)
    {
        lock (_lock)
        {
            foreach (var peer in _peers.Keys.ToArray())
            {
                if (_peers[peer].Remove(follower) && _peers[peer].Count == 0)
                    _peers.Remove(peer);
            }
        }
    }

    /// <summary>Completes all subscriptions.</summary>
    /// <param name="failure">The node's failure, if any. Subscribers and watchers then get an exception.</param>
    public void End(Exception? failure)
    {
        lock (_lock)
        {
            _ended = true;
            _failure = failure;
            foreach (var reference in _events)
            {
                if (reference.TryGetTarget(out var subscription))
                    subscription.End(failure);
            }
            foreach (var watch in _watches)
                watch.End(failure);
            foreach (var peers in _streams.Values.SelectMany(static p => p))
                peers.End();
            _events.Clear();
            _awaited.Clear();
            _watches.Clear();
            _streams.Clear();
            _peers.Clear();
        }
    }

    private void SetAwaited(EventSubscription subscription, bool isAwaited)
    {
        lock (_lock)
        {
            if (isAwaited && !_ended)
                _awaited.Add(subscription);
            else
                _awaited.Remove(subscription);
        }
    }

    private static DiscoveryEvent ToEvent(PeerChange change) => change.Kind switch
    {
        PeerChangeKind.Added => new DiscoveryEvent.PeerDiscovered(change.New!, change.Signed), // not null for Added
        PeerChangeKind.Updated => new DiscoveryEvent.PeerUpdated(change.New!, change.Signed, change.ContentChanged), // not null for Updated
        _ => new DiscoveryEvent.PeerDeparted(change.Id),
    };

    private void PostEvent(DiscoveryEvent item)
    {
        for (var i = _events.Count - 1; i >= 0; i--)
        {
            if (_events[i].TryGetTarget(out var subscription) && !subscription.IsAbandoned)
                subscription.Post(item);
            else
                _events.RemoveAt(i);
        }
    }

    private void PostToStreams(PeerChange change)
    {
        if (_streams.Count == 0)
            return;
        // Notify only the subscribers of the streams that the peer's old or new entry lists. Subscribers of other streams are not woken.
        IEnumerable<StreamId> affected = change.Old?.Streams ?? [];
        if (change.ContentChanged && change.New is not null)
            affected = affected.Union(change.New.Streams);
        // Distinct ensures that a subscription with two stream ids is notified only once.
        foreach (var peers in affected.Where(_streams.ContainsKey).SelectMany(id => _streams[id]).Distinct())
            peers.Post(change);
    }

    private void PostToFollowers(in FollowedPeerUpdate update)
    {
        if (!_peers.TryGetValue(update.PeerId, out var followers))
            return;
        foreach (var follower in followers)
            follower.Post(update);
    }

    private void Unfollow(StreamPeers peers)
    {
        lock (_lock)
        {
            foreach (var stream in peers.Streams)
            {
                if (_streams.TryGetValue(stream, out var followers) && followers.Remove(peers) && followers.Count == 0)
                    _streams.Remove(stream);
            }
        }
    }
}
