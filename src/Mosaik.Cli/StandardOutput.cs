using System.Text;
using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>
/// Opens stdout so that a write to a closed pipe fails, which lets <c>mosaik sub … | head -1</c> exit. The stream of <see cref="Console"/>
/// silently ignores such writes.
/// </summary>
internal static class StandardOutput
{
    private const int StdoutDescriptor = 1;

    /// <summary>Opens stdout without a buffer.</summary>
    /// <remarks>A closed stdout fails only on a write, because some commands have no output.</remarks>
    public static Stream Open()
    {
        try
        {
            return StartupEnvironment.IsClosed(StdoutDescriptor) ? new Closed() : OpenPipe() ?? SystemConsole.Current.OpenOutput();
        }
        catch (Exception error) when (error is UnauthorizedAccessException or IOException)
        {
            return new Closed();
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

    /// <summary>Whether a write failed because the pipe or terminal was closed.</summary>
    public static bool HasNoReader(Exception error) => error is IOException failure && SystemConsole.Current.HasNoReader(failure);

    /// <summary>
    /// Returns null unless stdout is a pipe. A file may be shared with other programs, and a <see cref="FileStream"/> would overwrite what
    /// they append.
    /// </summary>
    private static FileStream? OpenPipe()
    {
        if (!Console.IsOutputRedirected || SystemConsole.Current.OutputHandle() is not { IsInvalid: false } handle)
            return null;
        var stream = new FileStream(handle, FileAccess.Write, bufferSize: 0);
        return stream.CanSeek ? null : stream;
    }

    private sealed class Closed : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

        public override void WriteByte(byte value) => Write([value]);

        public override void Write(ReadOnlySpan<byte> buffer) => throw new IOException("standard output is closed");
    }
}
