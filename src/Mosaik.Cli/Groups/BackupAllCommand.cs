using System.CommandLine;
using Mosaik.Cli.Folders;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group backup-all</c>: writes one backup file for each group in a data directory.</summary>
internal static class BackupAllCommand
{
    private const int MaxNameLength = 60;

    private static readonly Argument<string> Target =
        GroupCommands.NonEmptyArgument("DIRECTORY", "The directory for the backup files. It is created if it does not exist, and must be empty.");

    public static Command Create()
    {
        var command = new Command(
            "backup-all", "Writes a backup file for every group and collection in a data directory. Safe to use while the node is running.")
        {
            Target, GroupCommands.Data,
        };
        command.SetAction(static (parsed, cancellation) => GroupCommands.RunAsync("all backups were written", () => RunAsync(parsed, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var (node, target) = (NodeFolder.Open(parsed.GetRequiredValue(GroupCommands.Data)), parsed.GetRequiredValue(Target));
        if (Directory.CreateDirectory(target).EnumerateFileSystemInfos().Any())
            throw new ToolException($"'{target}' is not empty, and a backup never overwrites a file; choose another directory");
        var (written, failed) = (0, 0);
        foreach (var id in node.Groups)
        {
            try
            {
                if (Write(node, id, target, cancellation) is not { } report)
                    continue;
                written++;
                await parsed.InvocationConfiguration.Output.WriteLineAsync(report);
            }
            catch (Exception error) when (error is ToolException or IOException or UnauthorizedAccessException)
            {
                failed++;
                await parsed.InvocationConfiguration.Error.WriteLineAsync(UntrustedText.SanitizeLine($"mosaik: group {id:S}: {error.Message}"));
            }
        }

        if (failed > 0)
            throw new ToolException($"the backup is incomplete: {failed} of {failed + written} groups could not be backed up");
        if (written == 0)
            throw new ToolException("this member has no log entries for any group, so there is nothing to back up");
    }

    /// <returns>The result message to print, or null if the group was skipped because it has no log entries.</returns>
    private static string? Write(NodeFolder node, GroupId id, string target, CancellationToken cancellation)
    {
        using var folder = FrozenFolder.Capture(node.PathOf(id));
        if (folder.List().Count == 0 || GroupCommands.Read(folder, id) is not { Log.Last.Index.IsZero: false } group)
            return null;

        // A name can be any string, so only characters that every file system accepts are kept. The id makes the file name unique.
        var name = string.Concat((group.Metadata.Name ?? group.Metadata.Label.Split(' ')[0]).Take(MaxNameLength).Select(static c => char.IsAsciiLetterOrDigit(c) ? c : '_'));
        var file = $"{name}-{id:S}.backup";
        var bytes = BackupFile.Write(Path.Combine(target, file), node, id, group.RequiredFiles(folder), cancellation);
        return $"backed up group {id:S} up to entry {group.Log.Last.Index} to {file} ({GroupCommands.FormatSize(bytes)})";
    }
}
