using System.CommandLine;
using System.Text.Json;
using Mosaik.Cli.Csv;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Cli.Collections;

/// <summary>Imports a JSON Lines or CSV file into a collection. All lines are validated before any item is written.</summary>
internal sealed class ItemImport(ImportFile file, ParseResult parseResult)
{
    private const int BatchBytes = 1024 * 1024, ProgressItems = 100_000, MaxProblemLength = 1000;

    private static readonly Option<bool> DryRunOption = new("--dry-run")
    {
        Description = "Checks the file and prints how many rows the import would add and change, without writing.",
    };

    private static readonly Option<bool> OnlyMissingOption = new("--only-missing")
    {
        Description = "Adds only the rows whose keys do not exist. Default: the import also replaces existing rows.",
    };

    private readonly TextWriter _stderr = parseResult.InvocationConfiguration.Error;
    private readonly Dictionary<int, string> _unreadableLines = [];
    private CsvImport? _csv;
    private ReplicaCheck? _replica;
    private Action<byte[][]>? _countItem;
    private SharedMemoryLimit.ImportCheck? _memory;
    private int _processedCount, _line;
    private bool _isWriting;

    public bool IsDryRun { get; } = parseResult.GetValue(DryRunOption);

    public bool AddsOnlyMissing { get; } = parseResult.GetValue(OnlyMissingOption);

    /// <summary>Counts what the checked items add. Null outside a replica, and after the check.</summary>
    public ImportGrowth? Growth { get; private set; }

    /// <summary>The number of rows with each <see cref="RowEffect"/>, or null unless the collection is a table.</summary>
    public int[]? Effects { get; set; }

    public static Option[] GetOptions(bool isTable) => isTable ? [DryRunOption, OnlyMissingOption, ReplicaCheck.UncheckedOption] : [ReplicaCheck.UncheckedOption];

    /// <summary>Imports the file, and prints the result.</summary>
    public async Task RunAsync(ReplicaCheck? replica, TextCollection collection, CollectionShape shape, Layout? layout, CancellationToken cancellation)
    {
        (shape.Types[^1] as RawType)?.KeepsUnfitJson = parseResult.GetValue(ReplicaCheck.UncheckedOption);
        _replica = replica;
        _memory = SharedMemoryLimit.BeginImport(parseResult, IsDryRun);
        Growth = _memory is null ? null : new();
        var keyPart = Array.FindIndex(shape.Kind.Roles, static role => role is "key" or "element");
        _countItem = Growth is null ? null : parts => Growth.AddItem(parts, keyPart, collection.Reader.State.Items);
        try
        {
            _csv = CsvOptions.Read(parseResult) is { } options ? new CsvImport(file, new(shape, layout), options, _stderr) : null;
            await collection.ImportAsync(this, cancellation).ConfigureAwait(false);
        }
        catch (OutOfMemoryException)
        {
            throw new ToolException(
                $"line {Math.Max(_line, 1)} of {file.DisplayName}: the command ran out of memory, of which it may use {Usage.FormatBytes(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes)}; "
                + $"give it more memory, or split the file and import the parts; {(_isWriting ? "the earlier lines may have been imported" : "nothing was imported")}");
        }

        if (Effects is not null)
        {
            await _stderr.WriteLineAsync(
                $"{Count(RowEffect.Added)} added, {Count(RowEffect.Changed)} changed, {Count(RowEffect.Unchanged)} unchanged"
                + (AddsOnlyMissing ? $", {Count(RowEffect.Kept)} kept although the file differs" : ""), CancellationToken.None).ConfigureAwait(false);
        }

        // Scripts parse the last line.
        var (count, expired) = (_processedCount - Count(RowEffect.Kept) - Count(RowEffect.Expired), Count(RowEffect.Expired));
        var (items, skipped) = ($"{count} {(count == 1 ? "item" : "items")}", expired == 0 ? "" : $", and {(IsDryRun ? "skip" : "skipped")} {expired} that had expired");
        await _stderr.WriteLineAsync(IsDryRun ? $"would import {items}{skipped}; nothing was written" : $"imported {items}{skipped}", CancellationToken.None).ConfigureAwait(false);

        int Count(RowEffect effect) => Effects?[(int)effect] ?? 0;
    }

    /// <summary>Refuses a line whose item the application cannot read. A table calls this method only for the rows that it writes.</summary>
    public void RequireReadable(int line)
    {
        if (_unreadableLines.TryGetValue(line, out var problem))
            throw new RefusedRowException(line, $"the application cannot read the item: {problem.TrimEnd('.')}; correct the line{_csv?.Advice}, {ReplicaCheck.Escape}");
    }

    /// <summary>Checks all lines, and writes their items in order. <paramref name="readItem"/> throws <see cref="FormatException"/> for an invalid item.</summary>
    public Task RunAsync<TItem>(
        string[] fields, Func<JsonElement, TItem> readItem, Func<TItem, byte[][]> encode, Func<List<TItem>, ValueTask<Revision>> writeBatch, CancellationToken cancellation)
    {
        return RunAsync(fields, (json, _) => readItem(json), encode, CheckBatch, writeBatch, cancellation);

        void CheckBatch(List<TItem> items)
        {
            foreach (var line in _unreadableLines.Keys.Order())
                RequireReadable(line);
            items.ForEach(item => _countItem?.Invoke(encode(item)));
        }
    }

