using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>What has become of the changes of a history that has ended. Does not change any more once it is told.</summary>
internal sealed class MergeReport
{
    /// <summary>How many of them are in the history that goes on.</summary>
    public int Merged { get; set; }

    /// <summary>What both have changed: before is what this one had, after is what stays.</summary>
    public List<TreeChange<StoredItem>> Contested { get; } = [];

    /// <summary>A sequence as it was, if more was done to it than appending.</summary>
    public CollectionState? Rearranged { get; set; }

    /// <summary>Whether all changes were looked at.</summary>
    public bool IsComplete { get; set; } = true;

    /// <summary>How many changes gave way.</summary>
    public int ContestedCount => Contested.Count + (Rearranged is null ? 0 : 1);

    /// <summary>Whether there is anything to tell.</summary>
    public bool IsWorthTelling => Merged > 0 || ContestedCount > 0 || !IsComplete;

    /// <summary>Takes in that of a merge which this one has overtaken, and whose changes it has looked at again.</summary>
    public void Include(MergeReport earlier)
    {
        Merged = Math.Max(Merged, earlier.Merged);
        Contested.InsertRange(0, earlier.Contested);
        Rearranged ??= earlier.Rearranged;
        IsComplete &= earlier.IsComplete;
    }
}
