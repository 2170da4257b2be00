namespace Mosaik.Waiting;

/// <summary>
/// The internal continuations that wait for a receive thread, which runs them one after another instead of waking a pool thread for each.
/// Thread-safe, so that a watchdog can move the continuations to the thread pool if the receive thread blocks.
/// </summary>
internal sealed class ContinuationBatch
{
    public const int Capacity = 256;

    private readonly Lock _lock = new();
    private readonly Queue<IChainableContinuation> _continuations = new();

    /// <summary>Adds a continuation. Returns false if the caller must schedule the continuation in another way.</summary>
    /// <param name="work">The continuation. It is refused unless it is node work, that is, Mosaik's own code.</param>
    /// <param name="mayAddToEmptyBatch">
    /// Whether to add to an empty batch. A running continuation must pass false: the watchdog may have emptied the batch because this thread
    /// is blocking. The watchdog does so only once, so a later addition would be stuck.
    /// </param>
    public bool TryAdd(IChainableContinuation work, bool mayAddToEmptyBatch)
    {
        lock (_lock)
        {
            if (!work.IsNodeWork || _continuations.Count == Capacity || (_continuations.Count == 0 && !mayAddToEmptyBatch))
                return false;
            if (!_continuations.Contains(work))
                _continuations.Enqueue(work);
            return true;
        }
    }

    public IChainableContinuation? TakeNext()
    {
        lock (_lock)
            return _continuations.TryDequeue(out var work) ? work : null;
    }

    public void MoveAllToOtherThreads()
    {
        while (TakeNext() is { } work)
            work.Queue();
    }
}
