using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>
/// Standard error as a stream that never fails: a message that nobody can read, because the terminal was closed or the disk is full,
/// must not end the program in another way than it was about to.
/// </summary>
internal sealed class StandardError(Stream stream) : Stream
{
    private const int DescriptorOfErrors = 2;

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Has <see cref="Console"/> write its messages to such a stream.</summary>
    public static void Install()
    {
        try
        {
            Console.SetError(Inheritance.IsClosed(DescriptorOfErrors)
                ? TextWriter.Null
                : new StreamWriter(new StandardError(Console.OpenStandardError()), SystemConsole.Own.ErrorEncoding) { AutoFlush = true });
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Console.SetError(TextWriter.Null); // it is closed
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
            // There is no other place to tell it.
        }
    }

    public override void Flush()
    {
        // Nothing is kept here.
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
