using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>How far the end of a group on this node has come. Thread-safe.</summary>
internal sealed class GroupEnding(TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private readonly Completion _ended = new(scheduler);
    private Task? _leaving;
    private Task? _voteHandover;
    private bool _isDue;

    /// <summary>Completes when the group has ended on this node; faults with the cause if it failed.</summary>
    public Task Completion => _ended.WaitAsync().AsTask();

    /// <summary>Why the group has failed; null while it runs, and after it was left.</summary>
    public Exception? Failure => _ended.Error;

    /// <summary>Whether the loop stops before its next turn.</summary>
    public bool IsDue => Volatile.Read(ref _isDue);

    /// <summary>Whether the group is being left.</summary>
    public bool HasBegun => Volatile.Read(ref _leaving) is not null;

    /// <summary>Begins to leave. Whoever asks again waits for the same.</summary>
    public Task Begin(Func<Task> leave)
    {
        // Each caller gets its own task, because the runtime resumes the second awaiter of a task on the thread pool.
        lock (_lock)
            return Task.WhenAll(_leaving ??= scheduler.Start(leave), Task.CompletedTask);
    }

    /// <summary>Begins the vote handover, which may precede leaving. Whoever asks again waits for the same.</summary>
    public Task BeginVoteHandover(Func<Task> handOver)
    {
        lock (_lock)
            return _voteHandover ??= scheduler.Start(handOver);
    }

    /// <summary>All bonds have ended: so may the loop.</summary>
    public void StopLoop() => Volatile.Write(ref _isDue, true);

    /// <summary>The group has ended.</summary>
    public void Complete(Exception? failure)
    {
        if (failure is null)
            _ended.TrySetResult();
        else
            _ended.TrySetException(failure);
    }
}
