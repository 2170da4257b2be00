using Mosaik.Quotas.Protocol;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for nodes that are near their memory quota or their disk quota.
internal sealed partial class HealthAnalyzer
{
    private void FindFullNodes()
    {
        FindFullNodes("memory", static report => (report.Memory, report.MemoryFix));
        FindFullNodes("disk", static report => (report.Disk, UsageReport.DiskFix));
    }

    private void FindFullNodes(string resource, Func<UsageReport, (Usage Usage, string Fix)> selectQuota)
    {
        var fullNodes = _overview.Nodes.Select(node => (node.Id, Quota: node.Quotas is { } report ? selectQuota(report) : default))
            .Where(static node => node.Quota.Usage.Percent >= Usage.WarningPercent).ToList();
        if (fullNodes.Count == 0)
            return;
        var (fullestNode, (usage, fix)) = fullNodes.MaxBy(static node => node.Quota.Usage.Percent);
        var groups = _overview.Groups.Where(group => IsMember(group, fullestNode)).ToList();
        var quorumText = resource == "disk" ? "If a quorum of voters has more room, only the full nodes refuse writes, and they become unready." : "";
        var largestGroup = groups.MaxBy(static group => group.StateBytes);
        var largestGroupText = largestGroup is { StateBytes: > 0 and var bytes }
            ? $"Its largest group is '{largestGroup.Name}', with {Usage.FormatBytes(bytes)}."
            : "";
        _problems.Add(new Problem(
            Level.Degraded,
            $"The {resource} quota of {FormatNames(fullNodes.Select(static node => node.Id))} is full or nearly full.",
            Phrases.JoinSentences($"{_overview.GetNodeName(fullestNode)} uses {usage.Percent}% ({usage}).", largestGroupText),
            Phrases.JoinSentences("At the quota, writes that add data are refused. Reads and removals continue.", quorumText),
            fix)
        { Code = $"{resource}-quota", Nodes = [.. fullNodes.Select(static node => node.Id)] });
    }
}
