using System.Threading.Channels;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// Explains why a stream is closed. It is the inner exception of every <see cref="ChannelClosedException"/> that Mosaik
/// throws.
/// </summary>
public sealed class StreamClosedException : MosaikException
{
    private StreamClosedException(StreamId streamId, string name, bool isNetworkStopped, Exception? failure)
        : base(
            failure is not null ? $"Stream {name} is closed: the node has failed. {failure.Message}"
            : isNetworkStopped ? $"Stream {name} is closed: the network has stopped."
            : $"Stream {name} is closed: its producer or consumer was disposed.",
            failure)
    {
        StreamId = streamId;
        IsNetworkStopped = isNetworkStopped;
    }

    /// <summary>The id of the closed stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>True if the node has stopped, or false if only this producer or consumer was closed.</summary>
    public bool IsNetworkStopped { get; }

    internal static ChannelClosedException CreateChannelClosedException(StreamId streamId, string name, bool isNetworkStopped, Exception? failure = null) =>
        new(new StreamClosedException(streamId, name, isNetworkStopped || failure is not null, failure));
}
