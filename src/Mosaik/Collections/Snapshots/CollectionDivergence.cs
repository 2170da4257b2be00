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
    /// Gets whether this node had all the history that the merge needed. If false, changes from this side are lost unless another member
    /// merges them, and a key that both sides changed may have an older value. Restarts, limited log retention and Rust members can cause this.
    /// </summary>
    public bool IsComplete { get; }

    /// <summary>Gets the number of earlier divergences that this reader missed because it was too slow.</summary>
    public long Missed { get; }
}
