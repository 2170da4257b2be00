using System.Globalization;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Cli.Watching;

/// <summary>
/// Renders a view of the network for a terminal of any size: the problems first, then the tables. <see cref="ScreenState"/> holds the user's
/// search and sort order. Rows can be sorted by name, health, load or delay, and each table chooses which values are its load and delay.
/// </summary>
internal static class OverviewRenderer
{
    private const string Unknown = "-";

    /// <summary>Renders the lines that fit, and a count of omitted rows. Without a screen state, shows all tables, unhealthy rows first.</summary>
    public static IReadOnlyList<string> RenderLines(
        NetworkOverview overview, int width = int.MaxValue, int height = int.MaxValue, ScreenState? screen = null)
    {
        screen ??= new ScreenState();
        List<string> lines = [.. HealthText.RenderLines(overview, width, isCompact: true)];
        var nodeCount = overview.Nodes.Count;
        lines.Add(TextWidth.Truncate($"network {overview.Network:N}, {nodeCount} {Phrases.Pluralize(nodeCount, "node", "nodes")}", width));
        if (screen.ShowsEvents)
        {
            lines.AddRange("", TextWidth.Truncate("EVENTS", width));
            var eventLines = overview.MergedEvents.Select(item => HealthText.FormatEvent(item, overview.At));
            lines.AddRange(eventLines.Where(line => screen.Matches([line])).Select(line => TextWidth.Truncate(line, width)));
            return [.. lines.Take(height)];
        }

        (string Title, TextTable Table)[] sections =
        [
            ("NODES", BuildNodeTable(overview, screen)),
            ("COLLECTIONS", BuildCollectionTable(overview, screen)),
            ("GROUPS", BuildGroupTable(overview, screen)),
            ("STREAMS", BuildStreamTable(overview, screen)),
            ("SHARED SUBSCRIPTIONS", BuildSubscriptionTable(overview, screen)),
            ("FUNCTIONS", BuildFunctionTable(overview, screen)),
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
        { Outage: { } outage, LatestOutageStart: not null } => $"no answer since about {HealthText.FormatTime(outage.Since, now)}",
        { Outage: { } outage, State: NodeState.Unresponsive } => $"no answer since {HealthText.FormatTime(outage.Since, now)}",
        { Outage: { } outage } => $"unreachable since {HealthText.FormatTime(outage.Since, now)}",
        { State: NodeState.Up, Uptime: { } uptime } =>
            $"up {DurationText.Format(TimeSpan.FromSeconds(Math.Max(1, Math.Floor(uptime.TotalSeconds))))}",
        { State: NodeState.UpWithoutStatus } => "up, no status report",
        _ => Unknown,
    };

    /// <summary>Returns the number of rows for each section, shrinking the longest sections first.</summary>
    private static int[] AllocateRows(int[] requestedRows, int height)
    {
        const int overheadLines = 3; // a blank line, the title and the column headers
        var rows = (int[])requestedRows.Clone();
        var excessLines = rows.Sum(static count => (long)count + overheadLines) - height;
        for (; excessLines > 0 && rows.Any(static count => count > 1); excessLines--)
            rows[Array.IndexOf(rows, rows.Max())]--;
        return rows;
    }

    private static TextTable BuildNodeTable(NetworkOverview overview, ScreenState screen)
    {
        // In all tables, a column is (title, drop order). A narrow terminal drops the highest number first, and never drops 0.
        var hasZones = overview.Nodes.Any(static node => node.Zone is not null);
        (string, int)[] zoneColumn = hasZones ? [("ZONE", 3)] : [];
        var table = new TextTable(
        [
            ("NAME", 0), ("STATE", 0), ("REACHES", 3), ("LEADS", 5), ("PATH", 2), ("RTT", 1), ("CPU %", 4),
            .. zoneColumn, ("ID", 6), ("ADDRESS", 8), ("VERSION", OverviewJson.GetVersions(overview).Count > 1 ? 1 : 9), ("TAGS", 7),
        ]);

        // Nodes probe each other. REACHES shows how many of the running nodes answered a node's probes.
        var runningNodes = overview.Nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet();
        var probesByNode = overview.Paths.Where(path => runningNodes.Contains(path.To)).ToLookup(static path => path.From, static path => path.State);
        var groupsByLeader = overview.Groups.ToLookup(static group => group.Leader, static group => group.Name);

        // A search for the name of a group or stream also finds the nodes that take part in it.
        var groupNames = overview.Groups.SelectMany(static group => group.Members.Select(member => (member.Node, group.Name)));
        var streamNames = overview.Streams.SelectMany(static stream => GetNodes(stream).Select(node => (Node: node, stream.Name)));
        var namesByNode = groupNames.Concat(streamNames).ToLookup(static pair => pair.Node, static pair => pair.Name);
        var nodes = screen.Sort(overview.Nodes, n => (n.Name, overview.Health.GetLevel(n.Id), Load: n.CpuPercent, Delay: n.Rtt?.TotalSeconds));
        foreach (var node in nodes)
        {
            var probedCount = probesByNode[node.Id].Count();
            var reachableCount = probesByNode[node.Id].Count(static state => state != PeerProbeState.Unresponsive);
            var reachText = reachableCount == probedCount ? $"all {probedCount}" : $"{reachableCount} of {probedCount}";
            string[] zoneCell = hasZones ? [node.Zone ?? Unknown] : [];
            string[] row =
            [
                HealthText.GetSeverityMarker(overview.Health.GetLevel(node.Id)) + node.Name, FormatNodeState(node, overview.At),
                probedCount == 0 ? Unknown : reachText,
                groupsByLeader[node.Id].Any() ? Phrases.FormatList(groupsByLeader[node.Id]) : Unknown,
                OverviewJson.GetJsonValue(node.Path) ?? Unknown, FormatCell(node.Rtt),
                node.CpuPercent?.ToString("0", CultureInfo.InvariantCulture) ?? Unknown, .. zoneCell,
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
            ("NAME", 0), ("TYPE", 6), ("PRODUCERS", 7), ("CONSUMERS", 4),
            ("SENT/S", 1), ("READ/S", 3), ("BYTES/S", 8), ("MISSED", 2), ("SLOWEST", 5), ("ID", 9));
        var streams = screen.Sort(
            overview.Streams.Where(s => screen.Matches([s.Name, s.Type, .. GetNodes(s).Select(overview.GetNodeName)])),
            s => (s.Name, overview.Health.GetLevel(s.Id), Load: s.SendRate, Delay: s.Consumers.Max(static c => (double?)c.QueuedCount)));
        foreach (var stream in streams)
        {
            var slowestText = stream.Consumers.MaxBy(static c => c.QueuedCount) is { QueuedCount: > 0 } slowest
                ? $"{overview.GetNodeName(slowest.Node)}, {slowest.QueuedCount} behind"
                : Unknown;
            table.Add(
                HealthText.GetSeverityMarker(overview.Health.GetLevel(stream.Id)) + stream.Name, stream.Type,
                FormatCell(stream.Producers.Count), FormatCell(stream.ConsumerCount), FormatCell(stream.SendRate), FormatCell(stream.ReadRate),
                FormatCell(stream.BytesPerSecond), FormatCell(stream.MissedCount), slowestText, stream.Id.ToString("S"));
        }

        return table;
    }

    private static TextTable BuildSubscriptionTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(("NAME", 0), ("STREAM", 1), ("UNFINISHED", 3), ("OLDEST", 0), ("REDELIVERED", 4), ("ABANDONED", 2), ("MEMBERS", 0));
        foreach (var stream in overview.Streams)
        {
            foreach (var shared in stream.SharedSubscriptions)
            {
                string[] row =
                [
                    shared.Name, stream.Name, FormatCell(shared.UnfinishedCount), FormatCell(shared.UnfinishedCount > 0 ? shared.OldestAge : (TimeSpan?)null),
                    FormatCell(shared.RedeliveredCount), FormatCell(shared.AbandonedCount), shared.DescribeMembers(overview.GetNodeName),
                ];
                if (screen.Matches(row))
                    table.Add(row);
            }
        }

        return table;
    }

    private static TextTable BuildFunctionTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(("NAME", 0), ("HANDLERS", 0), ("CALLERS", 5), ("RUNNING", 4), ("WAITING", 2), ("CALLS/S", 1), ("FAILED/S", 3), ("ID", 6));
        var functions = overview.Functions.Where(f => screen.Matches([f.Name, .. f.Participants.Select(p => overview.GetNodeName(p.Node))]));
        foreach (var function in screen.Sort(functions, static f => (f.Name, Level.Healthy, Load: f.CallRate, Delay: (double?)f.Waiting)))
        {
            table.Add(
                function.Name, FormatCell(function.GetParticipants(FunctionRole.Handler).Count()), FormatCell(function.GetParticipants(FunctionRole.Caller).Count()),
                FormatCell((long?)function.Running), FormatCell(function.Waiting), FormatCell(function.CallRate), FormatCell(function.FailureRate),
                function.Id.ToString("S", null));
        }

        return table;
    }

