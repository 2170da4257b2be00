using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams;

/// <summary>
/// An immutable definition of a stream that its producers and consumers share, typically in a <c>static readonly</c>
/// field. It is the equivalent of the <c>stream!</c> macro in Rust mosaik.
/// </summary>
/// <remarks>Producers enforce <see cref="ConsumersMust"/>, and consumers enforce <see cref="ProducersMust"/>.</remarks>
/// <typeparam name="T">The message type.</typeparam>
public sealed record StreamDefinition<T>
{
    private readonly LagPolicy? _lagging;

    /// <summary>Defines a stream.</summary>
    /// <param name="streamId">
    /// The stream's id or name, or null to derive the id from the wire name of <typeparamref name="T"/>.
    /// </param>
    public StreamDefinition(StreamId? streamId = null) => StreamId = streamId ?? WireNames.Of<T>();

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>
    /// The access rules that a consumer must satisfy. Producers accept a consumer only if all rules return true. The
    /// default is empty.
    /// </summary>
    public IReadOnlyList<Func<PeerInfo, bool>> ConsumersMust { get; init; } = [];

    /// <summary>
    /// The access rules that a producer must satisfy. Consumers subscribe to a producer only if all rules return true.
    /// The default is empty.
    /// </summary>
    public IReadOnlyList<Func<PeerInfo, bool>> ProducersMust { get; init; } = [];

    /// <summary>Ticket validators. A consumer must have a valid ticket for each validator. The default is empty.</summary>
    public IReadOnlyList<ITicketValidator> ConsumerTickets { get; init; } = [];

    /// <summary>Ticket validators. A producer must have a valid ticket for each validator. The default is empty.</summary>
    public IReadOnlyList<ITicketValidator> ProducerTickets { get; init; } = [];

    /// <inheritdoc cref="ProducerOptions{T}.OnlineWhen"/>
    public Func<ChannelCondition, ChannelCondition>? ProducerOnlineWhen { get; init; }

    /// <inheritdoc cref="ConsumerOptions{T}.OnlineWhen"/>
    public Func<ChannelCondition, ChannelCondition>? ConsumerOnlineWhen { get; init; }

    /// <inheritdoc cref="ProducerOptions{T}.MaxConsumers"/>
    public int MaxConsumers { get; init; } = int.MaxValue;

    /// <inheritdoc cref="ProducerOptions{T}.BufferSize"/>
    public int BufferSize { get; init; } = 1024;

    /// <inheritdoc cref="ProducerOptions{T}.Lagging"/>
    public LagPolicy Lagging { get => _lagging ?? LagPolicy.SlowProducer; init => _lagging = value; }

    /// <inheritdoc cref="ConsumerOptions{T}.Criteria"/>
    public Criteria Criteria { get; init; } = Criteria.Default;

    /// <inheritdoc cref="ConsumerOptions{T}.IncludeOwnNode"/>
    public bool IncludeOwnNode { get; init; }

    /// <inheritdoc cref="ConsumerOptions{T}.Backoff"/>
    public Func<IBackoff>? Backoff { get; init; }

    /// <summary>A custom codec for the messages. Null (the default) uses <see cref="Format"/>.</summary>
    public IDatumCodec<T>? Codec { get; init; }

    /// <summary>
    /// The serialization format of the messages. Null (the default) uses <see cref="NetworkOptions.Format"/>. A consumer
    /// then also adopts the postcard or JSON of its producers. It must not be set together with
    /// <see cref="Codec"/>.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>A view of this definition that can create only producers.</summary>
    public ProducerDefinition<T> ForProducers => new(this);

    /// <summary>A view of this definition that can create only consumers.</summary>
    public ConsumerDefinition<T> ForConsumers => new(this);

    /// <summary>Returns a producer for the stream, creating the stream if this node does not produce it yet.</summary>
    /// <param name="streams">The node's <c>network.Streams</c>.</param>
    /// <exception cref="StreamTypeMismatchException">The stream exists with a different message type.</exception>
    public Producer<T> Producer(NetworkStreams streams) => RequireNotNull(streams).Produce(ToProducerOptions());

    /// <summary>Returns a producer for the stream after waiting until it is online.</summary>
    /// <param name="streams">The node's <c>network.Streams</c>.</param>
    /// <param name="cancellationToken">A token that cancels the wait and closes the producer's handle.</param>
    public async ValueTask<Producer<T>> OnlineProducerAsync(NetworkStreams streams, CancellationToken cancellationToken = default)
    {
        var producer = Producer(streams);
        await WaitUntilOnlineOrDisposeAsync(producer, producer.When, cancellationToken).ConfigureAwait(false);
        return producer;
    }

    /// <summary>Creates a consumer that subscribes to the stream.</summary>
    /// <param name="streams">The node's <c>network.Streams</c>.</param>
    public Consumer<T> Consumer(NetworkStreams streams) => RequireNotNull(streams).Consume(ToConsumerOptions());

    /// <summary>Creates a consumer that subscribes to the stream, and waits until it is online.</summary>
    /// <param name="streams">The node's <c>network.Streams</c>.</param>
    /// <param name="cancellationToken">A token that cancels the wait and closes the consumer.</param>
    public async ValueTask<Consumer<T>> OnlineConsumerAsync(NetworkStreams streams, CancellationToken cancellationToken = default)
    {
        var consumer = Consumer(streams);
        await WaitUntilOnlineOrDisposeAsync(consumer, consumer.When, cancellationToken).ConfigureAwait(false);
        return consumer;
    }

    /// <summary>
    /// Returns the producer options for this stream, which you can customize with a <c>with</c> expression.
    /// </summary>
    public ProducerOptions<T> ToProducerOptions() => new()
    {
        StreamId = StreamId,
        AcceptIf = PeerPredicate.All(ConsumersMust),
        Tickets = ConsumerTickets,
        OnlineWhen = ProducerOnlineWhen,
        MaxConsumers = MaxConsumers,
        BufferSize = BufferSize,
        ChosenLagging = _lagging,
        Codec = Codec,
        Format = Format,
    };

    /// <summary>
    /// Returns the consumer options for this stream, which you can customize with a <c>with</c> expression.
    /// </summary>
    public ConsumerOptions<T> ToConsumerOptions() => new()
    {
        StreamId = StreamId,
        SubscribeIf = PeerPredicate.All(ProducersMust),
        Tickets = ProducerTickets,
        OnlineWhen = ConsumerOnlineWhen,
        Criteria = Criteria,
        IncludeOwnNode = IncludeOwnNode,
        Backoff = Backoff,
        Codec = Codec,
        Format = Format,
    };

    private static async ValueTask WaitUntilOnlineOrDisposeAsync(IAsyncDisposable owner, StreamWhen when, CancellationToken cancellationToken)
    {
        try
        {
            await when.Online().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            await owner.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private static NetworkStreams RequireNotNull(NetworkStreams streams)
    {
        ArgumentNullException.ThrowIfNull(streams);
        return streams;
    }
}
