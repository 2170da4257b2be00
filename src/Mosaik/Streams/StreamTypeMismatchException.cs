using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// A stream was opened with a message type that differs from the type with which this node already produces it.
/// </summary>
public sealed class StreamTypeMismatchException : MosaikException
{
    internal StreamTypeMismatchException(StreamId streamId, Type existing, Type requested)
        : base($"Stream {streamId.Describe()} is already open on this node with the message type {existing}, so it "
            + $"cannot be opened for {requested}. "
            + "Use the same type, or another StreamId.") => StreamId = streamId;

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId { get; }
}
