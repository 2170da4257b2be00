using System.Runtime.ExceptionServices;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>Starts background tasks on the node's scheduler and lets their owner await them at shutdown. The tasks should not throw.</summary>
/// <remarks>Tasks are counted rather than stored, because a node has thousands, most of them idle.</remarks>
internal sealed class TaskSet(TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private Completion? _emptySignal; // created by the first waiter
    private Exception? _failure;
    private int _runningCount;

    public int Count => Volatile.Read(ref _runningCount);

    /// <summary>Starts a task, which must handle its own exceptions.</summary>
    public void Start(Func<Task> body)
    {
        lock (_lock)
            _runningCount++;
        scheduler.Post(() => RunAsync(body));
    }

    /// <summary>Waits until no task is running. Rethrows the exception if a task failed.</summary>
    public async ValueTask WhenEmptyAsync()
    {
        while (true)
        {
            Completion emptySignal;
            lock (_lock)
            {
                if (_runningCount == 0)
                    break;
                emptySignal = _emptySignal ??= new Completion(scheduler);
            }
            await emptySignal.WaitAsync().ConfigureAwait(false);
        }
        if (_failure is not null)
            ExceptionDispatchInfo.Throw(_failure);
    }

    private async Task RunAsync(Func<Task> body)
    {
        try
        {
            await body().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            _failure = e; // rethrown by WhenEmptyAsync
        }
        Completion? emptySignal = null;
        lock (_lock)
        {
            if (--_runningCount == 0)
                (emptySignal, _emptySignal) = (_emptySignal, null);
        }
        emptySignal?.TrySetResult();
    }
}
