namespace Mosaik.Groups.Quotas.Protocol;

/// <summary>How a node divides its memory and its disk (docs/protocol/groups.md#quotas).</summary>
internal static class QuotaRules
{
    /// <summary>Above this share of live objects, allocations begin to fail.</summary>
    public const int MaxHeapPercent = 85;

    /// <summary>A journal keeps two snapshots and two logs of the same size while it writes the next snapshot.</summary>
    public const int DiskCopies = 5;

    private const long DiskReserve = 64 << 20, HeapReserve = 96 << 20;

    /// <summary>
    /// The rest of the heap is for the application, the garbage collector, and the buffers of replication and recovery. Not all of those
    /// shrink with the heap, so a small heap keeps a larger share.
    /// </summary>
    public static long DefaultMemoryQuota(long heapLimit) => Math.Clamp(heapLimit - HeapReserve, heapLimit / 3, heapLimit / 100 * 62);

    /// <summary>Other allocations cannot take the last eighth of the quota, so an application with little data is never refused.</summary>
    public static long MemoryLimit(long quota, long heapLimit, long otherHeap) =>
        Math.Clamp((heapLimit / 100 * MaxHeapPercent) - otherHeap, quota / 8, quota);

    /// <summary>
    /// The bytes that the node cannot drop. History counts only up to a share, because removals do not free it, and a collection
    /// that was emptied must accept writes again.
    /// </summary>
    public static long Retained(long limit, long state, long history) => state + Math.Min(history, limit / 8);

    /// <summary>Caches, retained logs and decoded values yield to data, but keep this much.</summary>
    public static long MinSpare(long limit) => limit / 16;

    /// <summary>The limit of one of several consumers of a pool: an equal share, or whatever the others leave unused.</summary>
    public static long ShareOf(long pool, long usedByOthers, long consumers) => Math.Max(pool / Math.Max(1, consumers), pool - usedByOthers);

    /// <summary>The peak size of the data directory. Its files may still hold data that was removed. The reserve is for the log of removals.</summary>
    public static Usage Disk(long limit, long stored, long files) =>
        new(Math.Max(DiskCopies * stored, files + stored) + Math.Min(DiskReserve, limit / 8), limit);

    /// <summary>A replica with the same quota as the others must be able to join them when they have slightly exceeded it.</summary>
    public static bool Fits(long needed, long quota) => needed <= quota + (quota / 8);

    /// <summary>Whether a replica lacks more of a group's state than the steps of <see cref="UsageReport.DiffersFrom"/> can explain.</summary>
    public static bool IsFarBehind(long own, long announced) => announced - own > announced / 8;
}
