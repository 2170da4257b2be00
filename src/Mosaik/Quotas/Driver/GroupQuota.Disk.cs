using Mosaik.Groups;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

// Lets a group continue without a member whose disk is full, provided that a quorum of voters with disks has more room. Writers then ignore
// that member's disk. The member is unready, but keeps voting even above its quota, because another voter may fail.
internal sealed partial class GroupQuota
{
    private volatile IReadOnlyList<GroupMember> _voters = []; // the committed voter set; empty in a group without a quorum
    private volatile bool _isDurableVoter;

    public bool IsDiskFullAlone =>
        IsStoredOnDisk && !_isLearner && QuotaRules.GetRoomToLeaveBehind(Budget.Disk) is { } room && HasQuorumWithMoreDisk(room);

    public bool HasRoomForSnapshots => Budget.UnusedDiskBytes > 2 * Budget.Snapshots.Bytes;

    private bool HasQuorumWithMoreDisk(long freeBytes)
    {
        var count = _isDurableVoter && Budget.Disk.FreeBytes > freeBytes ? 1 : 0;
        foreach (var member in _members)
        {
            if (member.IsDurableVoter && GetFreeDiskBytes(member) > freeBytes)
                count++;
        }

        return count > _voters.Count / 2;
    }

    private long GetFreeDiskBytes(MemberUsage member) =>
        member.Report is { } report ? report.Disk.FreeBytes - (QuotaRules.DiskAmplification * GetGrowth(member)) : Usage.Unlimited;
}
