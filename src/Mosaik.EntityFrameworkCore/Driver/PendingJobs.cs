using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;
using Microsoft.Extensions.Logging;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Relates the unsaved jobs of one context to its transactions. A job is an added entity, so <c>HasChanges</c>, <c>SaveChanges</c> and
/// detaching treat it like the application's own entities. This class departs from that rule only where a transaction or an equal job shows
/// what a job belongs to, and otherwise throws. It does no I/O, but returns the rows that <see cref="ContextOutbox"/> must insert.
/// </summary>
internal sealed class PendingJobs(DbContext db, ContextInternals internals, ILogger logger)
{
    // Change detection scans all entities, so detecting for each job of a large batch would take quadratic time.
    private const int MaxChangeDetections = 16;

    private const string LeftOverJobs =
        "A failed SaveChanges or a rollback has left outbox jobs in the context, and it is unknown whether they should still run. Use TransactAsync, "
        + "or call ChangeTracker.Clear() after the failure, and repeat the changes and their Enqueue calls.";

    private const string UnsavedJobs =
        "The transaction has unsaved outbox jobs, and it is unknown whether they belong to its commit: the context has unsaved changes, or has "
        + "failed to save or discarded changes after Enqueue. Call Enqueue after the changes that the job describes, and then call SaveChanges.";

    private const string UnsavedJobsInScope = "The TransactionScope has unsaved outbox jobs, which its commit cannot include. Call SaveChanges after Enqueue.";

    private readonly List<JobAttempt> _attempts = [];
    private TransactionState _state = new(null);
    private JobAttempt? _openAttempt;
    private ScopeGuard? _scope;
    private bool _isRetrying, _isReleased;

    public Transaction? AmbientTransaction => db.Database.IsRelational() ? db.Database.GetEnlistedTransaction() ?? Transaction.Current : null;

    /// <summary>Registers a tracked job. <paramref name="isCommitted"/> says that the context's current transaction has already committed.</summary>
    public void Add(TrackedJob job, bool isCommitted)
    {
        var transaction = isCommitted || internals.IsWriting ? null : GetTransaction();
        if (_openAttempt is not { Jobs: [.., var lastJob] } attempt || attempt.Transaction != transaction || !IsAdded(lastJob)
            || (attempt is { IsStandalone: true, Jobs.Count: < MaxChangeDetections } && HasUnsavedChanges()))
        {
            Refresh();
            var hasChanges = transaction is not null && db.ChangeTracker.HasChanges() && internals.Changes.Any();
            _attempts.Add(_openAttempt = attempt = new()
            {
                Transaction = transaction,
                Strategy = ExecutionStrategy.Current,
                TransactionJobCounts = _state.JobCounts,
                EndsWithTransaction = !hasChanges,
                IsStandalone = transaction is not null && (!hasChanges || _state.UnacceptedChanges.IsSupersetOf(internals.Changes)),
                FollowsCommit = transaction is null && !internals.IsWriting && !HasUnsavedChanges(),
            });
        }

        _state.JobCounts[job.Kind] = _state.JobCounts.GetValueOrDefault(job.Kind) + 1;
        if (_state.RetriedJobs.Find(job.HasSamePayload) is { } savedCopy)
        {
            job.Entry.State = EntityState.Detached;
            _state.RetriedJobs.Remove(savedCopy);
            return;
        }

        RemoveEarlierCopy(job, transaction);
        attempt.Jobs.Add(job);
        if (_isRetrying) // an interceptor enqueues after this save was checked
            OnSaving();
    }

    /// <summary>Records that the application has called <c>SaveChanges</c>. If an interceptor refuses that call, the caller receives the error.</summary>
    public void OnSaveRequested() => _attempts.ForEach(static attempt => attempt.FollowsCommit = false);

    /// <summary>Removes the left-over jobs that must not be saved.</summary>
    public void OnSaving()
    {
        Refresh();
        (_openAttempt, _isRetrying) = (null, false);
        if (!_attempts.Exists(static attempt => attempt.IsLeftOver))
            return;
        var (strategy, transaction) = (ExecutionStrategy.Current, GetTransaction());
        var decisions = (
            from attempt in _attempts
            where attempt.IsLeftOver
            from jobs in attempt.Jobs.Where(IsAdded).GroupBy(static job => job.Kind)
            let hasCaughtUp = _state.JobCounts.GetValueOrDefault(jobs.Key) >= attempt.TransactionJobCounts.GetValueOrDefault(jobs.Key)
            select (Jobs: jobs, Decision: attempt.Decide(strategy, transaction, hasCaughtUp))).ToList();
        if (decisions.Exists(static item => item.Decision == RetryDecision.Unknown))
            throw new InvalidOperationException(LeftOverJobs);
        foreach (var (jobs, decision) in decisions)
        {
            if (decision == RetryDecision.Save)
                _isRetrying = true;
            else
                Detach(jobs);
            if (decision == RetryDecision.Discard)
                OutboxLog.AbandonedJobsDiscarded(logger, db.GetType().Name, jobs.Count());
        }
    }

