using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>A new stream was requested, but this node already produces a stream with that id.</summary>
public sealed class ProducerExistsException : MosaikException
{
    private readonly NetworkStreams _streams;
    private readonly object? _codec; // the existing stream's codec, or null if it uses postcard (the default binary format)

    internal ProducerExistsException(NetworkStreams streams, StreamId streamId, object? codec)
        : base($"This node already produces stream {streamId.Describe()}. Call Produce to share it, or use another StreamId.")
    {
        (_streams, _codec) = (streams, codec);
        StreamId = streamId;
    }

    /// <summary>The id of the existing stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>Opens a handle to the existing stream, which keeps its original options.</summary>
    /// <typeparam name="T">The message type.</typeparam>
    /// <exception cref="StreamTypeMismatchException">The stream has a different message type.</exception>
    public Producer<T> OpenExisting<T>() => _streams.Produce(
        StreamId, _codec is IDatumCodec<T> codec ? new ProducerOptions<T> { Codec = codec } : new ProducerOptions<T> { Format = DatumFormat.Postcard });
}
