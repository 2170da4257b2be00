namespace Mosaik.Waiting;

/// <summary>
/// Lets a <see cref="TaskScheduler"/> accept continuations directly, which avoids allocating a task for each continuation. Continuations
/// and tasks run in the order in which they were queued.
/// </summary>
internal interface IContinuationScheduler
{
    /// <summary>Queues a continuation to run on the scheduler after all previously queued work.</summary>
    /// <param name="continuation">The continuation. It runs once and must not throw.</param>
    void Post(IThreadPoolWorkItem continuation);
}
