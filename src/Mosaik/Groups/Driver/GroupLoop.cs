using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>The mailbox and wake-up signal of a group's event loop. This class also tracks which thread is running the loop.</summary>
/// <remarks>
/// The loop runs in steps (iterations), and state owned by the loop may be accessed only during a step. Checked builds verify this with
/// <c>Invariant.Holds(loop.IsCurrent)</c>. Methods and properties are thread-safe unless noted otherwise.
/// </remarks>
internal sealed class GroupLoop(TaskScheduler scheduler, TimeProvider timeProvider)
{
    private const int Capacity = 1024;
    private const int MaxItemsPerStep = 64;
    private const int NoThread = 0;

    private readonly Mailbox<(Action Body, Completion<bool>? Result)> _items = new(Capacity, scheduler);
    private readonly Signal _wakeSignal = new(scheduler, timeProvider);
    private int _ownerThreadId = NoThread;
    private bool _isStopped;

    /// <summary>Whether the current thread is running a step of this loop.</summary>
    public bool IsCurrent => Volatile.Read(ref _ownerThreadId) == Environment.CurrentManagedThreadId;

    public bool IsStopped => Volatile.Read(ref _isStopped);

    public bool HasItems => _items.Count > 0;

    /// <summary>
    /// Posts an action to the loop. Waits for space in the mailbox, but not for the action to run. Returns false if the loop has stopped.
    /// </summary>
    public async ValueTask<bool> PostAsync(Action action)
    {
        var postTask = _items.PostAsync((action, null));
        Wake(); // wake before awaiting, because only the loop can drain a full mailbox
        return await postTask.ConfigureAwait(false);
    }

    /// <summary>Runs a function on the loop and returns its result, or false if the loop has stopped.</summary>
    public async ValueTask<bool> InvokeAsync(Func<bool> function)
    {
        var result = new Completion<bool>(scheduler);
        var postTask = _items.PostAsync((() => result.TrySetResult(function()), result));
        Wake();
        return await postTask.ConfigureAwait(false) && await result.WaitAsync().ConfigureAwait(false);
    }

    /// <summary>Runs an action on the loop and waits for it. Returns false if the loop has stopped.</summary>
    public ValueTask<bool> RunAsync(Action action) => InvokeAsync(() =>
    {
        action();
        return true;
    });

    public void Wake() => _wakeSignal.Set();

    /// <summary>
    /// Schedules a step to run next on the current thread. Use this method only when the caller is about to await and release the thread.
    /// </summary>
    public void WakeOnCurrentThread() => _wakeSignal.SetAndRunNext();

    /// <summary>Waits until the loop is woken or the timeout elapses. Only the loop may call this method.</summary>
    public ValueTask<bool> WaitAsync(TimeSpan timeout) => _wakeSignal.WaitAsync(timeout);

    /// <summary>Starts a step, which ends when the result is disposed. Only the loop may call this method.</summary>
    public StepScope Enter()
    {
        Invariant.Holds(_ownerThreadId == NoThread);
        Volatile.Write(ref _ownerThreadId, Environment.CurrentManagedThreadId);
        return new StepScope(this);
    }

    /// <summary>Marks the end of a step. Only the loop may call this method.</summary>
    public void Exit() => Volatile.Write(ref _ownerThreadId, NoThread);

    /// <summary>Runs a bounded number of posted actions. Only the loop may call this method.</summary>
    public void RunItems()
    {
        Invariant.Holds(IsCurrent);
        for (var i = 0; i < MaxItemsPerStep && _items.TryRead(out var item); i++)
        {
            try
            {
                item.Body();
            }
            finally
            {
                item.Result?.TrySetResult(false); // releases the caller if the action has thrown, which stops the loop
            }
        }
    }

    /// <summary>Closes the mailbox and discards the queued actions. Only the loop may call this method.</summary>
    public void Close()
    {
        Volatile.Write(ref _isStopped, true);
        _items.Complete();
        while (_items.TryRead(out var item))
            item.Result?.TrySetResult(false);
    }

    internal readonly ref struct StepScope(GroupLoop loop)
    {
        public void Dispose() => loop.Exit();
    }
}
