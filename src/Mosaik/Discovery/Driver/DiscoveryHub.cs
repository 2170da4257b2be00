using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Distributes changes of the catalog (the known peers and the entries that they publish) without waiting for any subscriber. An event
/// subscription gets each change, a watch gets the latest catalog, and stream and peer subscriptions get changes of selected peers.
/// </summary>
/// <remarks>
/// Posting and subscribing use the same lock, so a subscriber sees exactly the changes made after it subscribed. Event subscriptions are
/// referenced weakly, so that abandoned ones are collected, and strongly only while a reader awaits them.
/// </remarks>
internal sealed class DiscoveryHub(TaskScheduler scheduler, int eventsBacklog)
{
    private readonly Lock _lock = new();
    private readonly List<WeakReference<EventSubscription>> _eventSubscriptions = [];
    private readonly HashSet<EventSubscription> _awaitedSubscriptions = [];
    private readonly List<CatalogWatch> _watches = [];
    private readonly Dictionary<StreamId, List<StreamPeerSubscription>> _streamSubscriptions = [];
    private readonly Dictionary<PeerId, List<PeerUpdateSubscription>> _peerSubscriptions = [];
    private bool _isCompleted;
    private Exception? _failure;

    /// <summary>Calls <paramref name="publish"/> to make a state the current catalog, and notifies subscribers of its changes, atomically.</summary>
    public void Post(IReadOnlyList<PeerChange> changes, CatalogState state, Action<CatalogState> publish)
    {
        lock (_lock)
        {
            publish(state);
            foreach (var change in changes)
            {
                if (_eventSubscriptions.Count > 0)
                    PostEvent(ToEvent(change));
                PostToStreamSubscriptions(change);
                if (change.NewEntry is not null)
                    PostToPeerSubscriptions(new SubscribedPeerUpdate(change.Id, change.NewEntry, RttChanged: false));
            }
            foreach (var watch in _watches)
                watch.Post(changes, state);
        }
    }

    /// <summary>Notifies the subscribers of these peers that the peers' smoothed round-trip times have changed.</summary>
    public void PostRttChanges(IReadOnlyList<PeerId> peers)
    {
        lock (_lock)
        {
            if (_peerSubscriptions.Count == 0)
                return;
            foreach (var peer in peers)
                PostToPeerSubscriptions(new SubscribedPeerUpdate(peer, null, RttChanged: true));
        }
    }

    /// <summary>Notifies subscribers of a new version of the local entry.</summary>
    public void PostLocalEntryChanged(PeerEntry entry, bool contentChanged, bool affectsAccess)
    {
        lock (_lock)
        {
            foreach (var watch in _watches)
                watch.PostLocalEntryChanged();
            if (!contentChanged)
                return; // a keep-alive, in which only the version and the signature are new
            PostToPeerSubscriptions(new SubscribedPeerUpdate(entry.Id, entry, RttChanged: false));
            if (affectsAccess)
                PostOwnEntryChanged();
        }
    }

    /// <summary>Makes this node's consumers evaluate the local entry again, and retry the producers that have refused them.</summary>
    public void PostOwnEntryChanged()
    {
        lock (_lock)
        {
            foreach (var subscription in _streamSubscriptions.Values.SelectMany(static list => list).Distinct())
                subscription.PostOwnEntryChanged();
        }
    }

    public EventSubscription Subscribe(DiscoveryEventOptions options, CancellationToken cancellationToken)
    {
        var subscription = new EventSubscription(options, eventsBacklog, scheduler, SetAwaited, cancellationToken);
        lock (_lock)
        {
            if (_isCompleted)
                subscription.Complete(_failure);
            else
                _eventSubscriptions.Add(new WeakReference<EventSubscription>(subscription));
        }
        return subscription;
    }

