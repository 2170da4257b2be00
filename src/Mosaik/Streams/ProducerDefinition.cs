using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// The producer side of a <see cref="StreamDefinition{T}"/>. Pass it to code that may produce the stream but must not
/// consume it.
/// </summary>
/// <typeparam name="T">The message type.</typeparam>
public sealed class ProducerDefinition<T>
{
    private readonly StreamDefinition<T> _definition;

    internal ProducerDefinition(StreamDefinition<T> definition) => _definition = definition;

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId => _definition.StreamId;

    /// <inheritdoc cref="StreamDefinition{T}.Producer"/>
    public Producer<T> Producer(NetworkStreams streams) => _definition.Producer(streams);

    /// <inheritdoc cref="StreamDefinition{T}.OnlineProducerAsync"/>
    public ValueTask<Producer<T>> OnlineProducerAsync(NetworkStreams streams, CancellationToken cancellationToken = default) =>
        _definition.OnlineProducerAsync(streams, cancellationToken);
}
