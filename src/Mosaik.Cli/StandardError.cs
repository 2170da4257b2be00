using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>Wraps stderr and ignores write errors, so that a closed terminal or a full disk does not change how the program exits.</summary>
internal sealed class StandardError(Stream stream) : Stream
{
    private const int StderrDescriptor = 2;

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Redirects <see cref="Console.Error"/> through this wrapper.</summary>
    public static void Install()
    {
        try
        {
            Console.SetError(StartupEnvironment.IsClosed(StderrDescriptor)
                ? TextWriter.Null
                : new StreamWriter(new StandardError(Console.OpenStandardError()), SystemConsole.Current.ErrorEncoding) { AutoFlush = true });
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Console.SetError(TextWriter.Null); // stderr is closed
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        try
        {
            stream.Write(buffer);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // There is nowhere else to report the error.
        }
    }

    public override void Flush()
    {
        // This stream has no buffer.
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
