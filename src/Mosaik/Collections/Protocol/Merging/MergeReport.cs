using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The outcome of a merge. When a network partition heals, one side's log wins, and a member of the other side reapplies its local changes
/// to that log. Public types such as <c>MapDivergence</c> are built from the report, which does not change after it is published.
/// </summary>
internal sealed class MergeReport
{
    /// <summary>The number of local changes that the winning log contains.</summary>
    public int MergedCount { get; set; }

    /// <summary>
    /// The conflicts that the local side lost. In each, <c>Before</c> is the discarded local value and <c>After</c> is the value that was
    /// kept.
    /// </summary>
    public List<TreeChange<StoredItem>> Conflicts { get; } = [];

    /// <summary>The local state of a list (<c>Vec</c>) that could not be merged; otherwise, null. Only appends to a list can be merged.</summary>
    public CollectionState? UnmergeableVecState { get; set; }

    /// <summary>False if the member could not determine or propose all local changes.</summary>
    public bool HasAllChanges { get; set; } = true;

    /// <summary>False if the member lacked the log entries needed to determine which of a key's values is newer.</summary>
    public bool IsWriteOrderKnown { get; set; } = true;

    public bool IsComplete => HasAllChanges && IsWriteOrderKnown;

    public int ConflictCount => Conflicts.Count + (UnmergeableVecState is null ? 0 : 1);

    public bool IsEmpty => MergedCount == 0 && ConflictCount == 0 && IsComplete;

    /// <summary>Records that another write has replaced a local change that was counted as merged but not yet committed.</summary>
    public void OnPendingChangeReplaced(StoredItem? pendingValue, StoredItem? winningValue)
    {
        MergedCount = Math.Max(0, MergedCount - 1);
        Conflicts.Add(new TreeChange<StoredItem>(pendingValue, winningValue));
    }

    /// <summary>Adds the results of an earlier, unfinished merge that this merge has taken over.</summary>
    public void Include(MergeReport earlierReport)
    {
        MergedCount = Math.Max(MergedCount, earlierReport.MergedCount); // not the sum, because both merges may count the same changes
        Conflicts.InsertRange(0, earlierReport.Conflicts);
        UnmergeableVecState ??= earlierReport.UnmergeableVecState;
        HasAllChanges &= earlierReport.HasAllChanges;
        IsWriteOrderKnown &= earlierReport.IsWriteOrderKnown;
    }
}
