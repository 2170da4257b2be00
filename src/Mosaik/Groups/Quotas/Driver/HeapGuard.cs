using Mosaik.Groups.Quotas.Protocol;

namespace Mosaik.Groups.Quotas.Driver;

/// <summary>
/// Collects garbage early, so that a nearly full heap does not reach its hard limit. <see cref="HeapGuardCore"/> decides when to collect.
/// A dedicated thread polls the heap's size, because the thread pool is busy exactly when the heap grows fastest.
/// </summary>
internal sealed class HeapGuard(long heapLimit)
{
    private volatile Thread? _thread;

    /// <summary>Starts or stops the thread. Calls must not overlap.</summary>
    public void SetEnabled(bool isEnabled)
    {
        if (!isEnabled)
            _thread = null; // Run sees this and exits
        if (!isEnabled || _thread is not null)
            return;
        var core = new HeapGuardCore(heapLimit);
        (_thread = new Thread(() => Run(core)) { IsBackground = true, Name = "Mosaik heap" }).UnsafeStart();
    }

    private static long GetHeapSize() => GC.GetTotalMemory(forceFullCollection: false);

    private static long GetCommittedBytes()
    {
        try
        {
            return GC.GetGCMemoryInfo().TotalCommittedBytes;
        }
        catch (OutOfMemoryException)
        {
            return long.MaxValue; // The measurement allocates, so its failure shows that the heap is full.
        }
    }

    private void Run(HeapGuardCore core)
    {
        while (_thread == Thread.CurrentThread)
        {
            var shouldCollect = core.OnPolled(GetHeapSize());
            if (shouldCollect)
                Collect(core);
            Thread.Sleep(core.GetPollInterval(GetHeapSize()));
        }
    }

    private static void Collect(HeapGuardCore core)
    {
        GC.Collect(generation: 1);
        var needsFullCollection = core.OnYoungCollected(GetHeapSize(), GetCommittedBytes());
        if (!needsFullCollection)
            return;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        core.OnFullyCollected(GetHeapSize());
    }
}
