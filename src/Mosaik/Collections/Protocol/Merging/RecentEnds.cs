using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Where the own log has ended of late, and who led then: for longer than it takes to notice that a member is gone.</summary>
internal sealed class RecentEnds
{
    private const int MaxCount = 256;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    /// <summary>An entry that is here may not have reached another member yet, whose last sign of life has been on its way, too.</summary>
    private static readonly TimeSpan TravelTime = TimeSpan.FromMilliseconds(200);

    // The last one of each step.
    private readonly List<(TimeSpan At, LogCursor End, PeerId? Leader)> _ends = [];

    /// <summary>The log ends with an entry.</summary>
    public void Note(TimeSpan now, LogCursor end, PeerId? leader)
    {
        if (_ends is [.., var newest])
        {
            if (newest.End == end)
                return;
            if (newest.At.Ticks / Step.Ticks == now.Ticks / Step.Ticks && newest.Leader == leader)
                _ends.RemoveAt(_ends.Count - 1);
            else if (_ends.Count == MaxCount)
                _ends.RemoveAt(0);
        }

        _ends.Add((now, end, leader));
    }

    /// <summary>The last entry that a member has, which was not heard after a time; null = it is older than all that are noted.</summary>
    public LogCursor? LastWith(PeerId member, TimeSpan heardAt)
    {
        var at = _ends.FindLastIndex(e => e.At <= heardAt - TravelTime || e.Leader == member);
        return at >= 0 ? _ends[at].End : _ends.Count == MaxCount ? _ends[0].End : null;
    }

    /// <summary>The log is another one.</summary>
    public void Clear() => _ends.Clear();
}
