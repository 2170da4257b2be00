using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>The replicated state of a work queue's cron schedule (docs/protocol/schedules.md).</summary>
/// <remarks>
/// <para>Times are Unix milliseconds on the voters' wall clocks. A schedule that is created at run time stores the job to enqueue.
/// A "declared" schedule is defined in application code, and one of the application's nodes records that declaration here.</para>
/// <para>The feature level is the version of the queue's commands. Level 2 stores this record as a whole. At level 1, it is assembled from
/// an occurrence record and a declaration record.</para>
/// </remarks>
internal sealed record StoredSchedule(string Name, ScheduleRule Rule)
{
    public ScheduleVersion Version { get; init; }

    /// <summary>The job to enqueue. Null for a schedule that is declared in code, whose payloads the declaring nodes create.</summary>
    public PreparedJob? Job { get; init; }

    /// <summary>A hash of the name of the application that declares the schedule, or zero if that application is unknown.</summary>
    public ulong ApplicationHash { get; init; }

    /// <summary>A hash of the id of the node that recorded the declaration. Other nodes use it to check whether that node is still running.</summary>
    public ulong DeclarerHash { get; init; }

    /// <summary>All occurrences up to this time have been enqueued or skipped.</summary>
    public long ProcessedUntil { get; init; }

    /// <summary>The first occurrence that follows <see cref="ProcessedUntil"/>.</summary>
    public long NextRunAt { get; init; }

    public long LastRunAt { get; init; }

    /// <summary>The number of manually triggered runs that have not been enqueued yet.</summary>
    public int PendingTriggerCount { get; init; }

    public bool IsPaused { get; init; }

    /// <summary>When a release stopped declaring the schedule, or zero. The record is kept in case that release is rolled back.</summary>
    public long RetiredAt { get; init; }

    public bool IsValid() =>
        Name.Length is > 0 and <= JobLimits.MaxNameLength
        && Rule.IsValid()
        && PendingTriggerCount >= 0
        && (Job is null || Job.IsValid())
        && Array.TrueForAll([ProcessedUntil, NextRunAt, LastRunAt, RetiredAt], static time => time is >= 0 and <= CronSchedule.Never);

    /// <summary>Returns whether this schedule is from old data, which has no declarations.</summary>
    public bool LacksDeclaration() => Job is null && ApplicationHash == 0;

    public bool IsVisibleToApplication() => RetiredAt == 0 && !LacksDeclaration();

    /// <summary>Estimates the size for the queue's limit: two bytes per character, twice a job's overhead, and the job's body.</summary>
    public long CountBytes() => (2 * (JobLimits.OverheadBytes + Name.Length + Rule.Cron.Length + Rule.TimeZoneId.Length)) + (Job?.Body.Length ?? 0);

    public StoredSchedule WithProcessedUntil(long processedUntil, CronSchedule cron) =>
        this with { ProcessedUntil = processedUntil, NextRunAt = cron.FindNextOccurrence(processedUntil) };

    /// <summary>Returns this schedule with a rule that applies from the given time. <paramref name="cron"/> is the parsed rule.</summary>
    /// <remarks>
    /// If the old rule has missed an occurrence, the new rule applies from that occurrence. Changing a schedule during downtime therefore
    /// loses no occurrence that both rules share, and never runs a job at a time that the new rule does not match.
    /// </remarks>
    public StoredSchedule Redefine(ScheduleRule rule, CronSchedule cron, long effectiveAt)
    {
        // Without a declaration, Rule.Cron holds both the time zone and the expression.
        var isUnchanged = LacksDeclaration()
            ? Rule.Cron == LevelOneSchedules.FormatDefinition(rule)
            : (Rule.Cron, Rule.TimeZoneId) == (rule.Cron, rule.TimeZoneId);
        var start = effectiveAt; // a retired schedule does not catch up on missed occurrences
        if (RetiredAt == 0)
            start = isUnchanged ? ProcessedUntil : Math.Min(effectiveAt, NextRunAt - 1); // -1 leaves NextRunAt itself unprocessed
        return WithProcessedUntil(Math.Max(ProcessedUntil, start), cron) with { Rule = rule, RetiredAt = 0 };
    }
}

internal sealed record ScheduleRule(string Cron, string TimeZoneId, MissedRuns Missed, OverlappingRuns Overlap)
{
    public bool IsValid() => JobText.IsValid(Cron, JobLimits.MaxTextLength) && JobText.IsValid(TimeZoneId, JobLimits.MaxTextLength)
        && Enum.IsDefined(Missed) && Enum.IsDefined(Overlap);
}

/// <summary>Identifies one state of a schedule for compare-and-swap. The default value means that the schedule does not exist.</summary>
/// <param name="Token">At feature level 2, a random value that every write replaces. The other fields are then zero.</param>
/// <param name="LastOccurrenceAt">At level 1, the time of the schedule's last occurrence record.</param>
/// <param name="DeclarationNumber">At level 1, the number of the schedule's last declaration record.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ScheduleVersion(ulong Token, long LastOccurrenceAt, int DeclarationNumber);

/// <summary>A compare-and-swap of a schedule, which can atomically enqueue a job. A null value deletes the schedule.</summary>
internal sealed record ScheduleChange(string Name, ScheduleVersion ExpectedVersion, StoredSchedule? Value)
{
    /// <summary>The time of the run to enqueue, or zero. The change is ignored while the queue's time is earlier.</summary>
    public long RunAt { get; init; }

    /// <summary>Whether the run was triggered manually. Such a run is always due, and is never skipped.</summary>
    public bool IsTriggered { get; init; }

    /// <summary>The job of a declared schedule's run.</summary>
    public PreparedJob? Job { get; init; }

    /// <summary>Returns this change with a new version token, which is odd and thus never 0.</summary>
    public ScheduleChange WithToken(ulong random) =>
        Value is null ? this : this with { Value = Value with { Version = new ScheduleVersion { Token = random | 1 } } };

    public bool IsValid() => Name.Length <= JobLimits.MaxNameLength && (Job is null || Job.IsValid())
        && (Value is null || (Value.Name == Name && Value.Version.Token != 0 && Value.IsValid()));
}
