using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// The jobs that one context has not written yet. Decides when to write them, when to discard them, and when to throw because the
/// application's intention is unknown (docs/guides/outbox.md). <see cref="OutboxWriter"/> reports the events and runs the SQL.
/// </summary>
/// <remarks>
/// A job belongs to the transaction in which it was enqueued. Any other job belongs to the next save. EF Core reports neither the disposal
/// of a transaction nor the clearing of the change tracker, so each decision starts by looking for both.
/// </remarks>
internal sealed class PendingJobs(DbContext db, Action<int> warnDiscarded)
{
    private const string FailedAttempt = "The context still has the jobs of a failed SaveChanges call or transaction, and cannot know whether they "
        + "still apply. Call ChangeTracker.Clear() to discard those jobs, and then repeat the changes and the Enqueue calls that you want. "
        + "Alternatively, call Enqueue in a transaction after SaveChanges has succeeded.";

    private const string ChangesWithoutJobs = "A rollback has discarded jobs, but the context still tracks the changes that were to be saved with "
        + "them. Call Enqueue again before SaveChanges, or call ChangeTracker.Clear() to discard the changes.";

    private const string JobsWithoutChanges = "The transaction has jobs, but the context has unsaved changes that the jobs may describe. "
        + "Call SaveChanges before you commit.";

    private const string ClearedInTransaction = "ChangeTracker.Clear() was called while the transaction had unsaved jobs, so the context cannot know "
        + "whether they still apply. Roll back the transaction. To keep such jobs, call SaveChanges before Clear.";

    private const string SavepointBeforeSave = "The transaction was rolled back to a savepoint, and a savepoint was created while jobs and changes were "
        + "unsaved, so the context cannot know which jobs still apply. Roll back the transaction, and call SaveChanges before CreateSavepoint.";

    private const string FailedAfterWrite = "SaveChanges has failed after Enqueue wrote a job to the transaction from UseTransaction, so the context "
        + "cannot know whether the job still applies. Roll back the transaction, and call Enqueue after the changes that the job describes.";

    private const string UnsavedInScope = "The TransactionScope has jobs that were not saved, so it cannot commit. Call SaveChanges after Enqueue, "
        + "inside the same scope.";

    private readonly ChangeTrackerProbe _tracker = new(db);
    private readonly List<PendingJob> _jobs = [];
    private TransactionState? _transaction;
    private TrackedChanges? _failedChanges; // the changes of a failed attempt to write the pending jobs
    private TrackedChanges? _orphanedChanges; // the changes whose jobs a rollback has discarded
    private bool _firstJobFollowsChanges;
    private AutoTransactionBehavior? _applicationBehavior;

    public IReadOnlyList<PendingJob> Jobs => _jobs;

    /// <summary>The addresses of the written jobs, for which the forwarder is woken after the commit.</summary>
    public HashSet<string> WrittenQueues { get; } = new(StringComparer.Ordinal);

    /// <summary>The rows that a committing transaction has removed from an in-memory database.</summary>
    public List<PendingJob> RowsInTransit { get; } = [];

    /// <summary>Whether the writer is saving jobs in its own transaction, because <c>SaveChanges</c> had no entity to save.</summary>
    public bool IsSavingAlone { get; set; }

    /// <summary>How many jobs the current <c>SaveChanges</c> call has written.</summary>
    public int SavedCount { get; private set; }

    public bool IsInTransaction => _transaction is not null;

    public Transaction? AmbientTransaction => _transaction?.Identity as Transaction;

    private bool IsSaving => IsSavingAlone || _tracker.IsSaving;

    private bool HasTransactionJobs => _jobs is [.., { IsInTransaction: true }];

    private bool HasUnsavedChanges => _transaction?.UnacceptedChanges is null && db.ChangeTracker.HasChanges();

    /// <summary>Adds a job, and returns whether it must be written immediately.</summary>
    public bool Add(string address, OutboxRow row)
    {
        Refresh();
        ThrowIf(_transaction?.Problem);

        // The application may be repeating the failed attempt, or adding to it.
        if (_failedChanges is not null && HasTransactionJobs == IsInTransaction)
            throw new InvalidOperationException(FailedAttempt);
        if (_jobs.Count == 0 && IsInTransaction)
            _firstJobFollowsChanges = HasUnsavedChanges;
        _jobs.Add(new(address, row, IsInTransaction));
        _orphanedChanges = null;
        _transaction?.LacksJobs = false;
        RequireTransaction();
        if (_transaction is not { IsExternal: true } || _jobs.Count > 1 || _firstJobFollowsChanges)
            return false;
        _transaction.HasEarlyWrite = true;
        return true;
    }

