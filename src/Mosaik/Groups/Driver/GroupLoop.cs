using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>The mailbox and wake-up signal of a group's event loop. It also knows whether the current thread is running the loop.</summary>
/// <remarks>
/// The loop runs in steps, and its state may be used only during a step. Checked builds verify that with <c>Invariant.Holds(loop.IsCurrent)</c>. All
/// members are thread-safe, except those that are marked as for the loop.
/// </remarks>
internal sealed class GroupLoop(TaskScheduler scheduler, TimeProvider timeProvider)
{
    private const int Capacity = 1024;
    private const int MaxItemsPerStep = 64;
    private const int NoThread = 0;

    private readonly Mailbox<LoopItem> _items = new(Capacity, scheduler);
    private readonly Signal _wake = new(scheduler, timeProvider);
    private int _thread = NoThread;
    private bool _isStopped;
    private long _timeoutsStartAt;

    /// <summary>Whether the current thread is running a step of this loop.</summary>
    public bool IsCurrent => Volatile.Read(ref _thread) == Environment.CurrentManagedThreadId;

    public bool IsStopped => Volatile.Read(ref _isStopped);

    /// <summary>
    /// The last time at which an unresponsive peer delayed the bootstrap. Call timeouts start no earlier than this. Otherwise a program
    /// that writes at startup would always exit before the delay is over.
    /// </summary>
    public TimeSpan TimeoutsStartAt { get => new(Volatile.Read(ref _timeoutsStartAt)); set => Volatile.Write(ref _timeoutsStartAt, value.Ticks); }

    public bool HasItems => _items.Count > 0;

    /// <summary>
    /// Posts an action to the loop, and waits only for space in the mailbox. Returns false if the loop has stopped and will not run it.
    /// </summary>
    public async ValueTask<bool> PostAsync(Action body)
    {
        var posting = _items.PostAsync(new LoopItem(body, null));
        Wake(); // the loop frees up space in the mailbox
        return await posting.ConfigureAwait(false);
    }

    /// <summary>Runs a function on the loop and returns its result, or false if the loop has stopped.</summary>
    public async ValueTask<bool> InvokeAsync(Func<bool> function)
    {
        var result = new Completion<bool>(scheduler);
        var posting = _items.PostAsync(new LoopItem(() => result.TrySetResult(function()), result));
        Wake();
        return await posting.ConfigureAwait(false) && await result.WaitAsync().ConfigureAwait(false);
    }

    public void Wake() => _wake.Set();

    /// <summary>Makes the loop run a step on this thread, for a caller that is about to await.</summary>
    public void WakeNext() => _wake.SetNext();

    /// <summary>For the loop: waits until it is woken, or until the timeout.</summary>
    public ValueTask<bool> WaitAsync(TimeSpan timeout) => _wake.WaitAsync(timeout);

    /// <summary>For the loop: starts a step.</summary>
    public void Enter()
    {
        Invariant.Holds(_thread == NoThread);
        Volatile.Write(ref _thread, Environment.CurrentManagedThreadId);
    }

    /// <summary>For the loop: ends the step.</summary>
    public void Leave() => Volatile.Write(ref _thread, NoThread);

    /// <summary>For the loop: runs a bounded number of posted actions.</summary>
    public void RunItems()
    {
        Invariant.Holds(IsCurrent);
        for (var i = 0; i < MaxItemsPerStep && _items.TryRead(out var item); i++)
            item.Run();
    }

    /// <summary>For the loop: closes the mailbox, and abandons the actions in it.</summary>
    public void Close()
    {
        Volatile.Write(ref _isStopped, true);
        _items.Complete();
        while (_items.TryRead(out var pending))
            pending.Abandon();
    }
}
