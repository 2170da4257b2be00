using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A fetched state that is compared with the own one before it takes its place: in slices, so that the group's loop goes on. The own
/// state does not change meanwhile, for a member that catches up commits nothing.
/// </summary>
/// <param name="items">The state.</param>
/// <param name="steps">The work.</param>
internal sealed class Installation(Tree<StoredItem> items, IEnumerable<int> steps)
{
    /// <summary>Some milliseconds.</summary>
    private const int StepsPerSlice = 8192;

    private readonly IEnumerator<int> _steps = steps.GetEnumerator();

    /// <summary>The state.</summary>
    public Tree<StoredItem> Items => items;

    /// <summary>What it has come from.</summary>
    public Ancestry? Ancestry { get; init; }

    /// <summary>The last entry that both histories can have; null = nobody can tell.</summary>
    public LogCursor? Shared { get; init; }

    /// <summary>The last own entry that is in the other history, if that is known exactly.</summary>
    public ulong? Certain { get; init; }

    /// <summary>What is to be written again; null = nothing of the own history is lost.</summary>
    public Merge? Merge { get; init; }

    /// <summary>What keys have had for a time in the history that ends, where no versions tell later merges of it.</summary>
    public HashSet<UInt128>? Superseded { get; init; }

    /// <summary>The entries of the other history behind <see cref="Certain"/>, if its leader has sent them.</summary>
    public Past? Past { get; init; }

    /// <summary>Does a slice of the work; whether all is done.</summary>
    public bool TryFinish()
    {
        for (var done = 0; done < StepsPerSlice; done += _steps.Current)
        {
            if (!_steps.MoveNext())
                return true;
        }

        return false;
    }
}
