using System.Runtime.ExceptionServices;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tables.Driver;

// Runs a function together with the checks for its mistakes (TransactionMistake). The returned attempt is not closed yet.
internal sealed partial class TransactionRunner
{
    private bool RefusesSuspicions => context.Policy.StrictnessLevel >= TransactionMistake.StrictnessLevel;

    private (TransactionAttempt Attempt, ExceptionDispatchInfo? Failure) RunChecked(Action<TransactionAttempt> function, TableState state, RowOverlay? pending)
    {
        var (attempt, failure) = RunOnce(function, new(state, view.StoreId, maxCommandBytes, pending));
        if (failure is null && attempt.SuspectedRows is { } rows)
            (attempt, failure) = TestLostUpdates(function, attempt, rows, pending);
        if (failure is not null || attempt.Suspicions is not { } suspicions)
            return (attempt, failure);
        if (RefusesSuspicions)
            return (attempt, ExceptionDispatchInfo.Capture(suspicions[0].ToException()));
        suspicions.ForEach(driver.WarnOfMistake);
        return (attempt, null);
    }

    // Repeats the function with shared values (LostUpdateDetector), and then as usual. The last run shows which members vary between any two
    // runs. It is also the run that counts, because the caller receives the last result.
    private (TransactionAttempt Attempt, ExceptionDispatchInfo? Failure) TestLostUpdates(
        Action<TransactionAttempt> function, TransactionAttempt first, Dictionary<byte[], ValueInspector> rows, RowOverlay? pending)
    {
        first.Close(conflictCount: 0, hasFailed: true);
        var (shared, sharedFailure) = RunOnce(function, new(first.CommittedState, view.StoreId, maxCommandBytes, pending)
        {
            SharedValues = rows.ToDictionary(static row => row.Key, static object? (_) => null, EncodedKeyComparer.Instance),
        });
        shared.Close(conflictCount: 0, hasFailed: true);
        var (last, failure) = RunOnce(function, new(first.CommittedState, view.StoreId, maxCommandBytes, pending));
        foreach (var (key, inspector) in rows)
        {
            var sharedRow = sharedFailure is null ? shared.FindSeenRow(key) : null;
            if (failure is null && LostUpdateDetector.IsProven(first.FindSeenRow(key), sharedRow, last.FindSeenRow(key), inspector.IsJson))
                failure = ExceptionDispatchInfo.Capture(new TransactionMistake(MistakeKind.LostUpdate, inspector.Store).ToException());
        }

        return (last, failure);
    }

    private (TransactionAttempt Attempt, ExceptionDispatchInfo? Failure) RunOnce(Action<TransactionAttempt> function, TransactionAttempt attempt)
    {
        try
        {
            new RunningFunction(attempt, driver, Instance.Group.Quota, context.Scheduler, RefusesSuspicions).Run(function);
            attempt.Check();
            return (attempt, null);
        }
        catch (Exception error) when (error is not (TableLimitException or OutOfMemoryException))
        {
            return (attempt, ExceptionDispatchInfo.Capture(error));
        }
    }
}
