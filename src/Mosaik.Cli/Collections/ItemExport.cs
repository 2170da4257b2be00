using System.Buffers;
using System.CommandLine;
using System.Text;
using Mosaik.Cli.Folders;
using Mosaik.Cli.Groups;

namespace Mosaik.Cli.Collections;

/// <summary>Writes the items of a collection as JSON Lines.</summary>
internal static class ItemExport
{
    private const int BufferBytes = 256 * 1024;

    public static Argument<string> Target { get; } = GroupCommands.NonEmptyArgument("FILE", "The file to create, which must not exist, or - for stdout.");

    /// <summary>Writes the rows to the destination that the <see cref="Target"/> argument specifies.</summary>
    /// <param name="parsed">The command line.</param>
    /// <param name="rows">The items of one snapshot.</param>
    /// <param name="total">The approximate number of items.</param>
    /// <param name="cancellation">Cancels the export. A canceled export leaves no file behind.</param>
    public static void Write(ParseResult parsed, IEnumerable<TextRow> rows, int total, CancellationToken cancellation)
    {
        var (path, output, errors) = (parsed.GetRequiredValue(Target), parsed.InvocationConfiguration.Output, parsed.InvocationConfiguration.Error);
        var count = 0;
        using (var progress = new ProgressBar(path == "-" && !Console.IsOutputRedirected ? TextWriter.Null : errors, total))
        {
            var lines = rows.Select(row =>
            {
                cancellation.ThrowIfCancellationRequested();
                progress.Show(++count);
                return $"{{{string.Join(',', row.Fields.Where(static part => part.Name != "index").Select(static part => $"\"{part.Name}\":{part.Json}"))}}}";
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

        errors.WriteLine($"exported {count} {(count == 1 ? "item" : "items")}");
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
