using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>
/// The memory and disk budget that all groups and caches of a node share. They report their sizes to the counters below. All methods and
/// properties are thread-safe and run in constant time.
/// </summary>
/// <remarks>
/// <see cref="State"/>, <see cref="History"/> and <see cref="RemovedItems"/> cannot be evicted, so writes are rejected when they fill the
/// memory limit. <see cref="Caches"/> and <see cref="DiscardableData"/> are evictable: they shrink to fit the rest, <see cref="SpareBytes"/>.
/// </remarks>
internal sealed class NodeBudget : INodeQuotas
{
    private readonly QuotaSetting _diskSetting;
    private readonly bool _hasDefaultMemoryQuota, _hasDefaultDiskQuota;
    private readonly Lock _relaxationLock = new();
    private long _inFlightBytes, _memoryLimit, _untrackedHeapBytes, _diskLimit, _fileBytes, _freeDiskBytes, _relaxedMemoryLimit, _workLimit;
    private volatile bool _isMemoryRelaxed, _isDiskRelaxed;

    /// <summary>A null quota setting selects the default quota. The optional probe measures the heap and the disk.</summary>
    public NodeBudget(QuotaSetting? memory, QuotaSetting? disk, IResourceProbe? probe)
    {
        Probe = probe;
        HasExplicitQuota = memory is { IsOff: false } || disk is { IsOff: false };
        var defaultMemoryQuota = memory is null && probe is not null ? QuotaRules.GetDefaultMemoryQuota(probe.HeapLimit) : Usage.Unlimited;
        MemoryQuota = memory?.GetLimitBytes(probe?.HeapLimit, QuotaRules.MaxHeapPercent) ?? defaultMemoryQuota;
        _memoryLimit = _relaxedMemoryLimit = MemoryQuota;
        _workLimit = probe is null ? Usage.Unlimited : QuotaRules.GetWorkLimit(MemoryQuota, probe.HeapLimit, untrackedHeapBytes: 0);
        (_hasDefaultMemoryQuota, _hasDefaultDiskQuota) = (memory is null, disk is null);
        _diskSetting = disk ?? new(Bytes: null, Percent: 100);
        _diskLimit = _diskSetting.GetLimitBytes(capacity: null, maxPercent: 100);
        State = CreateCounter();
        History = CreateCounter();
        DiscardableData = CreateCounter();
        Caches = CreateCounter();
        Snapshots = CreateCounter();
        IncomingState = CreateCounter();
        RemovedItems = CreateCounter();
        RunningCalls = CreateCounter();
        PendingCalls = CreateCounter();
        InitialState = new(UpdateRelaxation);
        InitialSnapshots = new(UpdateRelaxation);

        ByteCounter CreateCounter() => new(() => RequestCheck?.Invoke());
    }

    public IResourceProbe? Probe { get; }

    public bool HasExplicitQuota { get; }

    public bool MeasuresDisk => !_diskSetting.IsOff;

    /// <summary>The part of the disk quota that no file occupied at the last measurement.</summary>
    public long UnusedDiskBytes => Volatile.Read(ref _diskLimit) - Volatile.Read(ref _fileBytes);

    /// <summary>The nominal memory quota. The effective limit is lower when the application's own allocations use much of the heap.</summary>
    public long MemoryQuota { get; }

    /// <summary>
    /// A callback that asks the <see cref="BudgetMonitor"/> to check the usage again. Null if the node has neither a configured quota nor a
    /// probe.
    /// </summary>
    public Action? RequestCheck { get; set; }

    /// <summary>A callback that limits the size of the collections' cached deserialized values, and returns their current size.</summary>
    public Func<long, long>? LimitDecodedValues { get; set; }

    /// <summary>The size of the groups' state, plus the size of logs that are never compacted.</summary>
    public ByteCounter State { get; }

    /// <summary>The size of the records of past changes: the tombstones of tables, and the logs kept for merging after a partition.</summary>
    public ByteCounter History { get; }

    /// <summary>The size of data that can be discarded safely: cached deserialized values, and logs retained for lagging members.</summary>
    public ByteCounter DiscardableData { get; }

    public ByteCounter Caches { get; }

