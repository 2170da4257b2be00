using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// Lists the sides of a split brain, so that an operator can choose which side to keep. Each side holds a different history of one group:
/// a log that started with its own bootstrap, restore or recovery (docs/protocol/cluster.md#ordering-histories). When two histories meet,
/// the members of the younger one are fenced, which means that they stop serving requests.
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

        // Create one side per history. Sorting by the number of older histories puts the oldest first.
        // Members whose history has no id yet all report the same id. They form up to two sides: fenced and not fenced.
        var sides = membersWithData
            .GroupBy(static member => (member.HistoryId, IsFenced: member.History is null && member.HasFlag(MemberReportFlags.IsFenced)))
            .OrderBy(side => (side.Key.IsFenced, CountOlderHistories(side.First().History), side.Key.HistoryId))
            .Select(static side => new ConflictSide(side.Key.HistoryId, [.. side])).ToList();
        foreach (var member in membersWithData)
        {
            // The other history of a reported conflict may have no responding member. Add it as an empty side, unless it was already
            // discarded (superseded). The member's own side is skipped, because two sides without ids look alike.
            if (member.ConflictingHistoryId is { } conflictingId
                && !sides.Exists(side => side.Id == conflictingId && !side.Members.Contains(member))
                && !membersWithData.Exists(other => other.Supersedes(conflictingId)))
            {
                var isOtherHistoryOlder = member.HasFlag(MemberReportFlags.IsFenced);
                sides.Insert(isOtherHistoryOlder ? 0 : sides.Count, new ConflictSide(conflictingId, Members: []));
            }
        }

        return sides.Count > 1 ? new ConflictPlan(sides) : null;

        int CountOlderHistories(GroupHistory? history)
        {
            if (history is null)
                return 0; // an unrecorded history counts as the oldest
            var oneMemberPerHistory = membersWithData.DistinctBy(static member => member.HistoryId);
            return oneMemberPerHistory.Count(member => member.History is null || member.History.IsOlderThan(history));
        }
    }

    /// <summary>Returns the ids of the histories that must be discarded so that only <paramref name="keptSide"/> remains.</summary>
    public UniqueId[] GetHistoriesToDiscard(ConflictSide keptSide)
    {
        var otherSideIds = Sides.Where(side => side != keptSide).Select(static side => side.Id);
        var reportedConflictIds = keptSide.Members.Select(static member => member.ConflictingHistoryId).OfType<UniqueId>();

        // The kept history records these ids, and has room for only MaxSuperseded of them.
        return [.. otherSideIds.Union(reportedConflictIds).Order().Take(GroupHistory.MaxSuperseded)];
    }
}

/// <summary>One history in a conflict.</summary>
/// <param name="Id">The id of the history.</param>
/// <param name="Members">The responding members that hold this history, with the most up-to-date log first. May be empty.</param>
internal sealed record ConflictSide(UniqueId Id, IReadOnlyList<MemberReport> Members);
