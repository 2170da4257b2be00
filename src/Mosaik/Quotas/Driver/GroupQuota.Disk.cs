using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

// Lets a group continue without a member whose disk is full, provided that a quorum of voters with disks has more room. Writers then ignore
// that member's disk. The member is unready, but keeps voting for as long as its files fit, because another voter may fail.
internal sealed partial class GroupQuota
{
    private static readonly GroupSuspension OverDiskQuota = new(
        SuspensionKind.Rejoining, "its files exceed its disk quota, and the other voters continue without it", "raise Mosaik:DiskQuota, or remove data");

    private volatile IReadOnlyList<GroupMember> _voters = []; // the committed voter set; empty in a group without a quorum
    private volatile bool _isDurableVoter;

    public bool IsDiskFullAlone =>
        IsStoredOnDisk && !_isLearner && QuotaRules.GetRoomToLeaveBehind(Budget.Disk) is { } room && HasQuorumWithMoreDisk(room);

    // A full volume suspends the member when a write fails, and this is the equivalent for a configured quota. The member must rejoin to
    // apply removals, so it is not suspended while it holds much more data than a voter.
    private bool IsOverDiskQuota => Budget.FileBytes > Budget.Disk.Limit && IsDiskFullAlone
        && !Array.Exists(_members, member => member is { IsDurableVoter: true, Size: { } size } && QuotaRules.IsFarBehind(size.Memory, _stateBytes));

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

    // A suspended member has no bonds. It follows the voters in the catalog instead, and rejoins if one of them leaves or runs out of room.
    private MemberUsage[] ReadVotersFromCatalog() =>
    [
        .. from member in _members
           let entry = context.Discovery.Driver.State.SignedEntries.GetValueOrDefault(member.Entry.Id)
           where member.IsDurableVoter && entry is not null
           select entry.Version.IsNewerThan(member.Entry.Version)
               ? MemberUsage.FromPeerEntry(entry, context.GroupId) with { IsDurableVoter = true }
               : member,
    ];
}
