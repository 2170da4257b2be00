using System.CommandLine;
using Mosaik.Cli.Folders;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group backup</c>: what one member has on its disk, into one file.</summary>
internal static class BackupCommand
{
    private static readonly Argument<string> Target = GroupCommands.Word("FILE", "A file that does not exist yet.");

    public static Command Create()
    {
        var command = new Command("backup", "Copies what a member has of a group into a file. Changes nothing; the node may be running.")
        {
            GroupCommands.Group, Target, GroupCommands.Data,
        };
        command.SetAction(static (parsed, cancellation) => GroupCommands.RunAsync("the backup was written", () => RunAsync(parsed, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var (node, id) = GroupCommands.Chosen(parsed);
        using var folder = FrozenFolder.Of(node.PathOf(id));
        var group = GroupCommands.Read(folder, id);
        if (group.Log.Last.Index.IsZero)
            throw new ToolException("this member has no entry of the group, so there is nothing to back up");
        var bytes = BackupFile.Write(parsed.GetRequiredValue(Target), node, id, group.NeededOf(folder), cancellation);
        await parsed.InvocationConfiguration.Output.WriteLineAsync(
            $"group {id:S} is backed up to entry {group.Log.Last.Index}, in {GroupCommands.SizeOf(bytes)}");
    }
}
