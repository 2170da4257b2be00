using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// A restore suspends members and shrinks voter sets on purpose. It is reported once, instead of as the failures that it resembles.
internal sealed partial class HealthAnalyzer
{
    private bool _hasRestore;

    private static bool IsRestore(Finding finding) => finding.Code is RestoreFindings.RunningCode or RestoreFindings.InterruptedCode;

    private void FindRestore()
    {
        var nodes = _overview.Nodes.Where(static node => node.Findings.Any(IsRestore)).ToList();
        var findings = nodes.SelectMany(static node => node.Findings.Where(IsRestore)).ToList();
        if (findings.MaxBy(static finding => finding.Level) is not { } worst)
            return;
        _hasRestore = true;

        // The restore explains neither a member that is suspended for another reason, nor a voter that is down.
        var causes = _overview.Suspensions.ToLookup(static entry => entry.Data.Id, static entry => entry.Data.Cause);
        var groups = _overview.Groups
            .Where(group => causes[group.Id].All(static cause => cause == SuspensionCause.Restoring) && !HasUnexplainedOutage(group))
            .Where(group => causes.Contains(group.Id) || (group.Voters.Count < Math.Max(1, group.TargetVoterCount) && nodes.Exists(node => IsMember(group, node.Id))));
        var level = worst.Code == RestoreFindings.RunningCode ? Level.Degraded : Level.Unhealthy;
        var progress = findings.Where(finding => finding.Code == worst.Code).Select(static finding => finding.Cause).Distinct(StringComparer.Ordinal).Take(3);
        _problems.Add(new Problem(level, worst.Summary, string.Join(' ', progress), worst.Impact, worst.Fix)
        {
            Code = worst.Code,
            Nodes = nodes.ConvertAll(static node => node.Id),
            Subjects = [.. groups.Select(group => ((UniqueId)group.Id, level))],
        });
    }
}
