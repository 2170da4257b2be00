using System.Globalization;
using System.IO.Hashing;
using System.Text;
using Mosaik.Groups.Protocol;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Stores cron schedules in the original format of a work queue (level 1), until the queue has activated level 2
/// (docs/protocol/schedules.md#feature-level-1). Level 2 has dedicated schedule records.
/// </summary>
/// <remarks>
/// <para>Level 1 has one record type, <see cref="ScheduleOccurrence"/>, with a Name, a Definition string and a Time. A record can be added at
/// any time, but can be changed only by enqueuing a job. This class therefore uses that type in two ways:</para>
/// <list type="bullet">
/// <item>Each run updates the schedule's single <i>occurrence record</i>, whose Time is the last run.</item>
/// <item>Each other change to the schedule adds a numbered <i>declaration record</i>. The highest number applies.</item>
/// </list>
/// <code>
/// Record       Name                      Definition ("|" stands for Separator)
/// occurrence   {name}                    {zone} {cron}[|{wall-clock time}]
/// declaration  |{hash of name}{number}   {name}|{cron}|{zone}|{six numbers; see CreateDeclaration}
/// </code>
/// </remarks>
internal static class LevelOneSchedules
{
    private const char Separator = '\u001f';
    private const int WallTimeSuffixLength = 16;
    private const int DeclarationPrefixLength = 17; // the separator and 16 hex digits

