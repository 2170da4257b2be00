using System.Threading.Channels;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Broadcasting;

namespace Mosaik.Streams;

/// <summary>
/// A channel on which every participating node sends messages to all the others. A node does not receive its own
/// messages.
/// </summary>
/// <remarks>
/// <para>Each sender's messages arrive in order and without duplicates. Messages from different senders can interleave
/// differently on each receiver. If a node is temporarily unreachable, it either receives the missed messages later or
/// receives a <see cref="BroadcastMessage{T}.IsGap">gap</see> marker.</para> <para>Only one reader may enumerate at a
/// time, and all other members are thread-safe. Senders wait (backpressure) only when even the fastest listener is
/// behind.</para>
/// </remarks>
/// <typeparam name="T">The message type.</typeparam>
public sealed partial class Broadcast<T> : IAsyncEnumerable<BroadcastMessage<T>>, IAsyncDisposable
{
    private readonly BroadcastSender<T> _sender;
    private readonly BroadcastListener<T> _receiver;
    private readonly StreamContext _context;
    private readonly JoiningComponent _readiness;
    private readonly NetworkStreams _streams;
    private readonly BroadcastRouter _router;
    private readonly StreamParticipants _participants;
    private readonly IMessageScopes? _scopes;
    private volatile bool _isDisposed;

    internal Broadcast(
        NetworkStreams streams, StreamContext context, string name, StreamId stream, IDatumCodec<T> codec, BroadcastOptions options,
        FormatMismatch? mismatch)
    {
        Name = name;
        _context = context;
        _streams = streams;
        _scopes = options.AllowsStaleReads ? null : streams.MessageScopes;
        streams.CloseDisposedBroadcast(stream); // an earlier broadcast with this name may still be waiting in DisposeAsync
        _router = new BroadcastRouter(context, options.HasTopics);
        _participants = new StreamParticipants(
            context, () => context.Discovery.Catalog.PeersOf(stream).Select(static peer => peer.Id).Where(peer => peer != context.LocalId),
            new PeerRules(context, stream.Describe(), options.AcceptIf, options.Tickets));
        _sender = new BroadcastSender<T>(streams, context, stream, codec, options, _router, _participants);
        try
        {
            // The mismatch identifies this stream in another serialization format, so that nodes that use the wrong format are reported.
            _receiver = new BroadcastListener<T>(streams, context, stream, codec, options, mismatch, _router, _participants);
        }
        catch
        {
            _sender.Complete();
            throw;
        }

        _readiness = new JoiningComponent(context.TimeProvider, () => IsJoining)
        {
            Kind = "broadcast",
            Name = name,
            AffectsReadiness = options.AffectsReadiness,
        };
        context.Discovery.Driver.Readiness.Add(_readiness);
        streams.AddBroadcast(stream, this);
    }

    /// <summary>The name of the broadcast.</summary>
    public string Name { get; }

    /// <summary>
    /// The nodes that currently receive this node's messages. A crashed node stays in the list until its connection
    /// times out.
    /// </summary>
    public IReadOnlyList<PeerId> Listeners => [.. _sender.Producer.Consumers.Select(static channel => channel.ConsumerId).Distinct()];

    /// <summary>The stream id that participating nodes list in their peer entries.</summary>
    internal StreamId StreamId => _sender.Producer.StreamId;

    internal int UnreadCount => _receiver.UnreadCount;

    /// <summary>Whether some peer that advertises the broadcast is not yet connected in both directions.</summary>
    internal bool IsJoining => _context.Discovery.Catalog.PeersOf(StreamId).Select(static peer => peer.Id)
        .Except(Listeners.Intersect(_receiver.Senders)).Any(peer => peer != _context.LocalId);

    /// <summary>Waits until at least the given number of other nodes receive this node's messages.</summary>
    /// <param name="count">The minimum number of listeners.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="ChannelClosedException">The broadcast or the network was closed.</exception>
    public ValueTask WaitForListenersAsync(int count, CancellationToken cancellationToken = default) =>
        _sender.Producer.When.Subscribed().AtLeast(count).WaitAsync(cancellationToken);

    /// <summary>
    /// Sends a message to all other nodes. The call normally completes immediately, even without listeners. If all listeners are
    /// <see cref="BroadcastOptions.BufferSize"/> messages behind, it waits for a listener to catch up, or for at most
    /// <see cref="BroadcastOptions.StallTimeout"/> if no listener makes progress.
    /// </summary>
    /// <param name="datum">The message. It is serialized before the method returns, and messages are delivered in call order.</param>
    /// <param name="cancellationToken">A token that cancels the wait. The message is still sent.</param>
    /// <exception cref="ChannelClosedException">The broadcast or the network was closed.</exception>
    /// <exception cref="DatumEncodingException">The message could not be serialized.</exception>
    /// <exception cref="DatumTooLargeException">
    /// The serialized message exceeds <see cref="StreamsOptions.MaxDatumBytes"/>.
    /// </exception>
    public ValueTask SendAsync(T datum, CancellationToken cancellationToken = default) => SendAsync(datum, peers: null, topics: null, cancellationToken);

    /// <summary>
    /// Yields the messages that other nodes have sent since this node joined the broadcast, until the broadcast or the
    /// network is closed. A later enumeration resumes where the previous one stopped.
    /// </summary>
    /// <remarks>With read-your-writes, the reads that follow a message see the writes that preceded it. Without a quorum, they return local data.</remarks>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <exception cref="ChannelClosedException">The node has failed, and no messages remain.</exception>
    public IAsyncEnumerator<BroadcastMessage<T>> GetAsyncEnumerator(CancellationToken cancellationToken = default) =>
        _scopes?.Wrap(EnumerateAsync(cancellationToken), _receiver.StartsBatch, cancellationToken) ?? EnumerateAsync(cancellationToken);

    /// <summary>
    /// Leaves the broadcast and discards unread messages. If this node has sent messages while other nodes are still
    /// connecting, it waits up to 2 s for those nodes. It then waits up to <see cref="StreamsOptions.DrainTimeout"/>
    /// for queued messages to be sent.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        _context.Discovery.Driver.Readiness.Remove(_readiness);
        _isDisposed = true;
        await LingerAsync(StreamParticipants.MaxWaitTime).ConfigureAwait(false); // waits for the nodes that are still connecting
        ((ILingeringBroadcast)this).CloseProducer();
        _streams.RemoveBroadcast(StreamId, this);
        await _receiver.DisposeAsync().ConfigureAwait(false);
        await _sender.Producer.DisposeAsync().ConfigureAwait(false);
    }

    private async IAsyncEnumerator<BroadcastMessage<T>> EnumerateAsync(CancellationToken cancellationToken)
    {
        do
        {
            while (!cancellationToken.IsCancellationRequested && _receiver.TryRead(out var message))
                yield return message;
        }
        while (await _receiver.WaitToReadAsync(cancellationToken).ConfigureAwait(false));
    }
}
