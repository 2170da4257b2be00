using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Watching;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group inspect</c>: verifies the checksums of a group's files, and prints log entries.</summary>
internal static class InspectCommand
{
    private const int MaxPreviewBytes = 32;

    private static readonly Option<LogRange?> Entries = new("--entries")
    {
        HelpName = "A..B",
        Description = "Also prints the log entries in this range. Either bound can be omitted.",
        CustomParser = ParseRange,
    };

    public static Command Create()
    {
        var command = new Command(
            "inspect",
            "Verifies the checksums of a group's files, and exits with code 1 if a file is corrupted. "
            + "Safe to use while the node is running.")
        {
            GroupCommands.Group, GroupCommands.DataDirectory, Entries,
        };
        command.SetAction(Run);
        return command;
    }

    private static int Run(ParseResult parseResult)
    {
        var (nodeDirectory, id) = GroupCommands.ResolveGroup(parseResult);
        var output = parseResult.InvocationConfiguration.Output;
        using var directory = nodeDirectory.CaptureGroup(id);
        var checks = FileCheck.CheckAll(directory).ToList();
        var table = new TextTable(("FILE", 0), ("BYTES", 0), ("CONTENT", 0));
        foreach (var check in checks)
            table.Add(check.Name, check.Bytes.ToString(), GroupCommands.FormatForDisplay(check.Description));
        foreach (var line in table.RenderLines(int.MaxValue, table.RowCount))
            output.WriteLine(line);

        var group = GroupCommands.ReadGroup(directory, id);
        output.WriteLine();
        output.WriteLine($"group:      {id}");
        output.WriteLine($"label:      {GroupCommands.FormatForDisplay(group.Metadata.Label)}");
        output.WriteLine($"safety:     {GroupCommands.FormatForDisplay(group.Metadata.Safety)}");
        output.WriteLine($"condition:  {ListCommand.GetCondition(group)}");
        output.WriteLine(
            $"term:       {group.RestoredState.HardState.Term}, voted for {group.RestoredState.HardState.Vote?.ToString() ?? "no node"}");
        output.WriteLine($"last entry: {group.Log.Last.Index} (term {group.Log.Last.Term})");
        output.WriteLine($"committed:  at least {group.CommitIndex}");
        if (parseResult.GetValue(Entries) is { } range)
            PrintEntries(group, range, output);

        // ReadGroup would have thrown if a file that the node needs were corrupted.
        if (checks.Find(static check => !check.IsIntact) is { } corruptedFile)
            throw new ToolException(
                $"'{corruptedFile.Name}' is corrupted. The node does not need this file to start, so no data is lost, but check the disk");
        return ExitCode.Success;
    }

    private static void PrintEntries(StoredGroup group, LogRange requestedRange, TextWriter output)
    {
        var availableRange = group.Log.Available;
        var first = Math.Max(Math.Max(requestedRange.Start.Value, availableRange.Start.Value), 1);
        var last = Math.Min(requestedRange.End.Value, availableRange.End.Value);
        output.WriteLine();
        if (group.RestoredState.Snapshot is { Header: { ContainsLogEntries: false } header } && requestedRange.Start <= header.Cursor.Index)
            output.WriteLine($"entries up to {header.Cursor.Index} have been compacted into the snapshot");
        for (var index = first; index <= last; index++)
        {
            if (group.Log.TryGet(new LogIndex(index), out var entry))
                output.WriteLine($"{index}  term {entry.Term}  {FormatEntry(entry.Bytes.Span, group)}");
        }
    }

    private static string FormatEntry(ReadOnlySpan<byte> entry, StoredGroup group)
    {
        if (group.HasVoterSet)
        {
            if (ConfigEntry.TryRead(entry, group.Safety.VoterCount, out var change) && change is not null)
            {
                var target = change.VoterSet.TargetSize is { } size ? $" (target {size})" : "";
                var featureLevel = change.Level > 1 ? $"; feature level {change.Level}" : "";
                return $"voters{target}: {string.Join(", ", change.VoterSet.Members)}{featureLevel}";
            }

            if (entry.SequenceEqual(ConfigEntry.NoOp.Span))
                return "no-op of a new leader";
            entry = entry[Math.Min(entry.Length, 1)..]; // skip the byte that holds the entry kind
        }

        var preview = Convert.ToHexStringLower(entry[..Math.Min(entry.Length, MaxPreviewBytes)]);
        return $"command of {entry.Length} bytes: {preview}{(entry.Length > MaxPreviewBytes ? "..." : "")}";
    }

    private static LogRange? ParseRange(ArgumentResult result)
    {
        var text = result.Tokens[0].Value; // the option requires one value
        var bounds = text.Split("..", StringSplitOptions.TrimEntries);
        var hasOneOrTwoBounds = text.Trim().Length > 0 && bounds.Length <= 2;
        if (hasOneOrTwoBounds && ParseBound(bounds[0], 0) is { } first && ParseBound(bounds[^1], ulong.MaxValue) is { } last && first <= last)
            return LogRange.FromBounds(first, last);
        result.AddError($"--entries must be an index or a range, such as 10, 10..20 or 10.., not '{text}'");
        return null;

        static ulong? ParseBound(string digits, ulong defaultValue)
        {
            if (digits.Length == 0)
                return defaultValue;
            return ulong.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var index) ? index : null;
        }
    }
}
