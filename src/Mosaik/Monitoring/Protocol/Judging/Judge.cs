using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>
/// Says what is wrong with a network, why, what that means and what to do (docs/observe.md#what-it-says). The rules go from causes to
/// symptoms, and each leaves alone what an earlier one has explained: a dead node is not also three weak groups.
/// </summary>
internal sealed partial class Judge
{
    private readonly Picture _picture;
    private readonly Dictionary<PeerId, NodeView> _nodes;
    private readonly BrokenWays _broken;
    private readonly List<Problem> _problems = [];

    private Judge(Picture picture) =>
        (_picture, _nodes, _broken) = (picture, picture.Nodes.ToDictionary(static node => node.Id), new BrokenWays(picture.Nodes, picture.Paths));

    private IEnumerable<GroupView> UnexplainedGroups => _picture.Groups.Where(group => !IsExplained(group.Id));

    public static Verdict Of(Picture picture)
    {
        var judge = new Judge(picture);
        if (!judge.FindWatcherCutOff())
        {
            judge.FindSplit();
            judge.FindEndedGroups();
            judge.FindSilentNodes();
            judge.FindMissingVoters();
            judge.FindLeaderless();
            judge.FindSharedIdentities();
            judge.FindStuckMembers();
            judge.FindSlowConsumers();
            judge.FindUnreadable();
            judge.FindTakenBack();
            judge.FindRestlessLeaders();
            judge.FindStrangers();
            judge.FindUnseen();
        }

        return new Verdict([.. judge._problems.OrderByDescending(static problem => problem.Level)]);
    }

    private static bool IsStopped(GroupView group) => group.Present < group.Needed;

    private static bool IsWeak(GroupView group) => !IsStopped(group) && group.Present < group.Voters.Count;

    private static string NamesOf(IEnumerable<GroupView> groups) => Words.List(groups.Select(static group => group.Name));

    private static (UniqueId, Level)[] Subjects(IEnumerable<GroupView> groups, Level level) => [.. groups.Select(group => ((UniqueId)group.Id, level))];

    /// <summary>A sentence that begins with the names of groups; none where there are none.</summary>
    private static string Say(List<GroupView> groups, string ofOne, string ofMany) =>
        groups.Count == 0 ? "" : $"{NamesOf(groups)} {Words.Of(groups.Count, ofOne, ofMany)}";

    /// <summary>Of groups that write with fewer voters than they have: those with the least to spare.</summary>
    private static string RiskOf(List<GroupView> weak)
    {
        if (weak.MinBy(static group => group.Present - group.Needed) is not { } worst)
            return "";
        var alike = weak.FindAll(group => (group.Present, group.Needed, group.Voters.Count) == (worst.Present, worst.Needed, worst.Voters.Count));
        var voters = $"{worst.Present} of {worst.Voters.Count} voters";
        return worst.Present == worst.Needed
            ? Say(alike, $"has {voters}: one more loss, and it takes no writes.", $"have {voters}: one more loss, and they take no writes.")
            : Say(alike, $"has {voters}, and needs {worst.Needed}.", $"have {voters}, and need {worst.Needed}.");
    }

    private string NamesOf(IEnumerable<PeerId> nodes) => Words.List(nodes.Select(_picture.NameOf));

    private bool IsExplained(UniqueId subject) => _problems.Exists(problem => problem.Subjects.Any(one => one.Id == subject));

    private bool IsSilent(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Silent;

    private bool IsUp(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Up;

    /// <summary>A tag that all of these nodes have and none of those; null = there is none.</summary>
    private string? TagOf(List<PeerId> these, IEnumerable<PeerId> those) => _nodes[these[0]].Tags
        .Where(tag => these.All(node => _nodes[node].Tags.Contains(tag)) && !those.Any(node => _nodes[node].Tags.Contains(tag)))
        .Select(static tag => tag.Name).FirstOrDefault();
}
