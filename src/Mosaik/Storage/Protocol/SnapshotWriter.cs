using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Writes a snapshot, chunk by chunk, to a temporary file that replay ignores. The snapshot takes effect only when
/// <see cref="JournalFiles.WriteCheckpoint"/> publishes it.
/// </summary>
internal sealed class SnapshotWriter(IDisk disk, string name) : IDisposable
{
    /// <summary>The size of each chunk's prefix, which consists of its length and its checksum.</summary>
    public const int ChunkPrefixBytes = sizeof(uint) + sizeof(ulong);

    /// <summary>The length value in the prefix that ends the file. That prefix holds the number of chunks in place of a checksum.</summary>
    public const uint EndMarker = uint.MaxValue;

    // Below the threshold of the large object heap, so that saving a small snapshot does not cause a full garbage collection.
    private const int BufferLength = 64 * 1024;

    // Large snapshots are fsynced incrementally, because a single large fsync would keep the disk busy and delay the log's fsyncs.
    private const int MaxUnflushedBytes = 8 << 20;

    private readonly IDiskFile _file = disk.CreateFile(name);
    private readonly byte[] _buffer = new byte[BufferLength];
    private long _position = JournalBlock.Size; // the first block is reserved for the header
    private long _flushedPosition;
    private int _bufferedBytes;
    private ulong _chunkCount;

    public SnapshotWriter(IDisk disk)
        : this(disk, TempFileName)
    {
    }

    public static string TempFileName => "state.tmp";

    /// <summary>The size of the file so far, including buffered bytes.</summary>
    public long Length => _position + _bufferedBytes;

    /// <summary>A hash of all chunks so far, in their order.</summary>
    public ulong Digest { get; private set; }

    public static ulong ExtendDigest(ulong digest, ulong chunkChecksum)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, chunkChecksum);
        return XxHash3.HashToUInt64(bytes, seed: (long)digest);
    }

    public void Write(ReadOnlySpan<byte> chunk)
    {
        var checksum = XxHash3.HashToUInt64(chunk);
        Digest = ExtendDigest(Digest, checksum);
        WritePrefix((uint)chunk.Length, checksum);
        Append(chunk);
        _chunkCount++;
        if (_position - _flushedPosition < MaxUnflushedBytes)
            return;
        _file.Flush();
        _flushedPosition = _position;
    }

    /// <summary>Writes the end marker and fsyncs the file. Only the header is missing afterwards.</summary>
    public void Complete()
    {
        WritePrefix(EndMarker, _chunkCount);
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

    public void Dispose() => _file.Dispose();

    private void WritePrefix(uint length, ulong checksum)
    {
        Span<byte> prefix = stackalloc byte[ChunkPrefixBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(prefix, length);
        BinaryPrimitives.WriteUInt64LittleEndian(prefix[sizeof(uint)..], checksum);
        Append(prefix);
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > _buffer.Length - _bufferedBytes)
            WriteBuffer();
        if (bytes.Length > _buffer.Length)
        {
            _file.Write(_position, bytes);
            _position += bytes.Length;
            return;
        }

        bytes.CopyTo(_buffer.AsSpan(_bufferedBytes));
        _bufferedBytes += bytes.Length;
    }

    private void WriteBuffer()
    {
        _file.Write(_position, _buffer.AsSpan(0, _bufferedBytes));
        _position += _bufferedBytes;
        _bufferedBytes = 0;
    }
}
