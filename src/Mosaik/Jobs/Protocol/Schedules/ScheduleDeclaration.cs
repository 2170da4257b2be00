using Mosaik.Networking;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>A schedule as the application has specified it.</summary>
internal sealed record ScheduleDeclaration(string Name, ScheduleRule Rule, CronSchedule Cron, JobOptions JobOptions)
{
    /// <summary>Creates the job for an occurrence. The delegate runs application code, so only the driver calls it.</summary>
    public Func<DateTimeOffset, PreparedJob>? CreateJob { get; init; }

    public static ScheduleDeclaration Create(string name, string cron, TimeZoneInfo? timeZone = null, ScheduleOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(name);
        OptionCheck.RequireValidName(name, nameof(name));
        timeZone ??= TimeZoneInfo.Utc;
        options ??= new();
        var parsedCron = CronSchedule.Parse(cron, timeZone);
        var rule = new ScheduleRule(cron, timeZone.Id, options.Missed, options.Overlap);
        var orderingKey = rule.Overlap == OverlappingRuns.Allow ? null : name; // jobs with the same key run one at a time
        return rule.IsValid()
            ? new(name, rule, parsedCron, new() { Key = orderingKey, Headers = options.Headers })
            : throw new ArgumentException(
                $"The time zone id must have at most {JobLimits.MaxTextLength} characters, and the policies must be defined values.",
                nameof(cron));
    }

    /// <summary>
    /// Whether the stored schedule already records this declaration. A schedule with a <c>Job</c> was created at run time instead, and a
    /// retired schedule is one that the application had stopped declaring.
    /// </summary>
    public bool Matches(StoredSchedule schedule) => schedule is { Job: null, RetiredAt: 0 } && schedule.Rule == Rule;
}
