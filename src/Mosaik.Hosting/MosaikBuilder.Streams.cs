using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Hosting;

/// <content>Registers stream producers and consumers.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>Adds a producer that publishes to a stream, injected as <see cref="Producer{T}"/>.</summary>
    /// <param name="stream">The stream's name. Null derives it from the wire name of <typeparamref name="T"/>.</param>
    /// <param name="configure">Changes the producer options. Null keeps the defaults.</param>
    /// <typeparam name="T">The message type.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddProducer<T>(string? stream = null, Func<ProducerOptions<T>, ProducerOptions<T>>? configure = null) =>
        Add("producer", stream ?? typeof(T).Name, starter =>
        {
            var options = new ProducerOptions<T> { StreamId = stream is null ? (StreamId?)null : StreamId.From(stream) };
            return starter.Network.Streams.Produce(configure?.Invoke(options) ?? options);
        });

    /// <summary>
    /// Adds a consumer that subscribes to a stream, injected as <see cref="Consumer{T}"/>. The subscription starts with
    /// the host, so the application loses messages if it does not read from the consumer.
    /// </summary>
    /// <param name="stream">The stream's name. Null derives it from the wire name of <typeparamref name="T"/>.</param>
    /// <param name="configure">Changes the consumer options. Null keeps the defaults.</param>
    /// <typeparam name="T">The message type.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddConsumer<T>(string? stream = null, Func<ConsumerOptions<T>, ConsumerOptions<T>>? configure = null) =>
        Add("consumer", stream ?? typeof(T).Name, starter =>
        {
            var options = new ConsumerOptions<T> { StreamId = stream is null ? (StreamId?)null : StreamId.From(stream) };
            return starter.Network.Streams.Consume(configure?.Invoke(options) ?? options);
        });
}
