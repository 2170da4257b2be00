namespace Mosaik.Waiting;

/// <summary>
/// The result of a call, which its only caller awaits once. It needs one allocation and no lock, whereas a <see cref="Completion{T}"/> needs
/// three allocations. The first of the result, an exception and the caller's cancellation wins.
/// </summary>
internal class CallResult<T>(TaskScheduler scheduler) : WaitSource<T>(scheduler)
{
    private bool _isCompleted;

    /// <summary>Whether the call has a result or an exception, or its caller has canceled the wait.</summary>
    public bool IsCompleted => Volatile.Read(ref _isCompleted);

    public ValueTask<T> WaitAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested && !Volatile.Read(ref _isCompleted))
            return ValueTask.FromCanceled<T>(cancellationToken);
        Token = cancellationToken;
        RegisterCancellation();
        return Task;
    }

    public ValueTask WaitUntypedAsync(CancellationToken cancellationToken)
    {
        Token = cancellationToken;
        RegisterCancellation();
        return UntypedTask;
    }

    public void TrySetResult(T result)
    {
        if (!Interlocked.Exchange(ref _isCompleted, true))
            Succeed(result);
    }

    public void TrySetException(Exception error)
    {
        if (!Interlocked.Exchange(ref _isCompleted, true))
            Fail(error);
    }

    protected override void TryCancel(CancellationToken token) => TrySetException(new OperationCanceledException(token));

    protected override void OnReleased()
    {
        // The object is not reused, because a canceled call stays in its owner's queue.
    }
}
