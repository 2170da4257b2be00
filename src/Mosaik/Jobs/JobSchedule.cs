using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs;

/// <summary>The state of a schedule at the time when it was read.</summary>
public sealed class JobSchedule
{
    private readonly StoredSchedule _schedule;

    internal JobSchedule(StoredSchedule schedule) => _schedule = schedule;

    /// <summary>Gets the name of the schedule.</summary>
    public string Name => _schedule.Name;

    /// <summary>Gets the cron expression.</summary>
    public string Cron => _schedule.Rule.Cron;

    /// <summary>Gets the id of the expression's time zone.</summary>
    public string TimeZone => _schedule.Rule.TimeZoneId;

    /// <summary>Gets the policy for missed occurrences.</summary>
    public MissedRuns Missed => _schedule.Rule.Missed;

    /// <summary>Gets the policy for overlapping runs.</summary>
    public OverlappingRuns Overlap => _schedule.Rule.Overlap;

    /// <summary>Gets whether the schedule is declared with <c>AddRecurringJob</c>, rather than set with <c>SetScheduleAsync</c>.</summary>
    public bool IsDeclared => _schedule.Job is null;

    /// <summary>Gets whether the schedule is paused.</summary>
    public bool IsPaused => _schedule.IsPaused;

    /// <summary>Gets the time at which the schedule last enqueued a job, or null if no run is recorded.</summary>
    public DateTimeOffset? LastRun => _schedule.LastRunAt == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(_schedule.LastRunAt);

    /// <summary>Gets the next occurrence. Null if the schedule is paused, or if this node cannot compute the occurrence.</summary>
    public DateTimeOffset? NextRun => IsPaused || _schedule.NextRunAt == CronSchedule.Never ? null : DateTimeOffset.FromUnixTimeMilliseconds(_schedule.NextRunAt);
}
