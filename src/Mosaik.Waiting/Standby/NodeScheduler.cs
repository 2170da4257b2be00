namespace Mosaik.Waiting;

/// <summary>
/// Schedules a node's internal tasks on the thread pool, in place of <see cref="TaskScheduler.Default"/>. The tasks are marked as
/// <see cref="NodeWork"/>, so they move to a dedicated thread if the pool is starved.
/// </summary>
internal sealed class NodeScheduler : TaskScheduler
{
    public static NodeScheduler Instance { get; } = new();

    protected override void QueueTask(Task task) => new TaskWorkItem(task).Queue();

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task>? GetScheduledTasks() => null;

    private sealed class TaskWorkItem(Task task) : IChainableContinuation
    {
        public void Queue() => new NodeWorkSlot().Post(this, preferLocal: true);

        /// <summary>The thread pool's entry point. Calls <see cref="Run"/>, and then any continuations chained to this thread.</summary>
        public void Execute() => ContinuationChain.Run(this);

        public void Run()
        {
            using var scope = NodeWork.Enter();
            Instance.TryExecuteTask(task);
        }
    }
}
