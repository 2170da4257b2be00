using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>
/// Finds the problems in a network, each with its cause, impact and fix (docs/operations/monitoring.md#findings). Rules for root causes run
/// before rules for symptoms, and each rule skips the nodes and groups that an earlier rule has explained. For example, a crashed node is
/// reported once, without an additional problem for each group that has lost a voter.
/// </summary>
/// <remarks>
/// The "watcher" is the node that runs this analysis. Besides the problems that its rules find, the result includes "findings", which the
/// nodes report about themselves. A problem's <c>Subjects</c> are the affected Raft groups and streams.
/// </remarks>
internal sealed partial class HealthAnalyzer(NetworkOverview overview)
{
    private const string ClockSkewFix = "Synchronize the clocks of all hosts with NTP.";

    private readonly NetworkOverview _overview = overview;
    private readonly Dictionary<PeerId, NodeView> _nodes = overview.Nodes.ToDictionary(static node => node.Id);
    private readonly BrokenPaths _brokenPaths = new(overview.Nodes, overview.Paths);
    private readonly List<Problem> _problems = [];

    /// <summary>Nodes whose absence an earlier rule has explained.</summary>
    private readonly HashSet<PeerId> _explainedNodes = [];

    private IEnumerable<GroupView> UnexplainedGroups => _overview.Groups.Where(group => !HasReportedProblem(group.Id));

    public static HealthAssessment Analyze(NetworkOverview overview)
    {
        var analyzer = new HealthAnalyzer(overview);
        analyzer.RunRule("key-mismatch", analyzer.FindKeyMismatches);
        analyzer.RunRule("incompatible-version", analyzer.FindIncompatibleVersions);
        if (!analyzer.TryReportIsolatedWatcher())
        {
            analyzer.RunRule("history-conflict", analyzer.FindHistoryConflicts);
            analyzer.RunRule("shared-identity", analyzer.FindSharedIdentities);
            analyzer.RunRule("separate-clusters", analyzer.FindSeparateClusters);
            analyzer.RunRule("peers-unresolved", analyzer.FindUnresolvedPeers);
            analyzer.RunRule("definition-conflict", analyzer.FindDefinitionConflicts);
            analyzer.RunRule("partition", analyzer.FindPartition);
            analyzer.FindRestore();
            analyzer.RunRule("group-suspended", analyzer.FindRejoiningGroups);
            analyzer.RunRule("group-failed", analyzer.FindFailedGroups);
            analyzer.RunRule("disks-missing", analyzer.FindGroupsWithoutRunningDisks);
            analyzer.RunRule("node-down", analyzer.FindUnresponsiveNodes);
            analyzer.RunRule(LoadingCode, analyzer.FindLoadingMembers);
            analyzer.RunRule("replicas-mismatch", analyzer.FindVoterCountMismatches);
            analyzer.RunRule("voters-missing", analyzer.FindMissingVoters);
            analyzer.AddFindings(IsRootCause);
            analyzer.RunRule("bootstrap-pending", analyzer.FindPendingBootstraps);
            analyzer.RunRule("no-leader", analyzer.FindGroupsWithoutLeader);
            analyzer.RunRule("no-leader", analyzer.FindRestartedGroups);
            analyzer.RunRule("member-lagging", analyzer.FindStuckMembers);
            analyzer.RunRule("slow-consumer", analyzer.FindSlowConsumers);
            analyzer.RunRule("messages-dropped", analyzer.FindDroppedMessages);
            analyzer.RunRule("undecodable", analyzer.FindUndecodableMessages);
            analyzer.RunRule("renamed-type", analyzer.FindRenamedStreams);
            analyzer.RunRule("writes-lost", analyzer.FindRollbacks);
            analyzer.RunRule("leader-flapping", analyzer.FindFlappingLeaders);
            analyzer.RunRule("node-rejected", analyzer.FindRejectedNodes);
            analyzer.RunRule("clock-skew", analyzer.FindClockSkew);
            analyzer.RunRule("single-zone", analyzer.FindQuorumsInOneZone);
            analyzer.RunRule("no-disks", analyzer.FindQuorumsWithoutDisks);
            analyzer.FindFullNodes(); // rules that are called without RunRule assign their own codes
            analyzer.AddRemainingFindings();
            analyzer.FindQueueProblems();
            analyzer.RunRule("schema-unused", analyzer.FindUnusedSchemaObjects);
            analyzer.WithholdRemovalAdvice();
            analyzer.RunRule("node-unreachable", analyzer.FindUnreachableFromWatcher);
            analyzer.RunRule("node-slow", analyzer.FindSlowNodes);
        }

        // Advice about a possible failure would only distract from a present one.
        if (analyzer._problems.TrueForAll(static problem => problem.Level == Level.Healthy))
        {
            analyzer.RunRule("single-host", analyzer.FindQuorumsOnOneHost);
            analyzer.RunRule("zones-unknown", analyzer.FindUnknownZones);
        }

        // A problem with the level Healthy is only informational.
        return new HealthAssessment([.. analyzer._problems.Where(static p => p.Level > Level.Healthy).OrderByDescending(static p => p.Level)])
        {
            Notices = analyzer._problems.FindAll(static problem => problem.Level == Level.Healthy),
        };
    }

    private static bool LacksQuorum(GroupView group) => group.PresentVoterCount < group.Quorum;

    // A degraded group has its quorum, but not all of its voters. Quorum is 0 in a group without voters.
    private static bool IsDegraded(GroupView group) => group.Quorum > 0 && !LacksQuorum(group) && group.PresentVoterCount < group.TargetVoterCount;

