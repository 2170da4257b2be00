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
        : base($"A node's peer entry is limited to {LocalEntry.MaxBytes} bytes, and each tag, stream, group and collection uses 32. "
            + $"This change needs {entry.Bytes.Length} bytes, for {entry.Layout.Tags.Count} tags, {entry.Layout.Streams.Count} streams, "
            + $"{entry.Layout.Groups.Count} groups and collections, and {entry.Layout.TicketCount} tickets. Remove or dispose some, "
            + "combine several subjects into one stream or map, or spread them over several nodes.")
    {
    }
}
