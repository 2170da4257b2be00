using System.Buffers;
using System.CommandLine;
using System.Text;
using Mosaik.Cli.Csv;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Groups;
using Mosaik.Codecs.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Quic;

namespace Mosaik.Cli.Collections;

/// <summary>Writes the items of a collection as JSON Lines, or the rows of a table as CSV.</summary>
internal static class ItemExport
{
    private const int BufferBytes = 256 * 1024;

    public static Argument<string> DestinationArgument { get; } =
        GroupCommands.CreateNonEmptyArgument("FILE", "The file to create, which must not exist, or - for stdout.");

    public static Argument<string> OptionalDestinationArgument { get; } = CreateOptionalDestination();

    /// <summary>Writes the rows to the <see cref="DestinationArgument"/>. A canceled export leaves no file behind.</summary>
    public static void Write(ParseResult parseResult, CollectionShape shape, Layout? layout, IEnumerable<TextRow> rows, int estimatedCount, CancellationToken cancellation)
    {
        var path = parseResult.GetValue(DestinationArgument) ?? parseResult.GetValue(OptionalDestinationArgument) ?? "-";
        var (output, stderr) = (parseResult.InvocationConfiguration.Output, parseResult.InvocationConfiguration.Error);
        var csv = CsvOptions.Read(parseResult) is { } options ? new CsvExport(new(shape, layout), options) : null;
        var count = Write(path, output, stderr, rows, estimatedCount, csv, cancellation);
        if (csv is null && path.EndsWith(".csv", StringComparison.OrdinalIgnoreCase))
            stderr.WriteLine("warning: the file contains JSON Lines; for CSV, run 'mosaik table export' with --csv");
        stderr.WriteLine($"exported {count} {(count == 1 ? "item" : "items")}");
    }

    /// <summary>Writes the rows to a new file, or to <paramref name="output"/> if the path is "-". Returns their number.</summary>
    public static int Write(string path, TextWriter output, TextWriter stderr, IEnumerable<TextRow> rows, int estimatedCount, CsvExport? csv, CancellationToken cancellation)
    {
        var printsToTerminal = path == "-" && !Console.IsOutputRedirected; // a progress bar would garble the output
        var count = csv is null ? 0 : -1; // the header is not an item
        using var progress = new ProgressBar(printsToTerminal ? TextWriter.Null : stderr, estimatedCount);
        var lines = (csv?.Format(rows, cancellation) ?? rows.Select(static row => JsonText.EscapeForTerminal(FormatJson(row)))).Select(line =>
        {
            cancellation.ThrowIfCancellationRequested();
            progress.Report(++count);
            return printsToTerminal && csv is not null ? UntrustedText.Sanitize(line.TrimStart('\ufeff')) : line; // CSV cannot escape what a terminal would obey
        });
        if (path != "-")
            WriteFile(path, lines);
        foreach (var line in path == "-" ? lines : [])
            output.WriteLine(line);
        foreach (var warning in csv?.Warnings ?? [])
            stderr.WriteLine(UntrustedText.SanitizeLine($"warning: {warning}"));
        return count;
    }

    // The line order implies a list's indexes.
    public static string FormatJson(TextRow row) =>
        "{" + string.Join(',', row.Fields.Where(static column => column.Name != "index").Select(static column => $"\"{column.Name}\":{column.Json}")) + "}";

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
