using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>
/// Describes a merge after a network partition. When the partition healed, the other side's history was kept, and the changes from this
/// node's side were merged into it. Where both sides changed the same item, the other side's value was kept.
/// </summary>
public class CollectionDivergence
{
    internal CollectionDivergence(MergeReport report, long missedCount) => (Merged, IsComplete, Missed) = (report.MergedCount, report.IsComplete, missedCount);

    /// <summary>Gets the number of changes from this side that were merged.</summary>
    public int Merged { get; }

    /// <summary>
    /// Gets whether this node had all the history that the merge needed. If false, changes from this side may be lost unless another member
    /// merges them, and a key that both sides changed may have an older value. History can be missing after a restart, because of log
    /// retention limits, or if the collection has Rust members.
    /// </summary>
    public bool IsComplete { get; }

    /// <summary>Gets the number of earlier reports that were dropped because the caller did not read them fast enough.</summary>
    public long Missed { get; }
}
