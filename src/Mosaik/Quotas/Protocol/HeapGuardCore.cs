namespace Mosaik.Quotas.Protocol;

/// <summary>Decides when to collect garbage early, so that a nearly full heap never reaches its hard limit.</summary>
/// <remarks>
/// The garbage collector can let garbage grow up to the limit. It then has no memory left to compact the heap, and throws
/// <see cref="OutOfMemoryException"/> although a third of the heap is garbage. This is frequent with server GC.
/// <para>The caller therefore polls the heap's size. Once the size is within a safety margin of the limit (30%, at most 384 MiB), the caller
/// collects the young generations. If that frees too little, a full collection follows.</para>
/// <para>The heap's size includes garbage and fragmentation. A background collection does not compact, so it only turns one into the other.</para>
/// </remarks>
internal sealed class HeapGuardCore(long heapLimit)
{
    private const long MaxMarginBytes = 384 << 20, MaxAllocatedBytesPerMs = 8 << 20;

    private readonly long _margin = Math.Min(heapLimit / 10 * 3, MaxMarginBytes);
    private long _sizeAfterYoungCollection, _sizeAfterFullCollection;

    // Requiring some growth between two collections prevents constant collecting when live objects fill the heap.
    private long MinGrowth => _margin / 4;

    /// <summary>Returns whether a node with <paramref name="dataBytes"/> of replicated data must guard its heap.</summary>
    /// <remarks>
    /// Under sustained overwrites, the heap grows to about three times the data plus the replication buffers. Removed data stays on the heap
    /// as garbage, so a running guard continues until the heap has shrunk.
    /// </remarks>
    public static bool IsNeeded(long heapLimit, long dataBytes, long heapSize, bool isRunning) =>
        dataBytes > heapLimit / 8 || (isRunning && heapSize > heapLimit / 2);

    /// <summary>Returns a poll interval that is short enough that the process cannot fill the rest of the heap between two polls.</summary>
    public TimeSpan GetPollInterval(long heapSize) => TimeSpan.FromMilliseconds(Math.Clamp((heapLimit - heapSize) / MaxAllocatedBytesPerMs, 10, 1000));

    /// <summary>Records the heap's size, and returns whether the young generations must be collected.</summary>
    public bool OnPolled(long heapSize)
    {
        // Growth is measured from the lowest size seen, because the runtime also collects on its own.
        _sizeAfterYoungCollection = Math.Min(_sizeAfterYoungCollection, heapSize);
        _sizeAfterFullCollection = Math.Min(_sizeAfterFullCollection, heapSize);
        return heapSize > Math.Max(heapLimit - _margin, _sizeAfterYoungCollection + MinGrowth);
    }

    /// <summary>
    /// Records the result of a young collection, and returns whether a full collection must follow. It must if the garbage is in the old
    /// generations, or if the garbage collector keeps much free memory committed, because that memory also counts against the limit.
    /// </summary>
    public bool OnYoungCollected(long heapSize, long committedBytes)
    {
        _sizeAfterYoungCollection = heapSize;
        var isStillNearlyFull = heapSize > Math.Max(heapLimit - _margin + MinGrowth, _sizeAfterFullCollection + MinGrowth);
        var isCommittedNearLimit = committedBytes > heapLimit - (_margin / 3);
        var hasMuchFreeMemory = committedBytes > heapSize + (2 * MinGrowth);
        return isStillNearlyFull || (isCommittedNearLimit && hasMuchFreeMemory);
    }

    public void OnFullyCollected(long heapSize) => _sizeAfterYoungCollection = _sizeAfterFullCollection = heapSize;
}
