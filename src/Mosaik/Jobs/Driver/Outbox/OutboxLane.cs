using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Networking.Driver;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>Forwards, finds and cancels the rows that one outbox has for one queue address (docs/protocol/outbox.md). Thread-safe.</summary>
internal sealed partial class OutboxLane(IOutboxStore store, string address, GroupsContext context)
{
    // An older row shows that there is a backlog, in which a cancellation may wait behind the page.
    private const long BacklogAgeMs = 5000;

    // The queue accepts one batch per cursor, so concurrent senders would only repeat each other's work. The same holds for readers.
    private readonly Turns _senders = new(context.Scheduler), _readers = new(context.Scheduler), _fullScans = new(context.Scheduler);

    // Rows never change, so a search reads only the rows that the previous search has not seen.
    private volatile Dictionary<UInt128, RowSummary> _summaries = [];

    /// <summary>Bounds the time of a forwarder's search, and the memory for the summaries. Only tests change the value.</summary>
    public int MaxSearchedRows { get; set; } = 100_000;

    public bool HasHadRows { get; private set; }

    /// <summary>Forwards all rows that the queue has room for, and returns whether the outbox is empty.</summary>
    public async Task<bool> DrainAsync(JobDriver queue, bool wasBlocked, CancellationToken stopToken)
    {
        HasHadRows = true;
        for (; ; wasBlocked = false)
        {
            using (await _senders.WaitAsync(stopToken).ConfigureAwait(false))
            {
                if (await store.ReadAsync(address, wasBlocked ? 1 : OutboxBatch.MaxJobs, stopToken).ConfigureAwait(false) is not { } page)
                    break;
                if (!wasBlocked && page.SummarizeBatch() is var summaries && CanSendInOrder(queue, page, summaries))
                {
                    if (!await TrySendAsync(queue, page, summaries, stopToken).ConfigureAwait(false))
                        return false;
                    continue;
                }

                // An empty batch expires ids, and completes the acknowledgement of a forwarder that has stopped.
                var time = queue.QuorumUnixTimeMs;
                if (CreateAck(queue, page) is not null || queue.Read(replica => replica.HasExpiredItems(time)))
                    await TrySendAsync(queue, page with { Rows = [] }, summaries: [], stopToken).ConfigureAwait(false);
            }

            var (rows, _) = await ScanAsync(stopToken).ConfigureAwait(false);
            var selector = new RowSelectorCore(await ForwardCancellationsAsync(queue, rows, isJobControl: false, stopToken).ConfigureAwait(false), queue.Predict);
            while (selector.TakeBatch(GetFreeQuotaBytes(queue)) is [_, ..] ids)
            {
                if (!await TrySendAllAsync(queue, ids, page => ForwardAsync(queue, page, stopToken), isJobControl: false, stopToken).ConfigureAwait(false))
                    return false;
            }

            if (selector.HasRemainingRows)
                return false;
        }

        ForgetRows();
        return true;
    }

    public void ForgetRows() => _summaries = [];

