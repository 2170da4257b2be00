using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>
/// Describes the merge after a network partition in which this node was on the losing side. Changes made only on this
/// side are merged into the other side's history. Where both sides changed the same item, the other side wins.
/// </summary>
public class CollectionDivergence
{
    internal CollectionDivergence(MergeReport report, long missed) => (Merged, IsComplete, Missed) = (report.Merged, report.IsComplete, missed);

    /// <summary>Gets the number of changes from this side that were merged.</summary>
    public int Merged { get; }

    /// <summary>
    /// Gets whether this node examined all changes from its side. It is false if the node lacked the state from before
    /// the partition, because it joined or restarted later, or the collection has Rust members. Other members of this side may have
    /// merged the rest.
    /// </summary>
    public bool IsComplete { get; }

    /// <summary>Gets the number of earlier divergences that this reader missed because it was too slow.</summary>
    public long Missed { get; }
}
