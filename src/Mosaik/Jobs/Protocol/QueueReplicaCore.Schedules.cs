using System.Collections.Immutable;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs.Protocol;

// Stores the schedules (docs/protocol/schedules.md). At feature level 1 (the first version of the queue's commands), a schedule is a series
// of records; level 2 replaces them with one StoredSchedule. The nodes evaluate the cron expressions and propose changes. A declared
// schedule is defined in application code, and has no stored Job. RunAt is 0 if a change enqueues no job.
internal sealed partial class QueueReplicaCore
{
    private ImmutableSortedDictionary<string, StoredSchedule> _storedSchedules = ImmutableSortedDictionary.Create<string, StoredSchedule>(StringComparer.Ordinal);
    private long _scheduleBytes;

    public ScheduleSet GetSchedules() => new(_storedSchedules, [.. _levelOneSchedules.Values], FeatureLevel);

    private int ChangeSchedule(ScheduleChange change, AdmissionSettings admission)
    {
        var (currentSchedule, levelOneRecords) = (_storedSchedules.GetValueOrDefault(change.Name), LevelOneSchedules.FindRecords(_levelOneSchedules.Values, change.Name));
        if (change.ExpectedVersion != (currentSchedule?.Version ?? LevelOneSchedules.GetVersion(levelOneRecords)) || (change.RunAt > Time && !change.IsTriggered))
            return JobReply.Ignored;

        // A declared schedule moves from level 1 to level 2 even in a full queue, so that an operator can pause the schedule.
        var (newSchedule, isUpgradedFromLevelOne) = (change.Value, levelOneRecords is not [] && change.Value?.Job is null);
        if (newSchedule?.CountBytes() - (currentSchedule?.CountBytes() ?? 0) is > 0 and var growth && !isUpgradedFromLevelOne && Bytes + growth > admission.MaxBytes)
            return JobReply.Full;
        if (change.RunAt > 0 && newSchedule is not null && (change.Job ?? newSchedule.Job) is { } job)
        {
            if (newSchedule.Rule.Overlap == OverlappingRuns.Skip && !change.IsTriggered && _groups.Exists(group => group.IsKeyInUse(job.Body)))
                newSchedule = newSchedule with { LastRunAt = currentSchedule?.LastRunAt ?? 0 };
            else if (EnqueuePreparedJob(job, admission) is < 0 and var errorCode)
                return errorCode;
        }

        foreach (var record in levelOneRecords)
            _levelOneSchedules.Remove(record.Name);
        PutSchedule(change.Name, newSchedule);
        return JobReply.Accepted;
    }

    private void PutSchedule(string name, StoredSchedule? newSchedule)
    {
        _scheduleBytes += (newSchedule?.CountBytes() ?? 0) - (_storedSchedules.GetValueOrDefault(name)?.CountBytes() ?? 0);
        _storedSchedules = newSchedule is null ? _storedSchedules.Remove(name) : _storedSchedules.SetItem(name, newSchedule);
    }

    private IEnumerable<SavedExtension> SaveSchedules() =>
        Split([.. _storedSchedules.Values], static schedule => schedule.CountBytes()).Select(static chunk => new SavedExtension { Schedules = chunk });

    private void LoadSchedule(StoredSchedule schedule) =>
        PutSchedule(schedule.Name, schedule.IsValid() ? schedule : throw new InvalidDataException("A schedule in the snapshot of the work queue is malformed."));
}
