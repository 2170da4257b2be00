using System.Globalization;
using Mosaik.Hosting.Settings;

namespace Mosaik.Cli.Watching;

/// <summary>A picture as lines for a terminal of any size.</summary>
internal static class Screen
{
    private const string Unknown = "-";

    /// <summary>The lines; what does not fit is counted.</summary>
    /// <param name="picture">The network.</param>
    /// <param name="width">Characters per line.</param>
    /// <param name="height">Most lines.</param>
    public static IReadOnlyList<string> Lines(Picture picture, int width = int.MaxValue, int height = int.MaxValue)
    {
        (string Title, TextTable Table)[] sections =
        [
            ("CANNOT WRITE", Stuck(picture)),
            ("NODES", Nodes(picture)),
            ("STREAMS", Streams(picture)),
            ("GROUPS", Groups(picture)),
            ("COLLECTIONS", Collections(picture)),
        ];
        sections = [.. sections.Where(static s => s.Table.Count > 0)];
        var rows = Share(sections.Select(static s => s.Table.Count).ToArray(), height - 1);
        List<string> lines = [Cut($"network {picture.Network:S}, {picture.Nodes.Count} nodes", width)];
        for (var i = 0; i < sections.Length; i++)
        {
            var (title, table) = sections[i];
            var more = table.Count - rows[i];
            lines.Add("");
            lines.Add(Cut(string.Create(CultureInfo.InvariantCulture, $"{title}{(more > 0 ? $" (and {more} more)" : "")}"), width));
            lines.AddRange(table.Lines(width, rows[i]));
        }

        return lines.Count <= height ? lines : lines.GetRange(0, height);
    }

    /// <summary>How many rows each section may show: the longest give way.</summary>
    private static int[] Share(int[] wanted, int height)
    {
        const int frame = 3; // an empty line, the title, the heads of the columns
        var rows = (int[])wanted.Clone();
        for (var excess = rows.Sum(static r => (long)r + frame) - height; excess > 0 && rows.Length > 0 && rows.Max() > 1; excess--)
            rows[Array.IndexOf(rows, rows.Max())]--;
        return rows;
    }

    private static TextTable Stuck(Picture picture)
    {
        var table = new TextTable(("ID", 0), ("NAME", 1), ("WHY", 0));
        foreach (var group in picture.Groups)
        {
            if (group.MissingVoters is { } why)
                table.Add(group.Id.ToString("S", null), group.Name, why);
        }

        return table;
    }

    private static TextTable Nodes(Picture picture)
    {
        var table = new TextTable(("ID", 0), ("ADDRESS", 2), ("PATH", 3), ("RTT", 1), ("UP", 4), ("VERSION", 5), ("TAGS", 6));
        foreach (var node in picture.Nodes)
        {
            table.Add(
                node.Id.ToString("S"), node.Address ?? Unknown, node.Path ?? Unknown, node.Rtt is { } rtt ? DurationText.Of(rtt) : Unknown,
                DurationText.Of(TimeSpan.FromSeconds(Math.Floor(node.Uptime.TotalSeconds))), node.Version ?? "tells no figures",
                string.Join(",", node.Tags));
        }

        return table;
    }

    private static TextTable Streams(Picture picture)
    {
        var table = new TextTable(
            ("ID", 0), ("NAME", 4), ("PRODUCERS", 6), ("CONSUMERS", 3), ("SENT/S", 1), ("TAKEN/S", 2), ("BYTES/S", 5), ("MISSED", 7));
        foreach (var stream in picture.Streams)
        {
            table.Add(
                stream.Id.ToString("S", null), stream.Name, Text(stream.Producers), Text(stream.Consumers), Text(stream.Sent), Text(stream.Taken),
                Text(stream.Bytes), Text(stream.Missed));
        }

        return table;
    }

    private static TextTable Groups(Picture picture)
    {
        var table = new TextTable(("ID", 3), ("MACHINE", 4), ("MEMBER", 0), ("ROLE", 0), ("COMMITTED", 1), ("LAG", 2), ("COMMANDS/S", 5));
        foreach (var group in picture.Groups.Where(static g => g.Items is null))
        {
            for (var i = 0; i < group.Members.Count; i++)
            {
                var member = group.Members[i];
                table.Add(
                    i == 0 ? group.Id.ToString("S", null) : "", i == 0 ? group.Name : "", member.Node.ToString("S"), member.Role,
                    member.Committed?.ToString(CultureInfo.InvariantCulture) ?? Unknown, member.Lag?.ToString(CultureInfo.InvariantCulture) ?? Unknown,
                    i == 0 ? Text(group.Rate) : "");
            }
        }

        return table;
    }

    private static TextTable Collections(Picture picture)
    {
        var table = new TextTable(
            ("ID", 2), ("COLLECTION", 0), ("ITEMS", 0), ("LEADER", 3), ("MEMBERS", 4), ("COMMITTED", 5), ("LAG", 1), ("WRITES/S", 6));
        foreach (var group in picture.Groups.Where(static g => g.Items is not null))
        {
            table.Add(
                group.Id.ToString("S", null), group.Name, Text(group.Items), group.Leader?.ToString("S") ?? Unknown, Text(group.Members.Count),
                group.Committed?.ToString(CultureInfo.InvariantCulture) ?? Unknown,
                group.Members.Max(static m => m.Lag)?.ToString(CultureInfo.InvariantCulture) ?? Unknown, Text(group.Rate));
        }

        return table;
    }

    private static string Text(double? number) =>
        number?.ToString(number < 10 ? "0.#" : "0", CultureInfo.InvariantCulture) ?? Unknown;

    private static string Text(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? Unknown;

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);

    private static string Cut(string line, int width) => line.Length <= width ? line : line[..width];
}
