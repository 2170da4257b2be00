using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>The node could not stay subscribed to the announcements of its network; it has stopped.</summary>
public sealed class AnnouncingFailedException : MosaikException
{
    internal AnnouncingFailedException(int attempts)
        : base($"The subscription to gossip announcements failed {attempts} times in a row, so this node cannot "
            + "discover peers. Restart the node.")
    {
    }
}
