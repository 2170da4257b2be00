using System.Collections.Immutable;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>An immutable copy of a queue's schedules, which is cheap to take and can be read without the driver's lock.</summary>
/// <remarks>
/// <para>A schedule enqueues a recurring job. A <i>declaration</i> defines a schedule in application code. An <i>occurrence</i> is a time
/// at which the schedule is due, and a <i>run</i> is the job enqueued for that time.</para>
/// <para>This class combines two storage formats, called feature levels. Level 2 stores whole schedules. The older level 1 has only a
/// bounded list of <see cref="ScheduleOccurrence"/> records: for each schedule, one for the last run and one for each declaration.</para>
/// </remarks>
/// <param name="levelTwoSchedules">The schedules written at feature level 2, the newer command format.</param>
/// <param name="levelOneRecords">The schedule records in the format of level 1, which older library versions can read.</param>
/// <param name="level">The queue's feature level.</param>
internal sealed class ScheduleSet(ImmutableSortedDictionary<string, StoredSchedule> levelTwoSchedules, ScheduleOccurrence[] levelOneRecords, int level)
{
    /// <summary>All schedules by name, including those that are no longer declared. Level 2 takes precedence.</summary>
    public ImmutableSortedDictionary<string, StoredSchedule> ByName => field ??= levelTwoSchedules.AddRange(
        LevelOneSchedules.ReadSchedules(levelOneRecords)
            .Where(schedule => !levelTwoSchedules.ContainsKey(schedule.Name))
            .Select(static schedule => KeyValuePair.Create(schedule.Name, schedule)));

    /// <summary>Returns whether a change needs a new record for which level 1 has no space. A run reuses the record of the previous run.</summary>
    /// <remarks>Level 1 evicts its oldest record at the limit, which would lose an occurrence. The changes that are in flight need space too.</remarks>
    public bool ExceedsLevelOneCapacity(ScheduleChange change)
    {
        var reusesRecordOfPreviousRun = change is { RunAt: > 0, ExpectedVersion.LastOccurrenceAt: > 0 };
        return level < 2 && levelOneRecords.Length + ScheduleCore.MaxInFlight >= JobLimits.MaxSchedules && !reusesRecordOfPreviousRun;
    }

    /// <summary>
    /// Converts a change to a request of feature level 1. A run becomes a job that carries its occurrence record. Any other change becomes
    /// an operation that adds a declaration record. Returns two nulls if the change must be written at level 2.
    /// </summary>
    public (NewJob? Job, QueueOperation? Operation) ToLevelOne(ScheduleChange change, long wallTime, long queueTime)
    {
        if (level >= 2 || ExceedsLevelOneCapacity(change) || (change.Job is { Body: var body } && JobBody.HasCustomHeaders(body)))
            return (Job: null, Operation: null);
        if (change is not { Job: { } job, Value.Rule: var rule })
            return (Job: null, Operation: LevelOneSchedules.CreateDeclaration(change));
        return (Job: new NewJob(job.Body, DelayMs: 0, LevelOneSchedules.CreateOccurrence(change, rule, wallTime, queueTime)), Operation: null);
    }
}