    public void OnSaving()
    {
        SavedCount = 0;
        ThrowIfAmbiguous();
        if (_orphanedChanges?.IsAnyUnsaved() != true)
            _orphanedChanges = null;
        else if (_transaction is { Guard: null, IsExternal: false })
            _transaction.LacksJobs = true; // a retry may enqueue between the save and the commit
        else
            throw new InvalidOperationException(ChangesWithoutJobs);
        RequireTransaction();
    }

    public void OnSaveFailed(Exception? error)
    {
        if (_jobs.Count > 0)
            _failedChanges = new(db.ChangeTracker, error);
        if (_transaction is { HasEarlyWrite: true })
            _transaction.Problem = FailedAfterWrite;
    }

    public void OnSaved(bool acceptedChanges)
    {
        if (_transaction is null)
            return;
        _transaction.HasEarlyWrite = false;
        _transaction.UnacceptedChanges = acceptedChanges ? null : new(db.ChangeTracker);
        if (acceptedChanges)
            _transaction.EarlierJobs.Clear();
    }

    public void OnInserted()
    {
        WrittenQueues.UnionWith(_jobs.Select(static job => job.Address));

        // An execution strategy may retry the transaction of SaveChanges, so the jobs stay pending until that transaction has committed.
        if (!IsSaving)
            OnWritten();
    }

    // The transaction is not the context's current transaction yet.
    public void OnTransactionStarted(Guid id, bool isExternal)
    {
        if (IsSaving)
            return;
        EndUnobservedTransaction();
        _transaction = new(id, Guard: null, isExternal);
    }

    /// <summary>Returns whether the pending jobs must be written before the commit.</summary>
    public bool OnCommitting()
    {
        if (IsSaving)
            return _jobs.Count > 0;
        ThrowIfAmbiguous();
        if (_transaction is { LacksJobs: true })
            throw new InvalidOperationException(ChangesWithoutJobs);
        if (_jobs.Count == 0)
            return false;
        if (!HasUnsavedChanges)
            return true;
        return HasTransactionJobs ? throw new InvalidOperationException(JobsWithoutChanges) : false;
    }

    public void OnCommitted()
    {
        if (IsSaving)
            OnWritten();
        else
            EndTransaction(isCommitted: true);
    }

    public void OnRolledBack()
    {
        if (!IsSaving)
            EndTransaction(isCommitted: false);
    }

    /// <summary>Returns whether the pending jobs must be written first. Interceptors do not learn the names of savepoints.</summary>
    public bool OnCreatingSavepoint()
    {
        if (IsSaving)
            return false;
        Refresh();
        if (_jobs.Count == 0 || _transaction is null)
            return false;
        if (_failedChanges is null && !HasUnsavedChanges)
            return true;
        _transaction.HasJobsAcrossSavepoint = true;
        return false;
    }

    public void OnRolledBackToSavepoint()
    {
        if (IsSaving || _transaction is null)
            return;
        if (_transaction.HasJobsAcrossSavepoint)
            _transaction.Problem = SavepointBeforeSave;
        DiscardTransactionJobs(_transaction.HasWrittenOwnJobs || _transaction.EarlierJobs.Count > 0 ? _transaction.UnacceptedChanges : null);
    }

    public void OnContextEnded()
    {
        // After a failure, the application has already received an exception.
        if (_jobs.Count > 0 && _failedChanges is null)
            warnDiscarded(_jobs.Count);
    }

    private static void ThrowIf(string? problem)
    {
        if (problem is not null)
            throw new InvalidOperationException(problem);
    }

    private void ThrowIfAmbiguous()
    {
        Refresh();
        ThrowIf(_transaction?.Problem);
        if (_failedChanges?.AreAllUnsaved() == false)
            throw new InvalidOperationException(FailedAttempt);
    }

    private void Refresh()
    {
        if (IsSaving)
            return;
        var enlistments = db.GetService<IDbContextTransactionManager>() as ITransactionEnlistmentManager;
        var current = db.Database.IsRelational()
            ? (object?)db.Database.CurrentTransaction?.TransactionId ?? enlistments?.EnlistedTransaction ?? enlistments?.CurrentAmbientTransaction
            : null;
        if (!Equals(current, _transaction?.Identity))
        {
            EndUnobservedTransaction();
            ScopeGuard? guard = null;
            if (current is Transaction ambient)
            {
                guard = new(FindScopeProblem);
                guard.Enlist(ambient);
            }

            _transaction = current is null ? null : new(current, guard, IsExternal: false);
        }

        if (_tracker.DetectClear())
            OnCleared();
    }