    public CatalogWatch Watch(Func<CatalogState> getCurrent)
    {
        lock (_lock)
        {
            var watch = new CatalogWatch(getCurrent(), scheduler);
            if (_isCompleted)
                watch.Complete(_failure);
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
    public StreamPeerSubscription SubscribeToProducers(
        StreamId[] streams, PeerId localId, Func<StreamId[], IEnumerable<PeerEntry>> getCurrent, Signal? signal = null)
    {
        var subscription = new StreamPeerSubscription(streams, localId, signal ?? new Signal(scheduler), UnsubscribeFromProducers);
        lock (_lock)
        {
            foreach (var entry in getCurrent(streams))
                subscription.PostInitial(entry);
            if (_isCompleted)
            {
                subscription.Complete();
                return subscription;
            }

            foreach (var stream in streams)
            {
                if (!_streamSubscriptions.TryGetValue(stream, out var subscriptions))
                    _streamSubscriptions[stream] = subscriptions = [];
                subscriptions.Add(subscription);
            }
        }
        return subscription;
    }

    public void SubscribeToPeer(PeerId peer, PeerUpdateSubscription subscription)
    {
        lock (_lock)
        {
            if (!_peerSubscriptions.TryGetValue(peer, out var subscriptions))
                _peerSubscriptions[peer] = subscriptions = [];
            if (!subscriptions.Contains(subscription))
                subscriptions.Add(subscription);
        }
    }

    public void UnsubscribeFromPeer(PeerId peer, PeerUpdateSubscription subscription)
    {
        lock (_lock)
            RemoveSubscription(_peerSubscriptions, peer, subscription);
    }

    public void UnsubscribeFromAllPeers(PeerUpdateSubscription subscription)
    {
        lock (_lock)
        {
            foreach (var peer in _peerSubscriptions.Keys.ToArray())
                UnsubscribeFromPeer(peer, subscription);
        }
    }

    /// <summary>Completes all subscriptions.</summary>
    /// <param name="failure">The node's failure, if any. Subscribers and watchers then get an exception.</param>
    public void Complete(Exception? failure)
    {
        lock (_lock)
        {
            _isCompleted = true;
            _failure = failure;
            foreach (var reference in _eventSubscriptions)
            {
                if (reference.TryGetTarget(out var subscription))
                    subscription.Complete(failure);
            }
            foreach (var watch in _watches)
                watch.Complete(failure);
            foreach (var subscription in _streamSubscriptions.Values.SelectMany(static list => list))
                subscription.Complete();
            _eventSubscriptions.Clear();
            _awaitedSubscriptions.Clear();
            _watches.Clear();
            _streamSubscriptions.Clear();
            _peerSubscriptions.Clear();
        }
    }

    private void SetAwaited(EventSubscription subscription, bool isAwaited)
    {
        lock (_lock)
        {
            if (isAwaited && !_isCompleted)
                _awaitedSubscriptions.Add(subscription);
            else
                _awaitedSubscriptions.Remove(subscription);
        }
    }

    private static DiscoveryEvent ToEvent(PeerChange change) => change.Kind switch
    {
        PeerChangeKind.Added => new DiscoveryEvent.PeerDiscovered(change.NewEntry!, change.SignedEntry), // not null for Added
        PeerChangeKind.Updated => new DiscoveryEvent.PeerUpdated(change.NewEntry!, change.SignedEntry, change.ContentChanged), // not null for Updated
        _ => new DiscoveryEvent.PeerDeparted(change.Id),
    };

    private void PostEvent(DiscoveryEvent item)
    {
        for (var i = _eventSubscriptions.Count - 1; i >= 0; i--)
        {
            if (_eventSubscriptions[i].TryGetTarget(out var subscription) && !subscription.IsFinished)
                subscription.Post(item);
            else
                _eventSubscriptions.RemoveAt(i);
        }
    }

    private void PostToStreamSubscriptions(PeerChange change)
    {
        if (_streamSubscriptions.Count == 0)
            return;
        // Notify only the subscribers of the streams that the peer's old or new entry lists. Subscribers of other streams are not woken.
        IEnumerable<StreamId> affectedStreams = change.OldEntry?.Streams ?? [];
        if (change.ContentChanged && change.NewEntry is not null)
            affectedStreams = affectedStreams.Union(change.NewEntry.Streams);
        // Distinct ensures that a subscription with two stream ids is notified only once.
        foreach (var subscription in affectedStreams.Where(_streamSubscriptions.ContainsKey).SelectMany(id => _streamSubscriptions[id]).Distinct())
            subscription.Post(change);
    }

    private void PostToPeerSubscriptions(in SubscribedPeerUpdate update)
    {
        if (!_peerSubscriptions.TryGetValue(update.PeerId, out var subscriptions))
            return;
        foreach (var subscription in subscriptions)
            subscription.Post(update);
    }

    private void UnsubscribeFromProducers(StreamPeerSubscription subscription)
    {
        lock (_lock)
        {
            foreach (var stream in subscription.Streams)
                RemoveSubscription(_streamSubscriptions, stream, subscription);
        }
    }

    private static void RemoveSubscription<TKey, T>(Dictionary<TKey, List<T>> subscriptionsByKey, TKey key, T subscription)
        where TKey : notnull
    {
        if (!subscriptionsByKey.TryGetValue(key, out var subscriptions))
            return;
        subscriptions.Remove(subscription);
        if (subscriptions.Count == 0)
            subscriptionsByKey.Remove(key);
    }
}
