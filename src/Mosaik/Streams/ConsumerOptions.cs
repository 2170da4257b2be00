using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams;

/// <summary>Settings of a consumer.</summary>
/// <typeparam name="T">The datum.</typeparam>
public sealed record ConsumerOptions<T>
{
    /// <summary>The stream; by default derived from the wire name of <typeparamref name="T"/>.</summary>
    public StreamId? StreamId { get; init; }

    /// <summary>How many datums may wait to be read; default 1024.</summary>
    public int QueueSize { get; init; } = 1024;

    /// <summary>What happens while so many wait; by default the producers are slowed down.</summary>
    public QueueFullMode QueueFullMode { get; init; }

    /// <summary>
    /// Whether the producer of this very node counts, too; default no: a node that produces and consumes one stream hears the others
    /// only. Its datums do not touch the network; they are encoded, judged and paced like all others.
    /// </summary>
    public bool IncludeOwnNode { get; init; }

    /// <summary>Which datums are wanted; by default all. Evaluated by the producers.</summary>
    public Criteria Criteria { get; init; } = Criteria.Default;

    /// <summary>
    /// For producers that do not wait for a slow consumer, which are those of Rust: how many bytes of datums are kept beyond
    /// <see cref="QueueSize"/> while the application pauses; default 64 MiB. Such a producer drops a consumer that is 1024
    /// datums behind, so reading stops only at this limit.
    /// </summary>
    public long MaxReadAheadBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// Whether a datum that the type does not accept, or that is above <see cref="MaxDatumBytes"/>, is left out, rather than
    /// ending the subscription; default yes. Each is counted, told to <see cref="OnLoss"/>, and logged once a minute.
    /// </summary>
    public bool SkipUndecodable { get; init; } = true;

    /// <summary>
    /// Told of datums that were meant for this consumer and that the application does not get; by default none. Called
    /// where datums are received: fast and without blocking.
    /// </summary>
    public Action<DatumLoss>? OnLoss { get; init; }

    /// <summary>
    /// Whether <see cref="OnLoss"/> also hears of lost connections, as <see cref="DatumLossCause.Disconnected"/>; default no.
    /// </summary>
    public bool ReportDisconnects { get; init; }

    /// <summary>
    /// Largest encoded datum in bytes; by default <see cref="StreamsOptions.MaxDatumBytes"/>. A larger one is left out.
    /// </summary>
    public int? MaxDatumBytes { get; init; }

    /// <summary>
    /// To whom to subscribe; by default to every producer of the stream in the catalog. Evaluated when a producer
    /// appears, and again when its entry changes or, if it was asked for, its round-trip time. Fast and without
    /// blocking; one that throws says no.
    /// </summary>
    public Func<PeerInfo, bool>? SubscribeIf { get; init; }

    /// <summary>
    /// Tickets that a producer must have, one for each validator; by default none. When one expires, a fresh one is
    /// looked for.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// When the consumer is online; by default with at least one connected producer. Called once, with a fresh
    /// condition.
    /// </summary>
    public Func<ChannelCondition, ChannelCondition>? OnlineWhen { get; init; }

    /// <summary>How datums are decoded; null (the default) = as <see cref="Format"/> says. A codec does not change the stream's id.</summary>
    public IDatumCodec<T>? Codec { get; init; }

    /// <summary>
    /// How datums are serialized; null (the default) = <see cref="NetworkOptions.Format"/>. Producers and consumers connect only if their
    /// formats have the same name. It must not be set together with <see cref="Codec"/>.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Producers to report, because they use another format.</summary>
    internal FormatMismatch? Mismatch { get; init; }

    /// <summary>Makes the backoff of one subscription; by default <see cref="StreamsOptions.Backoff"/>.</summary>
    public Func<IBackoff>? Backoff { get; init; }

    /// <summary>Set by a broadcast.</summary>
    internal IConnectionReading<T>? Reading { get; init; }

    /// <summary>The same settings with one more condition on producers, besides those there are.</summary>
    /// <param name="predicate">As <see cref="SubscribeIf"/>.</param>
    public ConsumerOptions<T> Require(Func<PeerInfo, bool> predicate) =>
        this with { SubscribeIf = PeerPredicate.And(SubscribeIf, predicate) };

    /// <summary>The same settings with one more ticket that producers must have.</summary>
    /// <param name="validator">Decides about tickets of its class.</param>
    public ConsumerOptions<T> RequireTicket(ITicketValidator validator) => this with { Tickets = [.. Tickets, validator] };

    /// <summary>
    /// Throws <see cref="MosaikConfigurationException"/>, naming the property, when a value makes no sense.
    /// </summary>
    public void Validate()
    {
        OptionCheck.AtLeast(QueueSize, 1);
        OptionCheck.Defined(QueueFullMode);
        OptionCheck.NoNulls(Tickets);
        OptionCheck.Require(Codec is null || Format is null, nameof(Format), "must not be set together with Codec");
        OptionCheck.NotNull(Criteria);
        OptionCheck.AtLeast(MaxReadAheadBytes, 0);
        OptionCheck.AtLeast(MaxDatumBytes, 1);
    }
}
