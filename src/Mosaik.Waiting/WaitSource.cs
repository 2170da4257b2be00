using System.Runtime.ExceptionServices;
using System.Threading.Tasks.Sources;

namespace Mosaik.Waiting;

/// <summary>
/// A reusable <c>ValueTask</c> source that represents one pending operation (a wait) at a time. Unlike
/// <c>ManualResetValueTaskSourceCore</c>, it ignores the awaiter's scheduling context and always posts continuations to the scheduler
/// passed to its constructor. All of a node's work therefore runs on one scheduler, which makes simulations deterministic.
/// </summary>
/// <remarks>
/// The owner (for example a mailbox or a signal) starts a wait under its own lock, and returns a <see cref="ValueTask{T}"/> with the
/// current version. Success, cancellation and timeout can race, so the owner uses that lock to ensure that only one of them completes the
/// wait. The awaiter calls GetResult once, which increments the version and makes the source reusable. A cancellation callback can arrive
/// after the source has been reused. Such a callback is ignored unless the new wait uses the same token.
/// <para>The <c>Succeed</c> methods differ only in where the awaiter resumes. It is either queued to the scheduler, run inline, or added to
/// the <see cref="ContinuationChain"/>. The current thread runs that chain after its current work, which avoids a thread switch.</para>
/// </remarks>
internal abstract class WaitSource<T>(TaskScheduler scheduler) : IValueTaskSource<T>, IValueTaskSource, IChainableContinuation
{
    // Stored in _continuation if the wait completes before the awaiter has registered.
    private static readonly Action<object?> CompletedSentinel = static _ => throw new InvalidOperationException();
    private static readonly Action<object?> ResumeCallback = static self => ((WaitSource<T>)self!).Execute();
    private static readonly Action<object?, CancellationToken> CancellationCallback =
        static (self, token) => ((WaitSource<T>)self!).TryCancel(token);
    private static readonly ContextCallback ResumeInContext = static self =>
    {
        var (continuation, state) = ((Action<object?>, object?))self!;
        continuation(state);
    };

    private readonly TaskScheduler _scheduler = scheduler;
    private Action<object?>? _continuation;
    private object? _state;
    private ExecutionContext? _context;
    private CancellationTokenRegistration _registration;
    private Exception? _error;
    private T? _result;
    private short _version;
    private volatile bool _completed;

    // Whether the awaiter is "node work": Mosaik's internal code, as opposed to application code. While node work is queued, _workSlot
    // holds it, so that a fallback thread can run it if the thread pool is starved.
    private bool _isNodeWork;
    private NodeWorkSlot? _workSlot;

    /// <summary>The cancellation token of the pending wait. The owner sets it when it starts the wait.</summary>
    internal CancellationToken Token { get; set; }

    internal ValueTask<T> Task => new(this, _version);

    internal ValueTask UntypedTask => new(this, _version);

    bool IChainableContinuation.IsNodeWork => _isNodeWork;

    private bool UsesThreadPool => ReferenceEquals(_scheduler, TaskScheduler.Default);

    /// <summary>Registers for cancellation. Call it outside the owner's lock, before returning the task.</summary>
    internal void RegisterCancellation()
    {
        if (Token.CanBeCanceled)
            _registration = Token.UnsafeRegister(CancellationCallback, this);
    }

    /// <summary>
    /// Completes the wait with a result. The owner must complete or <see cref="Fail"/> each wait exactly once. The awaiter is queued,
    /// unless it is node work and this thread has offered to run it next (<see cref="ContinuationChain.BeginHandOff"/>).
    /// </summary>
    internal void Succeed(T result)
    {
        if (!SetResultAndCheckForAwaiter(result))
            return;
        if (!_isNodeWork || !ContinuationChain.TryHandOff(this))
            QueueAwaiter();
    }

    /// <summary>
    /// Completes the wait. The awaiter runs on this thread after the current continuation if possible, and is otherwise queued.
    /// </summary>
    internal void SucceedAndRunNext(T result)
    {
        if (!SetResultAndCheckForAwaiter(result))
            return;
        if (!UsesThreadPool || !ContinuationChain.TrySetSuccessor(this))
            QueueAwaiter();
    }

    /// <summary>
    /// Completes the wait. If this is a socket's receive thread (<see cref="ContinuationChain.BeginCollecting"/>), the awaiter may run on
    /// this thread after the received datagrams have been processed. Otherwise the awaiter is queued.
    /// </summary>
    internal void SucceedAndRunAfterReceive(T result)
    {
        if (!SetResultAndCheckForAwaiter(result))
            return;
        if (!UsesThreadPool || !ContinuationChain.TryCollect(this))
            QueueAwaiter();
    }

    /// <summary>
    /// Completes the wait, and queues the awaiter at the end of the thread pool's global queue. The work that is already queued runs
    /// first, so the awaiter can process the results of that work in one batch.
    /// </summary>
    internal void SucceedAndQueueLast(T result)
    {
        if (SetResultAndCheckForAwaiter(result))
            QueueAwaiter(preferLocal: false);
    }

    /// <summary>Completes the wait and runs the awaiter inline. With a custom scheduler, the awaiter is queued instead.</summary>
    internal void SucceedInline(T result)
    {
        if (!SetResultAndCheckForAwaiter(result))
            return;
        if (UsesThreadPool)
            Execute();
        else
            QueueAwaiter();
    }

