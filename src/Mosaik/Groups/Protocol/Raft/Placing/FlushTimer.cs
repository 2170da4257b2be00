using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>Measures how long this member's entries take to become durable. It times one entry at a time, and causes no writes.</summary>
internal sealed class FlushTimer
{
    // An idle group cannot notice that its disk has recovered, so old samples must not keep a member from voting.
    private static readonly TimeSpan MaxSampleAge = TimeSpan.FromSeconds(20);

    private readonly TimeSpan[] _samples = new TimeSpan[5];
    private int _nextSample;
    private TimeSpan _sampledAt;
    private (LogIndex Index, TimeSpan Since)? _timedEntry;

    /// <summary>The median of the last five flushes, or the age of the pending flush if that is more.</summary>
    public TimeSpan GetLatency(TimeSpan now)
    {
        var median = now - _sampledAt > MaxSampleAge ? TimeSpan.Zero : _samples.Order().ElementAt(_samples.Length / 2);
        return TimeMath.Max(median, now - _timedEntry?.Since ?? TimeSpan.Zero);
    }

    /// <summary>Called at the end of each step with the last and the last durable index of the log.</summary>
    public void Update(LogIndex last, LogIndex durable, TimeSpan now)
    {
        if (_timedEntry is { } entry)
        {
            if (durable < entry.Index && entry.Index <= last)
                return; // neither durable nor truncated
            (_samples[_nextSample], _sampledAt) = (now - entry.Since, now);
            _nextSample = (_nextSample + 1) % _samples.Length;
        }

        _timedEntry = durable < last ? (last, now) : null;
    }
}
