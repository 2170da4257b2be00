namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// Splits the rows of an outbox into batches that their queue has room for. A row that a consumer group's quota rejects stays behind, with
/// the later rows of its type. No row overtakes a row with the same job id or ordering key.
/// </summary>
/// <param name="rows">The rows, oldest first.</param>
/// <param name="predict">Calls <see cref="QueueReplicaCore.Predict"/> on the current replica.</param>
internal sealed class RowSelectorCore(IReadOnlyList<RowSummary> rows, Func<RowSummary, long, (int Reply, long Growth)> predict)
{
    private readonly HashSet<string?> _heldTypes = [with(StringComparer.Ordinal)], _heldIds = [with(StringComparer.Ordinal)], _heldKeys = [with(StringComparer.Ordinal)];
    private int _next;

    /// <summary>Whether any row is in none of the batches so far.</summary>
    public bool HasRemainingRows => _next < rows.Count || _heldTypes.Count > 0;

    /// <summary>Returns the cancellations and the earlier rows that they cancel. These need no space, so they overtake all other rows.</summary>
    public static List<RowSummary> FindCanceledRows(IEnumerable<RowSummary> rows)
    {
        HashSet<string?> canceledIds = [with(StringComparer.Ordinal)];
        List<RowSummary> canceledRows = [];
        foreach (var row in rows.Reverse())
        {
            if (row.IsCancellation)
                canceledIds.Add(row.JobId);
            if (row.JobId is not null && canceledIds.Contains(row.JobId))
                canceledRows.Add(row);
        }

        canceledRows.Reverse();
        return canceledRows;
    }

    /// <summary>
    /// Returns the ids of the next rows, or no ids if nothing fits. Only a single row may exceed <paramref name="maxBytes"/>. The queue
    /// must have accepted the previous batch.
    /// </summary>
    public List<UInt128> TakeBatch(long maxBytes)
    {
        List<UInt128> batch = [];
        for (long bytes = 0; _next < rows.Count && batch.Count < OutboxBatch.MaxJobs; _next++)
        {
            var row = rows[_next];
            if (!IsHeld(row))
            {
                var (reply, growth) = predict(row, bytes);
                if (reply >= 0 && (batch.Count == 0 || bytes + growth <= maxBytes))
                {
                    batch.Add(row.Id);
                    bytes += growth;
                    continue;
                }

                if (batch.Count > 0 || reply != JobReply.GroupFull) // only the prediction for the first row of a batch is exact
                    break;
                _heldTypes.Add(row.Details.Type);
            }

            _heldIds.Add(row.JobId);
            _heldKeys.Add(row.Key);
        }

        return batch;
    }

    private bool IsHeld(RowSummary row) => _heldTypes.Contains(row.Details.Type)
        || (row.JobId is not null && _heldIds.Contains(row.JobId))
        || (row.Key is not null && _heldKeys.Contains(row.Key));
}

/// <summary>An outbox row without its payload. <c>Id</c> is the id of the row.</summary>
internal sealed record RowSummary(UInt128 Id, string? JobId, string? Key, JobDetails Details, int BodyBytes, bool IsCancellation)
{
    public static List<RowSummary> FindAll(IEnumerable<OutboxRow> rows, string jobId) =>
        [.. rows.Select(static row => Create(row.Id, row.Job)).Where(row => row.JobId == jobId)];

    /// <summary>Describes a row. A malformed row gets an empty summary, so that it fails when it is sent, after the rows before it.</summary>
    public static RowSummary Create(UInt128 id, byte[] encodedJob) => PreparedJob.Decode(encodedJob) is { } job
        ? new(id, job.ReadId(), JobBody.ToStringOrNull(new JobBody(job.Body).Key), job.Details, job.Body.Length, job.IsCancellation())
        : new(id, null, null, default, 0, IsCancellation: false);
}
