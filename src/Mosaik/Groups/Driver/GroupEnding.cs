using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>Tracks the shutdown of a group on this node. Thread-safe.</summary>
internal sealed class GroupEnding(TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private readonly Completion _ended = new(scheduler);
    private Task? _leaving;
    private Task? _voteHandover;
    private bool _isDue;

    /// <summary>Completes when the group has stopped on this node, and faults with the cause if it failed.</summary>
    public Task Completion => _ended.WaitAsync().AsTask();

    /// <summary>The cause of the group's failure, or null if it is running or was left normally.</summary>
    public Exception? Failure => _ended.Error;

    public bool IsDue => Volatile.Read(ref _isDue);

    public bool HasBegun => Volatile.Read(ref _leaving) is not null;

    /// <summary>Starts leaving the group. Later calls wait for the same operation.</summary>
    public Task Begin(Func<Task> leave)
    {
        // Each caller gets its own task, because the runtime resumes the second awaiter of a task on the thread pool.
        lock (_lock)
            return Task.WhenAll(_leaving ??= scheduler.Start(leave), Task.CompletedTask);
    }

    /// <summary>Starts the vote handover, which may precede leaving. Later calls wait for the same operation.</summary>
    public Task BeginVoteHandover(Func<Task> handOver)
    {
        lock (_lock)
            return _voteHandover ??= scheduler.Start(handOver);
    }

    /// <summary>Lets the loop exit before its next step. It is called after all bonds are closed.</summary>
    public void StopLoop() => Volatile.Write(ref _isDue, true);

    public void Complete(Exception? failure)
    {
        if (failure is null)
            _ended.TrySetResult();
        else
            _ended.TrySetException(failure);
    }
}
