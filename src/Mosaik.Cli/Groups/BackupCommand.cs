using System.CommandLine;
using Mosaik.Cli.Folders;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group backup</c>: writes one member's copy of a group to a file.</summary>
internal static class BackupCommand
{
    private static readonly Argument<string> Target =
        GroupCommands.NonEmptyArgument("FILE", "The backup file to create. It must not exist.");

    public static Command Create()
    {
        var command = new Command(
            "backup", "Writes one member's copy of a group to a backup file. Safe to use while the node is running.")
        {
            GroupCommands.Group, Target, GroupCommands.Data,
        };
        command.SetAction(static (parsed, cancellation) => GroupCommands.RunAsync("the backup was written", () => RunAsync(parsed, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var (node, id) = GroupCommands.ResolveGroup(parsed);
        using var folder = FrozenFolder.Capture(node.PathOf(id));
        var group = GroupCommands.Read(folder, id);
        if (group.Log.Last.Index.IsZero)
            throw new ToolException("this member has no log entries for the group, so there is nothing to back up");
        var bytes = BackupFile.Write(parsed.GetRequiredValue(Target), node, id, group.RequiredFiles(folder), cancellation);
        await parsed.InvocationConfiguration.Output.WriteLineAsync(
            $"backed up group {id:S} up to entry {group.Log.Last.Index} ({GroupCommands.FormatSize(bytes)})");
    }
}
