using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Rules for groups that have been bootstrapped or recovered more than once.
internal sealed partial class Judge
{
    /// <summary>Groups whose conflict divides the nodes in the same way have one cause, and are one problem.</summary>
    private void FindHistoryConflicts()
    {
        foreach (var alike in _picture.Conflicts.GroupBy(static member => member.Group).GroupBy(members => DescribeSides([.. members]), StringComparer.Ordinal))
        {
            var names = Words.List(alike.Select(static members => members.First().Title));
            var fenced = alike.SelectMany(static members => members).Where(static member => member.Has(MemberFacts.IsFenced)).Select(static member => member.Node).Distinct().ToList();
            _problems.Add(new Problem(
                Level.Broken,
                $"{names} {Words.Of(alike.Count(), "has", "have")} conflicting histories (split brain).",
                Words.Join("Replicas that could not reach each other have bootstrapped or recovered separately, and both sides have accepted writes.", alike.Key),
                Words.Join("The histories exchange no data, and nothing has been overwritten.", fenced.Count > 0 ? $"Calls fail on {NamesOf(fenced)}." : ""),
                "Run 'mosaik cluster resolve' to compare the histories and keep one. Export what you need from the other one first.")
            {
                Nodes = fenced,
                Subjects = [.. alike.Select(static members => ((UniqueId)members.Key, Level.Broken))],
            });
        }
    }

    private string DescribeSides(List<MemberReport> members)
    {
        return ConflictPlan.Of(members) is { Sides: var sides }
            ? $"The older history is on {NodesOf(sides.Take(1))}, and the younger on {NodesOf(sides.Skip(1))}."
            : "";

        string NodesOf(IEnumerable<ConflictSide> some) =>
            some.SelectMany(static side => side.Members).Select(static member => member.Node).ToList() is [_, ..] nodes ? NamesOf(nodes) : "nodes that are not connected";
    }
}
