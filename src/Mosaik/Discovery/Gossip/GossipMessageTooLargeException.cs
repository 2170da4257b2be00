using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip;

/// <summary>A broadcast does not fit into one gossip frame. Nothing was sent.</summary>
internal sealed class GossipMessageTooLargeException : MosaikException
{
    public GossipMessageTooLargeException(int limit, int actualSize)
        : base($"A gossip message is limited to {limit} bytes of content, but this one has {actualSize}.") =>
        (Limit, ActualSize) = (limit, actualSize);

    /// <summary>The maximum content size, in bytes.</summary>
    public int Limit { get; }

    /// <summary>The size of the content in bytes.</summary>
    public int ActualSize { get; }
}