    /// <summary>The total size of the snapshots that the groups would write now.</summary>
    public ByteCounter Snapshots { get; }

    /// <summary>The size of the state that the groups still have to fetch from other members.</summary>
    public ByteCounter IncomingState { get; }

    /// <summary>The size of removed items that unfinished snapshots still reference.</summary>
    public ByteCounter RemovedItems { get; }

    /// <summary>The memory of the function calls that this node's handlers run.</summary>
    public ByteCounter RunningCalls { get; }

    /// <summary>The size of the requests of the function calls that this node has made, and that have not finished.</summary>
    public ByteCounter PendingCalls { get; }

    /// <summary>
    /// The memory for function calls, and for a group's waiting writes: what the data leaves of <see cref="QuotaRules.GetWorkLimit"/>. The
    /// minimum lets calls and removals continue at a full quota.
    /// </summary>
    public long MaxWorkBytes => Math.Max(WorkLimit - NonEvictableBytes - IncomingState.Bytes, (Probe?.HeapLimit ?? 0) / 8);

    /// <summary>The part of <see cref="State"/> that the groups have loaded or fetched at their start, which no quota has admitted here.</summary>
    public ByteCounter InitialState { get; }

    /// <summary>The same part of <see cref="Snapshots"/>.</summary>
    public ByteCounter InitialSnapshots { get; }

    /// <summary>The usage of the default memory quota if that quota is relaxed (<see cref="QuotaRules.IsRelaxed"/>), and otherwise null.</summary>
    public Usage? RelaxedMemory => _isMemoryRelaxed ? new(State.Bytes, MemoryQuota) : null;

    /// <summary>The usage of the default disk quota if that quota is relaxed, and otherwise null.</summary>
    public Usage? RelaxedDisk => _isDiskRelaxed ? EstimatePeakDiskUsage(Snapshots) : null;

    /// <summary>The usage that writes are checked against. Evictable data counts only up to the minimum that is reserved for it.</summary>
    public Usage Memory => new(
        NonEvictableBytes + Math.Min(EvictableBytes, QuotaRules.GetMinSpareBytes(MemoryLimit)),
        _isMemoryRelaxed ? Volatile.Read(ref _relaxedMemoryLimit) : MemoryLimit);

