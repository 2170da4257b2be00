using System.CommandLine;
using Mosaik.Cli.DataDirectories;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group backup-all</c>: writes one backup file for each group in a data directory.</summary>
internal static class BackupAllCommand
{
    private const int MaxNameLength = 60;

    private static readonly Argument<string> Target =
        GroupCommands.CreateNonEmptyArgument("DIRECTORY", "The directory for the backup files. It is created if it does not exist, and must be empty.");

    public static Command Create()
    {
        var command = new Command(
            "backup-all", "Writes a backup file for every group and collection in a data directory. Safe to use while the node is running.")
        {
            Target, GroupCommands.DataDirectory,
        };
        command.SetAction(static (parseResult, cancellation) => GroupCommands.RunAsync("all backups were written", () => RunAsync(parseResult, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        var nodeDirectory = NodeDirectory.Open(parseResult.GetRequiredValue(GroupCommands.DataDirectory));
        var target = parseResult.GetRequiredValue(Target);
        if (Directory.CreateDirectory(target).EnumerateFileSystemInfos().Any())
            throw new ToolException($"'{target}' is not empty, and a backup never overwrites a file; choose another directory");
        var (writtenCount, failedCount) = (0, 0);
        foreach (var id in nodeDirectory.GroupIds)
        {
            try
            {
                if (BackUpGroup(nodeDirectory, id, target, cancellation) is not { } report)
                    continue;
                writtenCount++;
                await parseResult.InvocationConfiguration.Output.WriteLineAsync(report, CancellationToken.None);
            }
            catch (Exception error) when (error is ToolException or IOException or UnauthorizedAccessException)
            {
                failedCount++;
                await parseResult.InvocationConfiguration.Error.WriteLineAsync(UntrustedText.SanitizeLine($"mosaik: group {id:S}: {error.Message}"), CancellationToken.None);
            }
        }

        if (failedCount > 0)
            throw new ToolException($"the backup is incomplete: {failedCount} of {failedCount + writtenCount} groups could not be backed up");
        if (writtenCount == 0)
            throw new ToolException("this member has no log entries for any group, so there is nothing to back up");
    }

    /// <returns>The result message to print, or null if the group was skipped because it has no log entries.</returns>
    private static string? BackUpGroup(NodeDirectory nodeDirectory, GroupId id, string target, CancellationToken cancellation)
    {
        using var directory = nodeDirectory.CaptureGroup(id);
        if (directory.ListFiles().Count == 0 || GroupCommands.ReadGroup(directory, id) is not { Log.Last.Index.IsZero: false } group)
            return null;

        // A name can be any string, so only characters that every file system accepts are kept. The id makes the file name unique.
        var groupName = group.Metadata.Name ?? group.Metadata.Label.Split(' ')[0]; // the label is a description that starts with the group's kind
        var name = string.Concat(groupName.Take(MaxNameLength).Select(static c => char.IsAsciiLetterOrDigit(c) ? c : '_'));
        var file = $"{name}-{id:S}.backup";
        var bytes = BackupFile.Write(Path.Combine(target, file), nodeDirectory, id, group.GetRequiredFiles(directory), cancellation);
        return $"backed up group {id:S} up to entry {group.Log.Last.Index} to {file} ({GroupCommands.FormatSize(bytes)})";
    }
}
