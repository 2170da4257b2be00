namespace Mosaik.Quotas.Protocol;

/// <summary>The formulas for a node's memory and disk quotas (docs/protocol/groups.md#quotas).</summary>
/// <remarks>
/// A <c>quota</c> is the configured maximum. A <c>limit</c> is the maximum in effect, which can be lower. Writes that would exceed it are
/// rejected. The <c>heapLimit</c> is the memory that is available to the garbage collector.
/// </remarks>
internal static class QuotaRules
{
    /// <summary>The percentage of the heap limit that live objects can occupy before allocations start to fail.</summary>
    public const int MaxHeapPercent = 85;

    /// <summary>
    /// The peak disk usage as a multiple of the snapshot size. While a group writes a new snapshot, it still keeps two older snapshots
    /// and two logs, each about as large as a snapshot.
    /// </summary>
    public const int DiskAmplification = 5;

    private const long DiskReserve = 64 << 20, HeapReserve = 96 << 20;

    /// <summary>
    /// Returns the default memory quota, which is between one third and 62% of the heap limit. The remainder is reserved for the
    /// application, the garbage collector, and replication and recovery buffers. Part of that overhead is fixed, so the quota is a smaller
    /// fraction of a small heap.
    /// </summary>
    public static long GetDefaultMemoryQuota(long heapLimit) => Math.Clamp(heapLimit - HeapReserve, heapLimit / 3, heapLimit / 100 * 62);

    /// <summary>
    /// Returns the effective memory limit: the quota, reduced if the application's own allocations leave too little heap. The limit is at
    /// least one eighth of the quota, so that writes are never rejected for an application that stores little data.
    /// </summary>
    public static long GetMemoryLimit(long quota, long heapLimit, long untrackedHeapBytes) =>
        Math.Clamp((heapLimit / 100 * MaxHeapPercent) - untrackedHeapBytes, quota / 8, quota);

    /// <summary>
    /// Returns the number of bytes that the node cannot discard. History (change feed tombstones, and logs kept for merging after a partition)
    /// counts only up to one eighth of the limit. Removing items does not free history, so an emptied collection might otherwise reject writes.
    /// </summary>
    public static long GetNonEvictableBytes(long limit, long stateBytes, long historyBytes) => stateBytes + Math.Min(historyBytes, limit / 8);

    /// <summary>
    /// Removed items stay in memory while a snapshot references them. Returns how many of their bytes count against the limit. One eighth
    /// of the limit is exempt, so that writes can always resume immediately after a removal.
    /// </summary>
    public static long GetChargedRemovedBytes(long limit, long removedBytes) => Math.Max(0, removedBytes - (limit / 8));

    /// <summary>
    /// Returns the minimum memory reserved for caches, retained logs and deserialized values, which otherwise shrink as the replicated data
    /// grows.
    /// </summary>
    public static long GetMinSpareBytes(long limit) => limit / 16;

    /// <summary>
    /// Returns how much of a memory pool one consumer, such as a cache, may use: an equal share, or more if the others leave it unused.
    /// </summary>
    public static long GetFairShare(long pool, long usedByOthers, long consumerCount) => Math.Max(pool / Math.Max(1, consumerCount), pool - usedByOthers);

    /// <summary>
    /// Estimates the peak size of the data directory. The current file size is considered too, because the files may still contain removed
    /// data. A reserve is added so that removals can still be written to the log when the quota is reached.
    /// </summary>
    /// <remarks>A relaxed quota (<see cref="IsRelaxed"/>) reserves space only for the next snapshot.</remarks>
    public static Usage EstimateDiskUsage(long limit, long snapshotBytes, long fileBytes, bool isRelaxed = false) =>
        new(Math.Max((isRelaxed ? 2 : DiskAmplification) * snapshotBytes, fileBytes + snapshotBytes) + Math.Min(DiskReserve, limit / 8), limit);

    /// <summary>
    /// Returns by how much a write may exceed a limit. The full reserve is the tolerance of <see cref="GetMaxStateBytes"/>. It leaves room after the
    /// first quarter is used and the caches have claimed their minimum (<see cref="GetMinSpareBytes"/>).
    /// </summary>
    public static long GetReserveBytes(QuotaReserve reserve, long limit, bool isAlone) => (reserve, isAlone) switch
    {
        (QuotaReserve.None, _) => 0,
        (QuotaReserve.UnlimitedIfAlone, true) => Usage.Unlimited,
        (QuotaReserve.Full, _) or (QuotaReserve.FullIfAlone, true) => limit / 8,
        _ => limit / 32,
    };

    /// <summary>
    /// Returns the limit for the data together with unfinished work, such as function calls and waiting writes. A quota below the default
    /// limits only the data, because such work must not fail while the heap has room for it.
    /// </summary>
    public static long GetWorkLimit(long quota, long heapLimit, long untrackedHeapBytes) =>
        quota < Usage.Unlimited ? GetMemoryLimit(Math.Max(quota, GetDefaultMemoryQuota(heapLimit)), heapLimit, untrackedHeapBytes) : quota;

    /// <summary>Caps the reserve of a memory limit that is near <see cref="MaxHeapPercent"/>, so that handlers cannot exhaust the heap.</summary>
    public static long GetMaxReserveBytes(long limit, long heapLimit, long untrackedHeapBytes) =>
        Math.Max(limit / 16, (heapLimit / 100 * (MaxHeapPercent + 5)) - untrackedHeapBytes - limit);

    /// <summary>
    /// Returns whether a default quota is relaxed, so that it rejects writes only when the resource is really short. That is the case
    /// if the data that the node found at its start exceeded the quota, as after an upgrade, until the usage falls below the warning level.
    /// </summary>
    /// <remarks>Concurrent writers overshoot a quota slightly. The tolerance keeps a restart from relaxing a quota that was enforced.</remarks>
    public static bool IsRelaxed(bool wasRelaxed, Usage initialData, Usage allData) =>
        wasRelaxed ? allData.Percent >= Usage.WarningPercent : -initialData.FreeBytes > initialData.Limit / 64;

    /// <summary>
    /// Returns the largest state that a replica copies. A tolerance of one eighth lets a new replica join members that have the same quota and
    /// have slightly exceeded it. A small group always passes, because suspending it would save very little.
    /// </summary>
    public static long GetMaxStateBytes(long memoryQuota, long otherGroupsBytes) => Math.Max(memoryQuota / 16, memoryQuota + (memoryQuota / 8) - otherGroupsBytes);

    /// <summary>Like <see cref="GetMaxStateBytes"/>, for the disk. A replica can operate if its disk fits two snapshots of each group.</summary>
    public static long GetMaxSnapshotBytes(long diskQuota, long otherGroupsBytes) => Math.Max(diskQuota / 64, (diskQuota / 2) - otherGroupsBytes);

    /// <summary>
    /// Returns how many free bytes a quorum needs for a member with this disk usage to count as the only full one, or null if its disk is not
    /// full. The margin keeps all replicas ready when equal disks fill up together.
    /// </summary>
    public static long? GetRoomToLeaveBehind(Usage disk) => disk.FreeBytes < disk.Limit / 64 ? Math.Max(0, disk.FreeBytes) + (disk.Limit / 8) : null;

    /// <summary>
    /// Returns whether the local state is much smaller than the state size that another member announced. Small differences are ignored,
    /// because members announce only significant size changes (<see cref="UsageReport.DiffersSignificantlyFrom"/>).
    /// </summary>
    public static bool IsFarBehind(long localBytes, long announcedBytes) => announcedBytes - localBytes > announcedBytes / 8;
}