    // One row per member. A group with an item count is a collection, and is listed in the collection table instead.
    private static TextTable BuildGroupTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(
            ("NAME", 0), ("MEMBER", 0), ("ROLE", 0), ("COMMITTED", 3), ("LAG", 2),
            ("VOTERS", 1), ("WRITES/S", 4), ("LATENCY", 5), ("TYPE", 6), ("ID", 7));
        foreach (var group in GetVisibleGroups(overview, screen).Where(static g => g.ItemCount is null))
        {
            var name = HealthText.GetSeverityMarker(overview.Health.GetLevel(group.Id)) + group.Name;
            string[] groupCells = [FormatVoters(group), FormatCell(group.Rate), FormatCell(group.WriteLatency), group.Type, group.Id.ToString("S")];
            foreach (var member in group.Members.OrderBy(member => overview.GetNodeName(member.Node), Phrases.NaturalOrder))
            {
                var committed = member.Status?.Committed.ToString() ?? Unknown;
                var lag = member.Lag?.ToString(CultureInfo.InvariantCulture) ?? Unknown;
                table.Add([name, overview.GetNodeName(member.Node), member.Role, committed, lag, .. groupCells]);
                name = ""; // only the first member's row shows the values of the whole group
                Array.Fill(groupCells, "");
            }
        }

