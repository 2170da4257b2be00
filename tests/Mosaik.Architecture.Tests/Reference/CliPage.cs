using System.Collections;
using System.CommandLine;
using System.Reflection;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/cli.md from the command tree that the CLI parses.</summary>
internal static class CliPage
{
    public static IEnumerable<string> Generate()
    {
        var families = ReadField<Command>("Program", "Root").Subcommands.OrderBy(static command => command.Name, StringComparer.Ordinal)
            .Select(static command => (command.Name, Commands: ListCommands(command, "mosaik").ToList())).ToList();
        var common = families.SelectMany(static family => family.Commands.SelectMany(static c => ListOptions(c.Command)).Select(FormatOption).Distinct())
            .CountBy(static row => row).Where(row => row.Value > families.Count / 2).Select(static row => row.Key).ToList();
        yield return "\n## Common options";
        yield return Markdown.FormatHeader("Option", "Description");
        foreach (var line in common.Concat(families.SelectMany(family => DescribeFamily(family.Name, family.Commands, common))))
            yield return line;

        yield return "\n## Environment variables";
        yield return Markdown.FormatHeader("Variable", "Option");
        foreach (var table in (string[])["CommonVariables", "BootstrapVariables"])
        {
            foreach (var variable in ReadField<IEnumerable>("Commands.EnvironmentOptions", table))
                yield return $"| `{ReadProperty<string>(variable, "Name")}` | `{ReadProperty<Option>(variable, "Option").Name}` |";
        }
    }

    private static IEnumerable<string> DescribeFamily(string name, List<(string Path, Command Command)> commands, List<string> common)
    {
        yield return $"\n## {name}";
        yield return Markdown.FormatHeader("Command", "Description");
        foreach (var (path, command) in commands)
        {
            var arguments = command.Arguments.Select(static a => a.Arity.MinimumNumberOfValues == 0 ? $" [{a.Name}]" : $" {a.Name}");
            var details = command.Arguments.Where(static a => a.Description is not null).Select(static a => $" `{a.Name.ToUpperInvariant()}`: {a.Description}");
            yield return $"| `{path}{string.Concat(arguments).ToUpperInvariant()}` | {Markdown.Escape(command.Description + string.Concat(details))} |";
        }

        var options = (
            from command in commands
            from option in ListOptions(command.Command)
            group command.Path by (option.Name, Row: FormatOption(option)) into paths
            let users = paths.Count() == commands.Count ? "All" : string.Join(", ", paths.Select(path => $"`{path[$"mosaik {name} ".Length..]}`"))
            select (paths.Key.Name, paths.Key.Row, Users: users)).ToLookup(option => common.Contains(option.Row));
        if (options.Count > 0)
            yield return Markdown.FormatHeader("Option", "Description", "Commands");
        foreach (var option in options[false])
            yield return $"{option.Row} {option.Users} |";
        foreach (var shared in options[true].GroupBy(static option => option.Users, static option => $"`{option.Name}`"))
            yield return Markdown.FormatRow("[Common options](#common-options)", string.Join(", ", shared), shared.Key);
    }

    private static IEnumerable<(string Path, Command Command)> ListCommands(Command command, string parent) => command.Subcommands.Count == 0
        ? [($"{parent} {command.Name}", command)]
        : command.Subcommands.Where(static child => !child.Hidden).SelectMany(child => ListCommands(child, $"{parent} {command.Name}"));

    private static IEnumerable<Option> ListOptions(Command command) => command.Options.Where(static option => !option.Hidden);

    private static string FormatOption(Option option)
    {
        var takesValue = option.ValueType != typeof(bool) && option.Arity.MaximumNumberOfValues > 0;
        var names = option.Aliases.Order(StringComparer.Ordinal).Append(takesValue ? $"{option.Name} {option.HelpName ?? "VALUE"}" : option.Name);
        var note = option.Required ? " Required." : "";
        return Markdown.FormatRow(Markdown.Escape($"`{string.Join("`, `", names)}`"), Markdown.Escape(option.Description + note));
    }

    // The CLI has no public types, so its tables are read by reflection.
    private static T ReadField<T>(string type, string name) => Assert.IsType<T>(
        Type.GetType($"Mosaik.Cli.{type}, Mosaik.Cli")?.GetField(name, BindingFlags.NonPublic | BindingFlags.Static)?.GetValue(null), exactMatch: false);

    private static T ReadProperty<T>(object owner, string name) => Assert.IsType<T>(owner.GetType().GetProperty(name)?.GetValue(owner), exactMatch: false);
}
