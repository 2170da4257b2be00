using System.Buffers;
using System.CommandLine;
using System.Text;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Groups;
using Mosaik.Codecs.Json;

namespace Mosaik.Cli.Collections;

/// <summary>Writes the items of a collection as JSON Lines.</summary>
internal static class ItemExport
{
    private const int BufferBytes = 256 * 1024;

    public static Argument<string> DestinationArgument { get; } =
        GroupCommands.CreateNonEmptyArgument("FILE", "The file to create, which must not exist, or - for stdout.");

    public static Argument<string> OptionalDestinationArgument { get; } = CreateOptionalDestination();

    /// <summary>Writes the rows to the <see cref="DestinationArgument"/>. A canceled export leaves no file behind.</summary>
    public static void Write(ParseResult parseResult, IEnumerable<TextRow> rows, int estimatedCount, CancellationToken cancellation)
    {
        var path = parseResult.GetValue(DestinationArgument) ?? parseResult.GetValue(OptionalDestinationArgument) ?? "-";
        var (output, stderr) = (parseResult.InvocationConfiguration.Output, parseResult.InvocationConfiguration.Error);
        var printsToTerminal = path == "-" && !Console.IsOutputRedirected; // a progress bar would garble the output
        var count = 0;
        using (var progress = new ProgressBar(printsToTerminal ? TextWriter.Null : stderr, estimatedCount))
        {
            var lines = rows.Select(row =>
            {
                cancellation.ThrowIfCancellationRequested();
                progress.Report(++count);
                var columns = row.Fields.Where(static column => column.Name != "index"); // the line order implies a list's indexes
                return JsonText.EscapeForTerminal("{" + string.Join(',', columns.Select(static column => $"\"{column.Name}\":{column.Json}")) + "}");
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

    private static Argument<string> CreateOptionalDestination()
    {
        var argument = GroupCommands.CreateNonEmptyArgument("FILE", "The file to create, which must not exist. Default: stdout.");
        argument.Arity = ArgumentArity.ZeroOrOne;
        return argument;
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
