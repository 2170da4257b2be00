namespace Mosaik.Storage;

/// <summary>An open file of an <see cref="IDisk"/>. Calls block.</summary>
internal interface IDiskFile : IDisposable
{
    /// <summary>Its size in bytes.</summary>
    long Length { get; }

    /// <summary>Reads; what lies behind the end is zero.</summary>
    void Read(long at, Span<byte> into);

    /// <summary>Writes, behind the end too.</summary>
    void Write(long at, ReadOnlySpan<byte> bytes);

    /// <summary>Puts everything that was written on the disk.</summary>
    /// <exception cref="IOException">It is not there, and the file must not be relied on any more.</exception>
    void Flush();
}
