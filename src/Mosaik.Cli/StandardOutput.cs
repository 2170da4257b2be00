using System.Text;
using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>
/// Opens stdout so that a write to a closed pipe throws, which lets <c>mosaik sub … | head -1</c> exit. The default <see cref="Console"/>
/// stream silently ignores such writes.
/// </summary>
internal static class StandardOutput
{
    private const int StdoutDescriptor = 1;

    /// <summary>Opens stdout without a buffer.</summary>
    /// <remarks>If stdout is closed, the error is deferred until the first write, because some commands produce no output.</remarks>
    public static Stream Open()
    {
        try
        {
            return StartupEnvironment.IsClosed(StdoutDescriptor) ? new ClosedOutputStream() : TryOpenPipe() ?? SystemConsole.Current.OpenOutput();
        }
        catch (Exception error) when (error is UnauthorizedAccessException or IOException)
        {
            return new ClosedOutputStream();
        }
    }

    /// <summary>
    /// If stdout is redirected, makes <see cref="Console"/> use <see cref="Open"/> with UTF-8 and LF line endings, so that the output is
    /// identical on every platform. A terminal keeps its own encoding.
    /// </summary>
    public static void Install()
    {
        if (Console.IsOutputRedirected)
            Console.SetOut(new StreamWriter(Open(), new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true, NewLine = "\n" });
    }

    /// <summary>
    /// Opens stdout if it is a pipe, and otherwise returns null. Regular files are excluded because a <see cref="FileStream"/> tracks its
    /// own position, and would overwrite data that other programs append to the same file.
    /// </summary>
    private static FileStream? TryOpenPipe()
    {
        if (!Console.IsOutputRedirected || SystemConsole.Current.GetOutputHandle() is not { IsInvalid: false } handle)
            return null;
        var stream = new FileStream(handle, FileAccess.Write, bufferSize: 0);
        return stream.CanSeek ? null : stream;
    }

    private sealed class ClosedOutputStream : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

        public override void WriteByte(byte value) => Write([value]);

        public override void Write(ReadOnlySpan<byte> buffer) => throw new IOException("standard output is closed");
    }
}
