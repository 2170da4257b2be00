using System.Data.Common;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Logging;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using static Mosaik.EntityFrameworkCore.Driver.OutboxSchema;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>Adds outbox rows to contexts, and passes the events of each context to its <see cref="ContextOutbox"/>.</summary>
internal sealed class OutboxWriter(Lazy<(SqlOutboxStore Store, OutboxForwarder Forwarder, ILogger Logger)> outbox) : ISaveChangesInterceptor, IDbTransactionInterceptor
{
    private readonly ConditionalWeakTable<DbContext, ContextOutbox> _contexts = [];

    // A committed transaction is still the current transaction while the application's interceptors run.
    private readonly ConditionalWeakTable<IDbContextTransaction, object?> _committed = [];

    /// <summary>Whether the queue is open on the same Mosaik node as this outbox.</summary>
    public bool ForwardsTo(JobDriver queue) => outbox.Value.Store.GroupsContext == queue.Context;

    public void Add(DbContext db, JobDriver queue, object? value, JobOptions? options, byte[] job)
    {
        var (store, forwarder, logger) = outbox.Value;
        if (!store.UsesSameDatabase(db))
        {
            throw new InvalidOperationException(
                $"Nothing would forward this job, because the outbox reads only the database that {store.Name} uses in a new service scope, and "
                + "this context uses another database or schema. Register a separate context type and outbox for each database.");
        }

        if (!_contexts.TryGetValue(db, out var context))
            _contexts.Add(db, context = new(db, store, forwarder, logger, onReleased: () => _contexts.Remove(db)));
        if (value is not null && context.TemporaryKeys.FindEntityType() is { } entity)
        {
            throw new InvalidOperationException(
                $"The job cannot contain the key of the new {entity}, because the database has not yet generated that key. Call SaveChanges "
                + "before Enqueue, and run both in TransactAsync.");
        }

        context.RequireSubscription(queue);
        var entry = GetRows(db).Add(new(StringComparer.Ordinal)
        {
            [Id] = ToGuid(OutboxForwarder.CreateRandomId(store.GroupsContext)),
            [Queue] = store.GetAddress(queue), // identifies the queue and its cluster
            [GetTimeProperty(db)] = queue.QuorumUnixTimeMs,
            [Job] = job,
        });
        context.Jobs.Add(new(entry, queue, value, options, job), db.Database.CurrentTransaction is { } transaction && _committed.TryGetValue(transaction, out _));
    }

    public InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        Find(eventData)?.Subscribe();
        Find(eventData)?.Jobs.OnSaving();
        return result;
    }

    public async ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
    {
        if (Find(eventData) is { } context)
        {
            await context.SubscribeAsync(cancellationToken).ConfigureAwait(false);
            context.Jobs.OnSaving();
        }

        return result;
    }

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        Find(eventData)?.OnSaveIntercepted();
        return result;
    }

    public ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default) =>
        new(SavedChanges(eventData, result));

    public void SaveChangesCanceled(DbContextEventData eventData) => Find(eventData)?.Jobs.OnSaveFailed();

    public Task SaveChangesCanceledAsync(DbContextEventData eventData, CancellationToken cancellationToken = default)
    {
        Find(eventData)?.Jobs.OnSaveFailed();
        return Task.CompletedTask;
    }

    public InterceptionResult TransactionCommitting(DbTransaction transaction, TransactionEventData eventData, InterceptionResult result)
    {
        if (Find(eventData) is { } context)
        {
            context.Subscribe();
            context.Insert(context.Jobs.OnCommitting());
            context.TakeRowsForMemory();
        }

        return result;
    }

    public async ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default)
    {
        if (Find(eventData) is { } context)
        {
            await context.SubscribeAsync(cancellationToken).ConfigureAwait(false);
            await context.InsertAsync(context.Jobs.OnCommitting(), cancellationToken).ConfigureAwait(false);
            context.TakeRowsForMemory();
        }

        return result;
    }

    public void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) => OnCommitted(eventData);

    public Task TransactionCommittedAsync(DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default)
    {
        OnCommitted(eventData);
        return Task.CompletedTask;
    }

    public InterceptionResult CreatingSavepoint(DbTransaction transaction, TransactionEventData eventData, InterceptionResult result)
    {
        if (Find(eventData) is { } context)
            context.Insert(context.Jobs.OnCreatingSavepoint());
        return result;
    }

    public async ValueTask<InterceptionResult> CreatingSavepointAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default)
    {
        if (Find(eventData) is { } context)
            await context.InsertAsync(context.Jobs.OnCreatingSavepoint(), cancellationToken).ConfigureAwait(false);
        return result;
    }

    public void RolledBackToSavepoint(DbTransaction transaction, TransactionEventData eventData) => Find(eventData)?.Jobs.OnRolledBackToSavepoint();

    public Task RolledBackToSavepointAsync(DbTransaction transaction, TransactionEventData eventData, CancellationToken cancellationToken = default)
    {
        Find(eventData)?.Jobs.OnRolledBackToSavepoint();
        return Task.CompletedTask;
    }

    private void OnCommitted(DbContextEventData eventData)
    {
        if (eventData.Context?.Database.CurrentTransaction is { } transaction)
            _committed.TryAdd(transaction, null);
        Find(eventData)?.OnCommitted();
    }

    /// <summary>Returns null for a context without jobs, and for the transactions and savepoints that EF Core creates while it writes.</summary>
    private ContextOutbox? Find(DbContextEventData eventData) =>
        eventData.Context is { } db && _contexts.TryGetValue(db, out var context) && !context.IsWriting ? context : null;
}
