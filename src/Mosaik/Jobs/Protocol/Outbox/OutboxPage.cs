using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// The oldest rows (jobs) that a transactional outbox must forward to one work queue (docs/protocol/outbox.md).
/// </summary>
/// <remarks>
/// <para>Rows are forwarded in batches, each with a random id, its <i>token</i>. Both sides remember one token. The queue's <i>receipt</i>
/// has the token of the last batch that it enqueued. The outbox's <i>cursor</i> has the token of the last batch that it deleted.</para>
/// <para>1. <see cref="CreateBatch"/> builds a batch. To prevent duplicates, the queue accepts it only if the cursor matches the receipt.</para>
/// <para>2. <see cref="CreateAck"/> turns the new receipt into an acknowledgement, which deletes the rows and advances the cursor.</para>
/// </remarks>
/// <param name="Queue">The queue's name and abbreviated id, as <c>NAME@ID</c>.</param>
/// <param name="Cursor">The cursor at the time when the rows were read. If it has advanced since, the queue ignores the batch.</param>
/// <param name="Rows">The rows, oldest first.</param>
internal sealed record OutboxPage(string Queue, OutboxCursor Cursor, OutboxRow[] Rows)
{
    private IEnumerable<OutboxRow> BatchRows => Rows.Take(CountJobsThatFit(Rows.Select(static row => row.Job.Length)));

    /// <summary>Returns how many of the jobs with the given sizes fit into one batch. The first job always fits.</summary>
    public static int CountJobsThatFit(IEnumerable<int> sizes)
    {
        long bytes = 0;
        var count = 0;
        foreach (var size in sizes.Take(OutboxBatch.MaxJobs))
        {
            bytes += size;
            if (count > 0 && bytes > OutboxBatch.MaxBytes)
                break;
            count++;
        }

        return count;
    }

    /// <summary>Returns the same rows with other contents, to forward canceled jobs without their payloads.</summary>
    public OutboxPage Replace(Func<PreparedJob, PreparedJob> replace) =>
        this with { Rows = Array.ConvertAll(Rows, row => row with { Job = replace(row.DecodeJob()).Encode() }) };

    // The batch carries the previous token and a new one. The new token is made odd, because 0 means "no batch yet".
    // Each job carries the milliseconds that it has waited in the outbox, which are subtracted from its delay.
    public OutboxBatch CreateBatch(ulong random, long wallTime) => new(Cursor.OutboxId, Cursor.Token, random | 1,
    [
        .. BatchRows.Select(row => new OutboxJob(row.Id, row.Job, Math.Clamp(wallTime - row.CreatedAt, 0, JobLimits.MaxDelayMs))),
    ]);

    /// <summary>Decodes the rows that <see cref="CreateBatch"/> includes.</summary>
    public RowSummary[] SummarizeBatch() => [.. BatchRows.Select(static row => RowSummary.Create(row.Id, row.Job))];

    /// <summary>
    /// Acknowledges the batch that the receipt describes. Returns null if the receipt still matches the cursor: the queue was full and has
    /// enqueued nothing. A missing receipt counts as token 0 with no rows.
    /// </summary>
    public OutboxAck? CreateAck(OutboxReceipt? receipt) =>
        (receipt?.Token ?? 0) == Cursor.Token
            ? null
            : new(Queue, Cursor, receipt?.Ids ?? [], receipt?.Token ?? 0, receipt?.PreviousToken == Cursor.Token);
}

/// <summary>A committed job that waits in an outbox. <c>Id</c> is random, and <c>CreatedAt</c> is in Unix milliseconds.</summary>
internal sealed record OutboxRow(UInt128 Id, long CreatedAt, byte[] Job)
{
    public PreparedJob DecodeJob() => PreparedJob.Decode(Job) ?? throw new InvalidDataException("A row of the outbox is malformed.");
}

/// <summary>The random id under which a queue knows an outbox, and the token of the last batch whose rows the outbox has deleted.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct OutboxCursor(UInt128 OutboxId, ulong Token);

/// <summary>Deletes enqueued rows from an outbox and moves its cursor, in one transaction.</summary>
/// <param name="Queue">The queue's name and abbreviated id, as <c>NAME@ID</c>.</param>
/// <param name="ExpectedCursor">The acknowledgement has no effect unless the cursor still has this value.</param>
/// <param name="Ids">The rows that the queue's receipt lists.</param>
/// <param name="Token">The token of the receipt, which becomes the token of the cursor.</param>
/// <param name="FollowsCursor">Whether the receipt's batch directly follows the cursor's batch, as it does in normal operation.</param>
internal sealed record OutboxAck(string Queue, OutboxCursor ExpectedCursor, UInt128[] Ids, ulong Token, bool FollowsCursor)
{
    /// <summary>Whether an acknowledgement that has taken effect proves that the outbox or the queue was restored, recreated or copied.</summary>
    public bool IndicatesRestore(int deletedRows) => !FollowsCursor || deletedRows != Ids.Length;
}
