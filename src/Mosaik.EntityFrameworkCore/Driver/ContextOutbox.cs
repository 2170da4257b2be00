using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using static Mosaik.EntityFrameworkCore.Driver.OutboxSchema;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// The outbox of one context, from its first job until its disposal. It inserts the rows that <see cref="PendingJobs"/> selects, and wakes
/// the forwarder after their commit. The forwarder's poll finds the rows of a transaction that is committed outside EF Core.
/// </summary>
internal sealed class ContextOutbox
{
    private readonly DbContext _db;
    private readonly ContextInternals _internals;
    private readonly SqlOutboxStore _store;
    private readonly OutboxForwarder _forwarder;
    private readonly ContextEvents? _events;
    private readonly HashSet<string> _writtenQueues = new(StringComparer.Ordinal);
    private readonly HashSet<JobDriver> _queuesToSubscribe = [];
    private List<Dictionary<string, object>> _rowsForMemory = [];
    private bool _isInserting;

    public ContextOutbox(DbContext db, SqlOutboxStore store, OutboxForwarder forwarder, ILogger logger, Action onReleased)
    {
        (_db, _store, _forwarder, _events) = (db, store, forwarder, db.GetInfrastructure().GetService<ContextEvents>());
        _internals = new(db);
        Jobs = new(db, _internals, logger);
        TemporaryKeys = new(db, _internals);

        var transactions = db.GetService<IDbContextTransactionManager>();
        db.SavingChanges += OnSaveRequested;

        // Unlike an interceptor, these events report concurrency conflicts, and run after all of the application's interceptors.
        db.SaveChangesFailed += OnSaveFailed;
        db.SavedChanges += OnSaved;
        _events?.Written += OnWritten;
        _events?.Released += () =>
        {
            db.SavingChanges -= OnSaveRequested;
            db.SaveChangesFailed -= OnSaveFailed;
            db.SavedChanges -= OnSaved;
            onReleased();
            if (!Jobs.OnReleased() || !_events.HasSaved) // an exception may end a request before its first save
                return;
            transactions.ResetState(); // closes the connection, because the exception ends the disposal of the context's services
            throw new InvalidOperationException(
                $"{db.GetType().Name} was disposed with outbox jobs that were enqueued after its last save, so those jobs will not run. Make the changes "
                + "and enqueue their jobs in TransactAsync, or call SaveChanges after Enqueue. To discard jobs on purpose, call ChangeTracker.Clear().");
        };
    }

    public TemporaryKeys TemporaryKeys { get; }

    public PendingJobs Jobs { get; }

    /// <summary>Whether EF Core, and not the application, causes the current commit or savepoint.</summary>
    public bool IsWriting => _isInserting || _internals.IsWriting;

    /// <summary>Makes the next save or commit wait if the queue may lack a subscription to a job's type.</summary>
    public void RequireSubscription(JobDriver queue)
    {
        if (queue.MustSubscribe)
            _queuesToSubscribe.Add(queue);
    }

    public void Subscribe()
    {
        foreach (var queue in _queuesToSubscribe)
            queue.Subscribe();
        _queuesToSubscribe.Clear();
    }

    public async ValueTask SubscribeAsync(CancellationToken cancellationToken)
    {
        foreach (var queue in _queuesToSubscribe)
            await queue.SubscribeAsync(cancellationToken).ConfigureAwait(false);
        _queuesToSubscribe.Clear();
    }

    public void Insert(List<JobAttempt> attempts)
    {
        if (GetEntries(attempts) is not [_, ..] rows)
            return;
        _isInserting = true;
        try
        {
            _internals.Insert(rows);
        }
        finally
        {
            _isInserting = false;
        }

        Jobs.OnInserted(attempts);
        OnRowsWritten(rows);
    }

    public async Task InsertAsync(List<JobAttempt> attempts, CancellationToken cancellationToken)
    {
        if (GetEntries(attempts) is not [_, ..] rows)
            return;
        _isInserting = true;
        try
        {
            await _internals.InsertAsync(rows, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _isInserting = false;
        }

        Jobs.OnInserted(attempts);
        OnRowsWritten(rows);
    }

    /// <summary>Moves the rows out of a test's shared SQLite connection. They pass through its table, so that rollbacks apply to them.</summary>
    public void TakeRowsForMemory()
    {
        if (!_store.IsInMemory || !_db.Database.IsRelational())
            return;
        _rowsForMemory = [.. QueryRows(_db).AsNoTracking().OrderBy(row => (long)row[Position])];
        QueryRows(_db).ExecuteDelete();
    }

    public void OnCommitted()
    {
        Jobs.OnCommitted();
        Publish();
    }

    /// <summary>Substitutes for <see cref="ContextEvents.Written"/> in a context that lacks that service.</summary>
    public void OnSaveIntercepted()
    {
        if (_events is null)
            OnWritten();
    }

    private static List<EntityEntry> GetEntries(List<JobAttempt> attempts) => [.. attempts.SelectMany(static attempt => attempt.Jobs).Select(static job => job.Entry)];

    private void OnSaveRequested(object? sender, SavingChangesEventArgs save) => Jobs.OnSaveRequested();

    private void OnSaveFailed(object? sender, SaveChangesFailedEventArgs failure) => Jobs.OnSaveFailed();

    private void OnSaved(object? sender, SavedChangesEventArgs save)
    {
        if (Jobs.OnSaved() is [_, ..] attempts)
            _db.Database.CreateExecutionStrategy().Execute(() => Insert(attempts));
    }

    private void OnWritten() => OnRowsWritten(Jobs.OnWritten());

    private void OnRowsWritten(List<EntityEntry> entries)
    {
        foreach (var entry in entries)
        {
            var row = (Dictionary<string, object>)entry.Entity;
            _writtenQueues.Add((string)row[Queue]);
            if (_store.IsInMemory && !_db.Database.IsRelational())
                _rowsForMemory.Add(row);

            // SQLite reuses a position after a rollback, and the tracked row would then conflict with the new row.
            if (entry.State == EntityState.Unchanged)
                entry.State = EntityState.Detached;
        }

        if (entries is [] || _db.Database.CurrentTransaction is not null)
            return;
        TakeRowsForMemory();
        Publish();
    }

    private void Publish()
    {
        foreach (var row in _rowsForMemory)
            _store.Memory.Add((string)row[Queue], new(FromGuid((Guid)row[Id]), (long)row[GetTimeProperty(_db)], (byte[])row[Job]));
        foreach (var queue in _writtenQueues)
        {
            if (Jobs.AmbientTransaction is { } ambient)
                ambient.TransactionCompleted += (_, _) => _forwarder.OnCommitted(queue);
            else
                _forwarder.OnCommitted(queue);
        }

        _rowsForMemory.Clear();
        _writtenQueues.Clear();
    }
}
