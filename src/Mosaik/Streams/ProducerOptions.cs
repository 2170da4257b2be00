using System.Threading.Channels;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams;

/// <summary>
/// Settings of a producer. The first producer of a stream on a node decides; later handles share
/// its settings, and a warning names those of theirs that differ.
/// </summary>
/// <typeparam name="T">The datum.</typeparam>
public sealed record ProducerOptions<T>
{
    /// <summary>
    /// The stream; by default derived from the wire name of <typeparamref name="T"/>. Give an explicit id to what
    /// several programs share.
    /// </summary>
    public StreamId? StreamId { get; init; }

    /// <summary>
    /// How many datums the fastest consumer may be behind before senders wait, in datums; default 1024.
    /// </summary>
    public int BufferSize { get; init; } = 1024;

    /// <summary>
    /// How many bytes the fastest consumer may be behind before senders wait; default 64 MiB. A datum above that fills the
    /// buffer alone.
    /// </summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>What becomes of a consumer that cannot keep up; default <see cref="LagPolicy.Disconnect"/>.</summary>
    public LagPolicy Lagging { get; init; }

    /// <summary>
    /// After how long those consumers count as lagging that keep senders waiting and take nothing at all; default 5 s.
    /// Infinite = never.
    /// </summary>
    public TimeSpan StallTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long the last handle, when it is disposed, waits until all consumers have what was accepted; by default
    /// <see cref="StreamsOptions.DrainTimeout"/>. What is lost after that is logged and counted. A node that leaves waits no
    /// longer than its <see cref="NetworkOptions.ShutdownTimeout"/>.
    /// </summary>
    public TimeSpan? DrainTimeout { get; init; }

    /// <summary>
    /// How many consumers may be subscribed at once; default unlimited. Further ones are refused with
    /// <c>NoCapacity</c>.
    /// </summary>
    public int MaxConsumers { get; init; } = int.MaxValue;

    /// <summary>Largest encoded datum in bytes; by default <see cref="StreamsOptions.MaxDatumBytes"/>.</summary>
    public int? MaxDatumBytes { get; init; }

    /// <summary>
    /// Which peers may subscribe; by default all in the catalog. Evaluated when a consumer subscribes, and again when its
    /// entry changes or, if it was asked for, its round-trip time: a consumer that loses its permission is disconnected with
    /// <c>NotAllowed</c>. Fast and without blocking; one that throws says no.
    /// </summary>
    public Func<PeerInfo, bool>? AcceptIf { get; init; }

    /// <summary>
    /// Tickets that a consumer must have, one for each validator; by default none. When one expires, a fresh one is
    /// looked for.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// When the producer is online; by default with at least one connected consumer. Called once, with a fresh
    /// condition.
    /// </summary>
    public Func<ChannelCondition, ChannelCondition>? OnlineWhen { get; init; }

    /// <summary>
    /// Gets datums that no consumer was meant to get: none was subscribed, or no criteria matched. Written to
    /// without waiting; what it does not take is discarded and counted. Default none.
    /// </summary>
    public ChannelWriter<T>? UndeliveredSink { get; init; }

    /// <summary>How datums are encoded; null (the default) = as <see cref="Format"/> says. A codec does not change the stream's id.</summary>
    public IDatumCodec<T>? Codec { get; init; }

    /// <summary>
    /// How datums are serialized; null (the default) = <see cref="NetworkOptions.Format"/>. Producers and consumers connect only if their
    /// formats have the same name. It must not be set together with <see cref="Codec"/>.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Set by a broadcast.</summary>
    internal IConnectionFraming? Framing { get; init; }

    /// <summary>The same settings with one more condition on consumers, besides those there are.</summary>
    /// <param name="predicate">As <see cref="AcceptIf"/>.</param>
    public ProducerOptions<T> Require(Func<PeerInfo, bool> predicate) => this with { AcceptIf = PeerPredicate.And(AcceptIf, predicate) };

    /// <summary>The same settings with one more ticket that consumers must have.</summary>
    /// <param name="validator">Decides about tickets of its class.</param>
    public ProducerOptions<T> RequireTicket(ITicketValidator validator) => this with { Tickets = [.. Tickets, validator] };

    /// <summary>
    /// Throws <see cref="MosaikConfigurationException"/>, naming the property, when a value makes no sense.
    /// </summary>
    public void Validate()
    {
        OptionCheck.AtLeast(BufferSize, 1);
        OptionCheck.AtLeast(MaxBufferedBytes, 1);
        OptionCheck.AtLeast(MaxConsumers, 1);
        OptionCheck.AtLeast(MaxDatumBytes, 1);
        OptionCheck.Require(
            DrainTimeout is null || (DrainTimeout >= TimeSpan.Zero && DrainTimeout <= StreamsOptions.Longest),
            nameof(DrainTimeout),
            "must be from zero to one day");
        OptionCheck.NoNulls(Tickets);
        OptionCheck.Require(Codec is null || Format is null, nameof(Format), "must not be set together with Codec");
        OptionCheck.Defined(Lagging);
        OptionCheck.Require(
            StallTimeout > TimeSpan.Zero || StallTimeout == Timeout.InfiniteTimeSpan,
            nameof(StallTimeout),
            "must be longer than zero, or infinite");
    }

    /// <summary>The settings that were given here and are not those of a stream that exists.</summary>
    internal IEnumerable<string> IgnoredBeside(ProducerOptions<T> existing)
    {
        // Rules and codecs are often made anew for each call: their code counts, not their identity.
        (string Name, Func<ProducerOptions<T>, object?> Of)[] settings =
        [
            (nameof(BufferSize), static o => o.BufferSize), (nameof(MaxBufferedBytes), static o => o.MaxBufferedBytes),
            (nameof(Lagging), static o => o.Lagging), (nameof(StallTimeout), static o => o.StallTimeout),
            (nameof(DrainTimeout), static o => o.DrainTimeout), (nameof(MaxConsumers), static o => o.MaxConsumers),
            (nameof(MaxDatumBytes), static o => o.MaxDatumBytes), (nameof(UndeliveredSink), static o => o.UndeliveredSink),
            (nameof(AcceptIf), static o => o.AcceptIf?.Method), (nameof(OnlineWhen), static o => o.OnlineWhen?.Method),
            (nameof(Tickets), static o => string.Join(',', o.Tickets.Select(static t => t.Class))),
            (nameof(Codec), static o => o.Codec?.GetType()),
        ];
        var defaults = new ProducerOptions<T>();
        return settings.Where(s => !Equals(s.Of(this), s.Of(defaults)) && !Equals(s.Of(this), s.Of(existing))).Select(static s => s.Name);
    }
}
