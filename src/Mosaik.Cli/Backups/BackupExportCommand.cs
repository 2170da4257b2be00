using System.CommandLine;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Databases;
using Mosaik.Cli.Groups;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Cli.Backups;

/// <summary><c>mosaik backup export</c>: replays one group of a continuous backup in memory, and writes the items that it had at a point in time.</summary>
internal static class BackupExportCommand
{
    private static readonly Argument<string> Name = GroupCommands.CreateNonEmptyArgument(
        "NAME", "A collection, a work queue or DATABASE/TABLE. The directory that 'mosaik backup list' shows can replace the name of a group.");

    private static readonly Option<string> Time = new("--to")
    {
        HelpName = "TIME",
        Description = "The time whose state is exported, with its time zone, such as 2026-12-27T10:00Z. Default: the latest state.",
    };

    public static Command Create()
    {
        var command = new Command("export", "Writes a table or collection from the backup as JSON Lines, which 'import' reads. Needs no running cluster.")
        {
            BackupCommands.Url, Name, ItemExport.OptionalDestinationArgument, Time,
        };
        BackupCommands.Key.AddTo(command);
        BackupCommands.PreviousKey.AddTo(command);
        command.SetAction(static (parseResult, cancellation) => GroupCommands.RunAsync(
            "the export was written", () => BackupCommands.ReadAsync(parseResult, reader => RunAsync(parseResult, reader, cancellation), cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, BackupReader reader, CancellationToken cancellation)
    {
        DateTimeOffset? time = parseResult.GetValue(Time) is { } text ? BackupLocation.ParseTime(text) : null;
        var owner = await reader.ReadOwnerAsync(cancellation) ?? throw new ToolException("the URL holds no backup; check the path");
        var (directory, name, table) = FindGroup(await reader.ListGroupsAsync(static _ => true, cancellation), parseResult.GetRequiredValue(Name));
        var point = await reader.FindRestorePointAsync(directory, time, cancellation);

        // An export refuses the same times as a restore. Commands of an unknown feature level fail during the replay.
        var decision = RestorePlanCore.Decide(new RestoreFacts(point, time?.ToUnixTimeMilliseconds(), MaxFeatureLevel: int.MaxValue)
        {
            BackupStartedAt = owner.CreatedAt,
            BackupEndsAt = point?.Snapshot is not null && time is { } at ? await RestoreSurvey.FindEndAsync(reader, at, cancellation) : null,
            MayGapBeEmpty = point is { PrecedesGap: true } && await reader.HasLeaderChangedAfterAsync(point, cancellation),
        });
        if (decision.Action == RestoreAction.Refuse)
            throw new ToolException($"'{name}' cannot be exported: {decision.Reason}");
        if (point?.Snapshot is not var (snapshot, manifest))
            throw new ToolException($"the backup has no write to '{name}' until that time; choose a time that 'mosaik backup list' shows");
        await SharedMemoryLimit.CheckAsync(parseResult, manifest.TotalBytes);
        var stderr = parseResult.InvocationConfiguration.Error;
        await stderr.WriteLineAsync($"reading the state of {BackupLocation.FormatTime(point.Time)}{(decision.Reason is { } warning ? $"; warning: {warning}" : "")}",
            CancellationToken.None);
        try
        {
            await Task.Run(() => ExportCommand.Export(parseResult, $"'{name}'", point.Epoch.Record.Label, manifest.Layout, table, Replay, cancellation), cancellation);
        }
        catch (InvalidDataException error)
        {
            throw new ToolException($"the backup of '{name}' cannot be replayed; use the CLI of the release that wrote it: {error.Message}");
        }

        void Replay(Action<IEnumerable<ReadOnlyMemory<byte>>, LogCursor> restore, Action<ReadOnlySpan<byte>> apply)
        {
            var chunks = reader.ReadStateChunksAsync(point, cancellation).ToBlockingEnumerable(cancellation);
            if (!manifest.ContainsLogEntries)
                restore([.. chunks.SelectMany(static batch => batch)], new LogCursor(manifest.Term, new LogIndex(snapshot.Index)));
            foreach (var entry in reader.ReadEntriesAsync(point, cancellation).ToBlockingEnumerable(cancellation).SelectMany(static batch => batch))
            {
                if (entry.Bytes.Span is [(byte)EntryKind.Command, .. var command])
                    apply(command);
            }
        }
    }

    private static (string Directory, string Name, string? Table) FindGroup(List<(string Directory, string Name)> groups, string text)
    {
        var path = Find(text) is [] ? TablePath.Parse(text) : null;
        var name = path?.Database ?? text;
        return Find(name) switch
        {
            [var directory] => (directory, name, path?.Table),
            [] => throw new ToolException($"the URL holds no backup of '{text}'; run 'mosaik backup list' to see the names"),
            var directories => throw new ToolException($"several groups are named '{name}'; replace the name with one of their directories: {string.Join(", ", directories)}"),
        };

        List<string> Find(string candidate) => [.. from item in groups where item.Name == candidate || item.Directory == candidate select item.Directory];
    }
}
