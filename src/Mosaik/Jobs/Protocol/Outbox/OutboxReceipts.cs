namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// Ensures that a work queue enqueues each job from a transactional outbox only once (docs/protocol/outbox.md). The outbox sends a batch of
/// jobs, the queue stores a <i>receipt</i> with the accepted jobs and a random <i>token</i>, and the outbox then deletes those jobs.
/// Each batch must quote the token of the latest receipt. A batch that is sent twice quotes an outdated token and is ignored.
/// </summary>
internal sealed class OutboxReceipts
{
    private const long IdBytes = 16;

    private readonly SortedDictionary<UInt128, OutboxReceipt> _receipts = [];

    /// <summary>The size of the receipts, which counts against the queue's limit.</summary>
    public long Bytes { get; private set; }

    public OutboxReceipt? Find(UInt128 outboxId) => _receipts.GetValueOrDefault(outboxId);

    /// <summary>
    /// Enqueues the jobs of a batch until one does not fit. Ignores the batch if its expected token is not the outbox's latest token.
    /// </summary>
    public void Accept(OutboxBatch batch, Func<OutboxJob, bool> tryEnqueue)
    {
        if ((Find(batch.OutboxId)?.Token ?? 0) != batch.ExpectedToken)
            return;
        UInt128[] acceptedIds = [.. batch.Jobs.TakeWhile(tryEnqueue).Select(static job => job.Id)];

        // A queue that was restored from a backup can receive the same batch again and accept more of its jobs. Mixing in the count gives
        // the two receipts different tokens. The batch's token is random and odd. The shift preserves its lowest bit, so the result is
        // never 0, which stands for "no receipt yet".
        var token = batch.Token ^ ((ulong)acceptedIds.Length << 1);
        if (acceptedIds.Length > 0)
            Add(new OutboxReceipt(batch.OutboxId, batch.ExpectedToken, token, acceptedIds));
    }

    /// <summary>Stores a receipt, and replaces the previous receipt of the same outbox.</summary>
    public void Add(OutboxReceipt receipt)
    {
        Bytes += CountBytes(receipt) - CountBytes(Find(receipt.OutboxId));
        _receipts[receipt.OutboxId] = receipt;
    }

    public OutboxReceipt[] ToArray() => [.. _receipts.Values];

    private static long CountBytes(OutboxReceipt? receipt) => receipt is null ? 0 : JobLimits.OverheadBytes + (IdBytes * receipt.Ids.Length);
}

/// <summary>Jobs that are sent from an outbox to a queue together.</summary>
/// <param name="OutboxId">The random id of the outbox.</param>
/// <param name="ExpectedToken">The token of the last receipt whose jobs the outbox has deleted, or 0 before the first receipt.</param>
/// <param name="Token">A random odd number, from which the token of the receipt is derived.</param>
/// <param name="Jobs">The jobs, oldest first.</param>
internal sealed record OutboxBatch(UInt128 OutboxId, ulong ExpectedToken, ulong Token, OutboxJob[] Jobs)
{
    public const int MaxJobs = 256;

    /// <summary>The maximum size of a batch that has more than one job.</summary>
    public const int MaxBytes = 256 * 1024;
}

/// <summary>A job in a batch.</summary>
/// <param name="Id">The random id of the job's row in the outbox.</param>
/// <param name="Job">The encoded job.</param>
/// <param name="WaitedMs">The time that the job has spent in the outbox, which is subtracted from its delay.</param>
internal readonly record struct OutboxJob(UInt128 Id, byte[] Job, long WaitedMs);

/// <summary>
/// Records the ids of the rows that a queue has enqueued from one batch. <c>PreviousToken</c> is the token of the preceding receipt.
/// </summary>
internal sealed record OutboxReceipt(UInt128 OutboxId, ulong PreviousToken, ulong Token, UInt128[] Ids);
