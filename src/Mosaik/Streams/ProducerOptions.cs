using System.Threading.Channels;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams;

/// <summary>
/// Options for a stream producer. A node has one producer per stream, and each call that opens it returns a handle. The first call's
/// options apply. If a later call passes different options, they are ignored and a warning is logged.
/// </summary>
/// <typeparam name="T">The message type.</typeparam>
public sealed record ProducerOptions<T>
{
    /// <summary>
    /// The id of the stream. Null (the default) derives the id from the wire name of <typeparamref name="T"/>. Set an
    /// explicit id for a stream that several programs share.
    /// </summary>
    public StreamId? StreamId { get; init; }

    /// <summary>
    /// The number of messages by which a consumer can lag before writes wait (backpressure). The default is 1024.
    /// </summary>
    public int BufferSize { get; init; } = 1024;

    /// <summary>
    /// The number of bytes by which a consumer can lag before writes wait. A single larger message is
    /// accepted, and fills the buffer. The default is 64 MiB.
    /// </summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// How the producer handles a consumer that cannot keep up. The default is <see cref="LagPolicy.SlowProducer"/>, or
    /// <see cref="LagPolicy.Disconnect"/> with <see cref="NetworkOptions.RustCompatible"/>. Writes wait for a slow member of a shared
    /// subscription, unless the policy is <see cref="LagPolicy.Skip"/>.
    /// </summary>
    public LagPolicy Lagging { get => ChosenLagging ?? LagPolicy.SlowProducer; init => ChosenLagging = value; }

    /// <summary>
    /// How long a consumer can block writes without making any progress before it is treated as lagging. The default is
    /// <see cref="Timeout.InfiniteTimeSpan"/> with <see cref="LagPolicy.SlowProducer"/>, and 5 seconds with the other policies.
    /// </summary>
    public TimeSpan StallTimeout
    {
        get => ChosenStallTimeout ?? (Lagging == LagPolicy.SlowProducer ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(5));
        init => ChosenStallTimeout = value;
    }

    /// <summary>
    /// The longest time for which disposing the last handle waits until its receivers have the queued messages. Messages that remain are lost,
    /// and are logged and counted. Null (the default) uses <see cref="StreamsOptions.DrainTimeout"/> if that is set, and otherwise waits until a
    /// receiver has made no progress for 30 seconds. A stopping node also limits the wait by its shutdown time.
    /// </summary>
    public TimeSpan? DrainTimeout { get; init; }

    /// <summary>
    /// The maximum number of concurrently subscribed consumers. Further consumers are rejected with the close code
    /// <c>NoCapacity</c>. The default is unlimited.
    /// </summary>
    public int MaxConsumers { get; init; } = int.MaxValue;

    /// <summary>
    /// The maximum size of a serialized message in bytes. Null (the default) uses
    /// <see cref="StreamsOptions.MaxDatumBytes"/>.
    /// </summary>
    public int? MaxDatumBytes { get; init; }

    /// <summary>
    /// An access rule that returns true for the peers that may subscribe. It is evaluated when a consumer subscribes and when the
    /// consumer's peer entry changes. A rule that reads the round-trip time is also evaluated when the round-trip time changes. A consumer
    /// that no longer satisfies the rule is disconnected with the close code <c>NotAllowed</c>. The rule must be fast and must not block.
    /// If it throws, the consumer is rejected. Null (the default) accepts all peers in the catalog.
    /// </summary>
    public Func<PeerInfo, bool>? AcceptIf { get; init; }

    /// <summary>
    /// Ticket validators. A consumer must have a valid ticket for each validator. When a ticket expires, the consumer's
    /// peer entry is checked for a renewed one. The default is empty.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// A function that defines when the producer is online and accepts writes. It is called once, with a new condition
    /// to refine. Null (the default) requires at least one connected consumer.
    /// </summary>
    public Func<ChannelCondition, ChannelCondition>? OnlineWhen { get; init; }

    /// <summary>
    /// A channel that receives the messages that had no recipient, because no consumer was subscribed or no filter
    /// matched, and the messages that a shared subscription has given up. The producer never waits for this channel: messages that it does not accept are discarded and counted.
    /// The default is null.
    /// </summary>
    public ChannelWriter<T>? UndeliveredSink { get; init; }

