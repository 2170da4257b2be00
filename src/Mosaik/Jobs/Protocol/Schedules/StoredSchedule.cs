using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>The replicated state of a schedule (docs/protocol/schedules.md). Times are Unix milliseconds on the voters' wall clocks.</summary>
internal sealed record StoredSchedule(string Name, ScheduleRule Rule)
{
    public ScheduleVersion Version { get; init; }

    /// <summary>The job to enqueue. Null for a declared schedule, whose payloads the declaring nodes create.</summary>
    public PreparedJob? Job { get; init; }

    /// <summary>A hash of the name of the application that declares the schedule, or zero if that application is unknown.</summary>
    public ulong Application { get; init; }

    /// <summary>A hash of the id of the node that has recorded the declaration.</summary>
    public ulong Declarer { get; init; }

    /// <summary>All occurrences up to this time have been enqueued or skipped.</summary>
    public long After { get; init; }

    /// <summary>The first occurrence that follows <see cref="After"/>.</summary>
    public long Next { get; init; }

    public long LastRun { get; init; }

    /// <summary>The number of manually triggered runs that have not been enqueued yet.</summary>
    public int Triggers { get; init; }

    public bool IsPaused { get; init; }

    /// <summary>The time at which a release stopped declaring the schedule, or zero. The record is kept for a rollback.</summary>
    public long RetiredAt { get; init; }

    public bool IsValid() => Name.Length is > 0 and <= JobLimits.NameLength && Rule.IsValid() && Triggers >= 0 && Job?.IsValid() != false
        && Array.TrueForAll([After, Next, LastRun, RetiredAt], static time => time is >= 0 and <= CronCalendar.Never);

    /// <summary>Returns whether this schedule was registered only by an older library version, which does not record declarations.</summary>
    public bool LacksDeclaration() => Job is null && Application == 0;

    public bool IsListed() => RetiredAt == 0 && !LacksDeclaration();

    public long CountBytes() => (2 * (JobLimits.Overhead + Name.Length + Rule.Cron.Length + Rule.Zone.Length)) + (Job?.Body.Length ?? 0);

    public StoredSchedule MoveTo(long after, CronCalendar calendar) => this with { After = after, Next = calendar.FindNext(after) };

    /// <summary>Returns this schedule with a rule that applies from the given time.</summary>
    /// <remarks>
    /// If the old rule has missed an occurrence, the new rule applies from that occurrence. Changing a schedule during downtime therefore
    /// loses no occurrence that both rules share, and never runs a job at a time that the new rule does not match.
    /// </remarks>
    public StoredSchedule Redefine(ScheduleRule rule, CronCalendar calendar, long from)
    {
        var isUnchanged = LacksDeclaration() ? Rule.Cron == LevelOneSchedules.FormatDefinition(rule) : (Rule.Cron, Rule.Zone) == (rule.Cron, rule.Zone);
        var start = RetiredAt != 0 ? from : isUnchanged ? After : Math.Min(from, Next - 1);
        return MoveTo(Math.Max(After, start), calendar) with { Rule = rule, RetiredAt = 0 };
    }
}

/// <summary>The expression, the time zone id and the policies of a schedule.</summary>
internal sealed record ScheduleRule(string Cron, string Zone, MissedRuns Missed, OverlappingRuns Overlap)
{
    public bool IsValid() => JobText.Fits(Cron, JobLimits.TextLength) && JobText.Fits(Zone, JobLimits.TextLength) && Enum.IsDefined(Missed) && Enum.IsDefined(Overlap);
}

/// <summary>Identifies one state of a schedule for compare-and-swap. The default value means that the schedule does not exist.</summary>
/// <param name="Token">A random value that every write at feature level 2 replaces. The other fields are then zero.</param>
/// <param name="Progress">At level 1, the time of the schedule's last occurrence record.</param>
/// <param name="Declaration">At level 1, the number of the schedule's last declaration record.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ScheduleVersion(ulong Token, long Progress, int Declaration);

/// <summary>A compare-and-swap of a schedule, which can atomically enqueue a job. A null value deletes the schedule.</summary>
internal sealed record ScheduleChange(string Name, ScheduleVersion Expected, StoredSchedule? Value)
{
    /// <summary>The time of the run to enqueue, or zero. The change is ignored while the queue's time is earlier.</summary>
    public long RunAt { get; init; }

    /// <summary>Whether the run was triggered manually. Such a run is always due, and is never skipped.</summary>
    public bool IsTriggered { get; init; }

    /// <summary>The job of a declared schedule's run.</summary>
    public PreparedJob? Job { get; init; }

    /// <summary>Returns this change with a new version for its value.</summary>
    public ScheduleChange WithToken(ulong random) => Value is null ? this : this with { Value = Value with { Version = new(random | 1, 0, 0) } };

    public bool IsValid() => Name.Length <= JobLimits.NameLength && Job?.IsValid() != false
        && (Value is null || (Value.Name == Name && Value.Version.Token != 0 && Value.IsValid()));
}
