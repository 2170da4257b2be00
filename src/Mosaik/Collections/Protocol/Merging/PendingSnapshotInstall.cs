using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A fetched snapshot of a collection that waits to be installed. After a network partition, the snapshot may lack writes that this member's
/// side accepted. It is therefore first compared with the local state, so that those writes can be merged back.
/// </summary>
/// <remarks>
/// The comparison runs in short slices, so that it does not block the group's event loop. The local state does not change between slices,
/// because a member commits nothing while it catches up.
/// </remarks>
/// <param name="items">The items in the snapshot.</param>
/// <param name="stepCosts">The comparison as a lazy sequence: each <c>MoveNext</c> runs one step and yields its cost.</param>
internal sealed class PendingSnapshotInstall(Tree<StoredItem> items, IEnumerable<int> stepCosts)
{
    /// <summary>The units of work per slice, chosen so that a slice takes a few milliseconds.</summary>
    private const int CostPerSlice = 8192;

    private readonly IEnumerator<int> _comparisonSteps = stepCosts.GetEnumerator();

    public Tree<StoredItem> Items => items;

    /// <summary>Describes which log entries the snapshot reflects, including entries merged from other logs. Null if unknown.</summary>
    public CausalHistory? CausalHistory { get; init; }

    /// <summary>An upper bound on the fork point (the last entry that the local log shares with the leader's log), or null if unknown.</summary>
    public LogCursor? ForkUpperBound { get; init; }

    /// <summary>
    /// The fork point and the leader's known entries after it. Null if the fork point is only an estimate that the leader has not confirmed.
    /// </summary>
    public LogSuffix? ConfirmedSuffix { get; init; }

    /// <summary>The merge that reapplies the local writes that the snapshot lacks; null if there are none.</summary>
    public Merge? Merge { get; init; }

    /// <summary>Runs one slice of the comparison. Returns true when the comparison is complete.</summary>
    public bool TryFinish()
    {
        var cost = 0;
        while (cost < CostPerSlice && _comparisonSteps.MoveNext())
            cost += _comparisonSteps.Current;
        return cost < CostPerSlice;
    }
}