    internal void Fail(Exception error)
    {
        _error = error;
        if (MarkCompleted())
            QueueAwaiter();
    }

    /// <summary>Called when <paramref name="token"/> is cancelled. It must fail the wait only if that wait is still pending.</summary>
    protected abstract void TryCancel(CancellationToken token);

    /// <summary>Called after the result has been consumed, when the source can be reused.</summary>
    protected abstract void OnReleased();

    // In the IValueTaskSource methods, "token" is the _version with which the ValueTask was created.
    ValueTaskSourceStatus IValueTaskSource<T>.GetStatus(short token) => GetStatus(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => GetStatus(token);

    T IValueTaskSource<T>.GetResult(short token) => GetResult(token);

    void IValueTaskSource.GetResult(short token) => GetResult(token);

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        ArgumentNullException.ThrowIfNull(continuation);
        CheckVersion(token);
        const ValueTaskSourceOnCompletedFlags Flow = ValueTaskSourceOnCompletedFlags.FlowExecutionContext;
        if ((flags & Flow) == Flow)
            _context = ExecutionContext.Capture();
        _state = state;
        _isNodeWork = UsesThreadPool && NodeWork.IsCurrent;

        // When a thread blocks on async code (NodeWork.Block), register only after all outer async methods have reached their awaits. If
        // the awaiter finished sooner, the runtime could queue those methods to a starved thread pool.
        if (_isNodeWork && NodeWork.CurrentDeferredRegistrations is { } deferredRegistrations)
            DeferRegistration(continuation, deferredRegistrations);
        else
            RegisterContinuation(continuation);
    }

    // A separate method, so that OnCompleted does not allocate a closure on every call.
    private void DeferRegistration(Action<object?> continuation, List<Action> deferredRegistrations) =>
        deferredRegistrations.Add(() => RegisterContinuation(continuation));

    private void RegisterContinuation(Action<object?> continuation)
    {
        var previous = Interlocked.CompareExchange(ref _continuation, continuation, null);
        if (previous is null)
            return;
        if (!ReferenceEquals(previous, CompletedSentinel))
            throw new InvalidOperationException("The ValueTask can be awaited only once.");
        Volatile.Write(ref _continuation, continuation);
        QueueAwaiter();
    }

    void IThreadPoolWorkItem.Execute() => ContinuationChain.Run(this);

    void IChainableContinuation.Run() => Execute();

    void IChainableContinuation.Queue() => QueueAwaiter();

    private bool SetResultAndCheckForAwaiter(T result)
    {
        _result = result;
        return MarkCompleted();
    }

    /// <summary>Returns true if a continuation is already registered, which the caller must then schedule.</summary>
    private bool MarkCompleted()
    {
        _completed = true;
        return Interlocked.CompareExchange(ref _continuation, CompletedSentinel, null) is not null;
    }

    private void QueueAwaiter(bool preferLocal = true)
    {
        if (UsesThreadPool)
        {
            if (_isNodeWork)
                (_workSlot ??= new NodeWorkSlot()).Post(this, preferLocal);
            else
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal);
            return;
        }

        if (_scheduler is IContinuationScheduler continuationScheduler)
        {
            continuationScheduler.Post(this);
            return;
        }

        using (CallerContext.Leave()) // the awaiter restores its own execution context
        {
            _ = System.Threading.Tasks.Task.Factory.StartNew(
                ResumeCallback, this, CancellationToken.None, TaskSchedulerExtensions.Options, _scheduler);
        }
    }

    private void Execute()
    {
        // Copy the fields first: once the continuation has consumed the result, the source may be reused.
        var continuation = _continuation!; // set before Post is called, by OnCompleted
        var state = _state;
        var context = _context;
        if (context is null)
            continuation(state);
        else
            ExecutionContext.Run(context, ResumeInContext, (continuation, state));
    }

    private ValueTaskSourceStatus GetStatus(short token)
    {
        CheckVersion(token);
        // Report completion only after MarkCompleted has written both fields. Otherwise the source could be reused between the two writes,
        // and the second write would mark the next wait as completed.
        if (Volatile.Read(ref _continuation) is null || !_completed)
            return ValueTaskSourceStatus.Pending;
        return _error switch
        {
            null => ValueTaskSourceStatus.Succeeded,
            OperationCanceledException => ValueTaskSourceStatus.Canceled,
            _ => ValueTaskSourceStatus.Faulted,
        };
    }

    private T GetResult(short token)
    {
        CheckVersion(token);
        if (Volatile.Read(ref _continuation) is null || !_completed)
            throw new InvalidOperationException("The ValueTask has not completed. Await it instead of blocking on it.");
        var result = _result!; // set by Succeed, unused when _error is set
        var error = _error;
        // Use Unregister instead of Dispose. Dispose waits for a running callback, which may itself be waiting for the owner's lock.
        _registration.Unregister();
        _registration = default;
        Token = default;
        _continuation = null;
        _state = null;
        _context = null;
        _error = null;
        _result = default;
        _completed = false;
        _version++;
        OnReleased();
        if (error is not null)
            ExceptionDispatchInfo.Throw(error);
        return result;
    }

    private void CheckVersion(short token)
    {
        if (token != _version)
            throw new InvalidOperationException("The ValueTask has already been awaited.");
    }
}
