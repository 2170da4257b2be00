namespace Mosaik.Waiting;

/// <summary>Takes the place of <see cref="TaskScheduler.Default"/> for the tasks that start <see cref="NodeWork"/>.</summary>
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
