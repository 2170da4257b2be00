using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// The scheduler and clock of one node, which can be paused like a suspended process. The clock keeps running during a pause, and the
/// deferred work runs afterwards in order.
/// </summary>
internal sealed class NodeProcessor(SimulationScheduler world, SimulationClock clock)
    : TaskScheduler, IContinuationScheduler
{
    private readonly IContinuationScheduler _world = world;
    private readonly Queue<IThreadPoolWorkItem> _held = new();
    private long _busyUntil; // a timestamp, which is ahead of the world's clock while the node computes
    private ITimer? _busyTimer;

    /// <summary>The node's clock. Its timers do not fire while the node is paused.</summary>
    public TimeProvider Clock => field ??= new HeldClock(this, clock);

    public bool IsPaused { get; private set; }

    /// <inheritdoc/>
    public override int MaximumConcurrencyLevel => 1;

    /// <summary>Whether the node runs no work, because it is paused or computes.</summary>
    public bool IsHeld => IsPaused || _busyTimer is not null;

    public void Pause() => IsPaused = true;

    public void Resume()
    {
        IsPaused = false;
        ReleaseHeldWork();
    }

    /// <summary>Lets the running code take time: the node's clock advances at once, and its other work waits until the world has caught up.</summary>
    public void Compute(TimeSpan duration)
    {
        _busyUntil = Clock.GetTimestamp() + (long)(duration.TotalSeconds * clock.TimestampFrequency);
        _busyTimer?.Dispose();
        _busyTimer = clock.CreateTimer(
            _ =>
            {
                _busyTimer = null;
                ReleaseHeldWork();
            },
            state: null, clock.GetElapsedTime(clock.GetTimestamp(), _busyUntil), Timeout.InfiniteTimeSpan);
    }

    public void Post(IThreadPoolWorkItem continuation)
    {
        if (IsHeld)
            _held.Enqueue(continuation);
        else
            _world.Post(continuation);
    }

    /// <inheritdoc/>
    protected override void QueueTask(Task task) => Post(new Work(() => TryExecuteTask(task)));

    /// <inheritdoc/>
    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    /// <inheritdoc/>
    protected override IEnumerable<Task> GetScheduledTasks() => [];

    private void ReleaseHeldWork()
    {
        while (!IsHeld && _held.TryDequeue(out var work))
            _world.Post(work);
    }

    private sealed class Work(Action action) : IThreadPoolWorkItem
    {
        public void Execute() => action();
    }

    private sealed class HeldClock(NodeProcessor owner, SimulationClock clock) : ForwardingClock(clock)
    {
        public override long GetTimestamp() => Math.Max(base.GetTimestamp(), owner._busyUntil);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(
                value =>
                {
                    if (owner.IsHeld)
                        owner.Post(new Work(() => callback(value)));
                    else
                        callback(value);
                },
                state, dueTime, period);
    }
}
