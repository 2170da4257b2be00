using System.Text;
using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>Imports a file of JSON Lines. It checks every line before it writes the first one.</summary>
/// <param name="source">The name of the file, for messages.</param>
/// <param name="content">The text in UTF-8, without a byte order mark.</param>
/// <param name="errors">Where the progress bar is drawn.</param>
internal sealed class ItemImport(string source, ReadOnlyMemory<byte> content, TextWriter errors)
{
    /// <summary>The maximum line length, chosen so that an item fits into one command.</summary>
    public const int MaxLineBytes = 32 * 1024 * 1024;

    /// <summary>The maximum file size. The file is held in memory, because stdin cannot be read again after the check.</summary>
    public const int MaxFileBytes = 1024 * 1024 * 1024;

    private const int BatchBytes = 1024 * 1024;

    /// <summary>How many items have been written.</summary>
    public int Count { get; private set; }

    /// <summary>How many rows were skipped because they had expired.</summary>
    public int Expired { get; set; }

    /// <summary>Reads a file, or stdin for "-", in UTF-8 or in UTF-16 with a byte order mark.</summary>
    public static async Task<ItemImport> ReadAsync(string path, TextWriter errors, CancellationToken cancellation)
    {
        if (path != "-" && !File.Exists(path))
            throw new ToolException($"the file '{path}' does not exist");
        var source = path == "-" ? "stdin" : $"'{path}'";
        using var buffer = new MemoryStream();
        await using (var input = path == "-" ? Console.OpenStandardInput() : File.OpenRead(path))
        {
            var block = new byte[BatchBytes];
            while (await input.ReadAsync(block, cancellation).ConfigureAwait(false) is > 0 and var length)
            {
                if ((input.CanSeek ? input.Length : buffer.Length + length) > MaxFileBytes)
                    throw new ToolException($"{source} is larger than 1 GiB; split it at line ends and import the parts; nothing was imported");
                await buffer.WriteAsync(block.AsMemory(0, length), cancellation).ConfigureAwait(false);
            }
        }

        var bytes = buffer.GetBuffer().AsMemory(0, (int)buffer.Length);
        try
        {
            return new ItemImport(source, bytes.Span switch
            {
                [0xef, 0xbb, 0xbf, ..] => bytes[3..],
                [0xff, 0xfe, ..] or [0xfe, 0xff, ..] => Encoding.UTF8.GetBytes(
                    new UnicodeEncoding(bigEndian: bytes.Span[0] == 0xfe, byteOrderMark: false, throwOnInvalidBytes: true).GetString(bytes.Span[2..])),
                _ => bytes,
            }, errors);
        }
        catch (DecoderFallbackException)
        {
            throw new ToolException($"{source} starts with a UTF-16 byte order mark, but is not valid UTF-16; nothing was imported");
        }
    }

    /// <summary>Checks all lines, and writes their items in order.</summary>
    /// <param name="fields">The fields that an item may have.</param>
    /// <param name="read">Converts an item, and throws <see cref="FormatException"/> if it is invalid.</param>
    /// <param name="write">Writes some items as one command. It removes those that it skips from the list.</param>
    /// <param name="cancellation">Stops the import.</param>
    public async Task RunAsync<TItem>(
        string[] fields, Func<JsonElement, TItem> read, Func<List<TItem>, ValueTask<Revision>> write, CancellationToken cancellation)
    {
        var batches = Parse(fields, read, cancellation);
        using var progress = new ProgressBar(errors, batches.Sum(static batch => batch.Items.Count));
        foreach (var (line, items) in batches)
        {
            try
            {
                await write(items).ConfigureAwait(false);
            }
            catch (MosaikException error)
            {
                throw new ToolException($"the import stopped at line {line} of {source}, and all earlier lines were imported: {error.Message}");
            }

            Count += items.Count;
            progress.Show(Count + Expired);
        }
    }

    private static TItem Convert<TItem>(ReadOnlyMemory<byte> line, string[] fields, Func<JsonElement, TItem> read)
    {
        if (line.Length > MaxLineBytes)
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

        return read(json.RootElement);
    }

    private List<(int Line, List<TItem> Items)> Parse<TItem>(string[] fields, Func<JsonElement, TItem> read, CancellationToken cancellation)
    {
        List<(int Line, List<TItem> Items)> batches = [];
        var (number, bytesLeft) = (0, 0);
        foreach (var range in content.Span.Split(content.Span.Contains((byte)'\n') ? (byte)'\n' : (byte)'\r'))
        {
            cancellation.ThrowIfCancellationRequested();
            var line = content[range];
            number++;
            if (!line.Span.ContainsAnyExcept(" \t\r"u8))
                continue;
            if ((bytesLeft -= line.Length) < 0)
            {
                batches.Add((number, []));
                bytesLeft = BatchBytes - line.Length;
            }

            try
            {
                batches[^1].Items.Add(Convert(line, fields, read));
            }
            catch (FormatException error)
            {
                throw new ToolException($"line {number} of {source}: {error.Message}; nothing was imported");
            }
        }

        return batches;
    }
}
