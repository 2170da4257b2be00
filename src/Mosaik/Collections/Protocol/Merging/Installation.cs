using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A fetched snapshot that is compared with the local state before it is installed. The comparison runs in slices, so that it does not block
/// the group's loop. The local state does not change meanwhile, because a member commits nothing while it catches up.
/// </summary>
internal sealed class Installation(Tree<StoredItem> items, IEnumerable<int> steps)
{
    /// <summary>A slice takes a few milliseconds.</summary>
    private const int StepsPerSlice = 8192;

    private readonly IEnumerator<int> _steps = steps.GetEnumerator();

    public Tree<StoredItem> Items => items;

    public CausalHistory? CausalHistory { get; init; }

    /// <summary>An upper bound of the fork point; null if none is known.</summary>
    public LogCursor? Shared { get; init; }

    /// <summary>The fork point with the known remote entries after it; null if it is an estimate that the leader has not confirmed.</summary>
    public LogSuffix? ConfirmedSuffix { get; init; }

    /// <summary>The merge of the rolled-back changes; null if there are none.</summary>
    public Merge? Merge { get; init; }

    /// <summary>Runs one slice of the comparison. Returns true when it is complete.</summary>
    public bool TryFinish()
    {
        var done = 0;
        while (done < StepsPerSlice && _steps.MoveNext())
            done += _steps.Current;
        return done < StepsPerSlice;
    }
}
