using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Observes what one run of a transaction's function does on its thread without using its argument: direct reads and writes, reads of other
/// snapshots, and asynchronous code.
/// </summary>
/// <remarks>
/// An <c>async void</c> method, such as an async lambda that was converted to an <see cref="Action"/>, reports its start and its end to the
/// synchronization context. That reveals the method behind any number of wrappers.
/// </remarks>
internal sealed class RunningFunction(TransactionAttempt attempt, TableDriver driver, GroupQuota group, TaskScheduler scheduler, bool refusesSuspicions)
    : SynchronizationContext, IGuardedFunction
{
    private readonly SynchronizationContext? _outerContext = Current;
    private readonly TransactionAttempt _attempt = attempt;
    private readonly TableDriver _driver = driver;
    private TransactionMistake? _violation;
    private int _runningOperations;
    private volatile bool _hasInterruptedOperation;

    public GroupQuota Group => group;

    /// <summary>Returns the attempt whose function runs on this thread, if the attempt belongs to the table or database of a driver.</summary>
    public static TransactionAttempt? FindAttempt(object? driver) =>
        TransactionGuard.Running is RunningFunction function && function._driver == driver ? function._attempt : null;

    /// <summary>Refuses a task that a function has returned as an object, which the compile-time type does not reveal.</summary>
    public static void ThrowIfUnfinished<TResult>(TResult result, StoreId store)
    {
        if (!typeof(TResult).IsValueType && result is Task { IsCompleted: false })
            throw new TransactionMistake(MistakeKind.Asynchronous, store).ToException();
    }

    /// <summary>Runs the function. A refused call fails the function even if the exception was left in a task that nobody awaits.</summary>
    public void Run(Action<TransactionAttempt> function)
    {
        var outerFunction = TransactionGuard.Running; // a test may run several nodes on one thread
        TransactionGuard.Running = this;
        SetSynchronizationContext(this);
        try
        {
            function(_attempt);
        }
        finally
        {
            SetSynchronizationContext(_outerContext);
            TransactionGuard.Running = outerFunction;
        }

        if (Volatile.Read(ref _runningOperations) > 0 || _hasInterruptedOperation)
            _violation ??= new(MistakeKind.Asynchronous, _attempt.Store);
        if (_violation is not null)
            throw _violation.ToException();
    }

    public void OnDirectRead() => OnBypassed(MistakeKind.DirectRead);

    public void OnDirectWrite() => OnBypassed(MistakeKind.DirectWrite);

    public override void OperationStarted() => Interlocked.Increment(ref _runningOperations);

    public override void OperationCompleted() => Interlocked.Decrement(ref _runningOperations);

    public override void Post(SendOrPostCallback d, object? state)
    {
        // An async void method posts its continuations and its exception. The transaction's caller gets an exception already, so the
        // method's own exception stays in a task instead of terminating the process.
        if (Volatile.Read(ref _runningOperations) > 0)
            _hasInterruptedOperation = true;
        if (_outerContext is not null && !_hasInterruptedOperation)
        {
            _outerContext.Post(d, state);
            return;
        }

        _ = scheduler.StartApplicationCode(() =>
        {
            d(state);
            return Task.CompletedTask;
        });
    }

    public override SynchronizationContext CreateCopy() => this;

    // Released programs make these calls in the transactions of standalone tables.
    private void OnBypassed(MistakeKind kind)
    {
        var mistake = new TransactionMistake(kind, _attempt.Store);
        if (refusesSuspicions || _attempt.CommittedState is DatabaseState)
            throw (_violation = mistake).ToException();
        _attempt.Suspect(mistake);
    }
}
