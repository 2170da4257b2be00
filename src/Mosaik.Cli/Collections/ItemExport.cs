using System.Buffers;
using System.CommandLine;
using System.Text;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Groups;

namespace Mosaik.Cli.Collections;

/// <summary>Writes the items of a collection as JSON Lines.</summary>
internal static class ItemExport
{
    private const int BufferBytes = 256 * 1024;

    public static Argument<string> DestinationArgument { get; } = GroupCommands.CreateNonEmptyArgument("FILE", "The file to create, which must not exist, or - for stdout.");

    /// <summary>Writes the rows to the destination that the <see cref="DestinationArgument"/> argument specifies.</summary>
    /// <param name="parseResult">The command line.</param>
    /// <param name="rows">The items of one snapshot.</param>
    /// <param name="estimatedCount">The approximate number of items.</param>
    /// <param name="cancellation">Cancels the export. A canceled export leaves no file behind.</param>
    public static void Write(ParseResult parseResult, IEnumerable<TextRow> rows, int estimatedCount, CancellationToken cancellation)
    {
        var (path, output, stderr) = (parseResult.GetRequiredValue(DestinationArgument), parseResult.InvocationConfiguration.Output, parseResult.InvocationConfiguration.Error);
        var count = 0;
        using (var progress = new ProgressBar(path == "-" && !Console.IsOutputRedirected ? TextWriter.Null : stderr, estimatedCount))
        {
            var lines = rows.Select(row =>
            {
                cancellation.ThrowIfCancellationRequested();
                progress.Report(++count);
                return $"{{{string.Join(',', row.Fields.Where(static column => column.Name != "index").Select(static column => $"\"{column.Name}\":{column.Json}"))}}}";
            });
            if (path != "-")
            {
                WriteFile(path, lines);
            }
            else
            {
                foreach (var line in lines)
                    output.WriteLine(line);
            }
        }

        stderr.WriteLine($"exported {count} {(count == 1 ? "item" : "items")}");
    }

    private static void WriteFile(string path, IEnumerable<string> lines) => NewFile.Write(path, "an export", file =>
    {
        var (buffer, length) = (new ArrayBufferWriter<byte>(), 0L);
        foreach (var line in lines)
        {
            Encoding.UTF8.GetBytes(line + "\n", buffer);
            if (buffer.WrittenCount < BufferBytes)
                continue;
            file.Write(length, buffer.WrittenSpan);
            length += buffer.WrittenCount;
            buffer.ResetWrittenCount();
        }

        file.Write(length, buffer.WrittenSpan);
        return length + buffer.WrittenCount;
    });
}
