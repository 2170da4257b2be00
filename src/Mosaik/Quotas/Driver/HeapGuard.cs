using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>
/// Collects garbage early, so that a nearly full heap does not reach its hard limit. <see cref="HeapGuardCore"/> decides when to collect.
/// A dedicated thread polls the heap's size, because the thread pool is busy exactly when the heap grows fastest.
/// </summary>
internal sealed class HeapGuard(long heapLimit)
{
    private volatile Thread? _thread;

    /// <summary>Starts or stops the thread, depending on the size of the node's data. Calls must not overlap.</summary>
    public void Update(long dataBytes)
    {
        var isRunning = _thread is not null;
        if (!HeapGuardCore.IsNeeded(heapLimit, dataBytes, isRunning ? Measure().Size : 0, isRunning))
        {
            Stop();
        }
        else if (!isRunning)
        {
            var core = new HeapGuardCore(heapLimit);
            (_thread = new Thread(() => Run(core)) { IsBackground = true, Name = "Mosaik heap" }).UnsafeStart();
        }
    }

    public void Stop() => _thread = null; // Run sees this and exits

    private (long Size, long CommittedBytes) Measure()
    {
        try
        {
            var lastCollection = GC.GetGCMemoryInfo();
            return (GC.GetTotalMemory(forceFullCollection: false) + lastCollection.FragmentedBytes, lastCollection.TotalCommittedBytes);
        }
        catch (OutOfMemoryException)
        {
            return (heapLimit, heapLimit); // The measurement allocates, so its failure shows that the heap is full.
        }
    }

    private void Run(HeapGuardCore core)
    {
        while (_thread == Thread.CurrentThread)
        {
            var size = Measure().Size;
            var shouldCollect = core.OnPolled(size);
            if (shouldCollect)
                Collect(core);
            Thread.Sleep(core.GetPollInterval(size));
        }
    }

    private void Collect(HeapGuardCore core)
    {
        GC.Collect(generation: 1);
        var (size, committedBytes) = Measure();
        var needsFullCollection = core.OnYoungCollected(size, committedBytes);
        if (!needsFullCollection)
            return;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        core.OnFullyCollected(Measure().Size);
    }
}
