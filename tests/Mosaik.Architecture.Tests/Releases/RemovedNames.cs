using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests.Releases;

/// <summary>Finds the names that a release has and that today's version lacks.</summary>
internal static partial class RemovedNames
{
    /// <summary>
    /// Compares the lines of two <see cref="PublicSurface"/>s. A removed type stands for its members, and for a member without a name of its own,
    /// such as a constructor.
    /// </summary>
    public static IEnumerable<(string Name, string Subject)> InApi(IEnumerable<string> released, IReadOnlySet<string> today)
    {
        var types = today.Select(Parse).Select(static line => line.Type).ToHashSet(StringComparer.Ordinal);
        foreach (var (type, member) in released.Where(line => !today.Contains(line)).Select(Parse).Distinct())
        {
            var hasOwnName = types.Contains(type) && member is not (null or "new" or "Item" or ['o', 'p', '_', ..]);
            yield return hasOwnName ? (member!, $"{type}.{member}") : (type.Split('.')[^1], type); // a member with a name is not null
        }
    }

    /// <summary>Compares two versions of the CLI reference. An option counts for each command, and a removed command stands for its options.</summary>
    public static IEnumerable<(string Name, string Subject)> InCli(IEnumerable<string> released, IEnumerable<string> today)
    {
        var current = ReadCli(today).ToHashSet();
        return from entry in ReadCli(released)
               where !current.Contains(entry)
               select current.Contains((entry.Command, "")) ? (entry.Option, $"{entry.Command} {entry.Option}") : (entry.Command, entry.Command);
    }

    /// <summary>Compares two versions of the list of configuration keys, whose sections can have the same key.</summary>
    public static IEnumerable<(string Name, string Subject)> InConfiguration(IEnumerable<string> released, IEnumerable<string> today)
    {
        return ReadKeys(released).Except(ReadKeys(today)).Select(static key => (key.Name, $"{key.Section}: {key.Name}"));

        static IEnumerable<(string Section, string Name)> ReadKeys(IEnumerable<string> page) =>
            from row in ReadRows(page.SkipWhile(static line => !line.StartsWith("<!--", StringComparison.Ordinal))) // the generated part
            from key in CodeSpans.Find(row.Cells[0])
            select (row.Section, key);
    }

    /// <summary>Compares the metrics in the tables of reference pages.</summary>
    public static IEnumerable<(string Name, string Subject)> InMetrics(IEnumerable<string> released, IEnumerable<string> today)
    {
        return ReadMetrics(released).Except(ReadMetrics(today), StringComparer.Ordinal).Select(static name => (name, $"the metric {name}"));

        static IEnumerable<string> ReadMetrics(IEnumerable<string> pages) =>
            ReadRows(pages).SelectMany(static row => row.Cells).Where(static cell => Metric().IsMatch(cell)).Select(static cell => cell.Trim('`'));
    }

    private static (string Type, string? Member) Parse(string line)
    {
        var match = ApiLine().Match(TypeArguments().Replace(line, ""));
        var path = match.Groups["path"].Value;
        return match.Groups["type"].Success ? (path, null) : (path[..path.LastIndexOf('.')], path.Split('.')[^1]);
    }

    /// <summary>Returns each command with an empty option, and with each of its options. The common options also count for "mosaik" alone.</summary>
    private static IEnumerable<(string Command, string Option)> ReadCli(IEnumerable<string> page) => ReadRows(page).GroupBy(static row => row.Section).SelectMany(static section =>
    {
        var commands = section.Select(static row => CliCommand().Match(row.Cells[0])).Where(static match => match.Success).Select(static match => match.Value)
            .DefaultIfEmpty("mosaik").ToList();
        var options =
            from row in section
            from span in CodeSpans.Find(row.Cells[row.Cells[0] is ['[', ..] ? 1 : 0]) // a link to the common options precedes their names
            where span is ['-', ..]
            from command in commands
            where row.Cells is not [_, _, not "All" and var users] || CodeSpans.Find(users).Any(user => command.EndsWith($" {user}", StringComparison.Ordinal))
            select (command, span.Split(' ')[0]);
        return commands.Select(static command => (command, "")).Concat(options);
    });

    private static IEnumerable<(string Section, string[] Cells)> ReadRows(IEnumerable<string> page)
    {
        var section = "";
        foreach (var line in page)
        {
            if (line is ['#', ..])
                section = line.TrimStart('#', ' ');
            else if (line is ['|', ' ', .. var cells, ' ', '|'])
                yield return (section, cells.Split(" | "));
        }
    }

    [GeneratedRegex(@"<![!\d, ]+>")]
    private static partial Regex TypeArguments();

    [GeneratedRegex(@"^(?<type>(\w+ )?(class|struct|interface|enum) )?(?<path>[\w.]+)(?<type> is )?", RegexOptions.ExplicitCapture)]
    private static partial Regex ApiLine();

    [GeneratedRegex(@"(?<=^`)mosaik( [a-z][a-z-]*)+", RegexOptions.ExplicitCapture)]
    private static partial Regex CliCommand();

    [GeneratedRegex(@"^`(mosaik|messaging)(\.\w+)+`$", RegexOptions.ExplicitCapture)]
    private static partial Regex Metric();
}
