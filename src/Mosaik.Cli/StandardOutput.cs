using System.Text;
using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>
/// Standard output that tells when its reader has gone, so that <c>mosaik sub … | head -1</c> ends: the stream of
/// <see cref="Console"/> takes what is written to a closed pipe as if it had been read.
/// </summary>
internal static class StandardOutput
{
    private const int DescriptorOfOutput = 1;

    /// <summary>The stream, unbuffered.</summary>
    /// <remarks>One that is closed fails when it is written to: commands that have no results do not need it.</remarks>
    public static Stream Open()
    {
        try
        {
            return Inheritance.IsClosed(DescriptorOfOutput) ? new Closed() : OpenPipe() ?? SystemConsole.Own.OpenOutput();
        }
        catch (Exception error) when (error is UnauthorizedAccessException or IOException)
        {
            return new Closed();
        }
    }

    /// <summary>
    /// Has <see cref="Console"/> write to that stream if it is no terminal, and in UTF-8: the encoding of a terminal can be another one.
    /// Lines end with a line feed alone, so that results are the same bytes on every system.
    /// </summary>
    public static void Install()
    {
        if (Console.IsOutputRedirected)
            Console.SetOut(new StreamWriter(Open(), new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true, NewLine = "\n" });
    }

    /// <summary>Whether a write failed because nobody reads any more.</summary>
    public static bool HasNoReader(Exception error) => error is IOException failure && SystemConsole.Own.HasNoReader(failure);

    /// <summary>
    /// Null for what has no reader that can go. A file is among them: it may be shared with other programs, and a
    /// <see cref="FileStream"/> would write over what they have appended.
    /// </summary>
    private static FileStream? OpenPipe()
    {
        if (!Console.IsOutputRedirected || SystemConsole.Own.OutputHandle() is not { IsInvalid: false } handle)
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
