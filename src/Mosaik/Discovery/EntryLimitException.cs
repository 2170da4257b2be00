using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// Adding a tag, stream, group or ticket would make this node's peer entry too large for other nodes to accept. The
/// entry was not changed.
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
