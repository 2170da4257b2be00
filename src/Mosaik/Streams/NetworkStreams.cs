using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <summary>Provides typed publish/subscribe streams with at-most-once delivery (<c>network.Streams</c>).</summary>
/// <remarks>
/// This class is thread-safe. A consumer receives messages from a producer on its own node only if
/// <see cref="ConsumerOptions{T}.IncludeOwnNode"/> is true.
/// </remarks>
public sealed partial class NetworkStreams
{
    private static readonly StreamId EmptyNameId = "";

    // A driver runs one produced stream, and each Producer<T> is a handle to it. The node advertises its streams in its gossiped peer entry.
    // This lock guards both the driver table and that advertised list, so a stream that is concurrently closed and recreated stays
    // advertised. Lock order: this lock, then a driver's lock.
    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly Dictionary<StreamId, ProducerDriver> _producers = [];
    private readonly List<IConsumerWorker> _consumers = [];
    private readonly List<(ProducerDriver Driver, Task Closed)> _closing = [];

    internal NetworkStreams(StreamContext context) => _context = context;

    /// <summary>
    /// Returns a producer for a stream. The first call on a node creates and advertises the stream, and later calls
    /// return additional handles to it.
    /// </summary>
    /// <param name="options">The options for a new stream. An existing stream keeps its original options.</param>
    /// <typeparam name="T">The message type. It is serialized by reflection unless it has <c>[GenerateShape]</c>.</typeparam>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="StreamTypeMismatchException">The stream exists with a different message type.</exception>
    /// <exception cref="NotSupportedException">The message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
    /// <exception cref="EntryLimitException">This node's peer entry would exceed its size limit.</exception>
    /// <example>
    /// Writes wait until a consumer on another node has subscribed:
    /// <code>
    /// await using var prices = network.Streams.Produce&lt;decimal&gt;("prices");
    /// await prices.WriteAsync(21.5m);
    /// </code>
    /// </example>
    public Producer<T> Produce<T>(ProducerOptions<T>? options = null)
    {
        if (TryProduceNew(options, out var producer) || options is null)
            return producer;
        var ignoredOptions = options.FindIgnoredOptions(producer.Options).ToArray();
        if (ignoredOptions.Length > 0)
            StreamsLog.ProducerOptionsIgnored(_context.Logger, producer.StreamId.Describe(), string.Join(", ", ignoredOptions));
        return producer;
    }

    /// <summary>
    /// Returns a producer for a stream with an explicit name or id. Use this overload for streams that several programs
    /// share.
    /// </summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})"/>
    /// <param name="streamId">The stream's id or name. It overrides the id in the options.</param>
    /// <param name="options">The options for a new stream. An existing stream keeps its original options.</param>
    public Producer<T> Produce<T>(StreamId streamId, ProducerOptions<T>? options = null) =>
        Produce((options ?? new ProducerOptions<T>()) with { StreamId = streamId });

