using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

internal sealed partial class GroupQuota
{
    public long GetMaxRestoredBytes(bool countsOtherGroups)
    {
        var (size, memoryQuota, diskQuota) = (Size, Budget.MemoryQuota, Budget.Disk.Limit);
        foreach (var member in _members)
        {
            if (member is { CanVote: true, Report: { } report })
                (memoryQuota, diskQuota) = (Math.Min(memoryQuota, report.Memory.Limit), Math.Min(diskQuota, report.Disk.Limit));
        }

        var inMemory = QuotaRules.GetMaxStateBytes(memoryQuota, countsOtherGroups ? Budget.State.Bytes - size.Memory : 0);
        var onDisk = QuotaRules.GetMaxSnapshotBytes(diskQuota, countsOtherGroups ? Budget.Snapshots.Bytes - size.SnapshotBytes : 0);
        return IsStoredOnDisk ? Math.Min(inMemory, onDisk) : inMemory;
    }
}
