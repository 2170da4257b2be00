using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>Builds the <see cref="MemberReport"/> of a local group from its published status.</summary>
internal static class MemberReports
{
    public static MemberReport Of(GroupDriver group, NetworkCollections collections)
    {
        var (context, status) = (group.Context, group.Status.Current.Core);
        var facts = If(status.Voters.Count > 0, MemberFacts.HasData)
            | If(status.Leader is not null, MemberFacts.HasLeader)
            | If(status.CanVote, MemberFacts.CanVote)
            | If(group.Disk is not null, MemberFacts.IsStored)
            | If(status.Conflict is { IsFenced: true }, MemberFacts.IsFenced)
            | If(status.Suspension is not null || status.State != RaftState.Running, MemberFacts.IsSuspended)
            | If(group.Options.Tickets.Count > 0, MemberFacts.NeedsTicket);
        return new MemberReport(context.LocalId, group.GroupId, facts)
        {
            Name = group.Account.Name ?? "",
            Store = collections.Describe(group.GroupId)?.Store ?? (group.Options.Collection?.Name is { } name ? StoreId.From(name) : default),
            KeyCheck = context.Key.IsSecret ? MemberReport.CheckOf(context.Key) : default(UniqueId?),
            History = status.History,
            Rival = status.Conflict?.Rival,
            Incarnation = context.Incarnation,
            Log = status.Log,
            Committed = status.Committed.Index,
            Shortfall = Math.Max(0, status.QuorumStatus.Needed - status.QuorumStatus.Present),
            Unreached = [.. status.Voters.Where(IsUnreached)],
        };

        bool IsUnreached(GroupMember voter) => voter.PeerId != context.LocalId && !group.Bonds.Contains(voter.PeerId);
    }

    private static MemberFacts If(bool condition, MemberFacts fact) => condition ? fact : MemberFacts.None;
}
