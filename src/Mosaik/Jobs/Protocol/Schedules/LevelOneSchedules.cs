using System.Globalization;
using System.IO.Hashing;
using System.Text;
using Mosaik.Groups.Protocol;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Stores declared schedules with the commands of feature level 1, so that declaring a schedule does not prevent a downgrade of the library
/// (docs/protocol/schedules.md#feature-level-1). Level 1 can add a record but cannot change a record without enqueuing a job. Each
/// declaration is therefore a new numbered record, and the highest number applies.
/// </summary>
internal static class LevelOneSchedules
{
    private const char Separator = '\u001f';
    private const int SuffixLength = 16, PrefixLength = 17;

    public static ulong Hash(string text) => XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(text));

    public static string FormatDefinition(ScheduleRule rule) => JobText.Shorten($"{rule.Zone} {rule.Cron}", JobLimits.TextLength);

    /// <summary>Returns the occurrence record and the declaration records of one schedule.</summary>
    public static Occurrence[] FindRecords(IEnumerable<Occurrence> records, string name)
    {
        var prefix = GetPrefix(name);
        return [.. records.Where(record => record.Name == name || record.Name.StartsWith(prefix, StringComparison.Ordinal))];
    }

    public static ScheduleVersion GetVersion(Occurrence[] records) =>
        new(0, Array.Find(records, IsProgress)?.At ?? 0, records.Select(GetNumber).DefaultIfEmpty().Max());

    public static IEnumerable<StoredSchedule> Read(IEnumerable<Occurrence> records) => records
        .GroupBy(static record => IsProgress(record) ? record.Name : record.Definition.Split(Separator)[0], StringComparer.Ordinal)
        .Select(static group => ReadSchedule(group.Key, [.. group]));

    /// <summary>Returns the operation that records a change without a run, or null if level 1 cannot represent the new state.</summary>
    public static Operation? CreateDeclaration(ScheduleChange change)
    {
        if (change.Value is not { Job: null, IsPaused: false, Triggers: 0, Rule: { Missed: MissedRuns.RunOnce, Overlap: OverlappingRuns.Wait } } value)
            return null;
        var text = string.Join(Separator, value.Name, value.Rule.Cron, value.Rule.Zone, FormattableString.Invariant(
            $"{value.Application} {value.Declarer} {change.Expected.Progress} {value.After} {value.LastRun} {value.RetiredAt}"));
        var name = GetPrefix(value.Name) + (change.Expected.Declaration + 1).ToString(CultureInfo.InvariantCulture);
        return text.Length <= JobLimits.TextLength ? new(Verb.AddSchedule, name, 0, text) : null;
    }

    /// <summary>Returns the request for a run that is due.</summary>
    /// <remarks>
    /// The queue accepts an occurrence only if its time is later than the last recorded occurrence. After a clock correction, the queue's
    /// clock can be ahead of the wall clocks. The request then uses a time at least 1 ms after the recorded occurrence, and appends the
    /// actual wall-clock time to the definition.
    /// </remarks>
    public static Occurrence CreateOccurrence(ScheduleChange change, ScheduleRule rule, long wall, long agreed)
    {
        var (definition, last) = (FormatDefinition(rule), change.Expected.Progress);
        if (change.RunAt <= last || agreed - wall > QuorumClock.ToleranceMs)
            definition = JobText.Shorten(definition, JobLimits.TextLength - SuffixLength) + Separator + wall.ToString(CultureInfo.InvariantCulture);
        return new(change.Name, definition, Math.Max(change.RunAt, last + 1));
    }

    private static StoredSchedule ReadSchedule(string name, Occurrence[] records)
    {
        var (version, progress) = (GetVersion(records), (Array.Find(records, IsProgress)?.Definition ?? "").Split(Separator));
        var ranAt = progress is [_, var wall] ? ParseTime(wall) : Math.Clamp(version.Progress, 0, CronCalendar.Never);
        if (records.MaxBy(GetNumber)?.Definition.Split(Separator) is not [_, var cron, var zone, var numbers]
            || numbers.Split(' ') is not [var application, var declarer, var seenProgress, var after, var lastRun, var retiredAt])
            return new(name, new(progress[0], "", default, default)) { Version = version, After = ranAt, Next = CronCalendar.Never };

        var hasRunSince = version.Progress > ParseTime(seenProgress);
        var schedule = new StoredSchedule(name, new(cron, zone, default, default))
        {
            Version = version,
            Application = ParseNumber(application),
            Declarer = ParseNumber(declarer),
            After = hasRunSince ? ranAt : ParseTime(after),
            LastRun = hasRunSince ? ranAt : ParseTime(lastRun),
            RetiredAt = ParseTime(retiredAt),
        };
        return schedule with { Next = CronCalendar.Find(schedule.Rule)?.FindNext(schedule.After) ?? CronCalendar.Never };
    }

    // The separator is invisible, so no application can give a schedule a name with this prefix.
    private static string GetPrefix(string name) => Separator + Hash(name).ToString("x16", CultureInfo.InvariantCulture);

    private static bool IsProgress(Occurrence record) => record.Name is not ([Separator, ..] and { Length: > PrefixLength });

    private static int GetNumber(Occurrence record) => IsProgress(record) ? 0 : (int)Math.Min(ParseNumber(record.Name[PrefixLength..]), int.MaxValue - 1);

    private static long ParseTime(string text) => (long)Math.Min(ParseNumber(text), CronCalendar.Never);

    private static ulong ParseNumber(string text) => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : 0;
}
