using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// A node's own entry cannot take another tag, stream, group or ticket: other nodes would not accept it, and forget the node. Nothing was
/// changed.
/// </summary>
public sealed class EntryLimitException : MosaikException
{
    internal EntryLimitException(PeerEntry entry)
        : base($"What a node tells of itself takes at most {LocalEntry.MaxBytes} bytes, 32 for each tag, stream, group and collection; "
            + $"this would make {entry.Bytes.Length}, with {entry.Layout.Tags.Count} tags, {entry.Layout.Streams.Count} streams, "
            + $"{entry.Layout.Groups.Count} groups and collections, and {entry.Layout.TicketCount} tickets. Remove or dispose some, "
            + "put many subjects into one stream or map, or spread them over several nodes.")
    {
    }
}
