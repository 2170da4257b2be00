using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams;

/// <summary>Options for a stream consumer.</summary>
/// <typeparam name="T">The message type.</typeparam>
public sealed record ConsumerOptions<T>
{
    /// <summary>
    /// The id of the stream. Null (the default) derives the id from the wire name of <typeparamref name="T"/>.
    /// </summary>
    public StreamId? StreamId { get; init; }

    /// <summary>The maximum number of received messages that are queued for the application. The default is 1024.</summary>
    public int QueueSize { get; init; } = 1024;

    /// <summary>
    /// What the consumer does when its queue is full. By default, it applies backpressure to the producers.
    /// </summary>
    public QueueFullMode QueueFullMode { get; init; }

    /// <summary>
    /// Whether the consumer also subscribes to a producer on its own node. The default is false, so it receives only
    /// from other nodes. Local messages bypass the network, but are still subject to serialization, access rules and
    /// backpressure.
    /// </summary>
    public bool IncludeOwnNode { get; init; }

    /// <summary>
    /// A filter that selects the messages to receive. Producers evaluate it before sending. The default matches all
    /// messages.
    /// </summary>
    public Criteria Criteria { get; init; } = Criteria.Default;

    /// <summary>
    /// The number of bytes to buffer beyond <see cref="QueueSize"/> for producers that do not wait for slow consumers.
    /// Rust producers disconnect a consumer that is 1024 messages behind, so the consumer keeps reading from them up to
    /// this limit. It also applies to the messages that a closed connection has left. The default is 64 MiB.
    /// </summary>
    public long MaxReadAheadBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// Whether to skip a message that cannot be deserialized or exceeds <see cref="MaxDatumBytes"/>, instead of closing
    /// the subscription. Each skipped message is counted and reported to <see cref="OnLoss"/>, and a warning is logged
    /// at most once a minute. The default is true, but a read then throws <see cref="InvalidDataException"/> once at the place
    /// of that message. Setting this option, <see cref="OnLoss"/> or <see cref="QueueFullMode.DropOldest"/> prevents the exception.
    /// </summary>
    public bool SkipUndecodable { get; init => (field, HasSkipUndecodable) = (value, true); } = true;

    /// <summary>Whether the application has set <see cref="SkipUndecodable"/>, and has thereby accepted the loss of such messages.</summary>
    internal bool HasSkipUndecodable { get; private init; }

    /// <summary>
    /// A callback that is invoked when messages intended for this consumer are lost. It runs on the receive path, so it
    /// must be fast and must not block. The default is null.
    /// </summary>
    public Action<DatumLoss>? OnLoss { get; init; }

    /// <summary>
    /// Whether <see cref="OnLoss"/> is invoked for each lost connection, with <see cref="DatumLossCause.Disconnected"/>. The default is false, so
    /// it is invoked only after a reconnection, if the consumer has missed messages.
    /// </summary>
    public bool ReportDisconnects { get; init; }

    /// <summary>
    /// The maximum size of a serialized message in bytes. Larger messages are not delivered. Null (the default) uses
    /// <see cref="StreamsOptions.MaxDatumBytes"/>.
    /// </summary>
    public int? MaxDatumBytes { get; init; }

    /// <summary>
    /// An access rule that returns true for the producers to subscribe to. It is evaluated when a producer appears and when the producer's
    /// peer entry changes. A rule that reads the round-trip time is also evaluated when the round-trip time changes. The rule must be fast
    /// and must not block. If it throws, the producer is rejected. Null (the default) subscribes to all producers.
    /// </summary>
    public Func<PeerInfo, bool>? SubscribeIf { get; init; }

    /// <summary>
    /// The number of producers to subscribe to. The consumer selects the best producers that the access rules allow, by <see cref="RankBy"/>
    /// and then by round-trip time, which it measures with pings. It switches immediately when a producer fails, and after about 8 seconds
    /// when another producer is clearly better. During a switch, more producers can be connected. Null (the default) subscribes to all producers.
    /// </summary>
    public int? MaxProducers { get; init; }

