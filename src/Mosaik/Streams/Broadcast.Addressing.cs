using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Streams;

/// <content>
/// Sends messages to selected nodes. These messages stay in order with the sender's other messages.
/// </content>
public sealed partial class Broadcast<T>
{
    /// <summary>
    /// Sends a message to one peer. Waits only if that peer's buffer is full or an earlier message to that peer is still waiting.
    /// </summary>
    internal ValueTask SendToAsync(PeerId peer, T message, CancellationToken cancellationToken = default) =>
        SendAsync(message, [peer], topics: null, cancellationToken);

    /// <summary>Sends a message to several peers. Waits for buffer space only if even the fastest recipient's buffer is full.</summary>
    internal ValueTask SendToAsync(IReadOnlyCollection<PeerId> peers, T message, CancellationToken cancellationToken = default) =>
        SendAsync(message, [.. peers], topics: null, cancellationToken);

    /// <summary>
    /// Sends a message once to each node that subscribes to any of the topics. A node also receives the message if this node's copy of its
    /// subscriptions may be outdated.
    /// </summary>
    internal ValueTask PublishAsync(Topic[] topics, T message, CancellationToken cancellationToken = default) =>
        SendAsync(message, peers: null, topics, cancellationToken);

    /// <summary>
    /// Adds a reference-counted subscription. Once the task completes, every publisher sends this node all later messages for the topic.
    /// That takes one round trip, or up to <see cref="SubscriberCore.LeaseHoldTime"/> if a publisher does not respond. Requires
    /// <see cref="BroadcastOptions.HasTopics"/>.
    /// </summary>
    internal ValueTask SubscribeAsync(Topic topic) => _router.SubscribeAsync(topic);

    /// <summary>Removes the reference that one <see cref="SubscribeAsync"/> call added.</summary>
    internal void Unsubscribe(Topic topic) => _router.Unsubscribe(topic);

    /// <inheritdoc cref="Driver.Broadcasting.BroadcastRouter.GetSubscribers"/>
    internal List<(PeerId Peer, bool IsLikely)> GetSubscribers(Topic topic) => _router.GetSubscribers(topic);

    private ValueTask SendAsync(T message, PeerId[]? peers, Topic[]? topics, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        if (_isDisposed)
            return ValueTask.FromException(_sender.Producer.CreateClosedException());
        var sendTask = _sender.SendAsync(message, peers, topics);
        return sendTask.IsCompleted || !cancellationToken.CanBeCanceled ? sendTask : new(sendTask.AsTask().WaitAsync(cancellationToken));
    }
}