    public void OnSaveFailed()
    {
        (_openAttempt, _isRetrying) = (null, false);
        foreach (var attempt in _attempts.Where(static attempt => !attempt.IsWritten))
            (attempt.HasFailed, attempt.FailedStrategy, attempt.EndsWithTransaction) = (true, ExecutionStrategy.Current, false);

        // The tracker keeps a rolled-back position in its index until it detects changes, and SQLite gives that position to the next row.
        foreach (var job in _attempts.SelectMany(static attempt => attempt.Jobs).Where(IsAdded))
            job.Entry.DetectChanges();
    }

    /// <summary>Records that <c>SaveChanges</c> has written all tracked jobs, and returns their rows.</summary>
    public List<EntityEntry> OnWritten()
    {
        (_openAttempt, _isRetrying) = (null, false);
        var transaction = GetTransaction();
        _state.UnacceptedChanges = [.. internals.Changes];
        List<EntityEntry> rows = [];
        foreach (var attempt in _attempts)
        {
            var jobs = attempt.Jobs.FindAll(job => internals.GetState(job.Entry) != EntityState.Detached);
            rows.AddRange(jobs.Select(static job => job.Entry));
            if (attempt.IsRolledBack && transaction is not null)
                _state.RetriedJobs.AddRange(jobs);

            // Jobs stay added if the changes were not accepted, and a rollback then makes them left-over jobs.
            if (attempt.Transaction is not null)
                attempt.Transaction = transaction;
            (attempt.IsWritten, attempt.HasFailed, attempt.IsRolledBack, attempt.EndsWithTransaction) = (true, false, false, false);
        }

        Refresh();
        return rows;
    }

    /// <summary>Returns the jobs that interceptors have enqueued after the save has written, unless those jobs come with new changes.</summary>
    public List<JobAttempt> OnSaved() => _openAttempt is { } attempt && attempt.Jobs.TrueForAll(IsAdded) && !HasUnsavedChanges() ? [attempt] : [];

    /// <summary>Returns the jobs to insert before the commit. Other jobs stay tracked, so that a later save includes them.</summary>
    public List<JobAttempt> OnCommitting()
    {
        var required = FindRequired(GetTransaction());
        return _state.ClearedJobs.Count > 0 || _state.IsInDoubt || !CanInsert(required) ? throw new InvalidOperationException(UnsavedJobs) : required;
    }

    public void OnCommitted()
    {
        _openAttempt = null;
        foreach (var attempt in _attempts.Where(attempt => attempt.Transaction == db.Database.CurrentTransaction && !attempt.IsRolledBack))
            attempt.Transaction = null;
    }

    /// <summary>Returns the jobs to insert before the savepoint, so that a rollback to the savepoint keeps them.</summary>
    public List<JobAttempt> OnCreatingSavepoint()
    {
        _openAttempt = null;
        var required = FindRequired(GetTransaction());
        if (CanInsert(required))
            return required;
        required.ForEach(static attempt => attempt.EndsWithTransaction = false); // a rollback to this savepoint does not undo them
        _state.HasJobsBeforeSavepoint |= required.Exists(static attempt => attempt.IsStandalone);
        return [];
    }

    // EF Core does not report the name of the savepoint. Every unsaved job is newer than all savepoints, or follows unsaved changes.
    public void OnRolledBackToSavepoint()
    {
        _openAttempt = null;
        var transaction = GetTransaction();
        _state.IsInDoubt |= _state.HasJobsBeforeSavepoint;
        _state.RetriedJobs.Clear();
        foreach (var attempt in _attempts.Where(attempt => attempt.Transaction == transaction))
            (attempt.IsRolledBack, attempt.IsWritten) = (true, false);
    }

    public void OnInserted(List<JobAttempt> attempts)
    {
        _openAttempt = null;
        _attempts.RemoveAll(attempts.Contains);
        Detach(attempts.SelectMany(static attempt => attempt.Jobs));
    }

    /// <summary>Returns whether the context loses jobs although it has no unsaved changes, so that those jobs may describe committed changes.</summary>
    /// <remarks>The application knows that the jobs of a failed save or of a rollback to a savepoint were not saved.</remarks>
    public bool OnReleased()
    {
        RemoveUntrackedJobs();
        _isReleased = true;
        if (_attempts.Where(static attempt => !attempt.IsWritten && !attempt.IsLeftOver).Sum(static attempt => attempt.Jobs.Count) is > 0 and var count)
            OutboxLog.UnsavedJobsDiscarded(logger, db.GetType().Name, count);
        return _attempts.Exists(static attempt => attempt.FollowsCommit && !attempt.IsWritten && !attempt.IsLeftOver)
            && _state.UnacceptedChanges.IsSupersetOf(internals.Changes);
    }

