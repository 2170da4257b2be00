using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Jobs.Driver;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>Builds this node's <see cref="MemberReport"/> for a group. The commands that repair a cluster compare these reports.</summary>
internal static class MemberReports
{
    public static MemberReport Create(GroupDriver group)
    {
        var (context, status) = (group.Context, group.Status.Current.Core);
        var isSuspended = status.Suspension is { } cause && cause != GroupSuspension.Held && cause != GroupSuspension.Replaced; // Raft continues under a hold
        var flags = GetFlagIf(status.Voters.Count > 0, MemberReportFlags.HasData) // the voter set comes from the replicated log
            | GetFlagIf(status.Leader is not null, MemberReportFlags.HasLeader)
            | GetFlagIf(status.IsLeader, MemberReportFlags.IsLeader)
            | GetFlagIf(status.CanVote, MemberReportFlags.CanVote)
            | GetFlagIf(group.DiskTotals is not null, MemberReportFlags.IsStored)
            | GetFlagIf(status.Conflict is { IsFenced: true }, MemberReportFlags.IsFenced) // stopped serving after a split brain
            | GetFlagIf(isSuspended || status.State != RaftState.Running, MemberReportFlags.IsSuspended)
            | GetFlagIf(group.Options.Tickets.Count > 0, MemberReportFlags.NeedsTicket)
            | GetFlagIf(group.BackupPort is { IsRollingBack: true } or { IsLoading: true }, MemberReportFlags.IsRestoring)
            | GetFlagIf(status.IsVoterSetComplete, MemberReportFlags.HasAllVoters)
            | GetFlagIf(QueueRestore.UsesOutbox(context), MemberReportFlags.UsesOutbox)
            | GetFlagIf(group.Options.OwningService is QueueInstance, MemberReportFlags.IsQueue)
            | GetFlagIf(group.Options.OwningService is ServiceInstance { Definition.Type: DatabaseKind }, MemberReportFlags.IsDatabase)
            | MemberReportFlags.SupportsHolds;
        return new MemberReport(context.LocalId, group.GroupId, flags)
        {
            Name = group.Statistics.Name ?? "",
            Store = group.Options.KeyName, // the name from which the group key is derived
            KeyFingerprint = context.Key.IsSecret ? MemberReport.ComputeFingerprint(context.Key) : default(UniqueId?),
            History = status.History,
            ConflictingHistoryId = status.Conflict?.OtherHistoryId,
            Incarnation = context.Incarnation,
            LastLogPosition = status.LastLogEntry,
            CommitIndex = status.Committed.Index,
            QuorumShortfall = Math.Max(0, status.QuorumStatus.QuorumSize - status.QuorumStatus.PresentCount),
            DisconnectedVoters = [.. status.Voters.Where(IsDisconnected)],
        };

        // Bonds are the connections to other members.
        bool IsDisconnected(GroupMember voter) => voter.PeerId != context.LocalId && !group.Bonds.Contains(voter.PeerId);
    }

    private static MemberReportFlags GetFlagIf(bool condition, MemberReportFlags flag) => condition ? flag : MemberReportFlags.None;
}
