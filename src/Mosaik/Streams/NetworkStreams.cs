using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <summary>The streams of a network: produce and consume typed data.</summary>
/// <remarks>
/// <para>Thread-safe. A node consumes from itself only with <see cref="ConsumerOptions{T}.IncludeOwnNode"/>.</para>
/// <para>What the node's entry lists follows the table of producers: both change under one lock, so that a stream that is
/// closed and made again at the same moment stays listed. Lock order: this lock, then a producer's.</para>
/// </remarks>
public sealed partial class NetworkStreams
{
    private static readonly StreamId Unnamed = "";

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly Dictionary<StreamId, ProducerDriver> _producers = [];
    private readonly List<IConsumerWorker> _consumers = [];
    private readonly List<Task> _closing = [];

    internal NetworkStreams(StreamContext context) => _context = context;

    /// <summary>
    /// Opens a handle to a stream that this node produces; the first one creates and announces the stream.
    /// </summary>
    /// <param name="options">Settings, used when the stream is created; an existing stream keeps its own.</param>
    /// <typeparam name="T">The datum: any type with a shape (<c>[GenerateShape]</c>), or a plain one through
    /// reflection.</typeparam>
    /// <exception cref="MosaikConfigurationException">A setting makes no sense; the message names it.</exception>
    /// <exception cref="StreamTypeMismatchException">The stream exists with another type of datum.</exception>
    /// <exception cref="NotSupportedException">The type has no shape and no codec.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    /// <exception cref="EntryLimitException">This node has as many tags, streams and groups as it can tell others of.</exception>
    /// <example>
    /// Writes wait until a consumer on another node has subscribed:
    /// <code>
    /// await using var prices = network.Streams.Produce&lt;decimal&gt;("prices");
    /// await prices.WriteAsync(21.5m);
    /// </code>
    /// </example>
    public Producer<T> Produce<T>(ProducerOptions<T>? options = null)
    {
        if (!TryProduceNew(options, out var producer) && options?.IgnoredBeside(producer.Options).ToArray() is [_, ..] ignored)
            StreamsLog.ProducedAgain(_context.Logger, producer.StreamId.Describe(), string.Join(", ", ignored));
        return producer;
    }

    /// <summary>The same for a stream with an explicit name or id, which is what programs share.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})"/>
    /// <param name="streamId">The stream; text becomes its id. Takes the place of the one in the settings.</param>
    /// <param name="options">Settings, used when the stream is created; an existing stream keeps its own.</param>
    public Producer<T> Produce<T>(StreamId streamId, ProducerOptions<T>? options = null) =>
        Produce((options ?? new ProducerOptions<T>()) with { StreamId = streamId });

