namespace Mosaik.Waiting;

/// <summary>A continuation that can either be queued to the thread pool or run directly by <see cref="ContinuationChain"/>.</summary>
internal interface IPoolWork : IThreadPoolWorkItem
{
    /// <summary>Runs only this continuation, without the successors that it schedules.</summary>
    void Run();

    /// <summary>Queues the continuation to run on another thread.</summary>
    void Queue();
}
