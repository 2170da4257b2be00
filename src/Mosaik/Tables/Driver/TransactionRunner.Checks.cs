using System.Runtime.ExceptionServices;
using Mosaik.Collections;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tables.Driver;

// Runs a function together with the checks for its mistakes (TransactionMistake). The returned attempt is not closed yet.
internal sealed partial class TransactionRunner
{
    private (TransactionAttempt Attempt, ExceptionDispatchInfo? Failure) RunChecked(Action<TransactionAttempt> function, TableState state, RowOverlay? pending)
    {
        var attempt = new TransactionAttempt(state, view.StoreId, maxCommandBytes, pending);
        try
        {
            new RunningFunction(attempt, driver, Instance.Group.Quota, context.Scheduler).Run(function);
            attempt.Check();
        }
        catch (Exception error) when (error is not (TableLimitException or OutOfMemoryException))
        {
            return (attempt, ExceptionDispatchInfo.Capture(error));
        }

        return (attempt, attempt.Suspicions is [var first, ..] ? ExceptionDispatchInfo.Capture(first.ToException()) : null);
    }
}
