using System.CommandLine;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Csv;
using Mosaik.Cli.Groups;
using Mosaik.FileSystem.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Postcard.Layouts;
using Mosaik.Quic;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Databases;

/// <summary><c>mosaik database export</c>: writes each table of one state of a database to a file that <c>mosaik table import</c> reads.</summary>
internal static class DatabaseExport
{
    public static Argument<string> Destination { get; } = GroupCommands.CreateNonEmptyArgument("DIRECTORY", "The directory to create, which must not exist.");

    public static async Task RunAsync(CommandContext context, RawDatabase database, CancellationToken cancellation)
    {
        var (state, stderr) = (database.ReadState(), context.ParseResult.InvocationConfiguration.Error);
        var path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(context.ParseResult.GetRequiredValue(Destination)));
        if (Path.Exists(path))
            throw new ToolException($"'{path}' already exists, and an export never overwrites a directory; choose another name");
        if (Path.GetDirectoryName(path) is not { } parent || !Directory.Exists(parent))
            throw new ToolException($"the parent directory of '{path}' does not exist");

        // The directory gets its name last, so that an interrupted export cannot pass for the whole database.
        var temporary = $"{path}.{Guid.NewGuid():N}.tmp";
        _ = OperatingSystem.IsWindows()
            ? Directory.CreateDirectory(temporary)
            : Directory.CreateDirectory(temporary, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        try
        {
            var (tableCount, rowCount) = (0, 0L);
            foreach (var table in state.Catalog.Tables)
            {
                var (rows, refusal) = TableExport.Create(state, table.Name);
                if (rows is null)
                {
                    await stderr.WriteLineAsync(UntrustedText.SanitizeLine($"warning: a table is omitted, because {refusal}"), CancellationToken.None);
                    continue;
                }

                var (shape, layout) = (new CollectionShape(TableKind.Instance, [new RawType(table.KeyType), new RawType(table.ValueType)]), Layout.Decode(table.Layout));
                shape.ApplyLayout(layout);
                var csv = CsvOptions.Read(context.ParseResult) is { } options ? new CsvExport(new(shape, layout), options) : null;
                var file = Path.Combine(temporary, GetFileName(state.Catalog.GetDisplayName(table)) + (csv is null ? ".jsonl" : ".csv"));
                rowCount += ItemExport.Write(file, TextWriter.Null, stderr, rows.Items.Select(shape.ToRow), rows.Count, csv, cancellation);
                tableCount++;
            }

            Directory.Move(temporary, path);
            new SystemDisk(parent).FlushDirectory();
            await stderr.WriteLineAsync($"exported {Phrases.FormatCount(rowCount, "row")} of {Phrases.FormatCount(tableCount, "table")} at revision {state.Revision}",
                CancellationToken.None);
        }
        finally
        {
            if (Directory.Exists(temporary))
                Directory.Delete(temporary, recursive: true);
        }
    }

    // The catalog comes from the network, so a name must not be able to leave the directory.
    private static string GetFileName(string table) =>
        string.Concat(table.Select(static character => char.IsLetterOrDigit(character) || character is '.' or '-' or '_' or '$' ? $"{character}" : $"%{(int)character:X4}"));
}
