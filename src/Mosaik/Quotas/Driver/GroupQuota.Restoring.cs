namespace Mosaik.Quotas.Driver;

internal sealed partial class GroupQuota
{
    /// <summary>
    /// Returns the size of the largest state that all voters would copy in place of the current state. This is the inverse of
    /// <see cref="DescribeShortage"/>, and assumes that the other voters hold the same groups as this node. Thread-safe.
    /// </summary>
    public long GetMaxRestoredBytes()
    {
        var (size, memoryQuota, diskQuota) = (Size, Budget.MemoryQuota, Budget.Disk.Limit);
        foreach (var member in _members)
        {
            if (member is { CanVote: true, Report: { } report })
                (memoryQuota, diskQuota) = (Math.Min(memoryQuota, report.Memory.Limit), Math.Min(diskQuota, report.Disk.Limit));
        }

        var inMemory = Math.Max(memoryQuota / 16, memoryQuota + (memoryQuota / 8) - Budget.State.Bytes + size.Memory);
        var onDisk = Math.Max(diskQuota / 64, (diskQuota / 2) - Budget.Snapshots.Bytes + size.SnapshotBytes);
        return IsStoredOnDisk ? Math.Min(inMemory, onDisk) : inMemory;
    }
}
