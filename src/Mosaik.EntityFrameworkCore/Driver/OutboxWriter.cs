using System.Data.Common;
using System.Runtime.CompilerServices;
using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using static Mosaik.EntityFrameworkCore.Driver.OutboxSchema;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Adds outbox rows to contexts, and wakes the forwarder, which moves the rows to their work queues, when a context has committed them. The
/// forwarder's poll finds the rows of a transaction that is committed outside EF Core.
/// </summary>
internal sealed class OutboxWriter(Lazy<(SqlOutboxStore Store, OutboxForwarder Forwarder)> outbox) : ISaveChangesInterceptor, IDbTransactionInterceptor
{
    private readonly ConditionalWeakTable<DbContext, HashSet<string>> _queuesByContext = [];

    /// <summary>Whether the queue is open on the same Mosaik node as this outbox.</summary>
    public bool ForwardsTo(JobDriver queue) => outbox.Value.Store.GroupsContext == queue.Context;

    public void Add(DbContext dbContext, JobDriver queue, byte[] job)
    {
        var store = outbox.Value.Store;
        if (!store.UsesSameDatabase(dbContext))
        {
            throw new InvalidOperationException(
                $"Nothing would forward this job, because the outbox reads only the database that {store.Name} uses in a new service scope, and "
                + "this context uses another database or schema. Register a separate context type and outbox for each database.");
        }

        var queueAddress = store.GetAddress(queue); // identifies the queue and its cluster
        GetRows(dbContext).Add(new(StringComparer.Ordinal)
        {
            [Id] = ToGuid(OutboxForwarder.CreateRandomId(store.GroupsContext)),
            [Queue] = queueAddress,
            [CreatedAt] = queue.QuorumUnixTimeMs,
            [Job] = job,
        });
        _queuesByContext.GetOrCreateValue(dbContext).Add(queueAddress);
    }

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        if (eventData.Context is { Database.CurrentTransaction: null } dbContext)
            OnCommitted(dbContext);
        return result;
    }

    public ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default) =>
        new(SavedChanges(eventData, result));

    public void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) => OnCommitted(eventData.Context);

    public Task TransactionCommittedAsync(DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default)
    {
        OnCommitted(eventData.Context);
        return Task.CompletedTask;
    }

    private void OnCommitted(DbContext? dbContext)
    {
        if (dbContext is null || !_queuesByContext.Remove(dbContext, out var queues))
            return;
        foreach (var queue in queues)
        {
            if (Transaction.Current is { } ambient)
                ambient.TransactionCompleted += (_, _) => outbox.Value.Forwarder.OnCommitted(queue);
            else
                outbox.Value.Forwarder.OnCommitted(queue);
        }
    }
}
