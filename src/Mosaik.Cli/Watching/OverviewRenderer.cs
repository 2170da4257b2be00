using System.Globalization;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Watching;

/// <summary>
/// Renders a view of the network for a terminal of any size: the problems first, then the tables. The number beside each column title is
/// its rank: a narrow terminal drops the highest rank first.
/// </summary>
internal static class OverviewRenderer
{
    private const string Unknown = "-";

    /// <summary>Renders the lines. Rows that do not fit are summarized as a count.</summary>
    /// <param name="overview">The network.</param>
    /// <param name="width">Characters per line.</param>
    /// <param name="height">The maximum number of lines.</param>
    /// <param name="screen">The user's display settings. Null shows all tables, with unhealthy rows first.</param>
    public static IReadOnlyList<string> RenderLines(NetworkOverview overview, int width = int.MaxValue, int height = int.MaxValue, ScreenState? screen = null)
    {
        screen ??= new ScreenState();
        List<string> lines = [.. HealthText.RenderLines(overview, width, isCompact: true)];
        lines.Add(TextWidth.Truncate($"network {overview.Network:N}, {overview.Nodes.Count} {Phrases.Pluralize(overview.Nodes.Count, "node", "nodes")}", width));
        if (screen.ShowsEvents)
        {
            lines.AddRange("", TextWidth.Truncate("EVENTS", width));
            lines.AddRange(overview.MergedEvents.Select(item => HealthText.FormatEvent(item, overview.At)).Where(line => screen.Matches([line])).Select(line => TextWidth.Truncate(line, width)));
            return [.. lines.Take(height)];
        }

        (string Title, TextTable Table)[] sections =
        [
            ("NODES", BuildNodeTable(overview, screen)),
            ("COLLECTIONS", BuildCollectionTable(overview, screen)),
            ("GROUPS", BuildGroupTable(overview, screen)),
            ("STREAMS", BuildStreamTable(overview, screen)),
        ];
        sections = [.. sections.Where(static s => s.Table.RowCount > 0)];
        var rows = AllocateRows(sections.Select(static s => s.Table.RowCount).ToArray(), height - lines.Count);
        for (var i = 0; i < sections.Length; i++)
        {
            var (title, table) = sections[i];
            var hiddenCount = table.RowCount - rows[i];
            lines.Add("");
            lines.Add(TextWidth.Truncate($"{title}{(hiddenCount > 0 ? $" (and {hiddenCount} more)" : "")}", width));
            lines.AddRange(table.RenderLines(width, rows[i]));
        }

        return [.. lines.Take(height)];
    }

    /// <summary>Describes a node's state, with its uptime or the time at which it stopped responding.</summary>
    public static string FormatNodeState(NodeView node, DateTimeOffset now) => node switch
    {
        { Outage: { } outage } => $"{(node.State == NodeState.Unresponsive ? "no answer" : "unreachable")} since {HealthText.FormatTime(outage.Since, now)}",
        { State: NodeState.Up, Uptime: { } uptime } => $"up {DurationText.Format(TimeSpan.FromSeconds(Math.Max(1, Math.Floor(uptime.TotalSeconds))))}",
        { State: NodeState.UpWithoutStatus } => "up, no status report",
        _ => Unknown,
    };

    /// <summary>Returns the number of rows for each section, shrinking the longest sections first.</summary>
    private static int[] AllocateRows(int[] requestedRows, int height)
    {
        const int overheadLines = 3; // a blank line, the title and the column headers
        var rows = (int[])requestedRows.Clone();
        for (var excess = rows.Sum(static r => (long)r + overheadLines) - height; excess > 0 && rows.Length > 0 && rows.Max() > 1; excess--)
            rows[Array.IndexOf(rows, rows.Max())]--;
        return rows;
    }

    private static TextTable BuildNodeTable(NetworkOverview overview, ScreenState screen)
    {
        var hasZones = overview.Nodes.Any(static node => node.Zone is not null);
        (string, int)[] zoneColumn = hasZones ? [("ZONE", 3)] : [];
        var table = new TextTable(
            [("NAME", 0), ("STATE", 0), ("REACHES", 3), ("LEADS", 5), ("PATH", 2), ("RTT", 1), ("CPU %", 4), .. zoneColumn, ("ID", 6), ("ADDRESS", 8), ("VERSION", 9), ("TAGS", 7)]);
        var runningNodes = overview.Nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet();
        var paths = overview.Paths.Where(path => runningNodes.Contains(path.To)).ToLookup(static path => path.From, static path => path.State != PeerProbeState.Unresponsive);
        var groupsByLeader = overview.Groups.ToLookup(static group => group.Leader, static group => group.Name);
        var namesByNode = overview.Groups.SelectMany(static group => group.Members.Select(member => (member.Node, group.Name)))
            .Concat(overview.Streams.SelectMany(static stream => stream.Producers.Concat(stream.Consumers.Select(static c => c.Node)).Select(node => (Node: node, stream.Name))))
            .ToLookup(static part => part.Node, static part => part.Name);
        foreach (var node in screen.Sort(overview.Nodes, node => (node.Name, overview.Health.GetLevel(node.Id), node.CpuPercent, node.Rtt?.TotalSeconds)))
        {
            var (reachableCount, probedCount) = (paths[node.Id].Count(static isReachable => isReachable), paths[node.Id].Count());
            string[] row =
            [
                HealthText.GetSeverityMarker(overview.Health.GetLevel(node.Id)) + node.Name, FormatNodeState(node, overview.At),
                probedCount == 0 ? Unknown : reachableCount == probedCount ? $"all {probedCount}" : $"{reachableCount} of {probedCount}", groupsByLeader[node.Id].Any() ? Phrases.FormatList(groupsByLeader[node.Id]) : Unknown,
                OverviewJson.GetJsonValue(node.Path) ?? Unknown, FormatCell(node.Rtt), node.CpuPercent?.ToString("0", CultureInfo.InvariantCulture) ?? Unknown,
                .. hasZones ? [node.Zone ?? Unknown] : (string[])[],
                node.Id.ToString("S"), node.Address ?? Unknown, node.Version ?? Unknown, string.Join(",", node.Tags.Select(static tag => tag.Name)),
            ];
            if (screen.Matches(row.Concat(namesByNode[node.Id])))
                table.Add(row);
        }

        return table;
    }

