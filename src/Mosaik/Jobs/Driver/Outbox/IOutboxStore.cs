using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>The table or SQL database that holds a transactional outbox. Calls for different queues run concurrently.</summary>
internal interface IOutboxStore
{
    /// <summary>Names the storage in messages, for example <c>the table orders</c>.</summary>
    string Name { get; }

    /// <summary>Whether the rows count against the same node quotas as the queues.</summary>
    bool SharesQuota { get; }

    /// <summary>How often a forwarder looks for rows that another process has left behind, and retries after a failure.</summary>
    TimeSpan PollInterval { get; }

    /// <summary>Returns whether an address, which each row stores to name its destination, refers to a queue.</summary>
    bool IsAddressedTo(string address, JobDriver queue);

    /// <summary>Explains why an address matches no open queue, and what the operator should do with its rows.</summary>
    string ExplainUnknownAddress(string address, IEnumerable<JobDriver> queues);

    /// <summary>Maps the address of each queue that has rows to the creation time of its oldest row.</summary>
    ValueTask<Dictionary<string, long>> GetOldestRowTimesAsync(CancellationToken cancellationToken);

    /// <summary>Reads the oldest rows and the cursor (the last acknowledged batch). Null if there are no rows or the cursor has moved.</summary>
    ValueTask<OutboxPage?> ReadAsync(string queue, int maxRows, CancellationToken cancellationToken);

    /// <summary>Deletes the forwarded rows. Returns true if that took effect and <see cref="OutboxAck.IndicatesRestore"/> holds.</summary>
    ValueTask<bool> AcknowledgeAsync(OutboxAck ack, CancellationToken cancellationToken);
}
