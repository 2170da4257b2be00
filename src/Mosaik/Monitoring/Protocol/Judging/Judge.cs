using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>
/// Finds the problems of a network, each with its cause, its impact and a fix (docs/observe.md#findings). The rules run from causes to
/// symptoms, and each skips what an earlier one has explained: a crashed node is one problem, not also three groups that lack a voter.
/// </summary>
internal sealed partial class Judge
{
    private const string SetClocks = "Synchronize the clocks of all hosts with NTP.";

    private readonly Picture _picture;
    private readonly Dictionary<PeerId, NodeView> _nodes;
    private readonly BrokenWays _broken;
    private readonly List<Problem> _problems = [];

    /// <summary>Nodes whose absence an earlier rule has explained.</summary>
    private readonly HashSet<PeerId> _explainedNodes = [];

    private Judge(Picture picture) =>
        (_picture, _nodes, _broken) = (picture, picture.Nodes.ToDictionary(static node => node.Id), new BrokenWays(picture.Nodes, picture.Paths));

    private IEnumerable<GroupView> UnexplainedGroups => _picture.Groups.Where(group => !IsExplained(group.Id));

    public static Verdict Of(Picture picture)
    {
        var judge = new Judge(picture);
        judge.FindKeyMismatches();
        if (!judge.FindWatcherCutOff())
        {
            judge.FindHistoryConflicts();
            judge.FindSharedIdentities();
            judge.FindSeparateClusters();
            judge.FindUnresolvedPeers();
            judge.FindDefinitionConflicts();
            judge.FindSplit();
            judge.FindRejoiningGroups();
            judge.FindEndedGroups();
            judge.FindSilentNodes();
            judge.FindVoterCountMismatches();
            judge.FindMissingVoters();
            judge.FindPendingBootstraps();
            judge.FindLeaderless();
            judge.FindStuckMembers();
            judge.FindSlowConsumers();
            judge.FindUnreadable();
            judge.FindRenamedStreams();
            judge.FindTakenBack();
            judge.FindRestlessLeaders();
            judge.FindRejectedNodes();
            judge.FindQuorumsInOneZone();
            judge.FindBacklogs();
            judge.FindUnseen();
        }

        return new Verdict([.. judge._problems.Where(static problem => problem.Level > Level.Well).OrderByDescending(static problem => problem.Level)])
        {
            Notices = judge._problems.FindAll(static problem => problem.Level == Level.Well),
        };
    }

    private static bool IsStopped(GroupView group) => group.Present < group.Needed;

    private static bool IsWeak(GroupView group) => group.Needed > 0 && !IsStopped(group) && group.Present < group.Size;

    private static bool IsMember(GroupView group, PeerId node) => group.Members.Any(member => member.Node == node);

    /// <summary>How many voters a group lacks for its full size, or to be bootstrapped.</summary>
    private static int MissingFrom(GroupView group) => group.AwaitsBootstrap is var (present, needed) ? needed - present
        : IsStopped(group) ? group.Voters.Count - group.Present
        : IsWeak(group) ? group.Size - group.Present : 0;

    private static string NamesOf(IEnumerable<GroupView> groups) => Words.List(groups.Select(static group => group.Name));

    private static (UniqueId, Level)[] Subjects(IEnumerable<GroupView> groups, Level level) => [.. groups.Select(group => ((UniqueId)group.Id, level))];

    /// <summary>Returns a sentence with the group names as its subject, or an empty string if there are no groups.</summary>
    private static string Say(List<GroupView> groups, string ofOne, string ofMany) =>
        groups.Count == 0 ? "" : $"{NamesOf(groups)} {Words.Of(groups.Count, ofOne, ofMany)}";

    /// <summary>Describes the degraded groups that are closest to losing their quorum.</summary>
    private static string RiskOf(List<GroupView> weak)
    {
        if (weak.MinBy(static group => group.Present - group.Needed) is not { } worst)
            return "";
        var alike = weak.FindAll(group => (group.Present, group.Needed, group.Size) == (worst.Present, worst.Needed, worst.Size));
        var voters = $"{worst.Present} of {worst.Size} voters";
        return worst.Present == worst.Needed
            ? Say(alike, $"still accepts writes with {voters}, but cannot lose another one.", $"still accept writes with {voters}, but cannot lose another one.")
            : Say(alike, $"still accepts writes with {voters}; the quorum is {worst.Needed}.", $"still accept writes with {voters}; the quorum is {worst.Needed}.");
    }

    private string NamesOf(IEnumerable<PeerId> nodes) => Words.List(nodes.Select(_picture.NameOf));

    /// <summary>The groups whose lack of voters could be caused by the absence of this many nodes.</summary>
    private List<GroupView> ShortOfVoters(int nodes) =>
        [.. UnexplainedGroups.Where(group => MissingFrom(group) is > 0 and var missing && missing <= nodes && !HasUnexplainedSilence(group))];

    private bool HasUnexplainedSilence(GroupView group) => group.Voters.Any(voter => IsSilent(voter) && !_explainedNodes.Contains(voter));

    /// <summary>Adds a problem together with its effect on the groups that lack voters because of it.</summary>
    private void AddCause(Problem cause, List<GroupView> affected)
    {
        var (waiting, weak) = (affected.FindAll(static group => group.AwaitsBootstrap is not null), affected.FindAll(IsWeak));
        var stopped = affected.Except(waiting).Except(weak).ToList();
        _problems.Add(cause with
        {
            Level = stopped.Count + waiting.Count > 0 ? Level.Broken : cause.Level,
            Means = Words.Join(
                cause.Means,
                Say(stopped, "has no quorum and cannot accept writes.", "have no quorum and cannot accept writes."),
                Say(waiting, "cannot be bootstrapped.", "cannot be bootstrapped."),
                RiskOf(weak)),
            Subjects = [.. cause.Subjects, .. Subjects(stopped.Concat(waiting), Level.Broken), .. Subjects(weak, Level.Impaired)],
        });
    }

    private bool IsExplained(UniqueId subject) => _problems.Exists(problem => problem.Subjects.Any(one => one.Id == subject));

    private bool IsSilent(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Silent;

    private bool IsUp(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Up;

    /// <summary>Returns a tag that all <paramref name="these"/> nodes have and no <paramref name="those"/> node has, or null.</summary>
    private string? TagOf(List<PeerId> these, IEnumerable<PeerId> those) => _nodes[these[0]].Tags
        .Where(tag => these.All(node => _nodes[node].Tags.Contains(tag)) && !those.Any(node => _nodes[node].Tags.Contains(tag)))
        .Select(static tag => tag.Name).FirstOrDefault();
}
