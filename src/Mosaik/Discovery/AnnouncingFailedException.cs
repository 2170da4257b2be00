using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>The node has stopped because it could not stay subscribed to its network's gossip announcements.</summary>
public sealed class AnnouncingFailedException : MosaikException
{
    internal AnnouncingFailedException(int attempts)
        : base($"The subscription to gossip announcements failed {attempts} times in a row, so this node cannot "
            + "discover peers. Restart the node.")
    {
    }
}
