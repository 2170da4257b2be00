using System.Globalization;
using Mosaik.Groups.Protocol;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Computes the occurrences of a recurring job across clock corrections. A schedule follows the voters' wall clocks. The queue's replicated
/// clock never moves backward, so it can be ahead of the wall clocks after a correction
/// (docs/protocol/jobs.md#schedules-after-a-clock-correction). Times are Unix milliseconds.
/// </summary>
/// <param name="name">The name of the recurring job.</param>
/// <param name="definition">The job's schedule as a string.</param>
internal sealed class ScheduleCore(string name, string definition)
{
    private const char Separator = '\u001f';
    private const int SuffixLength = 16;

    // If the last occurrence stays more than MaxWaitMs in the future for RestartAfter, the schedule restarts from the corrected time. After
    // a smaller or briefer backward clock jump, the schedule waits instead, so that no occurrence runs twice.
    private const long MaxWaitMs = 50_000;
    private static readonly TimeSpan RestartAfter = TimeSpan.FromSeconds(20);

    private readonly string _prefix = JobText.Shorten(definition, JobLimits.TextLength - SuffixLength) + Separator;
    private (Occurrence Last, long Wall, TimeSpan At)? _future;
    private TimeSpan? _declaredAt;

    /// <summary>
    /// Returns the time from which to search for the next occurrence. <paramref name="last"/> is the last occurrence that the queue has
    /// recorded.
    /// </summary>
    public long StartOf(Occurrence last, long wall, TimeSpan now)
    {
        _declaredAt ??= now;
        var suffix = last.Definition.LastIndexOf(Separator);
        var start = suffix >= 0 && long.TryParse(last.Definition.AsSpan(suffix + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var recorded)
            ? Math.Min(recorded, AgreedClock.MaxTimestamp)
            : last.At;

        // Cancel the pending restart if another occurrence has been recorded, or if the wall clock has jumped again.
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
    /// The queue accepts an occurrence only if its time is later than the last recorded occurrence. While the queue's clock is ahead, the
    /// request therefore uses a time at least 1 ms after that occurrence, and appends the actual wall-clock time to the definition string.
    /// </remarks>
    public Occurrence Propose(Occurrence last, long at, long wall, long agreed) => at > last.At && agreed - wall <= QuorumClock.ToleranceMs
        ? new(name, definition, at)
        : new(name, _prefix + wall.ToString(CultureInfo.InvariantCulture), Math.Max(at, last.At + 1));
}
