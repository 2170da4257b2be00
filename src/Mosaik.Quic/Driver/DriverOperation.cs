using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>
/// An asynchronous operation that waits for the driver lock or for an event. One object serves as the work item, the wait queue entry and
/// the source of the caller's task.
/// </summary>
/// <remarks>
/// The <see cref="DriverLock"/> protects all state except the cancellation token. To start an operation, post it to the event loop, or call
/// <see cref="BeginWaiting"/> if the lock is already held. The operation completes exactly once, through <see cref="SetResult"/> or
/// <see cref="SetException"/>, and can be reused after its result is fetched. Cancellation is also posted to the event loop, so it never
/// races with a running operation. Cancelling a completed operation has no effect.
/// </remarks>
internal abstract class DriverOperation<T>(QuicEndpointDriver driver) : WaitSource<T>(driver.Scheduler), IDriverWorkItem
{
    private bool _isPendingReader;

    IDriverWorkItem? IDriverWorkItem.Next { get; set; }

    public bool IsWaiting { get; private set; }

    protected QuicEndpointDriver Driver => driver;

    /// <summary>Runs the posted operation under the driver lock.</summary>
    void IDriverWorkItem.Run()
    {
        IsWaiting = true;
        Attempt();
    }

    /// <summary>Completes the waiting operation if possible. An unexpected exception stops the endpoint and fails the operation.</summary>
    public void Attempt()
    {
        try
        {
            CompleteOrWait();
        }
        catch (Exception e)
        {
            // Stopping fails the operation only if it has reached its wait queue.
            driver.OnTurnFailed(e);
            if (IsWaiting)
                SetException(driver.ClosedError!); // set because the endpoint has stopped
        }
    }

    /// <summary>Marks the operation as pending because it could not complete immediately.</summary>
    public void BeginWaiting() => IsWaiting = true;

    public void SetResult(T result)
    {
        IsWaiting = false;
        Succeed(result);
    }

    /// <summary>
    /// Completes the operation with received data. The continuation may run inline on the receive thread. The event loop counts the caller
    /// as a pending reader until it fetches the result, to estimate how many callers are about to write.
    /// </summary>
    public void SetReceivedResult(T result)
    {
        IsWaiting = false;
        _isPendingReader = true;
        driver.EventLoop.OnReaderNotified();
        SucceedAndRunAfterReceive(result);
    }

    public void SetException(Exception error)
    {
        IsWaiting = false;
        Fail(error);
    }

    /// <summary>Completes the operation if possible, and otherwise adds it to its wait queue.</summary>
    protected abstract void CompleteOrWait();

    protected abstract void RemoveFromWaitQueue();

    protected override void TryCancel(CancellationToken token) => driver.EventLoop.Post(new Cancellation(this, token));

    protected override void OnReleased()
    {
        if (!_isPendingReader)
            return;
        _isPendingReader = false;
        driver.EventLoop.OnReaderResumed();
    }

    private void Cancel(CancellationToken token)
    {
        if (!IsWaiting || Token != token)
            return;
        RemoveFromWaitQueue();
        SetException(new OperationCanceledException(token));
    }

    private sealed class Cancellation(DriverOperation<T> operation, CancellationToken token) : IDriverWorkItem
    {
        public IDriverWorkItem? Next { get; set; }

        public void Run() => operation.Cancel(token);
    }
}
