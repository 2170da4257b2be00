using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Protocol;

// Changes a queue that was loaded from a backup, before its log starts. These changes are not commands.
internal sealed partial class QueueReplicaCore
{
    /// <summary>Pauses a copy, whose jobs the original cluster runs.</summary>
    public void PauseCopy()
    {
        FeatureLevel = Math.Max(FeatureLevel, 2);
        SetPaused(name: null, isPaused: true);
    }

    /// <summary>Enqueues a batch that the queue had accepted after the end of its backup. Size limits do not apply, because no other copy exists.</summary>
    public void RestoreBatch(OutboxReceipt receipt, OutboxRow[] rows, AdmissionSettings admission)
    {
        FeatureLevel = Math.Max(FeatureLevel, 2);
        Array.ForEach(admission.Groups, name => TryEnsureGroup(name));
        foreach (var row in rows)
        {
            var job = PreparedJob.Decode(row.Job) ?? throw new InvalidDataException("The backup of a table contains a malformed job.");
            _ids.Expire(row.CreatedAt);
            var id = JobBody.ToStringOrNull(new JobBody(job.Body).Id);
            var existingEntry = _ids.Find(id);
            var delayMs = job.DelayMs == 0 ? 0 : Math.Max(0, row.CreatedAt + job.DelayMs - Time);
            if (job.IsCancellation())
                Cancel(id ?? "");
            else if (!KeepsExistingJob(job.Details.IfExists, existingEntry))
                Store(new NewJob(job.Body, delayMs, ScheduleOccurrence: null), job.Details, id, existingEntry, admission);
        }

        Receipts.Add(receipt);
    }
}
