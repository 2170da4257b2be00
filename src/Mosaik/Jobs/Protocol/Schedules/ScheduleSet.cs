using System.Collections.Immutable;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>An immutable copy of a queue's schedules, which is cheap to take and can be read without the driver's lock.</summary>
/// <remarks>
/// <para>A schedule enqueues a recurring job. Application code <i>declares</i> the schedule, and each job that it enqueues is a <i>run</i>.</para>
/// <para>This class combines two storage formats, called levels. Level 2 stores whole schedules. Level 1, the original format,
/// has only a bounded list of records. Each schedule has one record for its last run, and one for each declaration. Despite its
/// name, <see cref="ScheduleOccurrence"/> is the type of both kinds of record.</para>
/// </remarks>
/// <param name="levelTwoSchedules">The schedules written at level 2.</param>
/// <param name="levelOneRecords">The records written at level 1.</param>
/// <param name="level">The level that the queue currently uses.</param>
internal sealed class ScheduleSet(ImmutableSortedDictionary<string, StoredSchedule> levelTwoSchedules, ScheduleOccurrence[] levelOneRecords, int level)
{
    /// <summary>All schedules by name, including those that are no longer declared. Level 2 takes precedence.</summary>
    public ImmutableSortedDictionary<string, StoredSchedule> ByName => field ??= levelTwoSchedules.AddRange(
        LevelOneSchedules.ReadSchedules(levelOneRecords)
            .Where(schedule => !levelTwoSchedules.ContainsKey(schedule.Name))
            .Select(static schedule => KeyValuePair.Create(schedule.Name, schedule)));

    /// <summary>
    /// Converts a change to a request of level 1. A run becomes a job that carries the run's record. Any other change becomes an operation
    /// that adds a declaration record. Returns two nulls if the change must be written at level 2, which custom job headers also require.
    /// </summary>
    /// <param name="change">The change.</param>
    /// <param name="wallTime">The wall-clock time.</param>
    /// <param name="queueTime">The time of the queue's own clock, which can be ahead of the wall clock after a clock correction.</param>
    public (NewJob? Job, QueueOperation? Operation) ToLevelOne(ScheduleChange change, long wallTime, long queueTime)
    {
        if (level >= 2 || ExceedsLevelOneCapacity(change) || (change.Job is { Body: var body } && JobBody.HasCustomHeaders(body)))
            return (Job: null, Operation: null);
        if (change is not { Job: { } job, Value.Rule: var rule })
            return (Job: null, Operation: LevelOneSchedules.CreateDeclaration(change));
        return (Job: new NewJob(job.Body, DelayMs: 0, LevelOneSchedules.CreateOccurrence(change, rule, wallTime, queueTime)), Operation: null);
    }

    /// <summary>Returns whether a change needs a new record for which level 1 has no space. A run reuses the record of the previous run.</summary>
    /// <remarks>At its limit, level 1 evicts its oldest record, which would lose an occurrence. Changes in flight need space too.</remarks>
    private bool ExceedsLevelOneCapacity(ScheduleChange change)
    {
        // The change enqueues a run, and the schedule has run before. A time of 0 means none.
        var reusesRecordOfPreviousRun = change is { RunAt: > 0, ExpectedVersion.LastOccurrenceAt: > 0 };
        return levelOneRecords.Length + ScheduleCore.MaxInFlight >= JobLimits.MaxSchedules && !reusesRecordOfPreviousRun;
    }
}