    /// <summary>
    /// A function that ranks the producers for <see cref="MaxProducers"/>. Lower values are better, and the round-trip time decides between
    /// equal values. The function must be fast and must not block. If it throws, the producer ranks last. Null (the default) ranks all
    /// producers equally.
    /// </summary>
    public Func<PeerInfo, double>? RankBy { get; init; }

    /// <summary>
    /// Ticket validators. A producer must have a valid ticket for each validator. When a ticket expires, the producer's
    /// peer entry is checked for a renewed one. The default is empty.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// A function that defines when the consumer is online. It is called once, with a new condition to refine. Null
    /// (the default) requires at least one connected producer.
    /// </summary>
    public Func<ChannelCondition, ChannelCondition>? OnlineWhen { get; init; }

    /// <summary>
    /// A custom codec that deserializes the messages. Null (the default) uses <see cref="Format"/>. A codec does not
    /// change the stream's id.
    /// </summary>
    public IDatumCodec<T>? Codec { get; init; }

    /// <summary>
    /// The serialization format of the messages. Null (the default) uses <see cref="NetworkOptions.Format"/>, and adopts postcard or JSON from
    /// each producer. If the node's format is set, adoption stops once a producer has that format. An explicit format must have the same name as
    /// the producer's. It must not be set together with <see cref="Codec"/>.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Identifies producers that publish this stream in another format, so that the consumer can warn about them.</summary>
    internal FormatMismatch? Mismatch { get; init; }

    /// <summary>Replaces the reports about a producer with an incompatible type, whose advice would be wrong for a tool.</summary>
    internal Action? OnIncompatibleProducer { get; init; }

    /// <inheritdoc cref="StreamFormat{T}.OtherCodec"/>
    internal Lazy<IDatumCodec<T>?>? OtherCodec { get; init; }

    /// <summary>
    /// A function that creates the reconnection backoff for each subscription. Null (the default) uses
    /// <see cref="StreamsOptions.Backoff"/>.
    /// </summary>
    public Func<IBackoff>? Backoff { get; init; }

    /// <summary>Whether the producers must never wait for this consumer, and disconnect it instead when it is far behind.</summary>
    internal bool IsObserver { get; init; }

    /// <summary>Per-connection receive hooks, which only broadcasts set.</summary>
    internal IReceiveHooks<T>? ReceiveHooks { get; init; }

    /// <summary>The member of a shared subscription that gets the messages instead of the consumer's queue, if any.</summary>
    internal MemberDriver<T>? Member { get; init; }

    /// <summary>Returns a copy of these options with an additional access rule that producers must satisfy.</summary>
    /// <param name="predicate">The rule, which is evaluated like <see cref="SubscribeIf"/>.</param>
    public ConsumerOptions<T> Require(Func<PeerInfo, bool> predicate) =>
        this with { SubscribeIf = PeerPredicate.And(SubscribeIf, predicate) };

    /// <summary>Returns a copy of these options with an additional ticket that producers must have.</summary>
    /// <param name="validator">The validator for the required ticket.</param>
    public ConsumerOptions<T> RequireTicket(ITicketValidator validator) => this with { Tickets = [.. Tickets, validator] };

    /// <summary>
    /// Validates the options. Throws a <see cref="MosaikConfigurationException"/> that names the option if a value is
    /// invalid.
    /// </summary>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(QueueSize, 1);
        OptionCheck.RequireDefined(QueueFullMode);
        OptionCheck.RequireNoNulls(Tickets);
        OptionCheck.Require(Codec is null || Format is null, nameof(Format), "must not be set together with Codec");
        OptionCheck.RequireNotNull(Criteria);
        OptionCheck.RequireAtLeast(MaxReadAheadBytes, 0);
        OptionCheck.RequireAtLeast(MaxDatumBytes, 1);
        OptionCheck.RequireAtLeast(MaxProducers, 1);
        OptionCheck.Require(RankBy is null || MaxProducers is not null, nameof(MaxProducers), "must be set together with RankBy");
    }
}
