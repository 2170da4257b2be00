using Mosaik.Groups.Quotas.Protocol;

namespace Mosaik.Groups.Quotas.Driver;

/// <summary>
/// The memory and disk budget that all groups and caches of a node share. All methods and properties are thread-safe and run in constant
/// time.
/// </summary>
internal sealed class NodeBudget
{
    private readonly QuotaSetting _diskSetting;
    private long _inFlight, _memoryLimit, _otherHeap, _diskLimit, _files, _free;

    /// <summary>Creates the budget. A null quota setting selects the default quota.</summary>
    public NodeBudget(QuotaSetting? memory, QuotaSetting? disk, IResourceProbe? probe)
    {
        (Probe, _diskSetting, IsConfigured) = (probe, disk ?? new(null, 100), memory is { IsOff: false } || disk is { IsOff: false });
        _memoryLimit = MemoryQuota = memory?.Of(probe?.HeapLimit, QuotaRules.MaxHeapPercent)
            ?? (probe is null ? Usage.Unlimited : QuotaRules.DefaultMemoryQuota(probe.HeapLimit));
        _diskLimit = _diskSetting.Of(null, 100);
        (State, History, Recomputable, Caches, Stored, Incoming, Removed) = (New(), New(), New(), New(), New(), New(), New());

        Tally New() => new(() => Changed?.Invoke());
    }

    public IResourceProbe? Probe { get; }

    public bool IsConfigured { get; }

    public bool MeasuresDisk => !_diskSetting.IsOff;

    /// <summary>The nominal memory quota. The effective limit is lower when the application's own allocations use much of the heap.</summary>
    public long MemoryQuota { get; }

    /// <summary>
    /// A callback that asks the <see cref="BudgetMonitor"/> to check the usage again. Null if the node has neither a configured quota nor a
    /// probe.
    /// </summary>
    public Action? Changed { get; set; }

    /// <summary>
    /// A callback that sets the size limit for the deserialized values that collections cache, and returns their current size.
    /// </summary>
    public Func<long, long>? LimitDecoded { get; set; }

    /// <summary>The size of the groups' state, plus the size of logs that are never compacted.</summary>
    public Tally State { get; }

    /// <summary>The size of change feed tombstones, plus the size of logs retained for merging after a partition.</summary>
    public Tally History { get; }

    /// <summary>The size of data that can be discarded safely: cached deserialized values, and logs retained for lagging members.</summary>
    public Tally Recomputable { get; }

    public Tally Caches { get; }

    /// <summary>The total size of the snapshots that the groups would write now.</summary>
    public Tally Stored { get; }

    /// <summary>The size of the state that the groups still have to fetch from other members.</summary>
    public Tally Incoming { get; }

    /// <summary>The size of removed items that unfinished snapshots still reference.</summary>
    public Tally Removed { get; }

    public Usage Memory => new(Retained + Math.Min(Droppable, QuotaRules.MinSpare(MemoryLimit)), MemoryLimit);

    public long FileBytes => Volatile.Read(ref _files);

    public Usage Disk => QuotaRules.Disk(Volatile.Read(ref _diskLimit), Stored.Bytes, Volatile.Read(ref _files));

    /// <summary>All bytes on the heap that the quota covers.</summary>
    public long Accounted => Retained + Droppable;

    /// <summary>The maximum size of one work queue. The limit prevents a backlog from using the entire quota.</summary>
    public long MaxQueueBytes => MemoryQuota < Usage.Unlimited ? MemoryQuota / 4 * 3 : long.MaxValue;

    /// <summary>The part of the memory quota that remains for caches, retained logs and deserialized values.</summary>
    public long Spare => Math.Max(MemoryLimit - Retained - Incoming.Bytes, QuotaRules.MinSpare(MemoryLimit));

    private long MemoryLimit => Volatile.Read(ref _memoryLimit);

    private long Retained => QuotaRules.Retained(MemoryLimit, State.Bytes, History.Bytes) + QuotaRules.CountRemoved(MemoryLimit, Removed.Bytes);

    private long Droppable => Recomputable.Bytes + Caches.Bytes;

    /// <summary>
    /// Returns the size limit for a cache that currently uses <paramref name="bytes"/>. The cache must shrink if the limit is lower than
    /// that.
    /// </summary>
    public long CacheLimit(long bytes) =>
        QuotaRules.ShareOf(Math.Max(Spare / 4, Spare - Recomputable.Bytes), Caches.Bytes - bytes, Caches.Owners + (bytes == 0 ? 1 : 0));

    /// <summary>Adds to the total size of this node's in-flight writes, and returns the previous total.</summary>
    public long AddInFlight(long bytes) => Interlocked.Add(ref _inFlight, bytes) - bytes;

    public UsageReport Report(IReadOnlyList<GroupSize> groups) => new(Memory, Disk, Volatile.Read(ref _otherHeap), groups);

    public void OnHeapMeasured(long heapLimit, long other)
    {
        var limit = MemoryQuota < Usage.Unlimited ? QuotaRules.MemoryLimit(MemoryQuota, heapLimit, other) : MemoryQuota;
        Volatile.Write(ref _otherHeap, limit < MemoryQuota ? other : 0);
        Volatile.Write(ref _memoryLimit, limit);
    }

    /// <summary>
    /// Returns whether obsolete files nearly fill the disk quota and there is enough free space to compact them. Compaction writes two
    /// checkpoints, each with a snapshot and <paramref name="segmentBytes"/> of new log segments.
    /// </summary>
    public bool ShouldReclaimDisk(long segmentBytes) => Disk.Percent >= Usage.WarningPercent
        && Volatile.Read(ref _files) > (QuotaRules.DiskCopies - 1) * Stored.Bytes
        && Volatile.Read(ref _free) > 2 * (Stored.Bytes + History.Bytes + segmentBytes);

    public void OnDiskMeasured(long free, long files)
    {
        Volatile.Write(ref _free, free);
        Volatile.Write(ref _files, files);
        Volatile.Write(ref _diskLimit, _diskSetting.Of(Math.Min(free, Usage.Unlimited) + files, 100));
    }
}
