namespace Mosaik.FileSystem;

/// <summary>An open file of an <see cref="IDisk"/>. Calls block.</summary>
internal interface IDiskFile : IDisposable
{
    long Length { get; }

    /// <summary>Reads at an offset. Bytes beyond the end of the file read as zeros.</summary>
    void Read(long offset, Span<byte> destination);

    /// <summary>Writes at an offset, extending the file if necessary.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes all writes durable (fsync).</summary>
    /// <exception cref="IOException">The flush has failed, and the file's content can no longer be trusted.</exception>
    void Flush();
}
