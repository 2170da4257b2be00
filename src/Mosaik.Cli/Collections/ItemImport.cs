using System.Text;
using System.Text.Json;
using Mosaik.Cli.Csv;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>Imports a JSON Lines or CSV file into a collection. All lines are validated before any item is written.</summary>
internal sealed class ItemImport(ImportFile file, TextWriter stderr)
{
    private const int BatchBytes = 1024 * 1024;

    /// <summary>Converts the file to JSON, or is null if the file has JSON Lines.</summary>
    public CsvImport? Csv { get; set; }

    public int ImportedCount { get; private set; }

    /// <summary>The number of items that were skipped because they had expired. The callback that writes the batches updates it.</summary>
    public int ExpiredCount { get; set; }

    /// <summary>
    /// Checks all lines, and writes their items in order. <paramref name="readItem"/> throws <see cref="FormatException"/> for an invalid
    /// item. <paramref name="writeBatch"/> must remove the items that it skips from the list, so that they are not counted.
    /// </summary>
    public async Task RunAsync<TItem>(
        string[] fields, Func<JsonElement, TItem> readItem, Func<List<TItem>, ValueTask<Revision>> writeBatch, CancellationToken cancellation)
    {
        // The validation pass retains only the last batch. If the input has several batches, it is parsed a second time for writing.
        (int Line, List<TItem> Items)[] lastBatch = []; // empty, or one batch
        var totalCount = 0;
        try
        {
            foreach (var batch in ReadBatches(fields, readItem, cancellation))
            {
                lastBatch = [batch];
                totalCount += batch.Items.Count;
            }
        }
        catch (DecoderFallbackException)
        {
            throw new ToolException($"{file.DisplayName} starts with a UTF-16 byte order mark, but is not valid UTF-16; nothing was imported");
        }

        var fitsInOneBatch = lastBatch.Sum(static batch => batch.Items.Count) == totalCount;
        var batches = fitsInOneBatch ? lastBatch : ReadBatches(fields, readItem, cancellation);
        using var progress = new ProgressBar(stderr, totalCount);
        foreach (var (line, items) in batches)
        {
            try
            {
                await writeBatch(items).ConfigureAwait(false);
            }
            catch (MosaikException error)
            {
                throw new ToolException($"the import stopped at line {line} of {file.DisplayName}, and all earlier lines were imported: {error.Message}");
            }

            ImportedCount += items.Count;
            progress.Report(ImportedCount + ExpiredCount);
        }

        if (ImportedCount + ExpiredCount != totalCount)
            throw new ToolException($"{file.DisplayName} has changed during the import: it had {totalCount} items, and {ImportedCount} were imported");
    }

    private static TItem ParseItem<TItem>(ReadOnlyMemory<byte> line, string[] fields, Func<JsonElement, TItem> readItem)
    {
        if (line.Length > ImportFile.MaxLineBytes)
            throw new FormatException("the line is longer than 32 MiB");
        if (line.Span.TrimStart(" \t"u8) is [(byte)'[', ..])
            throw new FormatException("expected one JSON object per line, not an array; convert an array with jq -c '.[]'");
        using var json = JsonText.Parse(line);
        if (json.RootElement.ValueKind != JsonValueKind.Object)
            throw new FormatException($"expected a JSON object with the fields {string.Join(", ", fields)}");
        foreach (var property in json.RootElement.EnumerateObject())
        {
            if (!Array.Exists(fields, field => property.NameEquals(field) || property.NameEquals(field + RawType.Base64Suffix)))
                throw new FormatException($"the field '{property.Name}' is unknown; expected {string.Join(", ", fields)}");
        }

        return readItem(json.RootElement);
    }

    private IEnumerable<(int Line, List<TItem> Items)> ReadBatches<TItem>(string[] fields, Func<JsonElement, TItem> readItem, CancellationToken cancellation)
    {
        int batchStartLine = 0, bytesLeft = 0;
        var items = new List<TItem>();
        foreach (var (lineNumber, line) in Csv?.ReadItems() ?? file.ReadLines().Select(static (line, i) => (i + 1, line)))
        {
            cancellation.ThrowIfCancellationRequested();
            if (line.Length <= ImportFile.MaxLineBytes && !line.Span.ContainsAnyExcept(" \t\r"u8))
                continue; // a blank line
            bytesLeft -= line.Length;
            if (bytesLeft < 0) // starts a new batch; also true for the first item
            {
                if (items.Count > 0)
                    yield return (batchStartLine, items);
                batchStartLine = lineNumber;
                bytesLeft = BatchBytes - line.Length;
                items = [];
            }

            try
            {
                items.Add(ParseItem(line, fields, readItem));
            }
            catch (FormatException error)
            {
                var outcome = ImportedCount == 0 ? "nothing was imported" : $"the file has changed, and the lines before line {batchStartLine} were imported";
                var hint = lineNumber == 1 && line.Span.TrimStart(" \t"u8) is not [(byte)'{' or (byte)'[', ..] ? "; to import CSV into a table, pass --csv" : "";
                throw new ToolException($"line {lineNumber} of {file.DisplayName}: {error.Message}{hint}; {outcome}");
            }
        }

        if (items.Count > 0)
            yield return (batchStartLine, items);
    }
}
