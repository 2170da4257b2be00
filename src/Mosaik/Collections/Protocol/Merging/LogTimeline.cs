using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Records the last local log entry and the leader over time, to estimate which entries a member had received before it became unreachable.
/// The samples reach back further than the time needed to detect a failure.
/// </summary>
internal sealed class LogTimeline
{
    private const int MaxSamples = 256;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The assumed round-trip time: a member's message indicates that the member has the entries appended at least this long before.
    /// </summary>
    private static readonly TimeSpan RoundTripTime = TimeSpan.FromMilliseconds(200);

    // The last sample in each sampling interval.
    private readonly List<(TimeSpan At, LogCursor End, PeerId? Leader)> _samples = [];

    public void Record(TimeSpan now, LogCursor end, PeerId? leader)
    {
        if (_samples.Count > 0 && _samples[^1].End == end)
            return;
        if (_samples is [.., var newest] && newest.At.Ticks / SampleInterval.Ticks == now.Ticks / SampleInterval.Ticks && newest.Leader == leader)
            _samples.RemoveAt(_samples.Count - 1);
        else if (_samples.Count == MaxSamples)
            _samples.RemoveAt(0);
        _samples.Add((now, end, leader));
    }

    /// <summary>
    /// Estimates the last entry that a member had when its last message arrived; a leader has all entries that it sent. If that time
    /// precedes all samples, returns the oldest sample if the list is full, and otherwise null.
    /// </summary>
    public LogCursor? EstimateLastReplicatedEntry(PeerId member, TimeSpan lastReceivedAt)
    {
        var sampleIndex = _samples.FindLastIndex(e => e.At <= lastReceivedAt - RoundTripTime || e.Leader == member);
        return sampleIndex >= 0 ? _samples[sampleIndex].End : _samples.Count == MaxSamples ? _samples[0].End : null;
    }

    public void Clear() => _samples.Clear();
}
