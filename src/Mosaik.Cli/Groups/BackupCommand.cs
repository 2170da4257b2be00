using System.CommandLine;
using Mosaik.Cli.DataDirectories;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group backup</c>: writes one member's copy of a Raft group from its data directory to a file.</summary>
/// <remarks>The command refuses while a migration copies another collection into the group: the partial copy would look complete.</remarks>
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
        command.SetAction(static (parseResult, cancellation) =>
            GroupCommands.RunAsync("the backup was written", () => RunAsync(parseResult, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        var (nodeDirectory, id) = GroupCommands.ResolveGroup(parseResult);
        var migrationsBeforeCapture = ReadMigrations(nodeDirectory, id, cancellation);
        using var directory = nodeDirectory.CaptureGroup(id);

        // A migration can finish while the files are captured, so it must have been complete both before and after.
        var migrationsAfterCapture = ReadMigrations(nodeDirectory, id, cancellation);
        if (migrationsAfterCapture.Exists(record => !record.IsComplete || !migrationsBeforeCapture.Contains(record)))
            throw new ToolException("a migration has not finished copying into this collection; try again later, or use 'mosaik group backup-all', which includes the source");
        var group = GroupCommands.ReadGroup(directory, id);
        if (group.Log.Last.Index.IsZero)
            throw new ToolException("this member has no log entries for the group, so there is nothing to back up");
        var bytes = BackupFile.Write(parseResult.GetRequiredValue(Target), nodeDirectory, id, group.GetRequiredFiles(directory), cancellation);
        await parseResult.InvocationConfiguration.Output.WriteLineAsync(
            $"backed up group {id:S} up to entry {group.Log.Last.Index} ({GroupCommands.FormatSize(bytes)})", CancellationToken.None);
    }

    /// <summary>
    /// Returns the progress of the migrations into a group. Each migration stores its progress as a string in a separate group, a register
    /// (a single replicated value) named "TARGET.migration-ID". This method rebuilds those registers from their files.
    /// </summary>
    private static List<MigrationRecord> ReadMigrations(NodeDirectory nodeDirectory, GroupId target, CancellationToken cancellation)
    {
        List<MigrationRecord> records = [];
        var prefix = $"{nodeDirectory.TryReadMetadata(target)?.Name}.migration-";
        foreach (var id in nodeDirectory.GroupIds)
        {
            if (nodeDirectory.TryReadMetadata(id)?.Name is not { } name || !name.StartsWith(prefix, StringComparison.Ordinal))
                continue;
            using var directory = nodeDirectory.CaptureGroup(id);
            var core = new RegisterCore(valueNormalizer: null);
            var register = new Replica(core, nodeDirectory.Peer, TimeProvider.System.GetUtcNow, maxRequestAge: TimeSpan.Zero);
            foreach (var item in ExportCommand.RebuildItems(GroupCommands.ReadGroup(directory, id), register, cancellation))
            {
                if (new PostcardReader(item.GetPart(0)).TryReadString(out var text))
                    records.Add(MigrationRecord.Parse(text));
            }
        }

        return records;
    }
}
