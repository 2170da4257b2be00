using System.CommandLine;
using System.Text.RegularExpressions;
using Mosaik.Cli.Commands;
using Mosaik.Cli.DataDirectories;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group …</c>: administers persisted groups and collections.</summary>
internal static partial class GroupCommands
{
    public const string GroupHelp =
        "The group's id (at least the first 6 digits), the name that the application gave it, or the type of a state machine.";

    public static readonly Option<string> DataDirectory = new("--data")
    {
        HelpName = "DIR",
        Description = "The data directory of a node.",
        Required = true,
        CustomParser = static result => NodeOptions.ParseValue(result, result.Tokens[0].Value, PathText.Read), // the option requires one value
    };

    public static readonly Argument<string> Group = CreateNonEmptyArgument("GROUP", GroupHelp);

    public static Command Create() => new("group", "Checks, backs up and recovers groups and collections.")
    {
        ListCommand.Create(), InspectCommand.Create(), StatusCommand.Create(), BackupCommand.Create(), BackupAllCommand.Create(),
        RestoreCommand.Create(), RecoverCommand.Create(), ExportCommand.Create(),
    };

    public static Argument<string> CreateNonEmptyArgument(string name, string description) => new(name)
    {
        Description = description,
        Validators =
        {
            result =>
            {
                if (result.Tokens is [var token] && string.IsNullOrWhiteSpace(token.Value))
                    result.AddError($"{name} must not be empty");
            },
        },
    };

    public static (NodeDirectory Node, GroupId Id) ResolveGroup(ParseResult parseResult)
    {
        var node = NodeDirectory.Open(parseResult.GetRequiredValue(DataDirectory));
        return (node, node.ResolveGroup(parseResult.GetRequiredValue(Group)));
    }

    /// <summary>Reads a group, or throws a <see cref="ToolException"/> if its files are unusable.</summary>
    public static StoredGroup ReadGroup(FrozenDirectory directory, GroupId id)
    {
        try
        {
            return StoredGroup.Read(directory, id);
        }
        catch (IOException error)
        {
            throw new ToolException($"'{directory.Path}' cannot be used ({StoredGroup.DescribeError(error)}); use another member or backup");
        }
    }

    /// <summary>Sanitizes text from a file for the terminal, and shortens the ids in it.</summary>
    public static string FormatForDisplay(string text) => UntrustedText.SanitizeLine(LongId().Replace(text, static id => UniqueId.From(id.Value).ToString("S", null)));

    public static string FormatSize(long bytes) => bytes switch
    {
        < 1 << 10 => $"{bytes} B",
        < 1 << 20 => $"{bytes / 1024.0:0.#} KiB",
        < 1 << 30 => $"{bytes / 1048576.0:0.#} MiB",
        _ => $"{bytes / 1073741824.0:0.#} GiB",
    };

    /// <summary>Runs a long operation, and reports a cancellation as "interrupted before <paramref name="completionText"/>".</summary>
    public static async Task<int> RunAsync(string completionText, Func<Task> work)
    {
        try
        {
            await work();
            return ExitCode.Success;
        }
        catch (OperationCanceledException)
        {
            throw new ToolException($"interrupted before {completionText}");
        }
    }

    [GeneratedRegex("[0-9a-f]{64}", RegexOptions.None, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex LongId();
}
