using System.Collections.Immutable;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs.Protocol;

// This part of the work queue's state machine stores cron schedules (docs/protocol/schedules.md). Nodes evaluate the cron expressions, and
// propose a ScheduleChange: a compare-and-swap of one schedule. If its RunAt time is not 0, the change also enqueues the job for that time.
//
// Feature level 1, which older Mosaik versions can read, keeps a schedule as several records in _levelOneSchedules. The first change at level 2
// replaces those records with one StoredSchedule.
internal sealed partial class QueueReplicaCore
{
    private ImmutableSortedDictionary<string, StoredSchedule> _storedSchedules =
        ImmutableSortedDictionary.Create<string, StoredSchedule>(StringComparer.Ordinal);
    private long _scheduleBytes;

    public ScheduleSet GetSchedules() => new(_storedSchedules, [.. _levelOneSchedules.Values], FeatureLevel);

    /// <summary>Applies a change, and returns a <see cref="JobReply"/> code. <paramref name="admission"/> has the queue's size limit.</summary>
    private int ChangeSchedule(ScheduleChange change, AdmissionSettings admission)
    {
        var currentSchedule = _storedSchedules.GetValueOrDefault(change.Name);
        var levelOneRecords = LevelOneSchedules.FindRecords(_levelOneSchedules.Values, change.Name);
        var currentVersion = currentSchedule?.Version ?? LevelOneSchedules.GetVersion(levelOneRecords);
        var isTooEarly = change.RunAt > Time && !change.IsTriggered; // a manually triggered run is always due
        if (change.ExpectedVersion != currentVersion || isTooEarly)
            return JobReply.Ignored;

        // A full queue rejects a change that needs space. The exception is converting a level-one schedule that application code defines
        // (it stores no Job), because an operator could not pause that schedule otherwise.
        var newSchedule = change.Value; // null deletes the schedule
        var isUpgradedFromLevelOne = levelOneRecords.Length > 0 && newSchedule?.Job is null;
        var growth = (newSchedule?.CountBytes() ?? 0) - (currentSchedule?.CountBytes() ?? 0);
        if (growth > 0 && !isUpgradedFromLevelOne && Bytes + growth > admission.MaxBytes)
            return JobReply.Full;

        // Enqueue the job, if a run is due. For a schedule that application code defines, the change carries the job.
        var job = change.Job ?? newSchedule?.Job;
        if (change.RunAt > 0 && newSchedule is not null && job is not null)
        {
            // All runs of a schedule have the same ordering key. While any consumer group has a job with that key, a run is unfinished.
            var skipsOverlap = newSchedule.Rule.Overlap == OverlappingRuns.Skip && !change.IsTriggered;
            if (skipsOverlap && _groups.Exists(group => group.IsKeyInUse(job.Body)))
            {
                newSchedule = newSchedule with { LastRunAt = currentSchedule?.LastRunAt ?? 0 }; // a skipped run is not recorded
            }
            else
            {
                var reply = EnqueuePreparedJob(job, admission);
                if (reply < 0) // an error code
                    return reply;
            }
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

    // Returns the schedules as chunks for a snapshot of the queue.
    private IEnumerable<SavedExtension> SaveSchedules() =>
        Split([.. _storedSchedules.Values], static schedule => schedule.CountBytes()).Select(static chunk => new SavedExtension { Schedules = chunk });

    private void LoadSchedule(StoredSchedule schedule)
    {
        if (!schedule.IsValid())
            throw new InvalidDataException("A schedule in the snapshot of the work queue is malformed.");
        PutSchedule(schedule.Name, schedule);
    }
}
