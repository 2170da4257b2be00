using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Samples the end of the local log, and the leader, over time. The samples cover more time than failure detection takes.</summary>
internal sealed class LogTimeline
{
    private const int MaxCount = 256;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    /// <summary>The time allowed for an entry to reach a member, and for a message of that member to arrive here.</summary>
    private static readonly TimeSpan RoundTripTime = TimeSpan.FromMilliseconds(200);

    // The last sample of each step.
    private readonly List<(TimeSpan At, LogCursor End, PeerId? Leader)> _ends = [];

    public void Record(TimeSpan now, LogCursor end, PeerId? leader)
    {
        if (_ends.Count > 0 && _ends[^1].End == end)
            return;
        if (_ends is [.., var newest] && newest.At.Ticks / Step.Ticks == now.Ticks / Step.Ticks && newest.Leader == leader)
            _ends.RemoveAt(_ends.Count - 1);
        else if (_ends.Count == MaxCount)
            _ends.RemoveAt(0);
        _ends.Add((now, end, leader));
    }

    /// <summary>Returns the last entry that a member had at the time of its last message, or null if that precedes all samples.</summary>
    public LogCursor? LastReplicatedTo(PeerId member, TimeSpan heardAt)
    {
        var at = _ends.FindLastIndex(e => e.At <= heardAt - RoundTripTime || e.Leader == member);
        return at >= 0 ? _ends[at].End : _ends.Count == MaxCount ? _ends[0].End : null;
    }

    public void Clear() => _ends.Clear();
}
