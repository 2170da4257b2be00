using System.Runtime.ExceptionServices;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Observes what one run of a transaction's function does on its thread without using its argument: direct reads and writes, reads of other
/// snapshots, and asynchronous code.
/// </summary>
/// <remarks>
/// An <c>async void</c> method, such as an async lambda that was converted to an <see cref="Action"/>, reports its start and its end to the
/// synchronization context. That reveals the method behind any number of wrappers. An unfinished method fails the transaction.
/// </remarks>
internal sealed class RunningFunction(TransactionAttempt attempt, TableDriver driver, GroupQuota group, TaskScheduler scheduler)
    : SynchronizationContext, IGuardedFunction
{
    private readonly SynchronizationContext? _outerContext = Current;
    private readonly TransactionAttempt _attempt = attempt;
    private readonly TableDriver _driver = driver;
    private TransactionMistake? _violation;
    private int _runningOperations;
    private AsyncLocal<object?>? _visibleWrite; // an async method restores the value when it returns to its caller, which reveals its writes
    private object? _lastWrite;
    private bool _hasAsynchronousWrite;
    private volatile bool _hasInterruptedOperation, _mayBeRefused, _hasReturned;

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
            _hasReturned = true;
            MarkWrite(null);
        }

        var isUnfinished = Volatile.Read(ref _runningOperations) > 0 || _hasInterruptedOperation;
        _mayBeRefused = isUnfinished && _hasAsynchronousWrite;
        if (_mayBeRefused)
            _violation ??= new(MistakeKind.Asynchronous, _attempt.Store);
        else if (isUnfinished)
            _attempt.Suspect(new(MistakeKind.Asynchronous, _attempt.Store));
        if (_violation is not null)
            throw _violation.ToException();
    }

    public void OnDirectRead() => OnBypassed(MistakeKind.DirectRead);

    public void OnDirectWrite() => OnBypassed(MistakeKind.DirectWrite);

    public override void OperationStarted()
    {
        _outerContext?.OperationStarted();
        if (Interlocked.Increment(ref _runningOperations) == 1 && !_hasReturned && _visibleWrite is null)
            (_visibleWrite, _attempt.OnWrite) = (new(), OnWrite);
    }

    public override void OperationCompleted()
    {
        Interlocked.Decrement(ref _runningOperations);
        _outerContext?.OperationCompleted();
    }

    public override void Post(SendOrPostCallback d, object? state)
    {
        // An async void method posts its continuations and its exception. If the transaction's caller gets an exception already, the
        // method's own exception stays in a task. Otherwise it is unhandled, as it would be without this context.
        if (Volatile.Read(ref _runningOperations) > 0)
            _hasInterruptedOperation = true;
        var mayBeRefused = _mayBeRefused;
        if (_outerContext is not null && !mayBeRefused)
        {
            _outerContext.Post(d, state);
            return;
        }

        _ = scheduler.StartApplicationCode(() =>
        {
            try
            {
                d(state);
            }
            catch (Exception error) when (!mayBeRefused)
            {
                base.Post(_ => ExceptionDispatchInfo.Throw(error), state: null);
            }

            return Task.CompletedTask;
        });
    }

    public override SynchronizationContext CreateCopy() => this;

    private void OnWrite()
    {
        if (Volatile.Read(ref _runningOperations) == 0)
            return;
        _mayBeRefused = true;
        MarkWrite(new());
    }

    private void MarkWrite(object? write)
    {
        if (_visibleWrite is null)
            return;
        _hasAsynchronousWrite |= _visibleWrite.Value != _lastWrite;
        _visibleWrite.Value = _lastWrite = write;
    }

    private void OnBypassed(MistakeKind kind) => throw (_violation = new(kind, _attempt.Store)).ToException();
}
