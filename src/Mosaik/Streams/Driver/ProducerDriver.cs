using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver;

/// <summary>The non-generic base of a produced stream, so that incoming subscriptions can be served for any message type.</summary>
internal abstract class ProducerDriver(StreamId streamId, StreamId? alias, Type messageType)
{
    public StreamId StreamId { get; } = streamId;

    /// <summary>The stream's name in logs and errors.</summary>
    public string Name { get; } = streamId.Describe();

    /// <summary>An alternative id for the stream, if Rust consumers derive a different id from the message type.</summary>
    public StreamId? Alias { get; } = alias;

    /// <summary>The stream's id and its alias, if any.</summary>
    public StreamId[] Ids => Alias is { } aliasId ? [StreamId, aliasId] : [StreamId];

    /// <summary>The message type, for detecting a type mismatch.</summary>
    public Type MessageType { get; } = messageType;

    /// <summary>The stream's counters, including consumers that have left.</summary>
    public abstract StreamTrafficCounters Counters { get; }

    public abstract IReadOnlyList<ConsumerLag> Lags { get; }

    /// <summary>Returns a finding if writers have been waiting for long, and otherwise null.</summary>
    public abstract Finding? Diagnose();

    /// <summary>The stream's shared subscriptions, oldest first.</summary>
    public abstract IReadOnlyList<SharedSubscriptionState> SharedSubscriptions { get; }

    /// <summary>Authorizes a consumer after a valid handshake, and then sends to it until either side closes.</summary>
    /// <param name="link">The link; closed when the task completes.</param>
    /// <param name="peer">The consumer's node.</param>
    /// <param name="requestedStreamId">The stream id that the consumer requested, which the response must repeat.</param>
    /// <param name="criteria">The consumer's filter.</param>
    /// <param name="hints">The rest of the consumer's handshake.</param>
    public abstract Task ServeAsync(Link link, PeerInfo peer, StreamId requestedStreamId, Criteria criteria, ConsumerHints hints);

    /// <summary>Like <see cref="ServeAsync"/>, for a member of a shared subscription.</summary>
    public abstract Task ServeMemberAsync(Link link, PeerInfo peer, StreamId requestedStreamId, SharingRequest request, ConsumerHints hints);

    /// <summary>Decides again about a reader's waiting writes, and returns the readers that they wait for.</summary>
    public abstract List<WaitPath> RecheckWaitingWrites(WaitingReader reader, bool isMarked);

    /// <summary>Whether the stream belongs to a broadcast.</summary>
    public abstract bool IsBroadcast { get; }

    /// <summary>
    /// Waits until the shared subscriptions have finished their current messages, for as long as they make progress. Returns
    /// whether any of them had messages and has finished them.
    /// </summary>
    /// <param name="wait">What else ends the wait.</param>
    /// <param name="cancellationToken">Ends the wait, without an exception.</param>
    public abstract Task<bool> FinishSharedAsync(FinishingWait wait, CancellationToken cancellationToken);

    /// <summary>Rejects further messages and consumers, and fails all waiting sends.</summary>
    public abstract void MarkClosed();

    /// <summary>Drains and closes every link with code 204 (GracefulShutdown). Call this once, after <see cref="MarkClosed"/>.</summary>
    /// <param name="stopAdvertising">
    /// Removes the stream from the node's peer entry. It is called only after the drain, because Rust consumers disconnect as soon as the
    /// stream is no longer listed.
    /// </param>
    public abstract Task CloseAsync(Action stopAdvertising);
}
