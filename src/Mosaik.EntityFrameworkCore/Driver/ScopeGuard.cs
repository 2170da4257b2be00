using System.Transactions;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Aborts a <see cref="TransactionScope"/> that would commit without its jobs. The guard cannot save the jobs, because the context is
/// usually disposed before the scope.
/// </summary>
internal sealed class ScopeGuard(Transaction transaction, Func<ScopeGuard, string?> findProblem) : IEnlistmentNotification
{
    private volatile TransactionStatus _status = TransactionStatus.Active;

    public Transaction Transaction => transaction;

    public TransactionStatus Status => _status;

    // With this option the guard votes in an earlier phase, so that the database still commits in a single phase.
    public void Enlist() => transaction.EnlistVolatile(this, EnlistmentOptions.EnlistDuringPrepareRequired);

    public void Prepare(PreparingEnlistment preparingEnlistment)
    {
        if (findProblem(this) is not { } problem)
        {
            preparingEnlistment.Prepared();
            return;
        }

        _status = TransactionStatus.Aborted;
        preparingEnlistment.ForceRollback(new InvalidOperationException(problem));
    }

    public void Commit(Enlistment enlistment) => Complete(enlistment, TransactionStatus.Committed);

    public void Rollback(Enlistment enlistment) => Complete(enlistment, TransactionStatus.Aborted);

    public void InDoubt(Enlistment enlistment) => Complete(enlistment, TransactionStatus.InDoubt);

    private void Complete(Enlistment enlistment, TransactionStatus status)
    {
        _status = status;
        enlistment.Done();
    }
}
