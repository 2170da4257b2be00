using System.Collections.Immutable;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs.Protocol;

// Stores the schedules of feature level 2 (docs/protocol/schedules.md). The nodes evaluate the expressions, and propose the results.
internal sealed partial class JobTableCore
{
    private ImmutableSortedDictionary<string, StoredSchedule> _storedSchedules = ImmutableSortedDictionary.Create<string, StoredSchedule>(StringComparer.Ordinal);
    private long _scheduleBytes;

    public ScheduleSet GetSchedules() => new(_storedSchedules, [.. _schedules.Values], Level);

    private int ChangeSchedule(ScheduleChange change, Admission admission)
    {
        var (current, records) = (_storedSchedules.GetValueOrDefault(change.Name), LevelOneSchedules.FindRecords(_schedules.Values, change.Name));
        if (change.Expected != (current?.Version ?? LevelOneSchedules.GetVersion(records)) || (change.RunAt > Time && !change.IsTriggered))
            return JobReply.Ignored;

        // A declared schedule moves from level 1 to level 2 even in a full queue, so that an operator can pause the schedule.
        var (value, isMoved) = (change.Value, records is not [] && change.Value?.Job is null);
        if (value?.CountBytes() - (current?.CountBytes() ?? 0) is > 0 and var growth && !isMoved && Bytes + growth > admission.MaxBytes)
            return JobReply.Full;
        if (change.RunAt > 0 && value is not null && (change.Job ?? value.Job) is { } job)
        {
            if (value.Rule.Overlap == OverlappingRuns.Skip && !change.IsTriggered && _groups.Exists(group => group.OwnsKey(job.Body)))
                value = value with { LastRun = current?.LastRun ?? 0 };
            else if (EnqueueNow(job, admission) is < 0 and var refusal)
                return refusal;
        }

        foreach (var record in records)
            _schedules.Remove(record.Name);
        PutSchedule(change.Name, value);
        return JobReply.Accepted;
    }

    private void PutSchedule(string name, StoredSchedule? value)
    {
        _scheduleBytes += (value?.CountBytes() ?? 0) - (_storedSchedules.GetValueOrDefault(name)?.CountBytes() ?? 0);
        _storedSchedules = value is null ? _storedSchedules.Remove(name) : _storedSchedules.SetItem(name, value);
    }

    private IEnumerable<SavedExtension> SaveSchedules() =>
        Split([.. _storedSchedules.Values], static schedule => schedule.CountBytes()).Select(static chunk => new SavedExtension { Schedules = chunk });

    private void LoadSchedule(StoredSchedule schedule) =>
        PutSchedule(schedule.Name, schedule.IsValid() ? schedule : throw new InvalidDataException("A schedule in the snapshot of the work queue is malformed."));
}
