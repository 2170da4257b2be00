using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>Tracks the shutdown of a group on this node. Thread-safe.</summary>
internal sealed class GroupShutdown(TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private Task? _leaveTask;
    private Task? _voteHandoverTask;
    private bool _shouldStopLoop;

    /// <summary>Completes when the group has stopped on this node, and faults with the cause if it failed.</summary>
    public Completion Completion { get; } = new(scheduler);

    /// <summary>The cause of the group's failure, or null if it is running or was left normally.</summary>
    public Exception? Failure => Completion.Error;

    public bool ShouldStopLoop => Volatile.Read(ref _shouldStopLoop);

    public bool IsLeaving => Volatile.Read(ref _leaveTask) is not null;

    /// <summary>Starts leaving the group. Later calls wait for the same operation.</summary>
    public Task BeginLeaving(Func<Task> leave)
    {
        // WhenAll gives each caller a separate task. If several callers awaited the same task, the runtime would resume all but the first
        // on the thread pool, outside the node's scheduler.
        lock (_lock)
            return Task.WhenAll(_leaveTask ??= scheduler.Start(leave), Task.CompletedTask);
    }

    /// <summary>
    /// Starts handing this node's voter role over to another member, which may happen before leaving. Later calls wait for the same
    /// operation.
    /// </summary>
    public Task BeginVoteHandover(Func<Task> handOver)
    {
        lock (_lock)
            return _voteHandoverTask ??= scheduler.Start(handOver);
    }

    /// <summary>Tells the event loop to exit before its next iteration. Called after all connections to other members are closed.</summary>
    public void StopLoop() => Volatile.Write(ref _shouldStopLoop, true);

    public void Complete(Exception? failure)
    {
        if (failure is null)
            Completion.TrySetResult();
        else
            Completion.TrySetException(failure);
    }
}
