using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip;

/// <summary>
/// A thread-safe handle for sending to a topic and reading its <see cref="Events"/>. When all handles and event streams of a topic are
/// disposed, the node leaves it without raising NeighborDown events.
/// </summary>
internal interface IGossipTopic : IDisposable
{
    /// <summary>The current direct neighbors, sorted by id. Lock-free, and updated before the corresponding event can be read.</summary>
    IReadOnlyCollection<PeerId> Neighbors { get; }

    /// <summary>The maximum content size for <see cref="BroadcastAsync"/>, in bytes.</summary>
    int MaxContentBytes { get; }

    /// <summary>The topic's events since the subscription. Dispose this object in addition to the handle.</summary>
    GossipEvents Events { get; }

    /// <summary>
    /// Broadcasts content to the topic. The broadcast is lost if the node has no neighbors. Receivers drop the content as a duplicate if
    /// they received identical bytes within the last 90 s.
    /// </summary>
    /// <param name="content">The bytes, which are copied.</param>
    /// <param name="scope">Whether to deliver to all nodes in the topic or only to direct neighbors.</param>
    /// <param name="cancellationToken">Cancels the wait for space in the command queue.</param>
    /// <returns>A task that completes when the broadcast is queued, usually synchronously.</returns>
    /// <exception cref="GossipMessageTooLargeException">The content is too large. Thrown synchronously, before anything is queued.</exception>
    /// <exception cref="ObjectDisposedException">The handle was disposed.</exception>
    /// <exception cref="NetworkClosedException">Gossip has stopped.</exception>
    ValueTask BroadcastAsync(ReadOnlyMemory<byte> content, GossipScope scope, CancellationToken cancellationToken = default);

    /// <summary>Sends one Join to each peer. Success raises NeighborUp, and failure is not reported.</summary>
    /// <param name="peers">The peers to join.</param>
    /// <param name="cancellationToken">Cancels the wait for space in the command queue.</param>
    /// <returns>A task that completes when the request is queued.</returns>
    /// <exception cref="ObjectDisposedException">The handle was disposed.</exception>
    /// <exception cref="NetworkClosedException">Gossip has stopped.</exception>
    ValueTask JoinPeersAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default);

    /// <summary>Cancels the Join messages that are still waiting for a connection. Joins that were already sent are not affected.</summary>
    /// <param name="peers">The peers whose joins to cancel.</param>
    /// <param name="cancellationToken">Cancels the wait for space in the command queue.</param>
    /// <returns>A task that completes when the request is queued.</returns>
    /// <exception cref="ObjectDisposedException">The handle was disposed.</exception>
    /// <exception cref="NetworkClosedException">Gossip has stopped.</exception>
    ValueTask CancelJoinsAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default);
}
