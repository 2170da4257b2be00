using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Protocol;

// Applies the rows of transactional outboxes, and predicts the result for a forwarder, because even a rejected row is written to the log.
internal sealed partial class QueueReplicaCore
{
    /// <summary>Whether the next command would free space. Ids and subscriptions expire only when a command is applied.</summary>
    public bool HasExpiredItems(long time) =>
        _ids.FinishedEntries.Min?.WindowOrExpiresAt <= time || _groups.Exists(group => group.Policy.TypeRetentionDeadline <= time);

    /// <summary>Returns the <see cref="JobReply"/> that a row would get after <paramref name="precedingBytes"/> of other rows, and its size.</summary>
    public (int Reply, long Growth) Predict(RowSummary row, long precedingBytes, AdmissionSettings admission)
    {
        if (row.IsCancellation || IsDuplicate(row))
            return (JobReply.Ignored, 0);
        if (_groups.Count >= JobLimits.MaxConsumerGroups && admission.Groups.Select(FindGroup).Contains(null))
            return (JobReply.TooManyGroups, 0);
        var (growth, exceedsQuota) = MeasureGrowth(row.BodyBytes, row.JobId, row.Details.Type, JobOrigin.Publisher, admission, precedingBytes);
        var isFull = Bytes + precedingBytes + growth > admission.MaxBytes;
        return (exceedsQuota ? JobReply.GroupFull : isFull ? JobReply.Full : JobReply.Accepted, Math.Max(0, growth));
    }

    /// <summary>Returns the row that will own an id after the rows with that id are forwarded, or null if the queue keeps its job.</summary>
    public RowSummary? FindPendingJob(IEnumerable<RowSummary> rows)
    {
        // A forwarded row stays in its outbox until the acknowledgement, and its receipt lists the row at least as long.
        var forwardedIds = Receipts.ToArray().SelectMany(static receipt => receipt.Ids);
        var pendingRows = rows.ExceptBy(forwardedIds, static row => row.Id).ToList();
        return pendingRows.FindLast(static row => row.Details.IfExists == JobConflict.Replace) ?? pendingRows.Find(row => !IsDuplicate(row));
    }

    private bool IsDuplicate(RowSummary row) => KeepsExistingJob(row.Details.IfExists, _ids.Find(row.JobId));

    private bool TryApplyOutboxRow(OutboxJob row, AdmissionSettings admission)
    {
        if (PreparedJob.Decode(row.Job) is not { } job)
            return false;
        if (!job.IsCancellation()) // the time that a job has waited in the outbox counts toward its delay
            return EnqueuePreparedJob(job with { DelayMs = Math.Max(0, job.DelayMs - row.WaitedMs) }, admission) >= 0;

        // A cancellation is never rejected. A job that was canceled inside its outbox gets a status only if its id fits into the reserve.
        var id = job.ReadId() ?? "";
        Cancel(id);
        var fits = Bytes + JobIds.GetSize(id) <= JobLimits.GetLimitWithReserve(admission.MaxBytes, JobOrigin.HandlerOfOtherQueue, 0);
        if (job.DelayMs == PreparedJob.CanceledJobMark && !KeepsExistingJob(job.Details.IfExists, _ids.Find(id)) && (fits || _ids.Find(id) is not null))
        {
            _ids.Assign(id, ++_lastJobNumber, copyCount: 0, admission.DeduplicationWindowMs, Time);
            _ids.AllowReuse(id);
        }

        return true;
    }
}
