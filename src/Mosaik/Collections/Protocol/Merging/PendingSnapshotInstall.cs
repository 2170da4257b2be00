using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The pending installation of a fetched snapshot. The snapshot is first compared with the local state, to find local changes that must be
/// merged. The comparison runs in short slices, so that it does not block the group's event loop. The local state does not change between
/// slices, because a member commits nothing while it catches up.
/// </summary>
internal sealed class PendingSnapshotInstall(Tree<StoredItem> items, IEnumerable<int> stepCosts)
{
    /// <summary>The units of work per slice, chosen so that a slice takes a few milliseconds.</summary>
    private const int CostPerSlice = 8192;

    private readonly IEnumerator<int> _stepCosts = stepCosts.GetEnumerator();

    public Tree<StoredItem> Items => items;

    public CausalHistory? CausalHistory { get; init; }

    /// <summary>An upper bound on the fork point (the last entry that the local and remote logs share), or null if no bound is known.</summary>
    public LogCursor? ForkUpperBound { get; init; }

    /// <summary>
    /// The fork point and the known remote entries after it. Null if the fork point is only an estimate that the leader has not confirmed.
    /// </summary>
    public LogSuffix? ConfirmedSuffix { get; init; }

    /// <summary>The merge of the rolled-back changes; null if there are none.</summary>
    public Merge? Merge { get; init; }

    /// <summary>Runs one slice of the comparison. Each <c>MoveNext</c> runs a step and yields its cost. Returns true when done.</summary>
    public bool TryFinish()
    {
        var cost = 0;
        while (cost < CostPerSlice && _stepCosts.MoveNext())
            cost += _stepCosts.Current;
        return cost < CostPerSlice;
    }
}