    private static TextTable BuildStreamTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(
            ("NAME", 0), ("TYPE", 6), ("PRODUCERS", 7), ("CONSUMERS", 4), ("SENT/S", 1), ("READ/S", 3), ("BYTES/S", 8), ("MISSED", 2), ("SLOWEST", 5), ("ID", 9));
        var streams = overview.Streams.Where(s => screen.Matches([s.Name, s.Type, .. s.Producers.Concat(s.Consumers.Select(static c => c.Node)).Select(overview.GetNodeName)]));
        foreach (var stream in screen.Sort(streams, s => (s.Name, overview.Health.GetLevel(s.Id), s.SendRate, s.Consumers.Max(static c => (double?)c.QueuedCount))))
        {
            table.Add(
                HealthText.GetSeverityMarker(overview.Health.GetLevel(stream.Id)) + stream.Name, stream.Type, FormatCell(stream.Producers.Count), FormatCell(stream.SubscriptionCount),
                FormatCell(stream.SendRate), FormatCell(stream.ReadRate), FormatCell(stream.BytesPerSecond), FormatCell(stream.MissedCount),
                stream.Consumers.MaxBy(static c => c.QueuedCount) is { QueuedCount: > 0 } slowestConsumer ? $"{overview.GetNodeName(slowestConsumer.Node)}, {slowestConsumer.QueuedCount} behind" : Unknown,
                stream.Id.ToString("S"));
        }

        return table;
    }

    private static TextTable BuildGroupTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(
            ("NAME", 0), ("MEMBER", 0), ("ROLE", 0), ("COMMITTED", 3), ("LAG", 2), ("VOTERS", 1), ("WRITES/S", 4), ("LATENCY", 5), ("TYPE", 6), ("ID", 7));
        foreach (var group in GetVisibleGroups(overview, screen).Where(static g => g.ItemCount is null))
        {
            foreach (var (index, member) in group.Members.OrderBy(member => overview.GetNodeName(member.Node), Phrases.NaturalOrder).Index())
            {
                string[] groupCells = index > 0 ? ["", "", "", "", ""] : [FormatVoters(group), FormatCell(group.Rate), FormatCell(group.WriteLatency), group.Type, group.Id.ToString("S")];
                table.Add(
                [
                    index > 0 ? "" : HealthText.GetSeverityMarker(overview.Health.GetLevel(group.Id)) + group.Name, overview.GetNodeName(member.Node), member.Role,
                    member.Status?.Committed.ToString() ?? Unknown, member.Lag?.ToString(CultureInfo.InvariantCulture) ?? Unknown, .. groupCells,
                ]);
            }
        }

        return table;
    }

    private static TextTable BuildCollectionTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(
            ("NAME", 0), ("ITEMS", 0), ("LEADER", 2), ("VOTERS", 1), ("MEMBERS", 6), ("LAG", 4), ("WRITES/S", 3), ("LATENCY", 5), ("TYPE", 7), ("COMMITTED", 9), ("ID", 8));
        foreach (var group in GetVisibleGroups(overview, screen).Where(static g => g.ItemCount is not null))
        {
            table.Add(
                HealthText.GetSeverityMarker(overview.Health.GetLevel(group.Id)) + group.Name, FormatCell(group.ItemCount), group.Leader is { } leader ? overview.GetNodeName(leader) : Unknown,
                FormatVoters(group), FormatCell(group.Members.Count), group.Members.Max(static m => m.Lag)?.ToString(CultureInfo.InvariantCulture) ?? Unknown,
                FormatCell(group.Rate), FormatCell(group.WriteLatency), group.Type, group.CommitIndex?.ToString(CultureInfo.InvariantCulture) ?? Unknown, group.Id.ToString("S"));
        }

        return table;
    }

    private static IEnumerable<GroupView> GetVisibleGroups(NetworkOverview overview, ScreenState screen) => screen.Sort(
        overview.Groups.Where(group => screen.Matches([group.Name, group.Type, .. group.Members.Select(member => overview.GetNodeName(member.Node))])),
        group => (group.Name, overview.Health.GetLevel(group.Id), group.Rate, group.WriteLatency?.TotalSeconds));

    private static string FormatVoters(GroupView group) => group.Quorum > 0 ? $"{group.PresentVoterCount} of {group.TargetVoterCount}" : Unknown;

    private static string FormatCell(TimeSpan? time) => time is { } duration ? DurationText.Format(duration) : Unknown;

    private static string FormatCell(double? number) =>
        number?.ToString(number < 10 ? "0.#" : "0", CultureInfo.InvariantCulture) ?? Unknown;

    private static string FormatCell(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? Unknown;

    private static string FormatCell(int number) => number.ToString(CultureInfo.InvariantCulture);
}
