using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Samples the end of the local log and the leader over time, to estimate which entries a member had received before a network partition.
/// Later entries may have to be merged when the partition heals. The samples reach back further than the time needed to detect a failure.
/// </summary>
internal sealed class LogTimeline
{
    private const int MaxSamples = 256;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The assumed round-trip time. If a member's message arrives at time T, the member is assumed to have all entries from before T minus this.
    /// </summary>
    private static readonly TimeSpan RoundTripTime = TimeSpan.FromMilliseconds(200);

    // The last sample in each sampling interval.
    private readonly List<(TimeSpan At, LogCursor End, PeerId? Leader)> _samples = [];

    public void Record(TimeSpan now, LogCursor end, PeerId? leader)
    {
        if (_samples.Count > 0 && _samples[^1].End == end)
            return;
        if (_samples is [.., var newest] && AreInSameInterval(newest.At, now) && newest.Leader == leader)
            _samples.RemoveAt(_samples.Count - 1);
        else if (_samples.Count == MaxSamples)
            _samples.RemoveAt(0);
        _samples.Add((now, end, leader));
    }

    /// <summary>
    /// Estimates the last entry that a member had when its last message arrived, or returns null if no sample qualifies. The member has
    /// the entries that were appended a round trip before that message, and the entries that it sent as the leader.
    /// </summary>
    public LogCursor? EstimateLastReplicatedEntry(PeerId member, TimeSpan lastReceivedAt)
    {
        var sampleIndex = _samples.FindLastIndex(e => e.At <= lastReceivedAt - RoundTripTime || e.Leader == member);
        if (sampleIndex >= 0)
            return _samples[sampleIndex].End;
        var mayHaveEvictedSamples = _samples.Count == MaxSamples; // the oldest remaining sample is then the closest estimate
        return mayHaveEvictedSamples ? _samples[0].End : null;
    }

    public void Clear() => _samples.Clear();

    private static bool AreInSameInterval(TimeSpan a, TimeSpan b) => a.Ticks / SampleInterval.Ticks == b.Ticks / SampleInterval.Ticks;
}
