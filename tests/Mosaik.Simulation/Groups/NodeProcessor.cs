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

    /// <summary>The node's clock. Its timers do not fire while the node is paused.</summary>
    public TimeProvider Clock => field ??= new HeldClock(this, clock);

    public bool IsPaused { get; private set; }

    /// <inheritdoc/>
    public override int MaximumConcurrencyLevel => 1;

    public void Pause() => IsPaused = true;

    public void Resume()
    {
        IsPaused = false;
        while (_held.TryDequeue(out var work))
            _world.Post(work);
    }

    public void Post(IThreadPoolWorkItem continuation)
    {
        if (IsPaused)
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

    private sealed class Work(Action action) : IThreadPoolWorkItem
    {
        public void Execute() => action();
    }

    private sealed class HeldClock(NodeProcessor owner, SimulationClock clock) : ForwardingClock(clock)
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(
                value =>
                {
                    if (owner.IsPaused)
                        owner.Post(new Work(() => callback(value)));
                    else
                        callback(value);
                },
                state, dueTime, period);
    }
}
