using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>This node produces the stream already, where a new one was asked for.</summary>
public sealed class ProducerExistsException : MosaikException
{
    private readonly NetworkStreams _streams;
    private readonly object? _codec;

    internal ProducerExistsException(NetworkStreams streams, StreamId streamId, object? codec)
        : base($"This node produces stream {streamId.Describe()} already. Use Produce to share it, or another StreamId.")
    {
        (_streams, _codec) = (streams, codec);
        StreamId = streamId;
    }

    /// <summary>The stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>Opens a handle to the existing stream; it keeps its settings.</summary>
    /// <typeparam name="T">The datum.</typeparam>
    /// <exception cref="StreamTypeMismatchException">The stream carries another type.</exception>
    public Producer<T> OpenExisting<T>() => _streams.Produce(
        StreamId, _codec is IDatumCodec<T> codec ? new ProducerOptions<T> { Codec = codec } : new ProducerOptions<T> { Format = DatumFormat.Postcard });
}
