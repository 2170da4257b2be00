using Mosaik.FileSystem;

namespace Mosaik.Cli.DataDirectories;

/// <summary>
/// A read-only file in a <see cref="FrozenDirectory"/>. The content is either a memory buffer or a byte range of another file. This instance
/// does not dispose the other file.
/// </summary>
internal sealed class FrozenFile : IDiskFile
{
    private const int ChunkBytes = 1 << 20;

    private readonly IDiskFile? _source;
    private readonly long _start;
    private readonly ReadOnlyMemory<byte> _bytes;

    public FrozenFile(IDiskFile source, long start, long length) => (_source, _start, Length) = (source, start, length);

    public FrozenFile(ReadOnlyMemory<byte> bytes) => (_bytes, Length) = (bytes, bytes.Length);

    public long Length { get; }

    public void Read(long offset, Span<byte> destination)
    {
        var count = (int)Math.Clamp(Length - offset, 0, destination.Length);
        destination[count..].Clear();
        if (count == 0)
            return;
        if (_source is null)
            _bytes.Span.Slice((int)offset, count).CopyTo(destination);
        else
            _source.Read(_start + offset, destination[..count]);
    }

    public byte[] ReadAll()
    {
        var bytes = new byte[Length <= Array.MaxLength
            ? Length
            : throw new IOException(
                $"A file is {Length} bytes long, which is larger than any file that Mosaik writes.")];
        Read(0, bytes);
        return bytes;
    }

    /// <summary>Enumerates the content in chunks. Each chunk is valid only until the next is requested.</summary>
    public IEnumerable<(long At, ReadOnlyMemory<byte> Bytes)> ReadChunks(CancellationToken cancellation)
    {
        var buffer = new byte[Math.Min(Length, ChunkBytes)];
        for (long offset = 0; offset < Length; offset += buffer.Length)
        {
            cancellation.ThrowIfCancellationRequested();
            var chunk = buffer.AsMemory(0, (int)Math.Min(buffer.Length, Length - offset));
            Read(offset, chunk.Span);
            yield return (offset, chunk);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        // Safe to ignore: the only write occurs when a journal is opened, and it rewrites the last batch with the same bytes.
    }

    public void Flush()
    {
        // Nothing was written.
    }

    public void Dispose()
    {
        // FrozenDirectory.OpenFile returns the same instance on every call, so the instance must remain usable.
    }
}