    /// <summary>The same for a stream that was defined once for all its users.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})"/>
    /// <param name="definition">The stream.</param>
    [OverloadResolutionPriority(-1)] // what has always meant settings goes on doing so
    public Producer<T> Produce<T>(StreamDefinition<T> definition)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return Produce(definition.ToProducerOptions());
    }

    /// <summary>Creates a stream; fails where this node produces it already.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})" path="/typeparam"/>
    /// <param name="options">Settings.</param>
    /// <exception cref="ProducerExistsException">The stream exists; the exception opens a handle to it.</exception>
    /// <exception cref="MosaikConfigurationException">A setting makes no sense; the message names it.</exception>
    /// <exception cref="StreamTypeMismatchException">The stream exists with another type of datum.</exception>
    /// <exception cref="NotSupportedException">The type has no shape and no codec.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    public Producer<T> ProduceNew<T>(ProducerOptions<T>? options = null)
    {
        if (TryProduceNew(options, out var producer))
            return producer;
        producer.TryComplete();
        throw new ProducerExistsException(this, producer.StreamId, producer.Options.Codec);
    }

    /// <summary>Creates a stream, or opens a handle to it where this node produces it already.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})" path="/typeparam"/>
    /// <param name="options">Settings, used when the stream is created.</param>
    /// <param name="producer">A handle to the stream.</param>
    /// <returns>Whether the stream was created.</returns>
    /// <exception cref="MosaikConfigurationException">A setting makes no sense; the message names it.</exception>
    /// <exception cref="StreamTypeMismatchException">The stream exists with another type of datum.</exception>
    /// <exception cref="NotSupportedException">The type has no shape and no codec.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    public bool TryProduceNew<T>(ProducerOptions<T>? options, out Producer<T> producer)
    {
        options ??= new ProducerOptions<T>();
        options.Validate();
        var id = IdOf<T>(options.StreamId);
        if (options.Codec is null && StreamFormat<T>.Of(id, options.Format, _context.DefaultFormat) is { Codec: not null } format)
            (id, options) = (format.Id, options with { Codec = format.Codec, Format = null });
        lock (_lock)
        {
            if (_context.IsStopping)
                throw new NetworkClosedException();
            if (_producers.TryGetValue(id, out var existing))
            {
                if (existing is not ProducerDriver<T> same)
                    throw new StreamTypeMismatchException(id, existing.ElementType, typeof(T));
                if (same.TryOpenHandle())
                {
                    producer = new Producer<T>(this, same);
                    return false;
                }
            }

            // The new one takes the place of one whose last handle is being closed, which goes on draining by itself.
            var driver = new ProducerDriver<T>(_context, id, AliasOf<T>(id), options);
            List(driver);
            if (_producers.TryGetValue(id, out var leaving))
                CloseUnderLock(leaving);
            _producers[id] = driver;
            _context.Metrics.ProducerOpened();
            producer = new Producer<T>(this, driver);
            return true;
        }
    }

    /// <summary>Subscribes to a stream of every producer in the catalog, those that appear later included.</summary>
    /// <param name="options">Settings.</param>
    /// <typeparam name="T">The datum: any type with a shape (<c>[GenerateShape]</c>), or a plain one through
    /// reflection.</typeparam>
    /// <exception cref="MosaikConfigurationException">A setting makes no sense; the message names it.</exception>
    /// <exception cref="NotSupportedException">The type has no shape and no codec.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    /// <example>
    /// <code>
    /// await using var prices = network.Streams.Consume&lt;decimal&gt;("prices");
    /// await foreach (var price in prices)
    ///     Console.WriteLine(price);
    /// </code>
    /// </example>
    public Consumer<T> Consume<T>(ConsumerOptions<T>? options = null)
    {
        options ??= new ConsumerOptions<T>();
        options.Validate();
        lock (_lock)
        {
            if (_context.IsStopping)
                throw new NetworkClosedException();
            var id = IdOf<T>(options.StreamId);
            if (options.Codec is null)
            {
                var format = StreamFormat<T>.Of(id, options.Format, _context.DefaultFormat);
                (id, options) = (format.Id, options with { Codec = format.Codec, Format = null, Mismatch = format.Mismatch });
            }

            var driver = new ConsumerDriver<T>(_context, id, AliasOf<T>(id), options, Forget);
            _consumers.Add(driver);
            return new Consumer<T>(driver);
        }
    }

    /// <summary>The same for a stream with an explicit name or id, which is what programs share.</summary>
    /// <inheritdoc cref="Consume{T}(ConsumerOptions{T})"/>
    /// <param name="streamId">The stream; text becomes its id. Takes the place of the one in the settings.</param>
    /// <param name="options">Settings.</param>
    public Consumer<T> Consume<T>(StreamId streamId, ConsumerOptions<T>? options = null) =>
        Consume((options ?? new ConsumerOptions<T>()) with { StreamId = streamId });

    /// <summary>The same for a stream that was defined once for all its users.</summary>
    /// <inheritdoc cref="Consume{T}(ConsumerOptions{T})"/>
    /// <param name="definition">The stream.</param>
    [OverloadResolutionPriority(-1)] // what has always meant settings goes on doing so
    public Consumer<T> Consume<T>(StreamDefinition<T> definition)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return Consume(definition.ToConsumerOptions());
    }

    /// <summary>
    /// Subscribes to a stream for as long as it is read: leaving the loop, however it is left, closes the subscription.
    /// </summary>
    /// <param name="options">Settings.</param>
    /// <param name="cancellationToken">Ends the enumeration with an exception.</param>
    /// <typeparam name="T">The datum: any type with a shape (<c>[GenerateShape]</c>), or a plain one through
    /// reflection.</typeparam>
    /// <returns>The datums, until the network is closed. The first step subscribes, and throws as
    /// <see cref="Consume{T}(ConsumerOptions{T})"/> does.</returns>
    /// <exception cref="ChannelClosedException">The node has failed.</exception>
    public async IAsyncEnumerable<T> ReadAllAsync<T>(
        ConsumerOptions<T>? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var consumer = Consume(options);
        await using var closing = ((IAsyncDisposable)consumer).ConfigureAwait(false);
        await foreach (var datum in consumer.WithCancellation(cancellationToken).ConfigureAwait(false))
            yield return datum;
    }

    /// <inheritdoc cref="ReadAllAsync{T}(ConsumerOptions{T}, CancellationToken)"/>
    /// <param name="streamId">The stream; text becomes its id.</param>
    /// <param name="cancellationToken">Ends the enumeration with an exception.</param>
    public IAsyncEnumerable<T> ReadAllAsync<T>(StreamId streamId, CancellationToken cancellationToken = default) =>
        ReadAllAsync(new ConsumerOptions<T> { StreamId = streamId }, cancellationToken);

    /// <summary>The driver of a stream, for the acceptor; where no stream has the id itself, one that has it as its second.</summary>
    internal ProducerDriver? Find(StreamId stream)
    {
        lock (_lock)
            return _producers.GetValueOrDefault(stream) ?? _producers.Values.Where(s => s.Alias == stream).MinBy(s => (UniqueId)s.StreamId);
    }

    /// <summary>What is open now, ascending by stream; several consumers of one stream count as one.</summary>
    internal IReadOnlyList<StreamTally> Tallies()
    {
        lock (_lock)
        {
            return
            [
                .. _producers.Values.Select(static s => s.Tally)
                    .Concat(_consumers.Select(static c => c.Tally).GroupBy(static t => t.Stream).Select(static g => g.Aggregate(StreamTally.Add)))
                    .OrderBy(static t => t.Stream).ThenByDescending(static t => t.IsProducer),
            ];
        }
    }

    /// <summary>How the consumers of a stream that this node produces keep up.</summary>
    internal IReadOnlyList<ConsumerLag> LagsOf(StreamId stream)
    {
        lock (_lock)
            return _producers.GetValueOrDefault(stream)?.Lags ?? [];
    }

    /// <summary>A producer handle was closed; the last one takes its stream with it.</summary>
    internal void Release<T>(ProducerDriver<T> driver, ProducerHandle handle)
    {
        driver.FailWaitsOf(handle);
        if (!driver.CloseHandle())
            return;
        lock (_lock)
            CloseUnderLock(driver);
    }

    /// <summary>
    /// The network stops: producers drain and say 204, consumers leave with 102; what was queued stays readable. May be
    /// called again, and waits again.
    /// </summary>
    internal async ValueTask StopAsync()
    {
        IConsumerWorker[] consumers;
        Task[] closing;
        lock (_lock)
        {
            _context.IsStopping = true;
            foreach (var driver in _producers.Values.ToArray())
                CloseUnderLock(driver);
            closing = [.. _closing];
            consumers = [.. _consumers];
        }

        foreach (var consumer in consumers)
            consumer.BeginStop();
        await Task.WhenAll(closing).ConfigureAwait(false);
        foreach (var consumer in consumers)
            await consumer.StoppedAsync().ConfigureAwait(false);
    }

    private static StreamId DefaultIdOf<T>() => WireNames.Of<T>();

    /// <summary>
    /// The second id of a stream that has the default id of its type: the one that Rust derives, if that is another.
    /// </summary>
    private static StreamId? AliasOf<T>(StreamId id)
    {
        try
        {
            return id == DefaultIdOf<T>() && WireNames.InRust(typeof(T)) is { } name
                ? StreamId.From(name)
                : default(StreamId?); // null would become an id, as any text does
        }
        catch (NotSupportedException)
        {
            return null; // a type without a wire name has no default id; its streams have ids of their own
        }
    }

    private StreamId IdOf<T>(StreamId? given)
    {
        if (given == Unnamed)
            StreamsLog.EmptyName(_context.Logger);
        return given ?? DefaultIdOf<T>();
    }

    /// <summary>Puts a new stream into the node's entry; one that does not fit there ends before anybody has seen it.</summary>
    private void List(ProducerDriver driver)
    {
        try
        {
            _context.Discovery.AddStreams(driver.Ids);
        }
        catch (EntryLimitException)
        {
            BeginClosing(driver);
            throw;
        }
    }

    private void BeginClosing(ProducerDriver driver)
    {
        driver.MarkClosed();
        _closing.RemoveAll(static task => task.IsCompletedSuccessfully);
        _closing.Add(_context.Scheduler.Start(() => driver.CloseAsync(() => Unlist(driver))));
    }

    /// <summary>Takes a driver out of the table and lets it drain; nothing if that was done before.</summary>
    private void CloseUnderLock(ProducerDriver driver)
    {
        if (!_producers.TryGetValue(driver.StreamId, out var current) || current != driver)
            return;
        _producers.Remove(driver.StreamId);
        BeginClosing(driver);
        _context.Metrics.ProducerClosed();
    }

    /// <summary>
    /// Takes a stream out of the node's entry, unless it was made again. A node that leaves says so at once for all streams.
    /// </summary>
    private void Unlist(ProducerDriver driver)
    {
        lock (_lock)
        {
            if (!_context.IsStopping)
                _context.Discovery.RemoveStreams([.. driver.Ids.Where(id => Find(id) is null)]);
        }
    }

    private void Forget(IConsumerWorker consumer)
    {
        lock (_lock)
            _consumers.Remove(consumer);
    }
}
