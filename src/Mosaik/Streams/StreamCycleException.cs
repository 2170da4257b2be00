using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// A handler or reading loop has written to a stream whose receivers wait for that same handler or loop, and the reserve for such writes is used
/// up. The write would never complete, so the message was not sent.
/// </summary>
public sealed class StreamCycleException : MosaikException
{
    internal StreamCycleException(StreamId streamId, string cycle)
        : base($"The write to stream {streamId.Describe()} would wait for itself in the cycle {cycle}, whose buffer and reserve are full. "
            + "The message was not sent. Write fewer messages for each one that is read, raise BufferSize and MaxBufferedBytes, "
            + "or put the follow-up work into a work queue.") => StreamId = streamId;

    /// <summary>The id of the stream that was written.</summary>
    public StreamId StreamId { get; }
}
