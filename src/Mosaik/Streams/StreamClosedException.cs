using System.Threading.Channels;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// Why a stream is closed: the inner exception of every <see cref="ChannelClosedException"/> of this library.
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

    /// <summary>The stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>Whether the whole network has stopped, rather than this producer or consumer.</summary>
    public bool IsNetworkStopped { get; }

    /// <param name="streamId">The stream.</param>
    /// <param name="name">What people call it.</param>
    /// <param name="isNetworkStopped">Whether the network has stopped.</param>
    /// <param name="failure">Why the node has failed, if it has.</param>
    internal static ChannelClosedException Of(StreamId streamId, string name, bool isNetworkStopped, Exception? failure = null) =>
        new(new StreamClosedException(streamId, name, isNetworkStopped || failure is not null, failure));
}
