using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>A flush has failed, because a shared subscription has given up messages. The producer remains usable.</summary>
/// <remarks>The messages may be from any writer of the stream on this node. <see cref="ProducerOptions{T}.UndeliveredSink"/> receives them.</remarks>
public sealed class MessagesLostException : MosaikException
{
    internal MessagesLostException(string stream, string subscription, long count, (string Reason, string Fix) cause)
        : base(FormattableString.Invariant(
            $"The shared subscription {subscription} of stream {stream} has given up {count} messages, because {cause.Reason}. {cause.Fix}"))
        => (Subscription, Count) = (subscription, count);

    /// <summary>The name of the shared subscription.</summary>
    public string Subscription { get; }

    /// <summary>The number of messages that were given up, and that no earlier flush had reported.</summary>
    public long Count { get; }
}
