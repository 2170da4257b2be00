using Mosaik.Tables.Protocol;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Runs the jobs of bulk loads on dedicated threads, because heartbeats need the thread pool. All loads of a process share one thread per core.
/// </summary>
internal static class LoadThreads
{
    private const long HeapBytesPerJob = 64 << 20;

    private static int ThreadCount;

    /// <summary>Creates the pipeline of one load. It has no helpers on one core, or with a custom scheduler, so that a simulation stays on one thread.</summary>
    public static LoadPipeline CreatePipeline(TaskScheduler scheduler, long heapLimit) => scheduler == TaskScheduler.Default && Environment.ProcessorCount > 1
        ? new((int)Math.Clamp(heapLimit / HeapBytesPerJob, 1, Environment.ProcessorCount), Offer)
        : new();

    private static void Offer(Action job)
    {
        // One more thread than cores may exist, because a thread is still counted for a moment after its result was taken.
        if (Interlocked.Increment(ref ThreadCount) > Environment.ProcessorCount + 1)
        {
            Interlocked.Decrement(ref ThreadCount);
            return;
        }

        _ = Task.Factory.StartNew(job, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).ContinueWith(
            static task =>
            {
                _ = task.Exception; // the pipeline throws it on the thread of the load
                Interlocked.Decrement(ref ThreadCount);
            },
            CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }
}