    /// <summary>Returns a producer for the stream that a shared definition describes.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})"/>
    /// <param name="definition">The stream's definition.</param>
    [OverloadResolutionPriority(-1)] // an ambiguous argument still binds to the options overload
    public Producer<T> Produce<T>(StreamDefinition<T> definition)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return Produce(definition.ToProducerOptions());
    }

    /// <summary>Creates a stream and returns its producer. Fails if this node already produces the stream.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})" path="/typeparam"/>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <exception cref="ProducerExistsException">
    /// This node already produces the stream. Call <see cref="ProducerExistsException.OpenExisting{T}"/> to get a handle to it.
    /// </exception>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="StreamTypeMismatchException">The stream exists with a different message type.</exception>
    /// <exception cref="NotSupportedException">The message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
    public Producer<T> ProduceNew<T>(ProducerOptions<T>? options = null)
    {
        if (TryProduceNew(options, out var producer))
            return producer;
        producer.TryComplete(); // closes the extra handle
        throw new ProducerExistsException(this, producer.StreamId, producer.Options.Codec);
    }

    /// <summary>Creates a stream, or opens another handle to it if this node already produces it.</summary>
    /// <inheritdoc cref="Produce{T}(ProducerOptions{T})" path="/typeparam"/>
    /// <param name="options">The options for a new stream. An existing stream keeps its original options.</param>
    /// <param name="producer">A handle to the stream.</param>
    /// <returns>True if the stream was created, or false if it already existed.</returns>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="StreamTypeMismatchException">The stream exists with a different message type.</exception>
    /// <exception cref="NotSupportedException">The message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
    public bool TryProduceNew<T>(ProducerOptions<T>? options, out Producer<T> producer)
    {
        options ??= new ProducerOptions<T>();
        options.Validate();
        var id = ResolveId<T>(options.StreamId);
        if (options.ChosenLagging is null && options.Lagging != _context.DefaultLagPolicy)
            options = options with { Lagging = _context.DefaultLagPolicy };

        // The format can change the stream id, so that only nodes with the same format connect.
        if (options.Codec is null && StreamFormat<T>.Resolve(id, options.Format, _context.DefaultFormat) is { Codec: not null } format)
        {
            id = format.Id;
            options = options with { Codec = format.Codec, Format = null };
        }

        lock (_lock)
        {
            if (_context.IsStopping)
                throw new NetworkClosedException();
            if (_producers.TryGetValue(id, out var existing))
            {
                if (existing is not ProducerDriver<T> typedDriver)
                    throw new StreamTypeMismatchException(id, existing.MessageType, typeof(T));
                if (typedDriver.TryOpenHandle())
                {
                    producer = new Producer<T>(this, typedDriver);
                    return false;
                }
            }

            // The table may still contain an old driver whose last handle is closing. The new driver replaces it, and the old driver drains
            // independently.
            var driver = new ProducerDriver<T>(_context, id, GetRustAlias<T>(id), options);
            Advertise(driver);
            if (_producers.TryGetValue(id, out var closingDriver))
                RemoveAndCloseProducer(closingDriver);
            _producers[id] = driver;
            _context.Metrics.OnProducerOpened();
            if (_context.HasRefusedMissingStream)
            {
                _context.HasRefusedMissingStream = false;
                _context.Discovery.Driver.AnnounceStreamsAgain();
            }

            producer = new Producer<T>(this, driver);
            return true;
        }
    }

    /// <summary>
    /// Creates a consumer that subscribes to all producers of a stream, including producers that join later.
    /// </summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <typeparam name="T">The message type. It is serialized by reflection unless it has <c>[GenerateShape]</c>.</typeparam>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="NotSupportedException">The message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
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
        return new Consumer<T>(AddConsumer(options));
    }

    private ConsumerDriver<T> AddConsumer<T>(ConsumerOptions<T> options)
    {
        lock (_lock)
        {
            if (_context.IsStopping)
                throw new NetworkClosedException();
            var id = ResolveId<T>(options.StreamId);
            if (options.Codec is null)
            {
                var format = StreamFormat<T>.Resolve(id, options.Format, _context.DefaultFormat);
                id = format.Id;
                // Mismatch lets the consumer warn about producers that publish the stream in another format.
                options = options with { Codec = format.Codec, Format = null, Mismatch = format.Mismatch, OtherCodec = options.OtherCodec ?? format.OtherCodec };
            }

            var driver = new ConsumerDriver<T>(_context, id, GetRustAlias<T>(id), options, RemoveConsumer);
            foreach (var other in _consumers)
            {
                other.OnOtherConsumer(id);
                driver.OnOtherConsumer(other.StreamId);
            }

            _consumers.Add(driver);
            return driver;
        }
    }

    /// <summary>
    /// Creates a consumer for a stream with an explicit name or id. Use this overload for streams that several programs
    /// share.
    /// </summary>
    /// <inheritdoc cref="Consume{T}(ConsumerOptions{T})"/>
    /// <param name="streamId">The stream's id or name. It overrides the id in the options.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    public Consumer<T> Consume<T>(StreamId streamId, ConsumerOptions<T>? options = null) =>
        Consume((options ?? new ConsumerOptions<T>()) with { StreamId = streamId });

    /// <summary>Creates a consumer for the stream that a shared definition describes.</summary>
    /// <inheritdoc cref="Consume{T}(ConsumerOptions{T})"/>
    /// <param name="definition">The stream's definition.</param>
    [OverloadResolutionPriority(-1)] // an ambiguous argument still binds to the options overload
    public Consumer<T> Consume<T>(StreamDefinition<T> definition)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return Consume(definition.ToConsumerOptions());
    }

    /// <summary>
    /// Subscribes to a stream for the duration of an enumeration. Leaving the loop for any reason closes the
    /// subscription.
    /// </summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <typeparam name="T">The message type. It is serialized by reflection unless it has <c>[GenerateShape]</c>.</typeparam>
    /// <returns>
    /// The messages, until the network is closed. Requesting the first item subscribes, and can throw the same
    /// exceptions as <see cref="Consume{T}(ConsumerOptions{T})"/>.
    /// </returns>
    /// <exception cref="ChannelClosedException">The node has failed.</exception>
    public IAsyncEnumerable<T> ReadAllAsync<T>(ConsumerOptions<T>? options = null, CancellationToken cancellationToken = default) =>
        new ReadingLoop<T>(() => Consume(options), consumer => ReadAndCloseAsync(consumer, cancellationToken));

    private static async IAsyncEnumerable<T> ReadAndCloseAsync<T>(Consumer<T> consumer, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var closing = ((IAsyncDisposable)consumer).ConfigureAwait(false);
        await foreach (var message in consumer.ReadUnmarkedAsync(cancellationToken).ConfigureAwait(false))
            yield return message;
    }

    /// <inheritdoc cref="ReadAllAsync{T}(ConsumerOptions{T}, CancellationToken)"/>
    /// <param name="streamId">The stream's id, or a name that converts to an id.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    public IAsyncEnumerable<T> ReadAllAsync<T>(StreamId streamId, CancellationToken cancellationToken = default) =>
        ReadAllAsync(new ConsumerOptions<T> { StreamId = streamId }, cancellationToken);

    /// <summary>Finds a producer by stream id or, failing that, by alias (the id that Rust mosaik derives from the message type).</summary>
    internal ProducerDriver? FindProducer(StreamId stream)
    {
        lock (_lock)
            return _producers.GetValueOrDefault(stream) ?? _producers.Values.Where(s => s.Alias == stream).MinBy(s => (UniqueId)s.StreamId);
    }

    /// <summary>Finds the producer that a consumer asks for. If there is none, the next producer tells the consumer to try again.</summary>
    internal ProducerDriver? FindProducerForSubscription(StreamId stream)
    {
        lock (_lock)
        {
            var producer = FindProducer(stream);
            if (producer is null)
                _context.HasRefusedMissingStream = true;
            return producer;
        }
    }

    /// <summary>Returns the id of a local stream that differs from the given one only in its format, or null.</summary>
    internal StreamId? FindStreamWithOtherFormat(StreamId stream)
    {
        lock (_lock)
            return _producers.Values.FirstOrDefault(producer => FormatMismatch.DifferOnlyInFormat(producer.StreamId, stream))?.StreamId;
    }

    /// <summary>Returns the counters of the open streams, ordered by id. Consumers of the same stream are summed.</summary>
    internal IReadOnlyList<StreamTrafficCounters> GetCounters()
    {
        lock (_lock)
        {
            var produced = _producers.Values.Select(static producer => producer.Counters);
            var consumed = _consumers.Select(static consumer => consumer.Counters)
                .GroupBy(static counters => counters.Stream).Select(static group => group.Aggregate(StreamTrafficCounters.Add));
            return [.. produced.Concat(consumed).OrderBy(static c => c.Stream).ThenByDescending(static c => c.IsProducer)];
        }
    }

    /// <summary>Returns the findings about blocked streams and shared subscriptions.</summary>
    internal IEnumerable<Finding> ReadFindings()
    {
        ProducerDriver[] producers;
        IConsumerWorker[] consumers;
        lock (_lock)
            (producers, consumers) = ([.. _producers.Values], [.. _consumers]);
        if (producers.Length + consumers.Length == 0)
            return [];
        return producers.OrderBy(static producer => producer.StreamId).Select(static producer => producer.Diagnose())
            .Concat(consumers.Select(static consumer => consumer.Diagnose())).OfType<Finding>()
            .Concat(DiagnoseSharing()).OrderByDescending(static finding => finding.Level).Take(StreamHealth.MaxFindings);
    }

    internal IReadOnlyList<ConsumerLag> GetConsumerLags(StreamId stream)
    {
        lock (_lock)
            return _producers.GetValueOrDefault(stream)?.Lags ?? [];
    }

    /// <summary>Releases a producer handle, and closes the stream if it was the last.</summary>
    internal void Release<T>(ProducerDriver<T> driver, ProducerHandle handle)
    {
        driver.FailPendingSends(handle);
        if (!driver.CloseHandle())
            return;
        lock (_lock)
            RemoveAndCloseProducer(driver);
    }

    /// <summary>
    /// Stops all streams. Producers drain and close with GracefulShutdown, and consumers close with Cancelled. Messages that consumers have
    /// already received stay readable. Repeated calls also wait for completion.
    /// </summary>
    internal async ValueTask StopAsync()
    {
        IConsumerWorker[] consumers;
        Task[] closing;
        // Broadcasts must stop waiting for peers that are still connecting. A graceful shutdown waits for those peers earlier, in LingerAsync.
        foreach (var broadcast in GetBroadcasts())
            broadcast.StopLingering();
        lock (_lock)
        {
            _context.IsStopping = true;
            foreach (var driver in _producers.Values.ToArray())
                RemoveAndCloseProducer(driver);
            closing = [.. _closing.Select(static item => item.Closed)];
            consumers = [.. _consumers];
        }

        foreach (var consumer in consumers)
            consumer.BeginStop();
        await Task.WhenAll(closing).ConfigureAwait(false);
        foreach (var consumer in consumers)
            await consumer.WhenStoppedAsync().ConfigureAwait(false);
    }

    private static StreamId GetDefaultId<T>() => WireNames.Of<T>();

    /// <summary>
    /// Returns the id that Rust mosaik derives from the message type. Returns null if the stream does not use the type's default id, or if
    /// the type has no separate Rust name.
    /// </summary>
    private static StreamId? GetRustAlias<T>(StreamId id)
    {
        try
        {
            return id == GetDefaultId<T>() && WireNames.GetRustName(typeof(T)) is { } name
                ? StreamId.From(name)
                : default(StreamId?); // a plain null would be implicitly converted from string to an id
        }
        catch (NotSupportedException)
        {
            return null; // a type without a wire name has no default id, so its streams use explicit ids
        }
    }

    private StreamId ResolveId<T>(StreamId? explicitId)
    {
        if (explicitId == EmptyNameId)
            StreamsLog.EmptyName(_context.Logger);
        return explicitId ?? GetDefaultId<T>();
    }

    /// <summary>
    /// Adds a new stream to the node's peer entry. If the entry would exceed its size limit, the stream is closed before any peer sees it.
    /// </summary>
    private void Advertise(ProducerDriver driver)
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
        _closing.RemoveAll(static item => item.Closed.IsCompletedSuccessfully);
        _closing.Add((driver, _context.Scheduler.Start(() => driver.CloseAsync(() => StopAdvertising(driver)))));
    }

    /// <summary>Removes a driver from the table and starts draining it, unless it was already removed. The caller must hold the lock.</summary>
    private void RemoveAndCloseProducer(ProducerDriver driver)
    {
        if (!_producers.TryGetValue(driver.StreamId, out var current) || current != driver)
            return;
        _producers.Remove(driver.StreamId);
        BeginClosing(driver);
        _context.Metrics.OnProducerClosed();
    }

    /// <summary>
    /// Removes a stream from the node's peer entry, unless it was recreated. Skipped on shutdown, where the leave notification covers all
    /// streams.
    /// </summary>
    private void StopAdvertising(ProducerDriver driver)
    {
        lock (_lock)
        {
            if (!_context.IsStopping)
                _context.Discovery.RemoveStreams([.. driver.Ids.Where(id => FindProducer(id) is null)]);
        }
    }

    private void RemoveConsumer(IConsumerWorker consumer)
    {
        lock (_lock)
            _consumers.Remove(consumer);
    }
}
