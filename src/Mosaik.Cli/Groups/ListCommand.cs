using System.CommandLine;
using Mosaik.Cli.Commands;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group list</c>: lists the groups in a data directory.</summary>
internal static class ListCommand
{
    private const string Intact = "intact", StaleCopy = "stale copy";

    public static Command Create()
    {
        var command = new Command(
            "list", "Lists the groups and collections in a data directory. Safe to use while the node is running.")
        {
            GroupCommands.DataDirectory, NodeOptions.Json,
        };
        command.SetAction(Run);
        return command;
    }

    /// <summary>Returns whether a readable group is intact or a stale copy, which lacks data that it once reported as durable.</summary>
    public static string GetCondition(StoredGroup group) => group.Metadata.Condition == JournalCondition.StaleCopy ? StaleCopy : Intact;

    private static int Run(ParseResult parseResult)
    {
        var node = NodeDirectory.OpenToRead(parseResult.GetRequiredValue(GroupCommands.DataDirectory));
        var output = parseResult.InvocationConfiguration.Output;
        var isRunning = node.IsInUse;
        var isJson = parseResult.GetValue(NodeOptions.Json);
        var table = new TextTable( // 0 marks a column that is never dropped to fit the width
            ("ID", 0), ("NAME", 0), ("LABEL", 0), ("SAFETY", 0), ("SIZE", 0), ("TERM", 0), ("LAST", 0), ("COMMITTED", 0), ("CONDITION", 0));
        foreach (var id in node.GroupIds)
        {
            var (group, bytes, condition) = TryRead(node, id);
            var metadata = group?.Metadata ?? node.TryReadMetadata(id);
            if (isJson)
            {
                output.WriteLine(JsonLine.Format(
                    ("id", id), ("name", metadata?.Name), ("label", metadata?.Label), ("safety", group?.Metadata.Safety), ("bytes", bytes),
                    ("term", group?.Log.Last.Term.Value),
                    ("last", group?.Log.Last.Index.Value), ("committed", group?.CommitIndex),
                    ("running", isRunning), ("integrity", condition)));
            }

            table.Add(
                id.ToString("S", null), GroupCommands.FormatForDisplay(metadata?.Name ?? "-"), GroupCommands.FormatForDisplay(metadata?.Label ?? "-"),
                GroupCommands.FormatForDisplay(group?.Metadata.Safety ?? "-"), GroupCommands.FormatSize(bytes),
                group?.Log.Last.Term.ToString() ?? "-", group?.Log.Last.Index.ToString() ?? "-", group?.CommitIndex.ToString() ?? "-",
                GroupCommands.FormatForDisplay(condition));
        }

        if (isJson)
            return ExitCode.Success;
        if (node.Network != default)
            output.WriteLine($"node {node.Peer:S} of network {node.Network:S}, {(isRunning ? "running" : "not running")}");
        output.WriteLine(table.RowCount == 0 ? "no groups" : string.Join(output.NewLine, table.RenderLines(int.MaxValue, table.RowCount)));
        return ExitCode.Success;
    }

    /// <summary>Returns a read error in <c>Condition</c> instead of throwing, so that the other groups are still listed.</summary>
    private static (StoredGroup? Group, long Bytes, string Condition) TryRead(NodeDirectory node, GroupId id)
    {
        long bytes = 0;
        try
        {
            using var directory = node.CaptureGroup(id);
            bytes = directory.ListFiles().Sum(name => directory[name].Length);
            if (directory.ListFiles().Count == 0)
                return (null, 0, "empty");
            var group = StoredGroup.Read(directory, id);
            return (group, bytes, GetCondition(group));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return (null, bytes, StoredGroup.DescribeError(error));
        }
    }
}
