using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules that merge the findings of the nodes' modules into the assessment.
internal sealed partial class HealthAnalyzer
{
    /// <summary>Whether a finding is a symptom that any outage of its group also produces.</summary>
    private static bool IsSymptom(Finding finding) => finding.Code is "commit-stalled" or "jobs-stalled" or "jobs-hung";

    private static bool IsRootCause(Finding finding) => finding.Level == FindingLevel.Unhealthy && !IsSymptom(finding);

    private void AddRemainingFindings() => AddFindings(finding => !IsRootCause(finding)
        && !(IsSymptom(finding) && finding.Group is { } group && _problems.Exists(problem => problem.Subjects.Contains(((UniqueId)group, Level.Unhealthy)))));

    private void AddFindings(Func<Finding, bool> isIncluded)
    {
        var reports = _overview.Nodes.SelectMany(node => node.Findings.Where(isIncluded), static (node, finding) => (Node: node.Id, Finding: finding));
        foreach (var grouping in reports.ToLookup(static report => (report.Finding.Code, report.Finding.Summary)))
        {
            var (finding, nodes) = (grouping.MaxBy(static report => report.Finding.Level).Finding, grouping.Select(static report => report.Node).Distinct().ToList());
            var level = finding.Level switch { FindingLevel.Notice => Level.Healthy, FindingLevel.Degraded => Level.Degraded, _ => Level.Unhealthy };
            _problems.Add(new Problem(level, finding.Summary, Phrases.JoinSentences(finding.Cause, $"Reported by {FormatNames(nodes)}."), finding.Impact, finding.Fix)
            {
                Code = finding.Code,
                Nodes = nodes,
                Subjects = [.. grouping.Select(static report => report.Finding.Group).OfType<GroupId>().Distinct().Select(group => ((UniqueId)group, level))],
            });
        }
    }

    /// <summary>
    /// Whether a migration has stopped on every member of a group. Such members are not ready, which halts the rollout, so no more members
    /// will start.
    /// </summary>
    private bool IsHaltedByMigration(GroupView group) =>
        group.Members.All(member => _nodes.GetValueOrDefault(member.Node)?.Findings.Any(static finding => finding.Code == "migration-stopped") == true);

    /// <summary>Whether a group has no data, and a member already reports that the backup settings prevent an empty start.</summary>
    private bool RequiresRestore(GroupView group) => group.Voters.Count == 0
        && group.Members.Any(member => _nodes.GetValueOrDefault(member.Node)?.Findings.Any(static finding => finding.Code == "restore-required") == true);
}
