using System.Globalization;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Showing;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Watching;

/// <summary>Renders a view of the network for a terminal of any size: the problems first, then the tables.</summary>
internal static class Screen
{
    private const string Unknown = "-";

    /// <summary>Renders the lines. Rows that do not fit are summarized as a count.</summary>
    /// <param name="picture">The network.</param>
    /// <param name="width">Characters per line.</param>
    /// <param name="height">The maximum number of lines.</param>
    /// <param name="view">The user's display settings. Null shows all tables, with unhealthy rows first.</param>
    public static IReadOnlyList<string> Lines(Picture picture, int width = int.MaxValue, int height = int.MaxValue, ScreenView? view = null)
    {
        view ??= new ScreenView();
        List<string> lines = [.. VerdictText.Lines(picture, width, isShort: true)];
        lines.Add(TextWidth.Cut($"network {picture.Network:N}, {picture.Nodes.Count} {Words.Of(picture.Nodes.Count, "node", "nodes")}", width));
        if (view.ShowsEvents)
        {
            lines.AddRange("", TextWidth.Cut("EVENTS", width));
            lines.AddRange(picture.Digest.Select(item => VerdictText.Of(item, picture.At)).Where(line => view.Finds([line])).Select(line => TextWidth.Cut(line, width)));
            return [.. lines.Take(height)];
        }

        (string Title, TextTable Table)[] sections =
        [
            ("NODES", Nodes(picture, view)),
            ("COLLECTIONS", Collections(picture, view)),
            ("GROUPS", Groups(picture, view)),
            ("STREAMS", Streams(picture, view)),
        ];
        sections = [.. sections.Where(static s => s.Table.Count > 0)];
        var rows = Share(sections.Select(static s => s.Table.Count).ToArray(), height - lines.Count);
        for (var i = 0; i < sections.Length; i++)
        {
            var (title, table) = sections[i];
            var more = table.Count - rows[i];
            lines.Add("");
            lines.Add(TextWidth.Cut($"{title}{(more > 0 ? $" (and {more} more)" : "")}", width));
            lines.AddRange(table.Lines(width, rows[i]));
        }

        return [.. lines.Take(height)];
    }

    /// <summary>Describes whether a node responds, and since when.</summary>
    public static string StateOf(NodeView node, DateTimeOffset now) => node switch
    {
        { Silence: { } silence } => $"{(node.State == NodeState.Silent ? "no answer" : "unreachable")} since {VerdictText.TimeOf(silence.Since, now)}",
        { State: NodeState.Up, Uptime: { } uptime } => $"up {DurationText.Of(TimeSpan.FromSeconds(Math.Max(1, Math.Floor(uptime.TotalSeconds))))}",
        { State: NodeState.Mute } => "up, no status report",
        _ => Unknown,
    };

    /// <summary>Returns the number of rows for each section, shrinking the longest sections first.</summary>
    private static int[] Share(int[] wanted, int height)
    {
        const int frame = 3; // a blank line, the title and the column headers
        var rows = (int[])wanted.Clone();
        for (var excess = rows.Sum(static r => (long)r + frame) - height; excess > 0 && rows.Length > 0 && rows.Max() > 1; excess--)
            rows[Array.IndexOf(rows, rows.Max())]--;
        return rows;
    }

    private static TextTable Nodes(Picture picture, ScreenView view)
    {
        var hasZones = picture.Nodes.Any(static node => node.Zone is not null);
        (string, int)[] zoneColumn = hasZones ? [("ZONE", 3)] : [];
        var table = new TextTable(
            [("NAME", 0), ("STATE", 0), ("REACHES", 3), ("LEADS", 5), ("PATH", 2), ("RTT", 1), ("CPU %", 4), .. zoneColumn, ("ID", 6), ("ADDRESS", 8), ("VERSION", 9), ("TAGS", 7)]);
        var running = picture.Nodes.Where(static node => node.State != NodeState.Silent).Select(static node => node.Id).ToHashSet();
        var ways = picture.Paths.Where(path => running.Contains(path.To)).ToLookup(static path => path.From, static path => path.State != ContactState.Silent);
        var led = picture.Groups.ToLookup(static group => group.Leader, static group => group.Name);
        var work = picture.Groups.SelectMany(static group => group.Members.Select(member => (member.Node, group.Name)))
            .Concat(picture.Streams.SelectMany(static stream => stream.Producers.Concat(stream.Consumers.Select(static c => c.Node)).Select(node => (Node: node, stream.Name))))
            .ToLookup(static part => part.Node, static part => part.Name);
        foreach (var node in view.Sort(picture.Nodes, node => (node.Name, picture.Verdict.LevelOf(node.Id), node.Processor, node.Rtt?.TotalSeconds)))
        {
            var (reached, tried) = (ways[node.Id].Count(static works => works), ways[node.Id].Count());
            string[] row =
            [
                VerdictText.MarkOf(picture.Verdict.LevelOf(node.Id)) + node.Name, StateOf(node, picture.At),
                tried == 0 ? Unknown : reached == tried ? $"all {tried}" : $"{reached} of {tried}", led[node.Id].Any() ? Words.List(led[node.Id]) : Unknown,
                PictureJson.NameOf(node.Path) ?? Unknown, Text(node.Rtt), node.Processor?.ToString("0", CultureInfo.InvariantCulture) ?? Unknown,
                .. hasZones ? [node.Zone ?? Unknown] : (string[])[],
                node.Id.ToString("S"), node.Address ?? Unknown, node.Version ?? Unknown, string.Join(",", node.Tags.Select(static tag => tag.Name)),
            ];
            if (view.Finds(row.Concat(work[node.Id])))
                table.Add(row);
        }

        return table;
    }

