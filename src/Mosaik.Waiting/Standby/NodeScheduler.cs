namespace Mosaik.Waiting;

/// <summary>Replaces <see cref="TaskScheduler.Default"/> for a node's tasks, and marks them as <see cref="NodeWork"/>.</summary>
internal sealed class NodeScheduler : TaskScheduler
{
    public static NodeScheduler Instance { get; } = new();

    protected override void QueueTask(Task task) => new NodeWorkItem().Post(new Work(task), preferLocal: true);

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task>? GetScheduledTasks() => null;

    private sealed class Work(Task task) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            using var scope = NodeWork.Enter();
            Instance.TryExecuteTask(task);
        }
    }
}
