using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>The table, group or SQL database that holds a transactional outbox. Calls for different queues run concurrently.</summary>
/// <remarks>
/// The application stores each job as a row, with the address of its destination queue. A forwarder reads a batch of rows, enqueues their
/// jobs, and acknowledges the batch. The store keeps a cursor per queue, which identifies the last acknowledged batch.
/// </remarks>
internal interface IOutboxStore
{
    /// <summary>Names the storage in messages, for example <c>the table orders</c>.</summary>
    string Name { get; }

    /// <summary>Whether the rows count against the same memory and disk quotas as the queues.</summary>
    bool SharesQuota { get; }

    /// <summary>Whether an open transaction of the application can block the store's writes.</summary>
    bool HasLocks => false;

    /// <summary>How often a forwarder looks for rows that another process has left behind, and retries after a failure.</summary>
    TimeSpan PollInterval { get; }

    /// <summary>Returns whether a row's address refers to the given queue.</summary>
    bool IsAddressedTo(string address, JobDriver queue);

    /// <summary>Explains why an address matches no open queue, and what the operator should do with its rows.</summary>
    string ExplainUnknownAddress(string address, IEnumerable<JobDriver> queues);

    /// <summary>Maps the address of each queue that has rows to the creation time of its oldest row.</summary>
    ValueTask<Dictionary<string, long>> GetOldestRowTimesAsync(CancellationToken cancellationToken);

    /// <summary>Reads the cursor and the oldest rows for the address <paramref name="queue"/>.</summary>
    /// <returns>Null if there are no rows, or if another forwarder moved the cursor during the read.</returns>
    ValueTask<OutboxPage?> ReadAsync(string queue, int maxRows, CancellationToken cancellationToken);

    /// <summary>Returns the addresses under which the outbox may have rows for a queue.</summary>
    IEnumerable<string> GetAddresses(JobDriver queue);

    /// <summary>Waits until reads show all transactions that were committed before this call.</summary>
    ValueTask CatchUpAsync(TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>Lists the ids of the oldest rows for the address <paramref name="queue"/>, oldest first.</summary>
    ValueTask<List<UInt128>> ListAsync(string queue, int maxRows, CancellationToken cancellationToken);

    /// <summary>Reads the cursor and at least the oldest of the given rows, oldest first. Returns null only if none of those rows exists.</summary>
    ValueTask<OutboxPage?> ReadAsync(string queue, HashSet<UInt128> ids, CancellationToken cancellationToken);

    /// <summary>Reads all rows for the address <paramref name="queue"/>, and returns the rows with a job id, oldest first.</summary>
    ValueTask<List<RowSummary>> FindAllAsync(string queue, string jobId, CancellationToken cancellationToken);

    /// <summary>Deletes the forwarded rows.</summary>
    /// <returns>True if the acknowledgement took effect but did not match the outbox, which reveals a restore of the outbox or the queue.</returns>
    ValueTask<bool> AcknowledgeAsync(OutboxAck ack, CancellationToken cancellationToken);

    /// <summary>Waits briefly for the forwarding to a queue that is about to close. A SQL database does not wait.</summary>
    Task FlushAsync(JobDriver closingQueue) => Task.CompletedTask;
}
