using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>
/// A divided network is one again, and this node was in a part whose history has given way. What only its part has changed is merged into
/// that of the others; what both have changed stays as the others have it.
/// </summary>
public class CollectionDivergence
{
    internal CollectionDivergence(MergeReport report, long missed) => (Merged, IsComplete, Missed) = (report.Merged, report.IsComplete, missed);

    /// <summary>How many changes of this part are in the collection.</summary>
    public int Merged { get; }

    /// <summary>
    /// Whether this node has looked at all changes of its part. False where it could not tell how the collection was when the network was
    /// divided: it joined later, or the collection has Rust members. Other members of its part may have merged the rest.
    /// </summary>
    public bool IsComplete { get; }

    /// <summary>How many earlier divergences this reader was too slow for.</summary>
    public long Missed { get; }
}
