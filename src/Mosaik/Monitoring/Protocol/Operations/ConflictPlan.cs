using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>The conflicting histories of one group (docs/protocol/cluster.md#ordering-histories).</summary>
/// <param name="Sides">At least two histories, the oldest first.</param>
internal sealed record ConflictPlan(IReadOnlyList<ConflictSide> Sides)
{
    /// <summary>Returns null unless a member reports a conflict that has not been decided.</summary>
    public static ConflictPlan? Of(IReadOnlyList<MemberReport> members)
    {
        var holders = MemberReport.WithData(members);
        if (!holders.Exists(static member => member.Rival is not null))
            return null;

        // Two histories of an earlier release have no ids, and only the fence tells them apart.
        var sides = holders.GroupBy(static member => (member.HistoryId, IsFenced: member.History is null && member.Has(MemberReportFlags.IsFenced)))
            .OrderBy(side => (side.Key.IsFenced, CountOlder(side.First().History), side.Key.HistoryId))
            .Select(static side => new ConflictSide(side.Key.HistoryId, [.. side])).ToList();
        foreach (var member in holders)
        {
            // A member stays fenced even after the members of the conflicting history have left.
            if (member.Rival is { } rival && !sides.Exists(side => side.Id == rival && !side.Members.Contains(member)) && !holders.Exists(other => other.Supersedes(rival)))
                sides.Insert(member.Has(MemberReportFlags.IsFenced) ? 0 : sides.Count, new ConflictSide(rival, []));
        }

        return sides.Count > 1 ? new ConflictPlan(sides) : null;

        int CountOlder(GroupHistory? history) =>
            history is null ? 0 : holders.DistinctBy(static member => member.HistoryId).Count(member => member.History?.IsOlderThan(history) ?? true);
    }

    /// <summary>The histories that a side has to supersede in order to be the only one.</summary>
    public UniqueId[] RivalsOf(ConflictSide kept) =>
    [
        .. Sides.Where(side => side != kept).Select(static side => side.Id)
            .Union(kept.Members.Select(static member => member.Rival).OfType<UniqueId>()).Order().Take(GroupHistory.MaxSuperseded),
    ];
}

/// <summary>One history in a conflict.</summary>
/// <param name="Id">The id of the history.</param>
/// <param name="Members">Its members that have answered, the most complete log first. There may be none.</param>
internal sealed record ConflictSide(UniqueId Id, IReadOnlyList<MemberReport> Members);
