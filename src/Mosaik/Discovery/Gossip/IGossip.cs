using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip;

/// <summary>A node's gossip layer, shared by all its topics. Thread-safe.</summary>
/// <remarks>
/// Create the instance and register it with the protocol router before the node accepts connections. Then call <see cref="Start"/>,
/// <see cref="SubscribeAsync"/>, <see cref="LeaveAsync"/> and <see cref="IAsyncDisposable.DisposeAsync"/>, in that order. To abort without
/// leaving gracefully, dispose the instance directly.
/// </remarks>
internal interface IGossip : IAsyncDisposable
{
    /// <summary>Starts the loop. Inbound connections are served from now on.</summary>
    void Start();

    /// <summary>
    /// Subscribes to a topic, creating it if needed. The subscriber first receives a NeighborUp event for each existing neighbor. A Join
    /// message is then sent to each bootstrap peer. Other nodes can join this node even if there are no bootstrap peers.
    /// </summary>
    /// <param name="topic">The topic.</param>
    /// <param name="bootstrap">The peers to join. Their addresses must be in the address book or resolvable by a lookup.</param>
    /// <param name="cancellationToken">Cancels the call and the subscription.</param>
    /// <returns>The handle, which the caller must dispose.</returns>
    /// <exception cref="NetworkClosedException">Gossip has stopped.</exception>
    ValueTask<IGossipTopic> SubscribeAsync(
        TopicId topic, IReadOnlyCollection<PeerId> bootstrap, CancellationToken cancellationToken = default);

    /// <summary>Updates the local address that future messages carry. Does not block, and may be called from any thread.</summary>
    void OnAddressChanged(EndpointAddress address);

    /// <summary>Leaves all topics, waits up to 5 s for sent messages to be acknowledged, and closes all connections with code 0.</summary>
    /// <param name="cancellationToken">Cancels the wait. The connections are still closed.</param>
    ValueTask LeaveAsync(CancellationToken cancellationToken);
}
