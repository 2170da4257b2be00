using System.Globalization;
using Mosaik.Groups.Protocol;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Translates between a schedule, which follows the quorum's clocks, and the agreed time of a queue, which never decreases and may therefore
/// be ahead (docs/protocol/jobs.md#schedules-after-a-clock-correction). Times are Unix milliseconds.
/// </summary>
/// <param name="name">The name of the recurring job.</param>
/// <param name="definition">The text of its schedule.</param>
internal sealed class ScheduleCore(string name, string definition)
{
    private const char Separator = '\u001f';
    private const int SuffixLength = 16;

    // A schedule waits out a smaller or briefer jump into the past, so that no occurrence runs twice.
    private const long MaxWaitMs = 50_000;
    private static readonly TimeSpan RestartAfter = TimeSpan.FromSeconds(20);

    private readonly string _prefix = JobText.Shorten(definition, JobLimits.TextLength - SuffixLength) + Separator;
    private (Occurrence Last, long Wall, TimeSpan At)? _future;
    private TimeSpan? _declaredAt;

    /// <summary>Returns the time after which the next occurrence lies, given the queue's record of the last one.</summary>
    public long StartOf(Occurrence last, long wall, TimeSpan now)
    {
        _declaredAt ??= now;
        var suffix = last.Definition.LastIndexOf(Separator);
        var start = suffix >= 0 && long.TryParse(last.Definition.AsSpan(suffix + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var recorded)
            ? Math.Min(recorded, AgreedClock.MaxTimestamp)
            : last.At;

        // The restart is void if the record has changed, or if the clocks have jumped again.
        if (_future is { } seen && (seen.Last != last || Math.Abs(WallAt(seen.At) - seen.Wall) > MaxWaitMs / 10))
            _future = null;
        if (start - wall > MaxWaitMs)
            _future ??= (last, wall, now);
        if (_future is { } future && now - future.At >= RestartAfter)
            start = future.Wall;

        // A changed schedule does not catch up on occurrences from before it was deployed.
        return last.Definition == definition || last.Definition.StartsWith(_prefix, StringComparison.Ordinal) ? start : Math.Max(start, WallAt(_declaredAt.Value));

        long WallAt(TimeSpan earlier) => wall - (long)(now - earlier).TotalMilliseconds;
    }

    /// <summary>Returns the request for an occurrence that is due.</summary>
    /// <remarks>
    /// While the agreed time is ahead, the request has the first time after the last record, which the queue accepts once, and its definition
    /// carries the real time.
    /// </remarks>
    public Occurrence Propose(Occurrence last, long at, long wall, long agreed) => at > last.At && agreed - wall <= QuorumClock.ToleranceMs
        ? new(name, definition, at)
        : new(name, _prefix + wall.ToString(CultureInfo.InvariantCulture), Math.Max(at, last.At + 1));
}