        return table;
    }

    private static TextTable BuildCollectionTable(NetworkOverview overview, ScreenState screen)
    {
        var table = new TextTable(
            ("NAME", 0), ("ITEMS", 0), ("LEADER", 2), ("VOTERS", 1), ("MEMBERS", 6), ("LAG", 4),
            ("WRITES/S", 3), ("LATENCY", 5), ("TYPE", 7), ("COMMITTED", 9), ("ID", 8));
        foreach (var group in GetVisibleGroups(overview, screen).Where(static g => g.ItemCount is not null))
        {
            var maxLag = group.Members.Max(static m => m.Lag)?.ToString(CultureInfo.InvariantCulture) ?? Unknown;
            var committed = group.CommitIndex?.ToString(CultureInfo.InvariantCulture) ?? Unknown;
            table.Add(
                HealthText.GetSeverityMarker(overview.Health.GetLevel(group.Id)) + group.Name, FormatCell(group.ItemCount),
                group.Leader is { } leader ? overview.GetNodeName(leader) : Unknown, FormatVoters(group), FormatCell(group.Members.Count), maxLag,
                FormatCell(group.Rate), FormatCell(group.WriteLatency), group.Type, committed, group.Id.ToString("S"));
            foreach (var item in group.NamedSchema)
                table.Add(HealthText.FormatIndentedName(item.Details), FormatCell(item.Details.Count), "", "", "", "", "", "", item.Summary, "", "");
        }

        return table;
    }

    private static IEnumerable<PeerId> GetNodes(StreamView stream) => stream.Producers.Concat(stream.Consumers.Select(static c => c.Node));

    private static IEnumerable<GroupView> GetVisibleGroups(NetworkOverview overview, ScreenState screen) => screen.Sort(
        overview.Groups.Where(group => screen.Matches(
            [group.Name, group.Type, .. group.Schema.Select(static item => item.Details.Table), .. group.Members.Select(m => overview.GetNodeName(m.Node))])),
        group => (group.Name, overview.Health.GetLevel(group.Id), Load: group.Rate, Delay: group.WriteLatency?.TotalSeconds));

    private static string FormatVoters(GroupView group) => group.Quorum > 0 ? $"{group.PresentVoterCount} of {group.TargetVoterCount}" : Unknown;

    private static string FormatCell(TimeSpan? time) => time is { } duration ? DurationText.Format(duration) : Unknown;

    private static string FormatCell(double? number) =>
        number?.ToString(number < 10 ? "0.#" : "0", CultureInfo.InvariantCulture) ?? Unknown;

    private static string FormatCell(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? Unknown;

    private static string FormatCell(int number) => number.ToString(CultureInfo.InvariantCulture);
}