    /// <summary>
    /// A custom codec that serializes the messages. Null (the default) uses <see cref="Format"/>. A codec does not
    /// change the stream's id.
    /// </summary>
    public IDatumCodec<T>? Codec { get; init; }

    /// <summary>
    /// The serialization format of the messages. Null (the default) uses <see cref="NetworkOptions.Format"/>. A consumer
    /// needs a format with the same name, or adopts postcard or JSON if it has set none. It must not be set together with
    /// <see cref="Codec"/>.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>The policy that the application has set, if any.</summary>
    internal LagPolicy? ChosenLagging { get; init; }

    /// <summary>The timeout that the application has set, if any.</summary>
    internal TimeSpan? ChosenStallTimeout { get; init; }

    /// <summary>Per-connection send hooks, which only broadcasts set.</summary>
    internal IConnectionFraming? Framing { get; init; }

    /// <summary>Returns a copy of these options with an additional access rule that consumers must satisfy.</summary>
    /// <param name="predicate">The rule, which is evaluated like <see cref="AcceptIf"/>.</param>
    public ProducerOptions<T> Require(Func<PeerInfo, bool> predicate) => this with { AcceptIf = PeerPredicate.And(AcceptIf, predicate) };

    /// <summary>Returns a copy of these options with an additional ticket that consumers must have.</summary>
    /// <param name="validator">The validator for the required ticket.</param>
    public ProducerOptions<T> RequireTicket(ITicketValidator validator) => this with { Tickets = [.. Tickets, validator] };

    /// <summary>
    /// Validates the options. Throws a <see cref="MosaikConfigurationException"/> that names the option if a value is
    /// invalid.
    /// </summary>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(BufferSize, 1);
        OptionCheck.RequireAtLeast(MaxBufferedBytes, 1);
        OptionCheck.RequireAtLeast(MaxConsumers, 1);
        OptionCheck.RequireAtLeast(MaxDatumBytes, 1);
        OptionCheck.Require(
            DrainTimeout is null || (DrainTimeout >= TimeSpan.Zero && DrainTimeout <= StreamsOptions.MaxTimeout),
            nameof(DrainTimeout),
            "must be between zero and one day");
        OptionCheck.RequireNoNulls(Tickets);
        OptionCheck.Require(Codec is null || Format is null, nameof(Format), "must not be set together with Codec");
        OptionCheck.RequireDefined(Lagging);
        OptionCheck.Require(
            StallTimeout > TimeSpan.Zero || StallTimeout == Timeout.InfiniteTimeSpan,
            nameof(StallTimeout),
            "must be longer than zero, or infinite");
    }

    /// <summary>Returns the names of the non-default options that differ from those of an existing stream.</summary>
    internal IEnumerable<string> FindIgnoredOptions(ProducerOptions<T> existing)
    {
        // Rules and codecs are often recreated for each call, so compare their method or type instead of the instance.
        (string Name, Func<ProducerOptions<T>, object?> GetValue)[] settings =
        [
            (nameof(BufferSize), static o => o.BufferSize), (nameof(MaxBufferedBytes), static o => o.MaxBufferedBytes),
            (nameof(Lagging), o => ReferenceEquals(o, existing) ? o.Lagging : o.ChosenLagging),
            (nameof(StallTimeout), o => ReferenceEquals(o, existing) ? o.StallTimeout : o.ChosenStallTimeout),
            (nameof(DrainTimeout), static o => o.DrainTimeout), (nameof(MaxConsumers), static o => o.MaxConsumers),
            (nameof(MaxDatumBytes), static o => o.MaxDatumBytes), (nameof(UndeliveredSink), static o => o.UndeliveredSink),
            (nameof(AcceptIf), static o => o.AcceptIf?.Method), (nameof(OnlineWhen), static o => o.OnlineWhen?.Method),
            (nameof(Tickets), static o => string.Join(',', o.Tickets.Select(static t => t.Class))),
            (nameof(Codec), static o => o.Codec?.GetType()),
        ];
        var defaults = new ProducerOptions<T>();
        return settings.Where(s => !Equals(s.GetValue(this), s.GetValue(defaults)) && !Equals(s.GetValue(this), s.GetValue(existing)))
            .Select(static s => s.Name);
    }
}
