using Mosaik.Groups;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs;

/// <content>Manages cron schedules.</content>
public sealed partial class WorkQueue<T>
{
    /// <summary>Creates or replaces a stored schedule, which enqueues one job per occurrence across all replicas until it is removed.</summary>
    /// <remarks>Setting the same expression again loses no occurrence. A paused schedule stays paused.</remarks>
    /// <param name="name">The name of the schedule, with up to 64 characters.</param>
    /// <param name="cron">
    /// A cron expression with five fields, such as <c>0 3 * * *</c>, or with six fields if it starts with seconds.
    /// A schedule with <c>@manual</c> runs only when it is triggered.
    /// </param>
    /// <param name="value">The payload of every job.</param>
    /// <param name="timeZone">The system time zone of the expression, or null for UTC.</param>
    /// <param name="options">The policies and headers, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>A task that completes when a quorum has stored the schedule.</returns>
    /// <exception cref="ArgumentException">
    /// The expression is invalid, is ambiguous or never occurs, or the time zone is a custom zone.
    /// </exception>
    /// <exception cref="InvalidOperationException">This application declares the name with <c>AddRecurringJob</c>.</exception>
    /// <exception cref="WorkQueueFullException">The queue has no space for the schedule.</exception>
    /// <exception cref="GroupOfflineException">The queue has no quorum, or cannot activate the feature level of this call.</exception>
    public ValueTask SetScheduleAsync(
        string name, string cron, T value, TimeZoneInfo? timeZone = null, ScheduleOptions? options = null, CancellationToken cancellationToken = default)
    {
        var schedule = ScheduleDeclaration.Create(name, cron, timeZone, options);
        if (timeZone is not null && !(TimeZoneInfo.TryFindSystemTimeZoneById(timeZone.Id, out var systemZone) && systemZone.HasSameRules(timeZone)))
            throw new ArgumentException("The time zone must be a system time zone, because only its id is stored.", nameof(timeZone));
        return DriverOrThrow.Schedules.SetAsync(schedule, PrepareJob(value, AddAmbientHeaders(schedule.JobOptions), span: null), cancellationToken);
    }

    /// <summary>Reads all schedules, including those declared with <c>AddRecurringJob</c>, from the local replica, which may be stale.</summary>
    /// <returns>The schedules, ordered by name.</returns>
    public IReadOnlyList<JobSchedule> GetSchedules() => Driver.Schedules.List();

    /// <summary>Records an additional run of a schedule, even if the schedule is paused. The job is enqueued within about a second.</summary>
    /// <param name="name">The name of the schedule.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>False if the schedule does not exist.</returns>
    /// <exception cref="GroupOfflineException">The queue has no quorum, or cannot activate the feature level of this call.</exception>
    public ValueTask<bool> TriggerScheduleAsync(string name, CancellationToken cancellationToken = default) =>
        DriverOrThrow.Schedules.TriggerAsync(name, cancellationToken);

    /// <summary>Pauses a schedule. The pause survives restarts and deployments.</summary>
    /// <inheritdoc cref="TriggerScheduleAsync" path="/param|/returns|/exception"/>
    public ValueTask<bool> PauseScheduleAsync(string name, CancellationToken cancellationToken = default) =>
        DriverOrThrow.Schedules.PauseAsync(name, cancellationToken);

    /// <summary>Resumes a schedule. The occurrences during the pause are skipped.</summary>
    /// <inheritdoc cref="TriggerScheduleAsync" path="/param|/returns|/exception"/>
    public ValueTask<bool> ResumeScheduleAsync(string name, CancellationToken cancellationToken = default) =>
        DriverOrThrow.Schedules.ResumeAsync(name, cancellationToken);

    /// <summary>Deletes a schedule. The jobs that the schedule has already enqueued still run.</summary>
    /// <exception cref="InvalidOperationException">A running application declares the schedule with <c>AddRecurringJob</c>.</exception>
    /// <inheritdoc cref="TriggerScheduleAsync" path="/param|/returns|/exception"/>
    public ValueTask<bool> RemoveScheduleAsync(string name, CancellationToken cancellationToken = default) =>
        DriverOrThrow.Schedules.RemoveAsync(name, cancellationToken);

    /// <inheritdoc cref="ScheduleCore.Declare"/>
    internal void DeclareSchedules(string? application, params IEnumerable<(ScheduleDeclaration Schedule, Func<DateTimeOffset, T> CreateValue)> declarations) =>
        Driver.Schedules.Declare(application, declarations.Select(item => item.Schedule with
        {
            CreateJob = scheduledAt => PrepareJob(item.CreateValue(scheduledAt), AddAmbientHeaders(item.Schedule.JobOptions), span: null),
        }));
}
