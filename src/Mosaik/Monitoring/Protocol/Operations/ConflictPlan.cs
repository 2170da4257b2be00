using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// Describes a split brain, in which the members of one group hold different log histories (docs/protocol/cluster.md#ordering-histories).
/// Members of a younger history are fenced, which means that they stop serving requests.
/// </summary>
/// <param name="Sides">The conflicting histories, oldest first. There are at least two.</param>
internal sealed record ConflictPlan(IReadOnlyList<ConflictSide> Sides)
{
    /// <summary>Builds the plan from the members' reports. Returns null if no member reports an unresolved conflict.</summary>
    public static ConflictPlan? FromReports(IReadOnlyList<MemberReport> members)
    {
        var membersWithData = MemberReport.GetMembersWithData(members);
        if (!membersWithData.Exists(static member => member.ConflictingHistoryId is not null))
            return null;

        // Histories created by older releases have no id. Two such histories can be distinguished only by whether their members are fenced.
        var sides = membersWithData.GroupBy(static member => (member.HistoryId, IsFenced: member.History is null && member.HasFlag(MemberReportFlags.IsFenced)))
            .OrderBy(side => (side.Key.IsFenced, CountOlderHistories(side.First().History), side.Key.HistoryId))
            .Select(static side => new ConflictSide(side.Key.HistoryId, [.. side])).ToList();
        foreach (var member in membersWithData)
        {
            // A member still reports a conflict after all members of the other history have left. Unless that history was already discarded
            // (superseded), add it as a side without members: first if it has fenced this member, and last otherwise.
            if (member.ConflictingHistoryId is { } conflictingId && !sides.Exists(side => side.Id == conflictingId && !side.Members.Contains(member)) && !membersWithData.Exists(other => other.Supersedes(conflictingId)))
                sides.Insert(member.HasFlag(MemberReportFlags.IsFenced) ? 0 : sides.Count, new ConflictSide(conflictingId, []));
        }

        return sides.Count > 1 ? new ConflictPlan(sides) : null;

        int CountOlderHistories(GroupHistory? history) =>
            history is null ? 0 : membersWithData.DistinctBy(static member => member.HistoryId).Count(member => member.History?.IsOlderThan(history) ?? true);
    }

    /// <summary>Returns the ids of the histories that must be discarded so that only <paramref name="keptSide"/> remains.</summary>
    public UniqueId[] GetHistoriesToDiscard(ConflictSide keptSide) =>
    [
        .. Sides.Where(side => side != keptSide).Select(static side => side.Id)
            .Union(keptSide.Members.Select(static member => member.ConflictingHistoryId).OfType<UniqueId>()).Order().Take(GroupHistory.MaxSuperseded),
    ];
}

/// <summary>One history in a conflict.</summary>
/// <param name="Id">The id of the history.</param>
/// <param name="Members">The responding members that hold this history, with the most up-to-date log first. May be empty.</param>
internal sealed record ConflictSide(UniqueId Id, IReadOnlyList<MemberReport> Members);
