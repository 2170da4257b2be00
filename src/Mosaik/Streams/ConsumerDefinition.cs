using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// The consumer side of a <see cref="StreamDefinition{T}"/>. Pass it to code that may consume the stream but must not
/// produce it.
/// </summary>
/// <typeparam name="T">The message type.</typeparam>
public sealed class ConsumerDefinition<T>
{
    private readonly StreamDefinition<T> _definition;

    internal ConsumerDefinition(StreamDefinition<T> definition) => _definition = definition;

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId => _definition.StreamId;

    /// <inheritdoc cref="StreamDefinition{T}.Consumer"/>
    public Consumer<T> Consumer(NetworkStreams streams) => _definition.Consumer(streams);

    /// <inheritdoc cref="StreamDefinition{T}.OnlineConsumerAsync"/>
    public ValueTask<Consumer<T>> OnlineConsumerAsync(NetworkStreams streams, CancellationToken cancellationToken = default) =>
        _definition.OnlineConsumerAsync(streams, cancellationToken);
}
