using System.CommandLine;
using Mosaik.Cli.DataDirectories;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group backup</c>: writes one member's copy of a group to a file.</summary>
internal static class BackupCommand
{
    private static readonly Argument<string> Target =
        GroupCommands.CreateNonEmptyArgument("FILE", "The backup file to create. It must not exist.");

    public static Command Create()
    {
        var command = new Command(
            "backup", "Writes one member's copy of a group to a backup file. Safe to use while the node is running.")
        {
            GroupCommands.Group, Target, GroupCommands.DataDirectory,
        };
        command.SetAction(static (parseResult, cancellation) => GroupCommands.RunAsync("the backup was written", () => RunAsync(parseResult, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        var (nodeDirectory, id) = GroupCommands.ResolveGroup(parseResult);
        var migrationsBeforeCapture = ReadMigrations(nodeDirectory, id, cancellation);
        using var directory = nodeDirectory.CaptureGroup(id);

        // A partly copied collection that is restored without its source would open as if it were complete. The records are read before and
        // after the files are captured, because a migration can finish in between.
        if (ReadMigrations(nodeDirectory, id, cancellation).Exists(record => !record.IsComplete || !migrationsBeforeCapture.Contains(record)))
            throw new ToolException("a migration has not finished copying into this collection; try again later, or use 'mosaik group backup-all', which includes the source");
        var group = GroupCommands.ReadGroup(directory, id);
        if (group.Log.Last.Index.IsZero)
            throw new ToolException("this member has no log entries for the group, so there is nothing to back up");
        var bytes = BackupFile.Write(parseResult.GetRequiredValue(Target), nodeDirectory, id, group.GetRequiredFiles(directory), cancellation);
        await parseResult.InvocationConfiguration.Output.WriteLineAsync(
            $"backed up group {id:S} up to entry {group.Log.Last.Index} ({GroupCommands.FormatSize(bytes)})");
    }

    /// <summary>Returns the progress records of the migrations whose target has the name of this group.</summary>
    private static List<MigrationRecord> ReadMigrations(NodeDirectory nodeDirectory, GroupId target, CancellationToken cancellation)
    {
        List<MigrationRecord> records = [];
        var prefix = $"{nodeDirectory.TryReadMetadata(target)?.Name}.migration-";
        foreach (var id in nodeDirectory.GroupIds.Where(id => nodeDirectory.TryReadMetadata(id)?.Name?.StartsWith(prefix, StringComparison.Ordinal) == true))
        {
            using var directory = nodeDirectory.CaptureGroup(id);
            var register = new Replica(new RegisterCore(null), nodeDirectory.Peer, TimeProvider.System.GetUtcNow, TimeSpan.Zero);
            foreach (var item in ExportCommand.RebuildItems(GroupCommands.ReadGroup(directory, id), register, cancellation))
            {
                if (new PostcardReader(item.GetPart(0)).TryReadString(out var text))
                    records.Add(MigrationRecord.Parse(text));
            }
        }

        return records;
    }
}
