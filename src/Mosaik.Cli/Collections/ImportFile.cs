using System.Buffers;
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

    public string DisplayName => displayName;

    /// <summary>Whether the file starts with a byte order mark. It is known once the file has been read.</summary>
    public bool HasByteOrderMark { get; private set; }

    /// <summary>Opens a file, or stdin if the path is "-". The input must be UTF-8, or UTF-16 with a byte order mark.</summary>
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
                content = CreateTemporaryStream();
                var block = new byte[BlockBytes];
                while (content.Position <= MaxFileBytes && await pipe.ReadAsync(block, cancellation).ConfigureAwait(false) is > 0 and var length)
                    await content.WriteAsync(block.AsMemory(0, length), cancellation).ConfigureAwait(false);
            }

            return content.Length <= MaxFileBytes
                ? new ImportFile(content, displayName)
                : throw new ToolException($"{displayName} is larger than 1 GiB; split it at line ends and import the parts; nothing was imported");
        }
        catch (Exception error)
        {
            await content.DisposeAsync().ConfigureAwait(false);
            if (error is OutOfMemoryException)
                throw new ToolException($"{displayName} does not fit in memory, and no temporary file can be created; set TMPDIR to a writable directory; nothing was imported");
            throw;
        }
    }

    /// <summary>
    /// Enumerates the lines as UTF-8 bytes. A line's memory is valid only until the next line is read. A line that exceeds
    /// <see cref="MaxLineBytes"/> may be truncated, but remains longer than the limit so that the caller can reject it.
    /// </summary>
    /// <exception cref="DecoderFallbackException">The file is not valid UTF-16.</exception>
    public IEnumerable<ReadOnlyMemory<byte>> ReadLines()
    {
        // A file without any LF is assumed to end its lines with CR.
        var separator = ReadBlocks().Any(static block => block.Span.Contains((byte)'\n')) ? (byte)'\n' : (byte)'\r';
        var line = new ArrayBufferWriter<byte>();
        foreach (var block in ReadBlocks())
        {
            var remainder = block;
            while (remainder.Span.IndexOf(separator) is >= 0 and var end)
            {
                line.Write(remainder.Span[..end]);
                yield return line.WrittenMemory;
                line.ResetWrittenCount();
                remainder = remainder[(end + 1)..];
            }

            if (line.WrittenCount <= MaxLineBytes)
                line.Write(remainder.Span);
        }

        yield return line.WrittenMemory;
    }

    /// <summary>Reads the file from its start as text. The reader throws <see cref="DecoderFallbackException"/> for invalid bytes.</summary>
    /// <param name="encoding">The encoding of a file without a byte order mark, or null for UTF-8.</param>
    public TextReader OpenText(Encoding? encoding)
    {
        var detected = SkipByteOrderMark();
        return new StreamReader(content, content.Position == 0 ? encoding ?? detected : detected, detectEncodingFromByteOrderMarks: false, BlockBytes, leaveOpen: true);
    }

    public void Dispose() => content.Dispose();

    private static Stream CreateTemporaryStream()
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
            return new MemoryStream(); // a container may have no writable directory
        }
    }

    private Encoding SkipByteOrderMark()
    {
        var start = new byte[3];
        content.Position = 0;
        _ = content.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        var isUtf16 = start is [0xff, 0xfe, _] or [0xfe, 0xff, _];
        content.Position = isUtf16 ? 2 : start is [0xef, 0xbb, 0xbf] ? 3 : 0;
        HasByteOrderMark = content.Position > 0;
        return isUtf16
            ? new UnicodeEncoding(bigEndian: start[0] == 0xfe, byteOrderMark: false, throwOnInvalidBytes: true)
            : new UTF8Encoding(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    }

    private IEnumerable<ReadOnlyMemory<byte>> ReadBlocks()
    {
        var block = new byte[BlockBytes];
        using var transcoded = SkipByteOrderMark() is UnicodeEncoding utf16 ? Encoding.CreateTranscodingStream(content, utf16, Encoding.UTF8, leaveOpen: true) : null;
        while ((transcoded ?? content).Read(block) is > 0 and var length)
            yield return block.AsMemory(0, length);
    }
}
