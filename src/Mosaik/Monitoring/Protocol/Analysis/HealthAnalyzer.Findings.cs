using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Turns findings into the problems of the cluster's health report. A finding is a condition that one node has detected and reported, such
// as stalled commits. Equal findings from several nodes become one problem. The analyzer adds root causes first and the remaining findings
// later, so that it can omit the symptoms of an outage that is already listed.
internal sealed partial class HealthAnalyzer
{
    private const string LoadingCode = "loading";

    /// <summary>Whether a finding is a symptom that any outage of its group also produces.</summary>
    private static bool IsSymptom(Finding finding) => finding.Code is "commit-stalled" or "jobs-stalled" or "jobs-hung";

    private static bool IsRootCause(Finding finding) => finding.Code == "partition" || (finding.Level == FindingLevel.Unhealthy && !IsSymptom(finding));

    private void AddRemainingFindings() => AddFindings(finding => !IsRootCause(finding) && !IsSymptomOfListedOutage(finding) && finding.Code != LoadingCode);

    private bool IsLoading(PeerId node, GroupId group) =>
        _overview.Nodes.Any(view => view.Id == node && view.Findings.Any(finding => finding.Code == LoadingCode && finding.Group == group));

    /// <summary>Reports the members that are loading their data once, instead of as missing voters, a missing leader or a stuck member.</summary>
    private void FindLoadingMembers()
    {
        var nodes = _overview.Nodes.Where(node => HasFinding(node.Id, LoadingCode)).ToList();
        var findings = nodes.SelectMany(static node => node.Findings).Where(static finding => finding.Code == LoadingCode).ToList();
        if (findings is not [var first, ..])
            return;

        // The loads do not explain a group that lacks further voters.
        var loads = findings.ToLookup(static finding => finding.Group);
        var groups = UnexplainedGroups.Where(group => loads.Contains(group.Id) && CountMissingVoters(group) <= loads[group.Id].Count()).ToList();
        var unavailableGroups = groups.FindAll(static group => group.Leader is null);
        var nodeIds = nodes.ConvertAll(static node => node.Id);

        // A new group waits for the quorum of an existing one, and a new table waits until the databases of its node are online.
        var newGroups = UnexplainedGroups.Except(groups)
            .Where(group => group is { Leader: null, Voters.Count: 0, BootstrapProgress: null, MissingVotersText: not null })
            .Where(group => !RequiresRestore(group) && nodeIds.Exists(node => IsMember(group, node))).ToList();

        // The overview lacks a group that no member runs yet, if its id differs from the configured one because Replicas has changed.
        var isUnavailable = unavailableGroups.Count > 0 || loads.Any(load => _overview.Groups.All(group => group.Id != load.Key));
        _problems.Add(new Problem(
            isUnavailable ? Level.Unhealthy : Level.Degraded,
            $"{FormatNames(nodeIds)} {Phrases.Pluralize(nodes.Count, "is loading its", "are loading their")} data.",
            string.Join(' ', findings.Take(3).Select(static finding => finding.Cause)),
            Phrases.JoinSentences(
                first.Impact,
                FormatGroupSentence(unavailableGroups, "accepts no writes until a quorum has loaded it.", "accept no writes until a quorum has loaded them."),
                FormatGroupSentence(newGroups, "is new, and waits for the load.", "are new, and wait for the load."),
                DescribeQuorumRisk(groups.FindAll(static group => group.Leader is not null && IsDegraded(group)))),
            first.Fix)
        {
            Nodes = nodeIds,
            Subjects = [.. ToSubjects(unavailableGroups, Level.Unhealthy), .. ToSubjects(groups.Except(unavailableGroups).Concat(newGroups), Level.Degraded)],
        });
    }

    // A problem's subjects are the Raft groups and streams that it affects, each with a severity.
    private bool IsSymptomOfListedOutage(Finding finding) =>
        IsSymptom(finding) && finding.Group is { } group && _problems.Exists(problem => problem.Subjects.Contains(((UniqueId)group, Level.Unhealthy)));

    private void AddFindings(Func<Finding, bool> isIncluded)
    {
        var hasPartition = _problems.Exists(static problem => problem.Code == "partition");
        var reports = _overview.Nodes.SelectMany(
            node => node.Findings.Where(finding => isIncluded(finding) && !IsRestore(finding) && !(hasPartition && finding.Code == "partition")),
            static (node, finding) => (Node: node.Id, Finding: finding));
        foreach (var equalReports in reports.ToLookup(static report => (report.Finding.Code, report.Finding.Summary)))
        {
            var finding = equalReports.MaxBy(static report => report.Finding.Level).Finding;
            var nodes = equalReports.Select(static report => report.Node).Distinct().ToList();
            var groups = equalReports.Select(static report => report.Finding.Group).OfType<GroupId>().Distinct();
            var level = finding.Level switch { FindingLevel.Notice => Level.Healthy, FindingLevel.Degraded => Level.Degraded, _ => Level.Unhealthy };
            var cause = Phrases.JoinSentences(finding.Cause, $"Reported by {FormatNames(nodes)}.");
            _problems.Add(new Problem(level, finding.Summary, cause, finding.Impact, finding.Fix)
            {
                Code = finding.Code,
                Nodes = nodes,
                Subjects = [.. groups.Select(group => ((UniqueId)group, level))],
            });
        }
    }

    /// <summary>
    /// Whether a data migration has stopped on every member of a group. Such members fail their readiness checks, which halts the rolling
    /// update, so no more members will start.
    /// </summary>
    private bool IsHaltedByMigration(GroupView group) => group.Members.All(member => HasFinding(member.Node, "migration-stopped"));

    /// <summary>Whether a group has no data yet, and a member reports that it must be restored from a backup instead of starting empty.</summary>
    private bool RequiresRestore(GroupView group) =>
        group.Voters.Count == 0 && group.Members.Any(member => HasFinding(member.Node, "restore-required"));

    private bool HasFinding(PeerId nodeId, string code) =>
        _nodes.GetValueOrDefault(nodeId) is { } node && node.Findings.Any(finding => finding.Code == code);
}
