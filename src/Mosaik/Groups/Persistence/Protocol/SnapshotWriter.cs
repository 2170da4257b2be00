using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.FileSystem;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// Writes a snapshot, chunk by chunk, to a temporary file that replay ignores. The snapshot takes effect only when
/// <see cref="JournalFiles.Checkpoint"/> publishes it.
/// </summary>
internal sealed class SnapshotWriter : IDisposable
{
    /// <summary>The size of each chunk's prefix, which consists of its length and its checksum.</summary>
    public const int PiecePrefixBytes = sizeof(uint) + sizeof(ulong);

    /// <summary>The length value in the prefix that ends the file. That prefix holds the number of chunks in place of a checksum.</summary>
    public const uint End = uint.MaxValue;

    // Below the threshold of the large object heap, so that saving a small snapshot does not cause a full garbage collection.
    private const int BufferLength = 64 * 1024;

    // Large snapshots are fsynced incrementally, because a single large fsync would keep the disk busy and delay the log's fsyncs.
    private const int MaxUnflushedBytes = 8 << 20;

    private readonly IDiskFile _file;
    private readonly byte[] _buffer = new byte[BufferLength];
    private long _position = JournalBlock.Size;
    private long _flushedAt;
    private int _used;
    private ulong _pieces;

    public SnapshotWriter(IDisk disk)
    {
        Disk = disk;
        _file = disk.CreateFile(Name);
    }

    public static string Name => "state.tmp";

    public IDisk Disk { get; }

    /// <summary>The size of the file so far, including buffered bytes.</summary>
    public long Length => _position + _used;

    public void Write(ReadOnlySpan<byte> piece)
    {
        WriteHead((uint)piece.Length, XxHash3.HashToUInt64(piece));
        Add(piece);
        _pieces++;
        if (_position - _flushedAt < MaxUnflushedBytes)
            return;
        _file.Flush();
        _flushedAt = _position;
    }

    /// <summary>Writes the end marker and fsyncs the file. Only the header is missing afterwards.</summary>
    public void Complete()
    {
        WriteHead(End, _pieces);
        WriteBuffer();
        _file.Flush();
    }

    /// <summary>Writes the header into the first block, and fsyncs the file.</summary>
    public void WriteHeader(in SnapshotHeader header)
    {
        Span<byte> block = stackalloc byte[JournalBlock.Size];
        header.Write(block);
        _file.Write(0, block);
        _file.Flush();
    }

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();

    private void WriteHead(uint length, ulong checksum)
    {
        Span<byte> head = stackalloc byte[PiecePrefixBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(head, length);
        BinaryPrimitives.WriteUInt64LittleEndian(head[sizeof(uint)..], checksum);
        Add(head);
    }

    private void Add(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > _buffer.Length - _used)
            WriteBuffer();
        if (bytes.Length > _buffer.Length)
        {
            _file.Write(_position, bytes);
            _position += bytes.Length;
            return;
        }

        bytes.CopyTo(_buffer.AsSpan(_used));
        _used += bytes.Length;
    }

    private void WriteBuffer()
    {
        _file.Write(_position, _buffer.AsSpan(0, _used));
        _position += _used;
        _used = 0;
    }
}
