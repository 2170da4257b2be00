using Mosaik.Groups.Quotas.Protocol;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for nodes that are near their memory quota or their disk quota.
internal sealed partial class HealthAnalyzer
{
    private void FindFullNodes()
    {
        FindFullNodes("memory", static report => (report.Memory, report.MemoryFix));
        FindFullNodes("disk", static report => (report.Disk, UsageReport.DiskFix));
    }

    private void FindFullNodes(string resource, Func<UsageReport, (Usage Usage, string Fix)> read)
    {
        var full = _overview.Nodes.Select(node => (node.Id, Quota: node.Quotas is { } report ? read(report) : default))
            .Where(static node => node.Quota.Usage.Percent >= Usage.WarningPercent).ToList();
        if (full.Count == 0)
            return;
        var (worst, (usage, fix)) = full.MaxBy(static node => node.Quota.Usage.Percent);
        var groups = _overview.Groups.Where(group => IsMember(group, worst)).ToList();

        // A node without quotas runs an older release only if it reports a working set. A node that does not measure its process omits
        // both.
        var older = _overview.Nodes.Where(node => node is { Quotas: null, Memory: not null } && IsUp(node.Id) && groups.Exists(group => IsMember(group, node.Id))).ToList();
        _problems.Add(new Problem(
            Level.Degraded,
            $"The {resource} quota of {NamesOf(full.Select(static node => node.Id))} is full or nearly full.",
            Phrases.Join(
                $"{_overview.NameOf(worst)} uses {usage.Percent}% ({usage}).",
                groups.MaxBy(static group => group.StateBytes) is { StateBytes: > 0 and var bytes } largest ? $"Its largest group is {largest.Name}, with {Usage.TextOf(bytes)}." : ""),
            Phrases.Join(
                "At the quota, writes that add data are refused. Reads and removals continue.",
                older.Count > 0 ? $"Writes from older releases ignore quotas: {NamesOf(older.Select(static node => node.Id))}." : ""),
            fix)
        { Code = $"{resource}-quota", Nodes = [.. full.Select(static node => node.Id)] });
    }
}
