using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>One produced stream of this node, without its type: what the acceptor needs.</summary>
internal abstract class ProducerDriver
{
    /// <summary>The stream.</summary>
    public abstract StreamId StreamId { get; }

    /// <summary>What logs and errors call it.</summary>
    public abstract string Name { get; }

    /// <summary>A second id, by which some consumers look for the stream.</summary>
    public abstract StreamId? Alias { get; }

    /// <summary>All its ids.</summary>
    public StreamId[] Ids => Alias is { } alias ? [StreamId, alias] : [StreamId];

    /// <summary>The type of its datums, for the mismatch check.</summary>
    public abstract Type ElementType { get; }

    /// <summary>What it has counted so far, those that have left included.</summary>
    public abstract StreamTally Tally { get; }

    /// <summary>How its consumers keep up.</summary>
    public abstract IReadOnlyList<ConsumerLag> Lags { get; }

    /// <summary>
    /// Decides about a consumer whose handshake was right and, if it is welcome,
    /// sends to it until one side ends.
    /// </summary>
    /// <param name="link">The link; closed when the task completes.</param>
    /// <param name="peer">The consumer's node.</param>
    /// <param name="asked">The id that it asked for, which the answer has to name.</param>
    /// <param name="criteria">What it asks for.</param>
    /// <param name="isAddressable">Whether it has announced <see cref="StreamHandshake.AddressedMark"/>.</param>
    public abstract Task ServeAsync(Link link, PeerInfo peer, StreamId asked, Criteria criteria, bool isAddressable);

    /// <summary>Accepts nothing from now on, neither datums nor consumers; ends all waits of senders.</summary>
    public abstract void MarkClosed();

    /// <summary>After <see cref="MarkClosed"/>: drains and closes every link with 204. Called once.</summary>
    /// <param name="unlist">
    /// Withdraws the stream from the node's entry. Called when every consumer has its data and its 204: some (Rust) hang up as
    /// soon as the entry does not list the stream any more.
    /// </param>
    public abstract Task CloseAsync(Action unlist);
}
