namespace Mosaik.Waiting;

/// <summary>A continuation that can either be queued to the thread pool or run directly by <see cref="ContinuationChain"/>.</summary>
internal interface IChainableContinuation : IThreadPoolWorkItem
{
    /// <summary>Whether the continuation is known to be <see cref="NodeWork"/> rather than application code.</summary>
    bool IsNodeWork => false;

    /// <summary>
    /// Runs this continuation only. Unlike Execute, does not run any follow-up continuation that was scheduled for the same thread.
    /// </summary>
    void Run();

    /// <summary>Queues the continuation to run on another thread.</summary>
    void Queue();
}
