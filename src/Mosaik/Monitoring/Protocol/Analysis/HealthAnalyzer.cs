using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>
/// Finds the problems in a network, each with its cause, impact and fix (docs/operations/monitoring.md#findings). Rules for root causes run before rules
/// for symptoms, and each rule skips the nodes and groups that an earlier rule has explained. For example, a crashed node is reported once,
/// without an additional problem for each group that has lost a voter.
/// </summary>
internal sealed partial class HealthAnalyzer
{
    private const string ClockSkewFix = "Synchronize the clocks of all hosts with NTP.";

    private readonly NetworkOverview _overview;
    private readonly Dictionary<PeerId, NodeView> _nodes;
    private readonly BrokenPaths _brokenPaths;
    private readonly List<Problem> _problems = [];

    /// <summary>Nodes whose absence an earlier rule has explained.</summary>
    private readonly HashSet<PeerId> _explainedNodes = [];

    private HealthAnalyzer(NetworkOverview overview) =>
        (_overview, _nodes, _brokenPaths) = (overview, overview.Nodes.ToDictionary(static node => node.Id), new BrokenPaths(overview.Nodes, overview.Paths));

    private IEnumerable<GroupView> UnexplainedGroups => _overview.Groups.Where(group => !IsExplained(group.Id));

    public static HealthAssessment Analyze(NetworkOverview overview)
    {
        var analyzer = new HealthAnalyzer(overview);
        analyzer.Run("key-mismatch", analyzer.FindKeyMismatches);
        if (!analyzer.FindIsolatedWatcher())
        {
            analyzer.Run("history-conflict", analyzer.FindHistoryConflicts);
            analyzer.Run("shared-identity", analyzer.FindSharedIdentities);
            analyzer.Run("separate-clusters", analyzer.FindSeparateClusters);
            analyzer.Run("peers-unresolved", analyzer.FindUnresolvedPeers);
            analyzer.Run("definition-conflict", analyzer.FindDefinitionConflicts);
            analyzer.Run("partition", analyzer.FindPartition);
            analyzer.Run("group-suspended", analyzer.FindRejoiningGroups);
            analyzer.Run("group-failed", analyzer.FindFailedGroups);
            analyzer.Run("node-down", analyzer.FindUnresponsiveNodes);
            analyzer.Run("replicas-mismatch", analyzer.FindVoterCountMismatches);
            analyzer.Run("voters-missing", analyzer.FindMissingVoters);
            analyzer.AddReportedCauses();
            analyzer.Run("bootstrap-pending", analyzer.FindPendingBootstraps);
            analyzer.Run("no-leader", analyzer.FindLeaderless);
            analyzer.Run("member-lagging", analyzer.FindStuckMembers);
            analyzer.Run("slow-consumer", analyzer.FindSlowConsumers);
            analyzer.Run("undecodable", analyzer.FindUndecodable);
            analyzer.Run("renamed-type", analyzer.FindRenamedStreams);
            analyzer.Run("writes-lost", analyzer.FindRollbacks);
            analyzer.Run("leader-flapping", analyzer.FindFlappingLeaders);
            analyzer.Run("node-rejected", analyzer.FindRejectedNodes);
            analyzer.Run("clock-skew", analyzer.FindWrongClocks);
            analyzer.Run("single-zone", analyzer.FindQuorumsInOneZone);
            analyzer.Run("no-disks", analyzer.FindQuorumsWithoutDisks);
            analyzer.FindFullNodes();
            analyzer.AddReportedOutcomes();
            analyzer.FindBacklogs();
            analyzer.Run("node-unreachable", analyzer.FindUnreachableFromWatcher);
        }

        return new HealthAssessment([.. analyzer._problems.Where(static problem => problem.Level > Level.Healthy).OrderByDescending(static problem => problem.Level)])
        {
            Notices = analyzer._problems.FindAll(static problem => problem.Level == Level.Healthy),
        };
    }

    private static bool LacksQuorum(GroupView group) => group.Present < group.Quorum;

    private static bool IsDegraded(GroupView group) => group.Quorum > 0 && !LacksQuorum(group) && group.Present < group.Size;

    private static bool IsMember(GroupView group, PeerId node) => group.Members.Any(member => member.Node == node);

    /// <summary>Returns the number of additional voters that a group needs in order to bootstrap or to reach its full size.</summary>
    private static int MissingVoterCount(GroupView group) => group.AwaitsBootstrap is var (present, needed) ? needed - present
        : LacksQuorum(group) ? group.Voters.Count - group.Present
        : IsDegraded(group) ? group.Size - group.Present : 0;