    private void OnWritten()
    {
        if (_transaction is not null)
        {
            _transaction.EarlierJobs.AddRange(_jobs.Where(static job => !job.IsInTransaction));
            _transaction.HasWrittenOwnJobs |= HasTransactionJobs;
        }

        SavedCount += _jobs.Count;
        ForgetJobs();
    }

    private void EndUnobservedTransaction()
    {
        if (_transaction?.Guard is { Status: TransactionStatus.Active } outerScope)
            ThrowIf(FindScopeProblem(outerScope));
        EndTransaction(_transaction is { IsExternal: true } or { Guard.Status: not TransactionStatus.Aborted });
    }

    private void EndTransaction(bool isCommitted)
    {
        if (_transaction is not { } transaction)
            return;
        _transaction = null;
        if (isCommitted && HasTransactionJobs && _failedChanges is null)
            warnDiscarded(_jobs.Count(static job => job.IsInTransaction));
        DiscardTransactionJobs(!isCommitted && transaction.HasWrittenOwnJobs ? transaction.UnacceptedChanges : null);
        if (isCommitted)
            return;

        // Jobs from before the transaction wait for a retry, like the changes that SaveChanges has not accepted.
        _jobs.InsertRange(0, transaction.EarlierJobs);
        if (_jobs.Count > 0)
            _failedChanges ??= transaction.UnacceptedChanges ?? new(db.ChangeTracker);
    }

    private void DiscardTransactionJobs(TrackedChanges? changesOfWrittenJobs)
    {
        _orphanedChanges = (HasTransactionJobs ? _failedChanges : null) ?? changesOfWrittenJobs ?? _orphanedChanges;
        _jobs.RemoveAll(static job => job.IsInTransaction);
        if (_jobs.Count == 0)
            ForgetJobs();
    }

    private void OnCleared()
    {
        // A job that was enqueued without unsaved changes may describe work that the transaction has already done.
        if (_transaction is not null && HasTransactionJobs && (_failedChanges is null || !_firstJobFollowsChanges))
            _transaction.Problem = ClearedInTransaction;
        else if (_jobs.Count > 0 && _failedChanges is null)
            warnDiscarded(_jobs.Count);
        _orphanedChanges = null;
        _transaction?.UnacceptedChanges = null;
        _transaction?.EarlierJobs.Clear();
        ForgetJobs();
    }

    private string? FindScopeProblem(ScopeGuard guard) =>
        _transaction?.Guard == guard ? _transaction.Problem ?? (HasTransactionJobs ? UnsavedInScope : null) : null;

    // EF Core saves a single statement without a transaction, but the jobs are written when the transaction of SaveChanges commits.
    private void RequireTransaction()
    {
        if (_jobs.Count == 0 || !db.Database.IsRelational())
            return;
        _applicationBehavior ??= db.Database.AutoTransactionBehavior;
        db.Database.AutoTransactionBehavior = AutoTransactionBehavior.Always;
    }

    private void ForgetJobs()
    {
        _jobs.Clear();
        _failedChanges = null;
        if (_applicationBehavior is { } behavior)
            db.Database.AutoTransactionBehavior = behavior;
        _applicationBehavior = null;
    }

    /// <summary>The state that is valid during one transaction of the application.</summary>
    private sealed record TransactionState(object Identity, ScopeGuard? Guard, bool IsExternal)
    {
        /// <summary>The written jobs that were enqueued before the transaction, and that a retry of the transaction must write again.</summary>
        public List<PendingJob> EarlierJobs { get; } = [];

        /// <summary>The changes that <c>SaveChanges(acceptAllChangesOnSuccess: false)</c> has written, and that still look unsaved.</summary>
        public TrackedChanges? UnacceptedChanges { get; set; }

        /// <summary>The reason why the transaction must not commit, or null.</summary>
        public string? Problem { get; set; }

        /// <summary>Whether the transaction has saved changes whose jobs a rollback had discarded, and has no new job.</summary>
        public bool LacksJobs { get; set; }

        public bool HasWrittenOwnJobs { get; set; }

        public bool HasJobsAcrossSavepoint { get; set; }

        /// <summary>Whether <c>Enqueue</c> itself has written a job since the last save.</summary>
        public bool HasEarlyWrite { get; set; }
    }
}

/// <summary>A job and the address of its queue. <c>IsInTransaction</c> means that the job was enqueued in the current transaction.</summary>
internal sealed record PendingJob(string Address, OutboxRow Row, bool IsInTransaction = false);
