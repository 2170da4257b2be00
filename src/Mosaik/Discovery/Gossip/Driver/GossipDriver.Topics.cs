using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;
using Lane = Mosaik.Discovery.Gossip.Driver.GossipInbox.Lane;

namespace Mosaik.Discovery.Gossip.Driver;

// Manages topic subscriptions. Public methods post commands to the driver's event loop, where RunCoreStep calls the protocol state machine
// and performs its I/O. Each subscriber gets a handle for sending and an event queue. A topic is left once all of these are disposed.
internal sealed partial class GossipDriver
{
    private readonly Dictionary<TopicId, TopicState> _topics = [];

    /// <summary>
    /// Returns a topic's protocol state, or null if the topic is not joined. Do not read the state while the event loop is processing
    /// inputs.
    /// </summary>
    internal TopicCore? FindTopic(TopicId topic) => _core.FindTopic(topic);

    public async ValueTask<IGossipTopic> SubscribeAsync(
        TopicId topic, IReadOnlyCollection<PeerId> bootstrap, CancellationToken cancellationToken = default)
    {
        PeerId[] peers = [.. bootstrap];
        var events = new GossipEvents(_context.Options.SubscriberQueueCapacity, _context.Scheduler, OnHandleDisposed);
        var handle = new GossipTopic(this, topic, events);
        var completion = new Completion(_context.Scheduler);
        try
        {
            var isPosted = await _inbox
                .PostAsync(Lane.Commands, () => Subscribe(handle, peers, completion), cancellationToken).ConfigureAwait(false);
            if (!isPosted)
                throw new NetworkClosedException();
            await completion.WaitAsync(cancellationToken).ConfigureAwait(false);
            return handle;
        }
        catch
        {
            handle.Dispose();
            events.Dispose();
            throw;
        }
    }

    /// <summary>Queues a broadcast. The caller must have checked the content's size.</summary>
    public ValueTask BroadcastAsync(TopicId topic, byte[] content, GossipScope scope, CancellationToken cancellationToken) =>
        PostCommandAsync(() => RunCoreStep((core, now) => core.Broadcast(topic, content, scope, now)), cancellationToken);

    /// <summary>Queues a join request, which is ignored if the topic has been left.</summary>
    public ValueTask JoinAsync(TopicId topic, PeerId[] peers, CancellationToken cancellationToken) => PostCommandAsync(
        () =>
        {
            if (_topics.ContainsKey(topic))
                RunCoreStep((core, _) => core.Join(topic, peers));
        },
        cancellationToken);

    /// <summary>Queues a request to cancel the Join messages that are still waiting for a connection to the given peers.</summary>
    public ValueTask CancelJoinsAsync(TopicId topic, PeerId[] peers, CancellationToken cancellationToken) => PostCommandAsync(
        () =>
        {
            foreach (var peer in peers)
                CancelJoin(topic, peer);
            DrainEffects();
        },
        cancellationToken);

    private async ValueTask PostCommandAsync(Action command, CancellationToken cancellationToken)
    {
        if (!await _inbox.PostAsync(Lane.Commands, command, cancellationToken).ConfigureAwait(false))
            throw new NetworkClosedException();
    }

    private void Subscribe(GossipTopic handle, PeerId[] peers, Completion completion)
    {
        if (_isLeaving)
        {
            completion.TrySetException(new NetworkClosedException());
            return;
        }

        if (!_topics.TryGetValue(handle.Id, out var topic))
            _topics[handle.Id] = topic = new TopicState(handle.Id);
        handle.State = topic;
        topic.Handles.Add(handle);
        topic.EventQueues.Add(handle.Events);
        foreach (var neighbor in topic.Neighbors)
            handle.Events.Post(new GossipEvent.NeighborUp(neighbor));
        try
        {
            RunCoreStep((core, _) => core.Join(handle.Id, peers));
        }
        finally
        {
            completion.TrySetResult(); // also on an exception: the loop then exits and completes the handle's event queue
        }
    }

    private void LeaveUnusedTopics()
    {
        foreach (var topic in _topics.Values.ToArray())
        {
            topic.Handles.RemoveAll(static h => h.IsDisposed);
            topic.EventQueues.RemoveAll(static r => r.IsDisposed);
            if (topic.Handles.Count == 0 && topic.EventQueues.Count == 0)
                LeaveTopic(topic);
        }
    }

    private void LeaveTopic(TopicState topic)
    {
        RunCoreStep((core, _) => core.Leave(topic.Id));
        _topics.Remove(topic.Id);
        topic.Close();
        UpdateNeighborMetric();
    }

    private void Emit(TopicId id, GossipEvent item)
    {
        if (!_topics.TryGetValue(id, out var topic))
            return;
        switch (item)
        {
            case GossipEvent.NeighborUp { Peer: var peer }:
                GossipLog.NeighborUp(_context.Logger, peer, id);
                if (_peers.TryGetValue(peer, out var entry))
                    SelectSendingConnectionIfNone(entry); // keep the new neighbor's connection from being closed as unused
                break;
            case GossipEvent.NeighborDown { Peer: var peer }:
                GossipLog.NeighborDown(_context.Logger, peer, id);
                break;
        }

        if (item is GossipEvent.NeighborUp or GossipEvent.NeighborDown)
        {
            topic.PublishNeighbors(_core.GetNeighbors(id)); // update the neighbor list before subscribers see the event
            UpdateNeighborMetric();
        }

        topic.Post(item);
    }

    private void UpdateNeighborMetric() => _context.Metrics.SetNeighbors(_topics.Values.Sum(static t => t.Neighbors.Count));
}
