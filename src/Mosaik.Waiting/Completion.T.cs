namespace Mosaik.Waiting;

/// <summary>
/// Holds a result that is set once, like a <c>TaskCompletionSource</c>. Any number of callers can await
/// it, before or after it completes.
/// </summary>
/// <remarks>
/// Continuations are posted to the scheduler passed to the constructor, in the order in which the waits started.
/// Unobserved exceptions are not reported, so the owner must log them if necessary.
/// </remarks>
/// <typeparam name="T">The type of the value.</typeparam>
internal sealed class Completion<T>
{
    private readonly Lock _lock = new();
    private readonly TaskScheduler _scheduler;
    private IntrusiveList<Waiter> _waiters;
    private T? _result;
    private Exception? _error;
    private Task<T>? _faultedTask, _sharedTask;
    private volatile bool _completed;

    /// <summary>Creates a pending completion.</summary>
    /// <param name="scheduler">Where continuations run; <see cref="TaskScheduler.Default"/> if null.</param>
    public Completion(TaskScheduler? scheduler = null) => _scheduler = scheduler ?? TaskScheduler.Default;

    /// <summary>Whether the completion has succeeded, failed or been canceled.</summary>
    public bool IsCompleted => _completed;

    /// <summary>Whether the completion has a result.</summary>
    public bool IsCompletedSuccessfully => _completed && _error is null;

    /// <summary>
    /// The exception that the completion failed with, or null if it has not failed. Cancellation produces an
    /// <see cref="OperationCanceledException"/>.
    /// </summary>
    public Exception? Error => _completed ? _error : null;

    /// <summary>One task for all callers. It suits a public property, which a program may poll.</summary>
    /// <remarks>The library awaits <see cref="WaitAsync"/> instead, because a task resumes all but its first awaiter outside the scheduler.</remarks>
    public Task<T> SharedTask
    {
        get
        {
            lock (_lock)
                _sharedTask ??= WaitAsync().AsTask();

            // The shared task learns of the outcome only when the scheduler runs its waiter.
            return _completed && !_sharedTask.IsCompleted ? WaitAsync().AsTask() : _sharedTask;
        }
    }

    /// <summary>Tries to set the result.</summary>
    /// <param name="result">The value.</param>
    /// <returns>False if it was already completed.</returns>
    public bool TrySetResult(T result) => TryComplete(result, null);

    /// <summary>Tries to fail the completion with an exception.</summary>
    /// <param name="error">The exception that every wait throws.</param>
    /// <returns>False if it was already completed.</returns>
    public bool TrySetException(Exception error)
    {
        ArgumentNullException.ThrowIfNull(error);
        return TryComplete(default, error);
    }

    /// <summary>Tries to cancel the completion.</summary>
    /// <param name="cancellationToken">The token to store in the exception.</param>
    /// <returns>False if it was already completed.</returns>
    public bool TrySetCanceled(CancellationToken cancellationToken = default) =>
        TryComplete(default, new OperationCanceledException(cancellationToken));

    /// <summary>Gets the result without waiting.</summary>
    /// <param name="result">The value.</param>
    /// <returns>False if the completion is pending, has failed or was canceled.</returns>
    public bool TryGetResult(out T? result)
    {
        var hasResult = IsCompletedSuccessfully;
        result = hasResult ? _result : default;
        return hasResult;
    }

    /// <summary>Waits for the result.</summary>
    /// <param name="cancellationToken">Cancels only this wait.</param>
    /// <returns>The value.</returns>
    public ValueTask<T> WaitAsync(CancellationToken cancellationToken = default)
    {
        if (!_completed && cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<T>(cancellationToken);
        var waiter = TryAddWaiter(cancellationToken);
        if (waiter is not null)
            return waiter.Task;
        return _error is null ? new ValueTask<T>(_result!) : new ValueTask<T>(GetFaultedTask(_error)); // set, because there is no error
    }

    internal ValueTask WaitUntypedAsync(CancellationToken cancellationToken)
    {
        if (!_completed && cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        var waiter = TryAddWaiter(cancellationToken);
        if (waiter is not null)
            return waiter.UntypedTask;
        return _error is null ? ValueTask.CompletedTask : new ValueTask(GetFaultedTask(_error));
    }

    /// <summary>
    /// Returns a faulted task that is shared by all waits that start after the failure. If each wait created its own task, the exception
    /// would accumulate the stack traces of all waiters.
    /// </summary>
    private Task<T> GetFaultedTask(Exception error) => _faultedTask ??= Task.FromException<T>(error);

    private Waiter? TryAddWaiter(CancellationToken cancellationToken)
    {
        if (_completed)
            return null;
        Waiter waiter;
        lock (_lock)
        {
            if (_completed)
                return null;
            waiter = new Waiter(this, _scheduler) { Token = cancellationToken };
            _waiters.Add(waiter);
        }

        waiter.RegisterCancellation();
        return waiter;
    }

    private bool TryComplete(T? result, Exception? error)
    {
        Waiter? waiter;
        lock (_lock)
        {
            if (_completed)
                return false;
            _result = result;
            _error = error;
            _completed = true;
            waiter = _waiters.TakeAll();
        }

        while (waiter is not null)
        {
            var next = waiter.Next;
            if (error is null)
                waiter.Succeed(result!); // set, because there is no error
            else
                waiter.Fail(error);
            waiter = next;
        }

        return true;
    }

    private sealed class Waiter(Completion<T> owner, TaskScheduler scheduler) : QueuedWait<Waiter, T>(scheduler)
    {
        protected override void TryCancel(CancellationToken token)
        {
            lock (owner._lock)
            {
                if (!owner._waiters.Contains(this))
                    return;
                owner._waiters.Remove(this);
            }

            Fail(new OperationCanceledException(token));
        }

        protected override void OnReleased()
        {
            // These waiters are not reused, so there is nothing to release.
        }
    }
}
