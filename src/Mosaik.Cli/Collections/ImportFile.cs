using System.Text;

namespace Mosaik.Cli.Collections;

/// <summary>
/// The input file of an import. The lines can be read repeatedly without being held in memory. To allow this, piped input is first copied
/// to a temporary file.
/// </summary>
internal sealed class ImportFile(Stream content, string displayName) : IDisposable
{
    /// <summary>The maximum line length, chosen so that an item fits into one Raft command.</summary>
    public const int MaxLineBytes = 32 * 1024 * 1024;

    private const int MaxFileBytes = 1024 * 1024 * 1024, BlockBytes = 64 * 1024;

    /// <summary>Replaces invalid bytes with noncharacters. An exception could not name their line, and U+FFFD occurs in exported text.</summary>
    public static DecoderFallback InvalidBytes { get; } = new DecoderReplacementFallback("\ufdd0\ufdef\ufdd1\ufdee");

    public string DisplayName => displayName;

    /// <summary>Opens a file, or stdin if the path is "-".</summary>
    public static async Task<ImportFile> OpenAsync(string path, CancellationToken cancellation)
    {
        if (path != "-" && !File.Exists(path))
            throw new ToolException($"the file '{path}' does not exist");
        var (displayName, content) = path == "-" ? ("stdin", Console.OpenStandardInput()) : ($"'{path}'", File.OpenRead(path));
        try
        {
            if (!content.CanSeek)
            {
                await using var pipe = content;
                content = CreateTemporaryFile(displayName);
                var block = new byte[BlockBytes];
                while (content.Position <= MaxFileBytes && await pipe.ReadAsync(block, cancellation).ConfigureAwait(false) is > 0 and var length)
                    await content.WriteAsync(block.AsMemory(0, length), cancellation).ConfigureAwait(false);
            }

            return content.Length <= MaxFileBytes
                ? new ImportFile(content, displayName)
                : throw new ToolException($"{displayName} is larger than 1 GiB; split it at line ends and import the parts; nothing was imported");
        }
        catch
        {
            await content.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Returns a part of a line, unless the reader from <see cref="OpenText"/> has replaced invalid bytes in it.</summary>
    public string RequireText(StreamReader reader, string text, long line) =>
        !text.Contains(((DecoderReplacementFallback)reader.CurrentEncoding.DecoderFallback).DefaultString, StringComparison.Ordinal) ? text : throw new ToolException(
            $"line {line} of {displayName}: the text is not valid {reader.CurrentEncoding.WebName.ToUpperInvariant()}; save the file as UTF-8, or pass the encoding "
            + "of a CSV file, such as --encoding windows-1252 for Excel in Western Europe and America; nothing was imported");

    /// <summary>Enumerates the lines as UTF-8 bytes, with their numbers. The caller must reject a line that exceeds <see cref="MaxLineBytes"/>, because it is truncated.</summary>
    public IEnumerable<(int Line, ReadOnlyMemory<byte> Json)> ReadLines()
    {
        using var reader = OpenText(encoding: null);
        var line = new StringBuilder();
        for (var number = 1; !reader.EndOfStream; number++, line.Clear())
        {
            // StreamReader.ReadLine has no limit, so a file of one line could take the memory of a replica in the same container.
            int next;
            while ((next = reader.Read()) is not (-1 or '\r' or '\n') && line.Length <= MaxLineBytes)
                line.Append((char)next);
            if (next == '\r' && reader.Peek() == '\n')
                _ = reader.Read();
            yield return (number, Encoding.UTF8.GetBytes(RequireText(reader, line.ToString(), number)));
        }
    }

    /// <summary>Reads the file from its start as text.</summary>
    /// <param name="encoding">The encoding of a file without a byte order mark, with the fallback <see cref="InvalidBytes"/>, or null for UTF-8.</param>
    public StreamReader OpenText(Encoding? encoding)
    {
        content.Position = 0;
        encoding ??= Encoding.GetEncoding("utf-8", EncoderFallback.ExceptionFallback, InvalidBytes);
        return new(content, encoding, detectEncodingFromByteOrderMarks: true, BlockBytes, leaveOpen: true);
    }

    public void Dispose() => content.Dispose();

    private static FileStream CreateTemporaryFile(string displayName)
    {
        try
        {
            // GetTempFileName creates a file that only the current user can read. Deleting the file while it is open ensures that it is
            // cleaned up even if the process is killed.
            var file = new FileStream(Path.GetTempFileName(), FileMode.Open, FileAccess.ReadWrite, FileShare.Delete);
            File.Delete(file.Name);
            return file;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ToolException($"{displayName} cannot be copied to a temporary file ({error.Message.TrimEnd('.')}); set TMPDIR to a writable directory; nothing was imported");
        }
    }
}