    private static bool IsMember(GroupView group, PeerId node) => group.Members.Any(member => member.Node == node);

    /// <summary>Returns the number of additional voters that a group needs in order to bootstrap or to reach its full size.</summary>
    private static int CountMissingVoters(GroupView group)
    {
        if (group.BootstrapProgress is { } progress)
            return progress.Needed - progress.Present;
        if (LacksQuorum(group))
            return group.Voters.Count - group.PresentVoterCount;
        return IsDegraded(group) ? group.TargetVoterCount - group.PresentVoterCount : 0;
    }

    private static string FormatNames(IEnumerable<GroupView> groups) => Phrases.FormatQuotedList(groups.Select(static group => group.Name));

    private static (UniqueId, Level)[] ToSubjects(IEnumerable<GroupView> groups, Level level) => [.. groups.Select(group => ((UniqueId)group.Id, level))];

    /// <summary>Returns a sentence with the group names as its subject, or an empty string if there are no groups.</summary>
    private static string FormatGroupSentence(List<GroupView> groups, string singular, string plural) =>
        groups.Count == 0 ? "" : $"{FormatNames(groups)} {Phrases.Pluralize(groups.Count, singular, plural)}";

    /// <summary>Describes the degraded groups that are closest to losing their quorum.</summary>
    private static string DescribeQuorumRisk(List<GroupView> degradedGroups)
    {
        if (degradedGroups.MinBy(static group => group.PresentVoterCount - group.Quorum) is not { } worstGroup)
            return "";
        var worstCounts = (worstGroup.PresentVoterCount, worstGroup.Quorum, worstGroup.TargetVoterCount);
        var worstGroups = degradedGroups.FindAll(group => (group.PresentVoterCount, group.Quorum, group.TargetVoterCount) == worstCounts);
        var voters = $"{worstGroup.PresentVoterCount} of {worstGroup.TargetVoterCount} voters";
        var risk = worstGroup.PresentVoterCount == worstGroup.Quorum ? ", but cannot lose another one." : $"; the quorum is {worstGroup.Quorum}.";
        return FormatGroupSentence(worstGroups, $"still accepts writes with {voters}{risk}", $"still accept writes with {voters}{risk}");
    }

    /// <summary>Runs a rule, and assigns <paramref name="code"/> to each problem that it adds without a code.</summary>
    private void RunRule(string code, Action rule)
    {
        var firstNewIndex = _problems.Count;
        rule();
        for (var i = firstNewIndex; i < _problems.Count; i++)
        {
            if (_problems[i].Code.Length == 0)
                _problems[i] = _problems[i] with { Code = code };
        }
    }

    private string FormatNames(IEnumerable<PeerId> nodes) => Phrases.FormatList(nodes.Select(_overview.GetNodeName));

    /// <summary>Returns the groups whose missing voters could be explained by the absence of <paramref name="nodeCount"/> nodes.</summary>
    private List<GroupView> FindGroupsMissingVotersUpTo(int nodeCount) =>
    [
        .. UnexplainedGroups.Where(group => CountMissingVoters(group) > 0 && CountMissingVoters(group) <= nodeCount && !HasUnexplainedOutage(group)),
    ];

    private bool HasUnexplainedOutage(GroupView group) => group.Voters.Any(voter => IsUnresponsive(voter) && !_explainedNodes.Contains(voter));

    /// <summary>Adds a root cause, and extends its impact text with the consequences for the affected groups.</summary>
    private void AddRootCause(Problem cause, List<GroupView> affectedGroups)
    {
        var bootstrappingGroups = affectedGroups.FindAll(static group => group.BootstrapProgress is not null);
        var degradedGroups = affectedGroups.FindAll(IsDegraded);
        var groupsWithoutQuorum = affectedGroups.Except(bootstrappingGroups).Except(degradedGroups).ToList();
        var unavailableGroups = groupsWithoutQuorum.Concat(bootstrappingGroups).ToList();
        _problems.Add(cause with
        {
            Level = unavailableGroups.Count > 0 ? Level.Unhealthy : cause.Level,
            Impact = Phrases.JoinSentences(
                cause.Impact,
                FormatGroupSentence(groupsWithoutQuorum, "has no quorum and cannot accept writes.", "have no quorum and cannot accept writes."),
                FormatGroupSentence(bootstrappingGroups, "cannot be bootstrapped.", "cannot be bootstrapped."),
                DescribeQuorumRisk(degradedGroups)),
            Subjects = [.. cause.Subjects, .. ToSubjects(unavailableGroups, Level.Unhealthy), .. ToSubjects(degradedGroups, Level.Degraded)],
        });
    }

    private bool HasReportedProblem(UniqueId subject) => _problems.Exists(problem => problem.Subjects.Any(entry => entry.Id == subject));

    private bool IsUnresponsive(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Unresponsive;

    private bool IsUp(PeerId node) => _nodes.GetValueOrDefault(node)?.State == NodeState.Up;

    /// <summary>Returns a tag that all <paramref name="includedNodes"/> have and none of the <paramref name="excludedNodes"/> has, or null.</summary>
    private string? FindDistinguishingTag(List<PeerId> includedNodes, IEnumerable<PeerId> excludedNodes) => _nodes[includedNodes[0]].Tags
        .Where(tag => includedNodes.All(node => _nodes[node].Tags.Contains(tag)) && !excludedNodes.Any(node => _nodes[node].Tags.Contains(tag)))
        .Select(static tag => tag.Name).FirstOrDefault();
}