    private static string NamesOf(IEnumerable<GroupView> groups) => Phrases.List(groups.Select(static group => group.Name));

    private static (UniqueId, Level)[] Subjects(IEnumerable<GroupView> groups, Level level) => [.. groups.Select(group => ((UniqueId)group.Id, level))];

    /// <summary>Returns a sentence with the group names as its subject, or an empty string if there are no groups.</summary>
    private static string SentenceAbout(List<GroupView> groups, string singular, string plural) =>
        groups.Count == 0 ? "" : $"{NamesOf(groups)} {Phrases.Plural(groups.Count, singular, plural)}";

    /// <summary>Describes the degraded groups that are closest to losing their quorum.</summary>
    private static string RiskOf(List<GroupView> degraded)
    {
        if (degraded.MinBy(static group => group.Present - group.Quorum) is not { } worst)
            return "";
        var similar = degraded.FindAll(group => (group.Present, group.Quorum, group.Size) == (worst.Present, worst.Quorum, worst.Size));
        var voters = $"{worst.Present} of {worst.Size} voters";
        return worst.Present == worst.Quorum
            ? SentenceAbout(similar, $"still accepts writes with {voters}, but cannot lose another one.", $"still accept writes with {voters}, but cannot lose another one.")
            : SentenceAbout(similar, $"still accepts writes with {voters}; the quorum is {worst.Quorum}.", $"still accept writes with {voters}; the quorum is {worst.Quorum}.");
    }

    /// <summary>Runs a rule, and assigns <paramref name="code"/> to each problem that it adds without a code.</summary>
    private void Run(string code, Action rule)
    {
        var first = _problems.Count;
        rule();
        for (var i = first; i < _problems.Count; i++)
        {
            if (_problems[i].Code.Length == 0)
                _problems[i] = _problems[i] with { Code = code };
        }
    }

    private string NamesOf(IEnumerable<PeerId> nodes) => Phrases.List(nodes.Select(_overview.NameOf));

    /// <summary>
    /// Returns the groups that are missing at least one and at most <paramref name="nodes"/> voters, for no other known reason.
    /// </summary>
    private List<GroupView> GroupsMissingAtMost(int nodes) =>
        [.. UnexplainedGroups.Where(group => MissingVoterCount(group) is > 0 and var missing && missing <= nodes && !HasUnexplainedOutage(group))];

    private bool HasUnexplainedOutage(GroupView group) => group.Voters.Any(voter => IsUnresponsive(voter) && !_explainedNodes.Contains(voter));

    /// <summary>Adds a root cause, and extends its impact text with the consequences for the affected groups.</summary>
    private void AddCause(Problem cause, List<GroupView> affected)
    {
        var (waiting, degraded) = (affected.FindAll(static group => group.AwaitsBootstrap is not null), affected.FindAll(IsDegraded));
        var stopped = affected.Except(waiting).Except(degraded).ToList();
        _problems.Add(cause with
        {
            Level = stopped.Count + waiting.Count > 0 ? Level.Unhealthy : cause.Level,
            Impact = Phrases.Join(
                cause.Impact,
                SentenceAbout(stopped, "has no quorum and cannot accept writes.", "have no quorum and cannot accept writes."),
                SentenceAbout(waiting, "cannot be bootstrapped.", "cannot be bootstrapped."),
                RiskOf(degraded)),
            Subjects = [.. cause.Subjects, .. Subjects(stopped.Concat(waiting), Level.Unhealthy), .. Subjects(degraded, Level.Degraded)],
        });
    }

    private bool IsExplained(UniqueId subject) => _problems.Exists(problem => problem.Subjects.Any(one => one.Id == subject));

    private bool IsUnresponsive(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Unresponsive;

    private bool IsUp(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Up;

    /// <summary>Returns a tag that all <paramref name="inside"/> have and none of the <paramref name="outside"/> has, or null.</summary>
    private string? DistinguishingTag(List<PeerId> inside, IEnumerable<PeerId> outside) => _nodes[inside[0]].Tags
        .Where(tag => inside.All(node => _nodes[node].Tags.Contains(tag)) && !outside.Any(node => _nodes[node].Tags.Contains(tag)))
        .Select(static tag => tag.Name).FirstOrDefault();
}