    private static TextTable Streams(Picture picture, ScreenView view)
    {
        var table = new TextTable(
            ("NAME", 0), ("TYPE", 6), ("PRODUCERS", 7), ("CONSUMERS", 4), ("SENT/S", 1), ("READ/S", 3), ("BYTES/S", 8), ("MISSED", 2), ("SLOWEST", 5), ("ID", 9));
        var streams = picture.Streams.Where(s => view.Finds([s.Name, s.Type, .. s.Producers.Concat(s.Consumers.Select(static c => c.Node)).Select(picture.NameOf)]));
        foreach (var stream in view.Sort(streams, s => (s.Name, picture.Verdict.LevelOf(s.Id), s.Sent, s.Consumers.Max(static c => (double?)c.Behind))))
        {
            table.Add(
                VerdictText.MarkOf(picture.Verdict.LevelOf(stream.Id)) + stream.Name, stream.Type, Text(stream.Producers.Count), Text(stream.Subscriptions),
                Text(stream.Sent), Text(stream.Taken), Text(stream.Bytes), Text(stream.Missed),
                stream.Consumers.MaxBy(static c => c.Behind) is { Behind: > 0 } last ? $"{picture.NameOf(last.Node)}, {last.Behind} behind" : Unknown,
                stream.Id.ToString("S"));
        }

        return table;
    }

    private static TextTable Groups(Picture picture, ScreenView view)
    {
        var table = new TextTable(
            ("NAME", 0), ("MEMBER", 0), ("ROLE", 0), ("COMMITTED", 3), ("LAG", 2), ("VOTERS", 1), ("WRITES/S", 4), ("LATENCY", 5), ("TYPE", 6), ("ID", 7));
        foreach (var group in Chosen(picture, view).Where(static g => g.Items is null))
        {
            foreach (var (index, member) in group.Members.OrderBy(member => picture.NameOf(member.Node), Words.Order).Index())
            {
                string[] once = index > 0 ? ["", "", "", "", ""] : [VotersOf(group), Text(group.Rate), Text(group.WriteTime), group.Type, group.Id.ToString("S")];
                table.Add(
                [
                    index > 0 ? "" : VerdictText.MarkOf(picture.Verdict.LevelOf(group.Id)) + group.Name, picture.NameOf(member.Node), member.Role,
                    member.Figures?.Committed.ToString() ?? Unknown, member.Lag?.ToString(CultureInfo.InvariantCulture) ?? Unknown, .. once,
                ]);
            }
        }

        return table;
    }

    private static TextTable Collections(Picture picture, ScreenView view)
    {
        var table = new TextTable(
            ("NAME", 0), ("ITEMS", 0), ("LEADER", 2), ("VOTERS", 1), ("MEMBERS", 6), ("LAG", 4), ("WRITES/S", 3), ("LATENCY", 5), ("TYPE", 7), ("COMMITTED", 9), ("ID", 8));
        foreach (var group in Chosen(picture, view).Where(static g => g.Items is not null))
        {
            table.Add(
                VerdictText.MarkOf(picture.Verdict.LevelOf(group.Id)) + group.Name, Text(group.Items), group.Leader is { } leader ? picture.NameOf(leader) : Unknown,
                VotersOf(group), Text(group.Members.Count), group.Members.Max(static m => m.Lag)?.ToString(CultureInfo.InvariantCulture) ?? Unknown,
                Text(group.Rate), Text(group.WriteTime), group.Type, group.Committed?.ToString(CultureInfo.InvariantCulture) ?? Unknown, group.Id.ToString("S"));
        }

        return table;
    }

    private static IEnumerable<GroupView> Chosen(Picture picture, ScreenView view) => view.Sort(
        picture.Groups.Where(group => view.Finds([group.Name, group.Type, .. group.Members.Select(member => picture.NameOf(member.Node))])),
        group => (group.Name, picture.Verdict.LevelOf(group.Id), group.Rate, group.WriteTime?.TotalSeconds));

    private static string VotersOf(GroupView group) => group.Needed > 0 ? $"{group.Present} of {group.Size}" : Unknown;

    private static string Text(TimeSpan? time) => time is { } known ? DurationText.Of(known) : Unknown;

    private static string Text(double? number) =>
        number?.ToString(number < 10 ? "0.#" : "0", CultureInfo.InvariantCulture) ?? Unknown;

    private static string Text(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? Unknown;

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
