using Microsoft.Extensions.Logging;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Services.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Connects a table's outbox to the <see cref="OutboxForwarder"/>. The outbox holds the jobs that transactions have committed, one per row,
/// grouped by the address (name and id) of their work queue. The forwarder reads a page of rows, enqueues the jobs, and acknowledges the rows,
/// which deletes them. The forwarder starts with the first job, so a table without jobs runs no polling timer.
/// </summary>
internal sealed partial class TableOutboxStore(TableDriver driver, CollectionInstance instance, ServiceRegistry services, ILogger logger) : IOutboxStore
{
    private static readonly CallOptions IdempotentRetry = new() { Retry = RetryPolicy.Idempotent };

    private readonly Lock _lock = new();
    private readonly OutboxOrigin _origin = new();
    private OutboxForwarder? _forwarder;

    public string Name => $"the {instance.Definition.Type.Name} {instance.StoreId:N}";

    public bool SharesQuota => true; // the rows count against the same node quotas as the work queues

    public TimeSpan PollInterval => TimeSpan.FromSeconds(1);

    /// <summary>Completes when the forwarder has stopped, or immediately if no forwarder was started.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    public bool IsAddressedTo(string address, JobDriver queue) => address == GetAddress(queue);

    public string ExplainUnknownAddress(string address, IEnumerable<JobDriver> queues) =>
        "This node has not opened the queue with the format and secret that the jobs were written for. "
        + "If that queue is gone, call DiscardOutboxJobsAsync on the table, or on any table of the database.";

    /// <summary>Deletes the rows of an address by acknowledging them without forwarding them. Returns whether there were any.</summary>
    public async ValueTask<bool> DiscardAsync(string address, CancellationToken cancellationToken)
    {
        if (services.GetInstances<QueueInstance>().Exists(queueInstance => IsAddressedTo(address, queueInstance.Driver)))
            throw new InvalidOperationException(
                $"The work queue {address} is open on this node, so its jobs are still forwarded. Purge the jobs in the queue instead.");
        var hadRows = false;
        while (driver.ReadLocked(core => core.Outbox.Read(address, OutboxBatch.MaxJobs)) is { } page)
        {
            // The outbox (in its cursor) and the queue both remember the token of the last forwarded batch. Keep the token, so that the two
            // still agree if the queue is opened again. FollowsCursor marks the acknowledgement as regular, not as a sign of a restore.
            var ack = new OutboxAck(address, page.Cursor, [.. page.Rows.Select(static row => row.Id)], page.Cursor.Token, FollowsCursor: true);
            await AcknowledgeAsync(ack, cancellationToken).ConfigureAwait(false);
            hadRows = true;
        }

        return hadRows;
    }

    /// <summary>Creates the write with which a transaction adds a job to the outbox.</summary>
    public RowWrite CreateWrite<T>(WorkQueue<T> queue, T value, JobOptions? options)
    {
        if (queue.Driver.Context != services.Groups.Context)
            throw new ArgumentException("The work queue must have been opened on the same node as the table.", nameof(queue));
        options = _origin.AddHeader(options, instance.Group.Definition.IdWithoutSafety); // records which table committed the job
        return TableOutbox.CreateWrite(
            GetAddress(queue.Driver), OutboxForwarder.CreateRandomId(queue.Driver.Context), queue.EncodeOutboxJob(value, options));
    }

    public OutboxForwarder StartForwarder()
    {
        lock (_lock)
        {
            if (_forwarder is not null)
                return _forwarder;
            var forwarder = _forwarder = new OutboxForwarder(this, services, logger);
            Completion = services.Groups.Context.Scheduler.Start(() => forwarder.RunUntilClosedAsync(instance.Group.WaitUntilStoppedAsync(), () => driver.HistoryDiscarded));
            return forwarder;
        }
    }

    public void OnCommitted(Proposal proposal)
    {
        foreach (var write in proposal.Writes.Where(static write => write.Kind == WriteKind.Enqueue))
            StartForwarder().OnCommitted(TableOutbox.GetQueueAddress(write));
    }

    /// <inheritdoc cref="Groups.Driver.Ports.IGroupOutbox.PrepareToLeaveAsync"/>
    public async Task PrepareToLeaveAsync()
    {
        await FlushAsync(closingQueue: null).ConfigureAwait(false);
        _forwarder?.ReportRemainingJobs(instance.Group.Driver, driver.ReadLocked(static core => core.Outbox.GetWaitingRows()));
    }

    public Task FlushAsync(JobDriver? closingQueue) => instance.Group.IsOnline && driver.HasOutboxJobs
        ? StartForwarder().FlushAsync(() => driver.ReadLocked(static core => core.Outbox.GetWaitingRows()), () => instance.Group.IsOnline, closingQueue)
        : Task.CompletedTask;

    // Report no jobs while offline, because the replica may hold jobs that were rolled back or forwarded long ago. The status report
    // already shows the outage.
    public ValueTask<Dictionary<string, long>> GetOldestRowTimesAsync(CancellationToken cancellationToken) =>
        new(instance.Group.IsOnline ? driver.ReadLocked(static core => core.Outbox.GetOldestJobTimes()) : [with(StringComparer.Ordinal)]);

    public ValueTask<OutboxPage?> ReadAsync(string queue, int maxRows, CancellationToken cancellationToken) =>
        new(instance.Group.IsOnline ? driver.ReadLocked(core => core.Outbox.Read(queue, maxRows)) : null);

    /// <summary>Deletes forwarded rows. Returns true if they did not match the outbox, which reveals a restore from backup.</summary>
    public async ValueTask<bool> AcknowledgeAsync(OutboxAck ack, CancellationToken cancellationToken)
    {
        // Job control acknowledges too, and must not retry into a restored history either (see OutboxForwarder.RunInEachHistoryAsync).
        using var historyEnd = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, driver.HistoryDiscarded);
        await driver.Writer.Group.ExecuteAsync(new TableCommand.Acknowledge(ack).Encode(), IdempotentRetry, historyEnd.Token).ConfigureAwait(false);
        if (!driver.ReadLocked(core => core.Outbox.WasRestoreDetected(ack)))
            return false;
        services.GetInstances<QueueInstance>().Find(queue => IsAddressedTo(ack.Queue, queue.Driver))?.Driver
            .ReportRestoreMismatch($"the queue and {Name} disagree about the last forwarded jobs");
        return true;
    }

    // Unlike the group's id, IdWithoutSafety does not depend on the quorum settings, such as the number of replicas.
    public static string GetAddress(JobDriver queue) => OutboxForwarder.FormatAddress(queue, queue.Group.Definition.IdWithoutSafety);
}
