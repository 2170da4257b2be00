using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>Builds the <see cref="MemberReport"/> of a local group from its published status.</summary>
internal static class MemberReports
{
    public static MemberReport Of(GroupDriver group)
    {
        var (context, status) = (group.Context, group.Status.Current.Core);
        var flags = If(status.Voters.Count > 0, MemberReportFlags.HasData)
            | If(status.Leader is not null, MemberReportFlags.HasLeader)
            | If(status.IsLeader, MemberReportFlags.IsLeader)
            | If(status.CanVote, MemberReportFlags.CanVote)
            | If(group.Disk is not null, MemberReportFlags.IsStored)
            | If(status.Conflict is { IsFenced: true }, MemberReportFlags.IsFenced)
            | If(status.Suspension is not null || status.State != RaftState.Running, MemberReportFlags.IsSuspended)
            | If(group.Options.Tickets.Count > 0, MemberReportFlags.NeedsTicket);
        return new MemberReport(context.LocalId, group.GroupId, flags)
        {
            Name = group.Statistics.Name ?? "",
            Store = group.Options.KeyName,
            KeyFingerprint = context.Key.IsSecret ? MemberReport.FingerprintOf(context.Key) : default(UniqueId?),
            History = status.History,
            ConflictingHistory = status.Conflict?.OtherHistoryId,
            Incarnation = context.Incarnation,
            Log = status.Log,
            Committed = status.Committed.Index,
            QuorumShortfall = Math.Max(0, status.QuorumStatus.Needed - status.QuorumStatus.Present),
            DisconnectedVoters = [.. status.Voters.Where(IsDisconnected)],
        };

        bool IsDisconnected(GroupMember voter) => voter.PeerId != context.LocalId && !group.Bonds.Contains(voter.PeerId);
    }

    private static MemberReportFlags If(bool condition, MemberReportFlags flag) => condition ? flag : MemberReportFlags.None;
}