    private static void Detach(IEnumerable<TrackedJob> jobs)
    {
        foreach (var job in jobs)
            job.Entry.State = EntityState.Detached;
    }

    private bool IsAdded(TrackedJob job) => internals.GetState(job.Entry) == EntityState.Added;

    private bool HasUnsavedChanges() => db.ChangeTracker.HasChanges() && !_state.UnacceptedChanges.IsSupersetOf(internals.Changes);

    private bool CanInsert(List<JobAttempt> attempts) =>
        attempts is [] || (attempts.TrueForAll(static attempt => attempt is { IsStandalone: true, HasFailed: false }) && !HasUnsavedChanges());

    private List<JobAttempt> FindRequired(object? transaction)
    {
        if (!_isReleased) // a pooled context may already serve another request
            RemoveUntrackedJobs();
        return _attempts.FindAll(attempt => attempt.Transaction == transaction && attempt.IsRequired);
    }

    private string? FindProblem(ScopeGuard scope) =>
        FindRequired(scope).Count == 0 && (_state.Transaction != scope || _state.ClearedJobs.Count == 0) ? null : UnsavedJobsInScope;

    // Outside an execution strategy, the application's own retry cannot be told from a second, equal job.
    private void RemoveEarlierCopy(TrackedJob job, object? transaction)
    {
        foreach (var attempt in _attempts.Where(attempt => attempt.IsLeftOver && attempt.MayBeRepeatedIn(transaction)))
        {
            var isCertain = attempt.IsRepeatedBy(ExecutionStrategy.Current) || attempt is { IsRolledBack: true, EndsWithTransaction: true };
            if (isCertain && attempt.Jobs.Find(job.HasSamePayload) is { } copy) // otherwise the save throws
            {
                copy.Entry.State = EntityState.Detached;
                attempt.Jobs.Remove(copy);
                return;
            }
        }

        if (_state.ClearedJobs.Find(job.HasSamePayload) is { } cleared)
            _state.ClearedJobs.Remove(cleared);
    }

    /// <summary>Returns the current EF Core transaction or <see cref="ScopeGuard"/>, or null, and makes <see cref="_state"/> refer to it.</summary>
    private object? GetTransaction()
    {
        object? transaction = db.Database.CurrentTransaction;
        if (transaction is null && AmbientTransaction is { } ambient)
        {
            if (_scope?.Transaction != ambient)
                (_scope = new(ambient, FindProblem)).Enlist();
            transaction = _scope;
        }

        if (_state.Transaction != transaction)
            _state = new(transaction);
        return transaction;
    }

    /// <summary>Notices completed transactions. EF Core reports neither the disposal of a transaction nor the outcome of a scope.</summary>
    private void Refresh()
    {
        foreach (var attempt in _attempts)
        {
            if (attempt.Transaction is ScopeGuard { Status: TransactionStatus.Committed })
                attempt.Transaction = null;
            else if (attempt.Transaction is not (null or ScopeGuard { Status: TransactionStatus.Active }) && attempt.Transaction != db.Database.CurrentTransaction)
                (attempt.IsRolledBack, attempt.IsWritten) = (true, false);
        }

        RemoveUntrackedJobs();
    }

    private void RemoveUntrackedJobs()
    {
        foreach (var attempt in _attempts)
        {
            if (attempt is { IsRequired: true, IsStandalone: true } && attempt.Transaction == _state.Transaction)
                _state.ClearedJobs.AddRange(attempt.Jobs.Where(job => internals.GetState(job.Entry) == EntityState.Detached));
            attempt.Jobs.RemoveAll(job => !IsAdded(job));
        }

        _attempts.RemoveAll(static attempt => attempt.Jobs is []);
    }

    /// <summary>The facts that hold only within one transaction.</summary>
    private sealed class TransactionState(object? transaction)
    {
        public object? Transaction => transaction;

        /// <summary>The changes that were saved, but look unsaved because they were not accepted.</summary>
        public HashSet<IUpdateEntry> UnacceptedChanges { get; set; } = [];

        /// <summary>The standalone jobs that were detached before they were saved.</summary>
        public List<TrackedJob> ClearedJobs { get; } = [];

        /// <summary>The left-over jobs that were saved before the retry has reached their <c>Enqueue</c> call.</summary>
        public List<TrackedJob> RetriedJobs { get; } = [];

        public Dictionary<(object Queue, Type? Type), int> JobCounts { get; } = [];

        /// <summary>Whether unsaved changes have prevented the insertion of standalone jobs before a savepoint.</summary>
        public bool HasJobsBeforeSavepoint { get; set; }

        /// <summary>Whether a rollback to a savepoint may have undone a job that is older than the savepoint.</summary>
        public bool IsInDoubt { get; set; }
    }
}
