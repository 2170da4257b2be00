using System.Data.Common;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol.Outbox;
using static Mosaik.EntityFrameworkCore.Driver.OutboxSchema;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Writes the jobs of contexts to the outbox table when <see cref="PendingJobs"/> says so, and wakes the forwarder after their commit. The
/// forwarder's poll finds the rows of a transaction that is committed outside EF Core.
/// </summary>
internal sealed class OutboxWriter(Lazy<(SqlOutboxStore Store, OutboxForwarder Forwarder)> outbox, IServiceProvider provider)
    : DbTransactionInterceptor, ISaveChangesInterceptor
{
    private readonly ConditionalWeakTable<DbContext, PendingJobs> _jobsByContext = [];

    private SqlOutboxStore Store => outbox.Value.Store;

    /// <summary>Whether the queue is open on the same Mosaik node as this outbox.</summary>
    public bool ForwardsTo(JobDriver queue) => Store.GroupsContext == queue.Context;

    public void Add(DbContext db, JobDriver queue, byte[] job)
    {
        if (!Store.UsesSameDatabase(db))
        {
            throw new InvalidOperationException(
                $"Nothing would forward this job, because the outbox reads only the database that {Store.Name} uses in a new service scope, and "
                + "this context uses another database or schema. Register a separate context type and outbox for each database.");
        }

        var pending = GetOrCreateJobs(db);
        if (pending.Add(Store.GetAddress(queue), new(OutboxForwarder.CreateRandomId(Store.GroupsContext), queue.QuorumUnixTimeMs, job)))
            Write(db, pending);
    }

    public InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        Find(eventData)?.Pending.OnSaving();
        return result;
    }

    public ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default) => new(SavingChanges(eventData, result));

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        if (Find(eventData) is not var (db, pending))
            return result;
        SaveRemainingJobs(db, pending);
        return result + pending.SavedCount;
    }

    public async ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default)
    {
        if (Find(eventData) is not var (db, pending))
            return result;
        await SaveRemainingJobsAsync(db, pending, cancellationToken).ConfigureAwait(false);
        return result + pending.SavedCount;
    }

    public void SaveChangesFailed(DbContextErrorEventData eventData) => Find(eventData)?.Pending.OnSaveFailed(eventData.Exception);

    public Task SaveChangesFailedAsync(DbContextErrorEventData eventData, CancellationToken cancellationToken = default)
    {
        Find(eventData)?.Pending.OnSaveFailed(eventData.Exception);
        return Task.CompletedTask;
    }

    public void SaveChangesCanceled(DbContextEventData eventData) => Find(eventData)?.Pending.OnSaveFailed(error: null);

    public Task SaveChangesCanceledAsync(DbContextEventData eventData, CancellationToken cancellationToken = default)
    {
        Find(eventData)?.Pending.OnSaveFailed(error: null);
        return Task.CompletedTask;
    }

    public override DbTransaction TransactionStarted(DbConnection connection, TransactionEndEventData eventData, DbTransaction result)
    {
        Find(eventData)?.Pending.OnTransactionStarted(eventData.TransactionId, isExternal: false);
        return result;
    }

    public override ValueTask<DbTransaction> TransactionStartedAsync(
        DbConnection connection, TransactionEndEventData eventData, DbTransaction result, CancellationToken cancellationToken = default) =>
        new(TransactionStarted(connection, eventData, result));

    public override DbTransaction TransactionUsed(DbConnection connection, TransactionEventData eventData, DbTransaction result)
    {
        if (eventData.Context is { } db)
            GetOrCreateJobs(db).OnTransactionStarted(eventData.TransactionId, isExternal: true);
        return result;
    }

    public override ValueTask<DbTransaction> TransactionUsedAsync(
        DbConnection connection, TransactionEventData eventData, DbTransaction result, CancellationToken cancellationToken = default) =>
        new(TransactionUsed(connection, eventData, result));

    public override InterceptionResult TransactionCommitting(DbTransaction transaction, TransactionEventData eventData, InterceptionResult result)
    {
        if (Find(eventData) is not var (db, pending))
            return result;
        if (pending.OnCommitting())
            Write(db, pending);
        TakeRowsFromMemoryDatabase(db, pending);
        return result;
    }

    public override async ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default)
    {
        if (Find(eventData) is not var (db, pending))
            return result;
        if (pending.OnCommitting())
            await WriteAsync(db, pending, cancellationToken).ConfigureAwait(false);
        TakeRowsFromMemoryDatabase(db, pending);
        return result;
    }

    public override void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) => OnCommitted(eventData);

    public override Task TransactionCommittedAsync(DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default)
    {
        OnCommitted(eventData);
        return Task.CompletedTask;
    }

    public override void TransactionRolledBack(DbTransaction transaction, TransactionEndEventData eventData) => Find(eventData)?.Pending.OnRolledBack();

    public override Task TransactionRolledBackAsync(DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default)
    {
        Find(eventData)?.Pending.OnRolledBack();
        return Task.CompletedTask;
    }

    public override InterceptionResult CreatingSavepoint(DbTransaction transaction, TransactionEventData eventData, InterceptionResult result)
    {
        if (Find(eventData) is var (db, pending) && pending.OnCreatingSavepoint())
            Write(db, pending);
        return result;
    }

    public override async ValueTask<InterceptionResult> CreatingSavepointAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default)
    {
        if (Find(eventData) is var (db, pending) && pending.OnCreatingSavepoint())
            await WriteAsync(db, pending, cancellationToken).ConfigureAwait(false);
        return result;
    }

    public override void RolledBackToSavepoint(DbTransaction transaction, TransactionEventData eventData) => Find(eventData)?.Pending.OnRolledBackToSavepoint();

    public override Task RolledBackToSavepointAsync(DbTransaction transaction, TransactionEventData eventData, CancellationToken cancellationToken = default)
    {
        Find(eventData)?.Pending.OnRolledBackToSavepoint();
        return Task.CompletedTask;
    }

    private static IEnumerable<Dictionary<string, object>> CreateRows(PendingJobs pending) => pending.Jobs.Select(static job =>
        new Dictionary<string, object>(StringComparer.Ordinal)
        {
            [Id] = ToGuid(job.Row.Id),
            [Queue] = job.Address,
            [CreatedAt] = job.Row.CreatedAt,
            [Job] = job.Row.Job,
        });

    private static void Write(DbContext db, PendingJobs pending)
    {
        RowInserter.Insert(db, GetRows(db), CreateRows(pending));
        pending.OnInserted();
    }

    private static async Task WriteAsync(DbContext db, PendingJobs pending, CancellationToken cancellationToken)
    {
        await RowInserter.InsertAsync(db, GetRows(db), CreateRows(pending), cancellationToken).ConfigureAwait(false);
        pending.OnInserted();
    }

    private (DbContext Db, PendingJobs Pending)? Find(DbContextEventData eventData) =>
        eventData.Context is { } db && _jobsByContext.TryGetValue(db, out var pending) ? (db, pending) : null;

    private PendingJobs GetOrCreateJobs(DbContext db)
    {
        if (_jobsByContext.TryGetValue(db, out var existing))
            return existing;
        var logger = provider.Logger; // the provider may be disposed before the context
        PendingJobs pending = new(db, count => OutboxLog.UnsavedJobsDiscarded(logger, db.GetType().Name, count));
        _jobsByContext.Add(db, pending);

        // Only the events report a concurrency conflict and acceptAllChangesOnSuccess. They also run after all interceptors, which may
        // have dispatched domain events.
        db.SaveChangesFailed += OnSaveFailed;
        db.SavedChanges += OnSaved;
        ContextLifetime.OnEnded(db, () =>
        {
            db.SaveChangesFailed -= OnSaveFailed;
            db.SavedChanges -= OnSaved;
            _jobsByContext.Remove(db);
            pending.OnContextEnded();
        });
        return pending;

        void OnSaveFailed(object? sender, SaveChangesFailedEventArgs failure) => pending.OnSaveFailed(failure.Exception);

        void OnSaved(object? sender, SavedChangesEventArgs save)
        {
            if (pending.Jobs.Count > 0 && !(save.AcceptAllChangesOnSuccess && db.ChangeTracker.HasChanges()))
                SaveRemainingJobs(db, pending);
            pending.OnSaved(save.AcceptAllChangesOnSuccess);
        }
    }

    /// <summary>Completes a save. Jobs remain if the application has a transaction, or if EF Core had no reason to start one.</summary>
    private void SaveRemainingJobs(DbContext db, PendingJobs pending)
    {
        if (pending.Jobs.Count == 0)
            return;
        if (!db.Database.IsRelational())
        {
            pending.RowsInTransit.AddRange(pending.Jobs);
            pending.OnInserted();
            Publish(pending);
        }
        else if (pending.IsInTransaction)
        {
            Write(db, pending);
            PublishAfterScope(pending);
        }
        else
        {
            pending.IsSavingAlone = true;
            try
            {
                // The commit writes the jobs.
                db.Database.CreateExecutionStrategy().ExecuteInTransaction(static () => { }, static () => false);
            }
            finally
            {
                pending.IsSavingAlone = false;
            }
        }
    }

    private async Task SaveRemainingJobsAsync(DbContext db, PendingJobs pending, CancellationToken cancellationToken)
    {
        if (pending.Jobs.Count == 0 || !db.Database.IsRelational())
        {
            SaveRemainingJobs(db, pending); // needs no I/O
        }
        else if (pending.IsInTransaction)
        {
            await WriteAsync(db, pending, cancellationToken).ConfigureAwait(false);
            PublishAfterScope(pending);
        }
        else
        {
            pending.IsSavingAlone = true;
            try
            {
                await db.Database.CreateExecutionStrategy()
                    .ExecuteInTransactionAsync(static _ => Task.CompletedTask, static _ => Task.FromResult(false), cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                pending.IsSavingAlone = false;
            }
        }
    }

    // The rows pass through the table, so that savepoints and rollbacks apply to them. SQLite has no asynchronous I/O.
    private void TakeRowsFromMemoryDatabase(DbContext db, PendingJobs pending)
    {
        pending.RowsInTransit.Clear();
        if (pending.WrittenQueues.Count == 0 || !Store.IsInMemory)
            return;
        pending.RowsInTransit.AddRange(GetRows(db).OrderBy(row => (long)row[Position])
            .Select(row => new PendingJob((string)row[Queue], new OutboxRow(FromGuid((Guid)row[Id]), (long)row[CreatedAt], (byte[])row[Job]), false)));
        GetRows(db).ExecuteDelete();
    }

    private void OnCommitted(DbContextEventData eventData)
    {
        if (Find(eventData) is not var (_, pending))
            return;
        pending.OnCommitted();
        Publish(pending);
    }

    private void Publish(PendingJobs pending)
    {
        foreach (var job in pending.RowsInTransit)
            Store.Memory.Add(job.Address, job.Row);
        pending.RowsInTransit.Clear();
        foreach (var queue in pending.WrittenQueues)
            outbox.Value.Forwarder.OnCommitted(queue);
        pending.WrittenQueues.Clear();
    }

    private void PublishAfterScope(PendingJobs pending)
    {
        if (pending.AmbientTransaction is not { } ambient)
            return;
        foreach (var queue in pending.WrittenQueues)
            ambient.TransactionCompleted += (_, _) => outbox.Value.Forwarder.OnCommitted(queue);
        pending.WrittenQueues.Clear();
    }
}
