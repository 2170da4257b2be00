using Mosaik.Groups.Quotas.Protocol;

namespace Mosaik.Groups.Quotas.Driver;

/// <summary>The memory and the disk space that all groups and caches of a node share. Every member is thread-safe and takes constant time.</summary>
internal sealed class NodeBudget
{
    private readonly QuotaSetting _diskSetting;
    private long _inFlight, _memoryLimit, _otherHeap, _diskLimit, _files, _free;

    /// <summary>A null setting stands for the default.</summary>
    public NodeBudget(QuotaSetting? memory, QuotaSetting? disk, IResourceProbe? probe)
    {
        (Probe, _diskSetting, IsConfigured) = (probe, disk ?? new(null, 100), memory is { IsOff: false } || disk is { IsOff: false });
        _memoryLimit = MemoryQuota = memory?.Of(probe?.HeapLimit, QuotaRules.MaxHeapPercent)
            ?? (probe is null ? Usage.Unlimited : QuotaRules.DefaultMemoryQuota(probe.HeapLimit));
        _diskLimit = _diskSetting.Of(null, 100);
        (State, History, Recomputable, Caches, Stored, Incoming) = (New(), New(), New(), New(), New(), New());

        Tally New() => new(() => Changed?.Invoke());
    }

    public IResourceProbe? Probe { get; }

    /// <summary>Whether the application has set a quota.</summary>
    public bool IsConfigured { get; }

    public bool MeasuresDisk => !_diskSetting.IsOff;

    /// <summary>The memory quota before other allocations reduce it.</summary>
    public long MemoryQuota { get; }

    /// <summary>Requests a review; null if the node neither has a quota nor measures anything.</summary>
    public Action? Changed { get; set; }

    /// <summary>Sets the limit of the collections' decoded values, and returns their size.</summary>
    public Func<long, long>? LimitDecoded { get; set; }

    /// <summary>The states of the groups, and the logs that are never compacted.</summary>
    public Tally State { get; }

    /// <summary>The tombstones of change feeds, and the logs that merges need.</summary>
    public Tally History { get; }

    /// <summary>Decoded values, and the logs that are retained for lagging members.</summary>
    public Tally Recomputable { get; }

    public Tally Caches { get; }

    /// <summary>The sizes of the snapshots that the groups would write now.</summary>
    public Tally Stored { get; }

    /// <summary>The state that the groups have yet to fetch.</summary>
    public Tally Incoming { get; }

    public Usage Memory => new(Retained + Math.Min(Droppable, QuotaRules.MinSpare(MemoryLimit)), MemoryLimit);

    public Usage Disk => QuotaRules.Disk(Volatile.Read(ref _diskLimit), Stored.Bytes, Volatile.Read(ref _files));

    /// <summary>All bytes on the heap that the quota covers.</summary>
    public long Accounted => Retained + Droppable;

    /// <summary>The largest size of one work queue, so that a backlog leaves room for the other data.</summary>
    public long MaxQueueBytes => MemoryQuota < Usage.Unlimited ? MemoryQuota / 4 * 3 : long.MaxValue;

    /// <summary>The memory that the data leaves for caches, retained logs and decoded values.</summary>
    public long Spare => Math.Max(MemoryLimit - Retained - Incoming.Bytes, QuotaRules.MinSpare(MemoryLimit));

    private long MemoryLimit => Volatile.Read(ref _memoryLimit);

    private long Retained => QuotaRules.Retained(MemoryLimit, State.Bytes, History.Bytes);

    private long Droppable => Recomputable.Bytes + Caches.Bytes;

    /// <summary>The size to which a cache of the given size may grow, or must shrink.</summary>
    public long CacheLimit(long bytes) =>
        QuotaRules.ShareOf(Math.Max(Spare / 4, Spare - Recomputable.Bytes), Caches.Bytes - bytes, Caches.Owners + (bytes == 0 ? 1 : 0));

    /// <summary>Adds to the bytes of this node's writes that are not applied yet, and returns the previous sum.</summary>
    public long AddInFlight(long bytes) => Interlocked.Add(ref _inFlight, bytes) - bytes;

    public UsageReport Report(IReadOnlyList<GroupSize> groups) => new(Memory, Disk, Volatile.Read(ref _otherHeap), groups);

    public void OnHeapMeasured(long heapLimit, long other)
    {
        var limit = MemoryQuota < Usage.Unlimited ? QuotaRules.MemoryLimit(MemoryQuota, heapLimit, other) : MemoryQuota;
        Volatile.Write(ref _otherHeap, limit < MemoryQuota ? other : 0);
        Volatile.Write(ref _memoryLimit, limit);
    }

    /// <summary>Whether old files fill the disk quota, and the volume has room for two checkpoints that add the given segments each.</summary>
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
