using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Records the last local log entry and the leader over time, to estimate which entries a member had received before it became unreachable.
/// The samples reach back further than the time needed to detect a failure.
/// </summary>
internal sealed class LogTimeline
{
    private const int MaxCount = 256;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The assumed round-trip time: a member's message indicates that the member has the entries appended at least this long before.
    /// </summary>
    private static readonly TimeSpan RoundTripTime = TimeSpan.FromMilliseconds(200);

    // The last sample in each sampling interval.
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

    /// <summary>
    /// Estimates the last entry that a member had when its last message arrived. Returns null if that time precedes all samples.
    /// </summary>
    public LogCursor? LastReplicatedTo(PeerId member, TimeSpan heardAt)
    {
        var at = _ends.FindLastIndex(e => e.At <= heardAt - RoundTripTime || e.Leader == member);
        return at >= 0 ? _ends[at].End : _ends.Count == MaxCount ? _ends[0].End : null;
    }

    public void Clear() => _ends.Clear();
}