    public static ulong Hash(string text) => XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(text));

    public static string FormatDefinition(ScheduleRule rule) => JobText.Truncate($"{rule.TimeZoneId} {rule.Cron}", JobLimits.MaxTextLength);

    /// <summary>Returns a schedule's occurrence record (its last run) and declaration records (its definitions).</summary>
    public static ScheduleOccurrence[] FindRecords(IEnumerable<ScheduleOccurrence> records, string name)
    {
        var prefix = GetDeclarationPrefix(name);
        return [.. records.Where(record => record.Name == name || record.Name.StartsWith(prefix, StringComparison.Ordinal))];
    }

    /// <summary>Returns the version of one schedule's records, for a compare-and-swap.</summary>
    public static ScheduleVersion GetVersion(ScheduleOccurrence[] records) => new(
        Token: 0, // used only at level 2
        LastOccurrenceAt: Array.Find(records, IsOccurrenceRecord)?.Time ?? 0,
        DeclarationNumber: records.Select(GetDeclarationNumber).DefaultIfEmpty().Max());

    public static IEnumerable<StoredSchedule> ReadSchedules(IEnumerable<ScheduleOccurrence> records) => records
        .GroupBy(static record => IsOccurrenceRecord(record) ? record.Name : record.Definition.Split(Separator)[0], StringComparer.Ordinal)
        .Select(static group => ReadSchedule(group.Key, [.. group]));

    /// <summary>Returns the operation that records a change without a run, or null if level 1 cannot represent the new state.</summary>
    public static QueueOperation? CreateDeclaration(ScheduleChange change)
    {
        if (change.Value is not { Job: null, IsPaused: false, PendingTriggerCount: 0 } value)
            return null;
        if (value.Rule is not { Missed: MissedRuns.RunOnce, Overlap: OverlappingRuns.Wait })
            return null;

        // The hashes identify the application and the node that declare the schedule. The other numbers are Unix milliseconds.
        // All runs up to ProcessedUntil were enqueued or skipped. RetiredAt is when the application stopped declaring the schedule, or 0.
        var version = change.ExpectedVersion;
        var numbers = FormattableString.Invariant(
            $"{value.ApplicationHash} {value.DeclarerHash} {version.LastOccurrenceAt} {value.ProcessedUntil} {value.LastRunAt} {value.RetiredAt}");
        var definition = string.Join(Separator, value.Name, value.Rule.Cron, value.Rule.TimeZoneId, numbers);
        var name = GetDeclarationPrefix(value.Name) + (version.DeclarationNumber + 1).ToString(CultureInfo.InvariantCulture);
        return definition.Length <= JobLimits.MaxTextLength ? new(Verb.AddSchedule, name, Number: 0, definition) : null;
    }

    /// <summary>Returns the occurrence record to submit with the job of a run that is due.</summary>
    /// <remarks>
    /// The queue accepts the record only if its time is later than the last one. If the wall clocks were set back, the queue's replicated
    /// clock and that last time can be in the future. The record then uses a time at least 1 ms after the last one, and appends the actual
    /// wall-clock time to its definition.
    /// </remarks>
    public static ScheduleOccurrence CreateOccurrence(ScheduleChange change, ScheduleRule rule, long wallTime, long queueTime)
    {
        var definition = FormatDefinition(rule);
        var lastOccurrenceAt = change.ExpectedVersion.LastOccurrenceAt;
        var isQueueClockAhead = change.RunAt <= lastOccurrenceAt || queueTime - wallTime > QuorumClock.ToleranceMs;
        if (isQueueClockAhead)
        {
            var suffix = Separator + wallTime.ToString(CultureInfo.InvariantCulture);
            definition = JobText.Truncate(definition, JobLimits.MaxTextLength - WallTimeSuffixLength) + suffix;
        }

        return new(change.Name, definition, Math.Max(change.RunAt, lastOccurrenceAt + 1));
    }

    private static StoredSchedule ReadSchedule(string name, ScheduleOccurrence[] records)
    {
        var version = GetVersion(records);
        var occurrenceFields = (Array.Find(records, IsOccurrenceRecord)?.Definition ?? "").Split(Separator);
        var ranAt = occurrenceFields is [_, var wallTime] ? ParseTime(wallTime) : Math.Clamp(version.LastOccurrenceAt, 0, CronSchedule.Never);

        var latestDeclarationFields = records.MaxBy(GetDeclarationNumber)?.Definition.Split(Separator);
        if (latestDeclarationFields is not [_, var cron, var zone, var numbers]
            || numbers.Split(' ') is not [var applicationHash, var declarerHash, var knownOccurrence, var processedUntil, var lastRun, var retiredAt])
        {
            // Old data has no declaration record. The rule is then unknown, so no next run can be computed.
            var unknownRule = new ScheduleRule(Cron: occurrenceFields[0], TimeZoneId: "", MissedRuns.RunOnce, OverlappingRuns.Wait);
            return new(name, unknownRule) { Version = version, ProcessedUntil = ranAt, NextRunAt = CronSchedule.Never };
        }

        // knownOccurrence was the last run when the declaration was written. A later run has updated only the occurrence record, so the
        // times in the declaration are then outdated.
        var hasRunSince = version.LastOccurrenceAt > ParseTime(knownOccurrence);
        var schedule = new StoredSchedule(name, new ScheduleRule(cron, zone, MissedRuns.RunOnce, OverlappingRuns.Wait))
        {
            Version = version,
            ApplicationHash = ParseNumber(applicationHash),
            DeclarerHash = ParseNumber(declarerHash),
            ProcessedUntil = hasRunSince ? ranAt : ParseTime(processedUntil),
            LastRunAt = hasRunSince ? ranAt : ParseTime(lastRun),
            RetiredAt = ParseTime(retiredAt),
        };
        return schedule with { NextRunAt = CronSchedule.FromRule(schedule.Rule)?.FindNextOccurrence(schedule.ProcessedUntil) ?? CronSchedule.Never };
    }

    // The separator is invisible, so no application can give a schedule a name with this prefix.
    private static string GetDeclarationPrefix(string name) => Separator + Hash(name).ToString("x16", CultureInfo.InvariantCulture);

    private static bool IsOccurrenceRecord(ScheduleOccurrence record) => record.Name.Length <= DeclarationPrefixLength || record.Name[0] != Separator;

    private static int GetDeclarationNumber(ScheduleOccurrence record) =>
        IsOccurrenceRecord(record) ? 0 : (int)Math.Min(ParseNumber(record.Name[DeclarationPrefixLength..]), int.MaxValue - 1);

    private static long ParseTime(string text) => (long)Math.Min(ParseNumber(text), CronSchedule.Never);

    private static ulong ParseNumber(string text) => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : 0;
}