    /// <summary>Returns the committed jobs with an id, after the queue has applied the committed cancellations of that id.</summary>
    public async ValueTask<List<RowSummary>> FindAsync(JobDriver queue, string id, CancellationToken cancellationToken)
    {
        await store.CatchUpAsync(queue.Options.WriteTimeout, cancellationToken).ConfigureAwait(false);
        var (rows, isComplete) = await ScanAsync(cancellationToken).ConfigureAwait(false);
        if (!isComplete)
            rows = await FindInAllRowsAsync(queue, id, cancellationToken).ConfigureAwait(false);
        return await ForwardCancellationsAsync(queue, rows.FindAll(row => row.JobId == id), isJobControl: true, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the status of a row's job, or null if the row has been forwarded since it was found.</summary>
    public async ValueTask<JobStatus?> ReadStatusAsync(JobDriver queue, UInt128 rowId, CancellationToken cancellationToken)
    {
        await store.CatchUpAsync(queue.Options.WriteTimeout, cancellationToken).ConfigureAwait(false);
        if (await store.ReadAsync(address, [rowId], cancellationToken).ConfigureAwait(false) is not { Rows: [var row] })
            return null;
        var job = row.DecodeJob();
        var dueAt = row.CreatedAt + job.DelayMs;
        var state = job.DelayMs > 0 && dueAt > queue.QuorumUnixTimeMs ? JobState.Delayed : JobState.Waiting;
        return new JobStatus(state, group: null, new StoredJob(0, dueAt, job.Body, null), node: null, error: null) { QueueName = queue.Name };
    }

    /// <summary>Cancels the rows with a job id, and returns the number of canceled jobs. Other forwarders may enqueue those rows first.</summary>
    public async ValueTask<int> CancelAsync(JobDriver queue, string id, IEnumerable<UInt128> rowIds, CancellationToken cancellationToken)
    {
        var count = 0;
        return await TrySendAllAsync(queue, rowIds, SendPlaceholdersAsync, isJobControl: true, cancellationToken).ConfigureAwait(false)
            ? count
            : throw new WorkQueueFullException(queue.Name, queue.GetStatistics());

        async ValueTask SendPlaceholdersAsync(OutboxPage page)
        {
            page = page.Replace(static job => job.ToPlaceholder());
            var batch = page.CreateBatch(context.Random.NextUInt64(), wallTime: 0);
            count += await queue.ForwardAndCancelAsync(batch, page.Rows[0].DecodeJob(), id, cancellationToken).ConfigureAwait(false);
        }
    }

    private static OutboxAck? CreateAck(JobDriver queue, OutboxPage page) => page.CreateAck(queue.Read(replica => replica.Receipts.Find(page.Cursor.OutboxId)));

    private long GetFreeQuotaBytes(JobDriver queue) => queue.Group.Quota.GetFreeBytes(store.SharesQuota ? QuotaReserve.Quarter : QuotaReserve.None);

    private bool CanSendInOrder(JobDriver queue, OutboxPage page, RowSummary[] summaries) =>
        queue.QuorumUnixTimeMs - page.Rows[0].CreatedAt < BacklogAgeMs
        && new RowSelectorCore(summaries, queue.Predict).TakeBatch(GetFreeQuotaBytes(queue)).Count == summaries.Length;

    /// <summary>Forwards the cancellations among the rows together with the jobs that they cancel, and returns the other rows.</summary>
    private async ValueTask<List<RowSummary>> ForwardCancellationsAsync(JobDriver queue, List<RowSummary> rows, bool isJobControl, CancellationToken token)
    {
        var ids = RowSelectorCore.FindCanceledRows(rows).ConvertAll(static row => row.Id);
        if (ids.Count == 0)
            return rows;
        return await TrySendAllAsync(queue, ids, page => ForwardAsync(queue, page.Replace(static job => job.ToCanceled()), token), isJobControl, token)
            .ConfigureAwait(false)
            ? [.. rows.ExceptBy(ids, static row => row.Id)]
            : throw new InvalidOperationException($"The work queue \"{queue.Name}\" was restored while a job was being canceled. Retry the call.");
    }

    /// <summary>Sends rows until this or another forwarder has delivered all of them. Returns false if the queue rejects a row.</summary>
    private async ValueTask<bool> TrySendAllAsync(
        JobDriver queue, IEnumerable<UInt128> rowIds, Func<OutboxPage, ValueTask> send, bool isJobControl, CancellationToken token)
    {
        var mayHoldLock = isJobControl && store.HasLocks; // see OutboxLane.Locks.cs
        if (mayHoldLock)
            rowIds = rowIds.Except(queue.Read(static replica => replica.Receipts.ToArray()).SelectMany(static receipt => receipt.Ids));
        var allIds = rowIds.ToArray();
        var remainingIds = allIds.ToHashSet();
        using var optionalTurn = mayHoldLock && allIds.Length > 0 ? await TryTakeTurnAsync(token).ConfigureAwait(false) : null;
        foreach (var chunk in allIds.Chunk(OutboxBatch.MaxJobs))
        {
            using var turn = mayHoldLock ? null : await _senders.WaitAsync(token).ConfigureAwait(false);

            // Even a read can wait for a lock, because the first read of an address writes its cursor.
            while (chunk.Where(remainingIds.Contains).ToHashSet() is { Count: > 0 } ids
                && await RequireAsync(queue, store.ReadAsync(address, ids, token).AsTask(), mayHoldLock, token).ConfigureAwait(false) is { } page)
            {
                await send(page).ConfigureAwait(false);
                if (CreateAck(queue, page) is not { } ack)
                    return false;
                remainingIds.ExceptWith(ack.Ids);
                var acknowledgement = TryAcknowledgeAsync(queue, ack, token);
                if (mayHoldLock && remainingIds.Count == 0)
                    await WaitOrAbandonAsync(acknowledgement, OptionalStepTimeout, token).ConfigureAwait(false);
                else if (!await RequireAsync(queue, acknowledgement, mayHoldLock, token).ConfigureAwait(false))
                    return false;
            }

            remainingIds.ExceptWith(chunk); // another forwarder has delivered any other rows
        }

        return true;
    }

    /// <summary>Returns false if the queue has accepted nothing. The acknowledged batch may be that of another forwarder.</summary>
    private async Task<bool> TrySendAsync(JobDriver queue, OutboxPage page, RowSummary[] summaries, CancellationToken token)
    {
        await ForwardAsync(queue, page, token, summaries).ConfigureAwait(false);
        return CreateAck(queue, page) is { } ack && await TryAcknowledgeAsync(queue, ack, token).ConfigureAwait(false);
    }

    private ValueTask ForwardAsync(JobDriver queue, OutboxPage page, CancellationToken token, RowSummary[]? summaries = null) => queue.ForwardAsync(
        page.CreateBatch(context.Random.NextUInt64(), queue.QuorumUnixTimeMs), summaries ?? page.SummarizeBatch(), store.SharesQuota, token);

    private async Task<bool> TryAcknowledgeAsync(JobDriver queue, OutboxAck ack, CancellationToken token)
    {
        if (!await queue.WaitForRepairAsync(ack.Token, token).ConfigureAwait(false))
            return false;
        var isRestoreDetected = await store.AcknowledgeAsync(ack, token).ConfigureAwait(false);
        if (isRestoreDetected) // the outbox and the queue disagree about the last batch, as after restoring one from a backup
            JobsLog.HistoriesDiffer(queue.Logger, store.Name, queue.Name);
        return true;
    }

    /// <summary>Reads a backlog that is too long for the cache. One call runs at a time, so that job control cannot overload a database.</summary>
    private async ValueTask<List<RowSummary>> FindInAllRowsAsync(JobDriver queue, string id, CancellationToken token)
    {
        using var deadline = new Deadline(context.TimeProvider, queue.Options.WriteTimeout, "The search", cancellationToken: token);
        try
        {
            using var turn = await _fullScans.WaitAsync(deadline.Token).ConfigureAwait(false);
            return await store.FindAllAsync(address, id, token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            throw new WorkQueueFullException(queue.Name, store.Name, MaxSearchedRows);
        }
    }

    /// <summary>Describes the oldest rows. It lists all their ids every time, because a database may commit rows out of order.</summary>
    private async ValueTask<(List<RowSummary> Rows, bool IsComplete)> ScanAsync(CancellationToken token)
    {
        var ids = await store.ListAsync(address, MaxSearchedRows + 1, token).ConfigureAwait(false);
        HasHadRows |= ids.Count > 0;
        using var turn = await _readers.WaitAsync(token).ConfigureAwait(false);
        var summaries = _summaries;
        foreach (var chunk in ids.Where(id => !summaries.ContainsKey(id)).Chunk(OutboxBatch.MaxJobs))
        {
            var missingIds = chunk.ToHashSet();
            while (missingIds.Count > 0 && await store.ReadAsync(address, missingIds, token).ConfigureAwait(false) is { } page)
            {
                foreach (var row in page.Rows.Where(row => missingIds.Remove(row.Id)))
                    summaries[row.Id] = RowSummary.Create(row.Id, row.Job);
            }
        }

        List<RowSummary> rows = [.. ids.Select(id => summaries.GetValueOrDefault(id)).OfType<RowSummary>()];
        if (summaries.Count > rows.Count + (rows.Count / 8))
            _summaries = rows.ToDictionary(static row => row.Id);
        return (rows, ids.Count <= MaxSearchedRows);
    }
}