    /// <summary>Also passes the line to <paramref name="readItem"/>, and each batch to <paramref name="checkBatch"/> before the first write.</summary>
    /// <remarks><paramref name="checkBatch"/> adds its items to <see cref="Growth"/>.</remarks>
    public async Task RunAsync<TItem>(
        string[] fields, Func<JsonElement, int, TItem> readItem, Func<TItem, byte[][]> encode, Action<List<TItem>> checkBatch,
        Func<List<TItem>, ValueTask<Revision>> writeBatch, CancellationToken cancellation)
    {
        // The validation pass retains only the last batch. If the input has several batches, it is parsed a second time for writing.
        (List<int> Lines, List<TItem> Items)[] lastBatch = []; // empty, or one batch
        var totalCount = 0;
        try
        {
            foreach (var batch in ReadBatches(fields, readItem, cancellation))
            {
                lastBatch = [batch];
                totalCount += batch.Items.Count;
                if (_replica is not null)
                    await FindUnreadableLinesAsync(_replica, batch.Lines.Zip(batch.Items.Select(encode)), cancellation).ConfigureAwait(false);
                checkBatch(batch.Items);
                if (Growth is not null)
                    _memory?.Check(Growth.CompressedBytes, Growth.UncompressedBytes, $"up to line {_line} of {file.DisplayName}");
                if (PassesMilestone(totalCount, batch.Items.Count))
                    await _stderr.WriteLineAsync($"checked {totalCount} items", CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (RefusedRowException error)
        {
            throw new ToolException($"line {error.Line} of {file.DisplayName}: {Shorten(error.Message)}; nothing was imported");
        }

        if (IsDryRun)
        {
            _processedCount = totalCount;
            return;
        }

        var fitsInOneBatch = lastBatch.Sum(static batch => batch.Items.Count) == totalCount;
        var batches = fitsInOneBatch ? lastBatch : ReadBatches(fields, readItem, cancellation);
        using var progress = new ProgressBar(_stderr, totalCount);
        (_isWriting, Growth) = (true, null); // releases the memory of the check
        foreach (var (lines, items) in batches)
        {
            try
            {
                await writeBatch(items).ConfigureAwait(false);
            }
            catch (Exception error) when (error is MosaikException or RefusedRowException)
            {
                var cause = error is RefusedRowException refusal ? $"in line {refusal.Line}, {Shorten(error.Message)}, and repeat the import" : error.Message;
                throw new ToolException($"the import stopped at line {lines[0]} of {file.DisplayName}, and all earlier lines were imported: {cause}");
            }

            _processedCount += items.Count;
            progress.Report(_processedCount);
            if (!progress.IsVisible && PassesMilestone(_processedCount, items.Count))
                await _stderr.WriteLineAsync($"processed {_processedCount} of {totalCount} items", CancellationToken.None).ConfigureAwait(false);
        }

        if (_processedCount != totalCount)
            throw new ToolException($"{file.DisplayName} has changed during the import: it had {totalCount} items, and {_processedCount} were imported");
    }

    private static bool PassesMilestone(int count, int step) => count % ProgressItems < step;

    // A message may quote a value of many megabytes.
    private static string Shorten(string problem) => problem.Length <= MaxProblemLength ? problem : $"{problem[..(MaxProblemLength / 2)]}…{problem[^(MaxProblemLength / 2)..]}";

    private static TItem ParseItem<TItem>(ReadOnlyMemory<byte> line, int lineNumber, string[] fields, Func<JsonElement, int, TItem> readItem)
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

        return readItem(json.RootElement, lineNumber);
    }

    private async Task FindUnreadableLinesAsync(ReplicaCheck replica, IEnumerable<(int Line, byte[][] Parts)> items, CancellationToken cancellation)
    {
        foreach (var chunk in items.Chunk(ClusterReply.MaxItemsPerBatch))
        {
            foreach (var (item, problem) in chunk.Zip(await replica.FindProblemsAsync(Array.ConvertAll(chunk, static item => item.Parts), cancellation).ConfigureAwait(false)))
            {
                if (problem is not null)
                    _unreadableLines[item.Line] = string.Intern(problem); // a million unchanged rows can have the same problem
            }
        }
    }

    private IEnumerable<(List<int> Lines, List<TItem> Items)> ReadBatches<TItem>(string[] fields, Func<JsonElement, int, TItem> readItem, CancellationToken cancellation)
    {
        var (lines, items, batchBytes) = (new List<int>(), new List<TItem>(), 0);
        foreach (var (lineNumber, line) in _csv?.ReadItems() ?? file.ReadLines())
        {
            cancellation.ThrowIfCancellationRequested();
            if (line.Length <= ImportFile.MaxLineBytes && !line.Span.ContainsAnyExcept(" \t"u8))
                continue; // a blank line
            if (items.Count > 0 && batchBytes + line.Length > BatchBytes)
            {
                yield return (lines, items);
                (lines, items, batchBytes) = ([], [], 0);
            }

            lines.Add(_line = lineNumber);
            batchBytes += line.Length;
            try
            {
                items.Add(ParseItem(line, lineNumber, fields, readItem));
            }
            catch (FormatException error)
            {
                var outcome = _processedCount == 0 ? "nothing was imported" : $"the file has changed, and the lines before line {lines[0]} were imported";
                var hint = lineNumber == 1 && line.Span.TrimStart(" \t"u8) is not [(byte)'{' or (byte)'[', ..] ? "; to import CSV into a table, pass --csv" : "";
                throw new ToolException($"line {lineNumber} of {file.DisplayName}: {Shorten(error.Message)}{hint}; {outcome}");
            }
        }

        if (items.Count > 0)
            yield return (lines, items);
    }
}

/// <summary>Thrown when the row in a line of an imported file violates a unique index, or the application cannot read it.</summary>
internal sealed class RefusedRowException(int line, string message) : Exception(message)
{
    public int Line => line;
}
