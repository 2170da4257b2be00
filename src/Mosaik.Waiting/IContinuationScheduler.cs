using System.ComponentModel;

namespace Mosaik.Waiting;

/// <summary>
/// Lets a <see cref="TaskScheduler"/> queue continuations directly, in order with its tasks, so that a continuation
/// does not need to allocate a task.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IContinuationScheduler
{
    /// <summary>Queues a continuation to run on the scheduler after all previously queued work.</summary>
    /// <param name="continuation">The continuation. It runs once and must not throw.</param>
    void Post(IThreadPoolWorkItem continuation);
}