    /// <inheritdoc cref="QuotaRules.GetMaxReserveBytes"/>
    public long MaxReserveBytes { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); } = Usage.Unlimited;

    public long FileBytes => Volatile.Read(ref _fileBytes);

    public Usage Disk => QuotaRules.EstimateDiskUsage(Volatile.Read(ref _diskLimit), Snapshots.Bytes, FileBytes, _isDiskRelaxed);

    /// <summary>All bytes on the heap that the quota covers.</summary>
    public long TrackedBytes => NonEvictableBytes + EvictableBytes + CallBytes;

    /// <summary>The maximum size of one work queue: three quarters of the quota, so that a backlog leaves room for other data.</summary>
    public long MaxQueueBytes => MemoryQuota < Usage.Unlimited ? MemoryQuota / 4 * 3 : long.MaxValue;

    /// <summary>The part of the memory quota that remains for caches, retained logs and deserialized values.</summary>
    public long SpareBytes =>
        Math.Max(Math.Min(MemoryLimit, WorkLimit - CallBytes) - NonEvictableBytes - IncomingState.Bytes, QuotaRules.GetMinSpareBytes(MemoryLimit));

    private long WorkLimit => Volatile.Read(ref _workLimit);

    private long MemoryLimit => Volatile.Read(ref _memoryLimit);

    // History and removed items count only in part, because the application cannot free them by removing data.
    private long NonEvictableBytes => QuotaRules.GetNonEvictableBytes(MemoryLimit, State.Bytes, History.Bytes)
        + QuotaRules.GetChargedRemovedBytes(MemoryLimit, RemovedItems.Bytes);

    private long EvictableBytes => DiscardableData.Bytes + Caches.Bytes;

    private long CallBytes => RunningCalls.Bytes + PendingCalls.Bytes;

    public IGroupQuota CreateGroupQuota(GroupContext group, IRaftMachine machine) => new GroupQuota(group, this, machine);

    public void OnGroupStarted() => RequestCheck?.Invoke();

    public Task MonitorAsync(NetworkGroups groups, CancellationToken stopToken) => new BudgetMonitor(groups.Context, groups).Start(stopToken);

    /// <summary>Returns the size limit for a cache that currently uses <paramref name="bytes"/>. A larger cache must shrink.</summary>
    public long GetCacheLimit(long bytes) => QuotaRules.GetFairShare(
        pool: Math.Max(SpareBytes / 4, SpareBytes - DiscardableData.Bytes), // the caches always get at least a quarter of the spare bytes
        usedByOthers: Caches.Bytes - bytes,
        consumerCount: Caches.OwnerCount + (bytes == 0 ? 1 : 0)); // an empty cache is not counted as an owner yet

    /// <summary>Adds to the total size of this node's in-flight writes, and returns the previous total.</summary>
    public long AddInFlight(long bytes) => Interlocked.Add(ref _inFlightBytes, bytes) - bytes;

    public UsageReport CreateReport(IReadOnlyList<GroupSize> groups) => new(Memory, Disk, Volatile.Read(ref _untrackedHeapBytes), groups);

    /// <summary>Adjusts the memory limit to <paramref name="untrackedBytes"/>: the heap usage that no counter covers.</summary>
    public void OnHeapMeasured(long heapLimit, long untrackedBytes)
    {
        var limit = MemoryQuota < Usage.Unlimited ? QuotaRules.GetMemoryLimit(MemoryQuota, heapLimit, untrackedBytes) : MemoryQuota;
        Volatile.Write(ref _untrackedHeapBytes, limit < MemoryQuota ? untrackedBytes : 0);
        Volatile.Write(ref _memoryLimit, limit);
        Volatile.Write(ref _workLimit, QuotaRules.GetWorkLimit(MemoryQuota, heapLimit, untrackedBytes));
        Volatile.Write(ref _relaxedMemoryLimit, QuotaRules.GetMemoryLimit(heapLimit, heapLimit, untrackedBytes));
        UpdateRelaxation();
        MaxReserveBytes = QuotaRules.GetMaxReserveBytes(Memory.Limit, heapLimit, untrackedBytes);
    }

    /// <summary>
    /// Returns whether obsolete files nearly fill the disk quota and there is enough free space to compact them.
    /// </summary>
    /// <remarks>
    /// Disk usage normally peaks at <c>DiskAmplification</c> times the snapshot size, while a new snapshot is written. At other times it is
    /// one snapshot less, and anything more is obsolete. A group keeps two snapshots, so compaction must write two new ones, each with
    /// <paramref name="segmentBytes"/> of new log files.
    /// </remarks>
    public bool ShouldReclaimDisk(long segmentBytes) => Disk.Percent >= Usage.WarningPercent
        && Volatile.Read(ref _fileBytes) > (QuotaRules.DiskAmplification - 1) * Snapshots.Bytes
        && Volatile.Read(ref _freeDiskBytes) > 2 * (Snapshots.Bytes + History.Bytes + segmentBytes);

    public void OnDiskMeasured(long freeBytes, long fileBytes)
    {
        Volatile.Write(ref _freeDiskBytes, freeBytes);
        Volatile.Write(ref _fileBytes, fileBytes);
        Volatile.Write(ref _diskLimit, _diskSetting.GetLimitBytes(capacity: Math.Min(freeBytes, Usage.Unlimited) + fileBytes, maxPercent: 100));
        UpdateRelaxation();
    }

    private Usage EstimatePeakDiskUsage(ByteCounter snapshots) => QuotaRules.EstimateDiskUsage(Volatile.Read(ref _diskLimit), snapshots.Bytes, fileBytes: 0);

    private void UpdateRelaxation()
    {
        lock (_relaxationLock)
        {
            _isMemoryRelaxed = _hasDefaultMemoryQuota
                && QuotaRules.IsRelaxed(_isMemoryRelaxed, new(InitialState.Bytes, MemoryQuota), new(State.Bytes, MemoryQuota));
            _isDiskRelaxed = _hasDefaultDiskQuota
                && QuotaRules.IsRelaxed(_isDiskRelaxed, EstimatePeakDiskUsage(InitialSnapshots), EstimatePeakDiskUsage(Snapshots));
        }
    }
}
