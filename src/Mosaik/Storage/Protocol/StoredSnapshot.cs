using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol;

/// <summary>A snapshot file whose checksums were verified. Its content stays on the disk.</summary>
/// <remarks>The file consists of a header block, chunks that are each prefixed with their length and checksum, and an end marker.</remarks>
internal sealed class StoredSnapshot(IDisk disk, string name, SnapshotHeader header)
{
    private readonly List<FileRange> _chunkRanges = [];

    public SnapshotHeader Header => header;

    public IReadOnlyList<FileRange> ChunkRanges => _chunkRanges;

    public long TotalBytes => _chunkRanges.Sum(static range => (long)range.Length);

    /// <inheritdoc cref="SnapshotWriter.Digest"/>
    public ulong Digest => _chunkRanges.Aggregate(0UL, static (digest, range) => SnapshotWriter.ExtendDigest(digest, range.Checksum));

    /// <summary>Reads the chunks one at a time, each into a new array.</summary>
    /// <exception cref="IOException">The file has changed, or cannot be read.</exception>
    public IEnumerable<ReadOnlyMemory<byte>> Chunks
    {
        get
        {
            using var file = disk.OpenFile(name);
            foreach (var range in _chunkRanges)
            {
                var chunk = GC.AllocateUninitializedArray<byte>(range.Length);
                file.Read(range.Offset, chunk);
                range.VerifyChecksum(XxHash3.HashToUInt64(chunk));
                yield return chunk;
            }
        }
    }

    /// <summary>The chunks that contain the state machine's data. The leading configuration entry, if any, is skipped.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> StateMachineChunks => Chunks.Skip(header.ConfigIndex.IsZero ? 0 : 1);

    /// <summary>Verifies a snapshot file. Returns null if any part of it is corrupted.</summary>
    /// <exception cref="JournalFormatException">The file was written by a newer release.</exception>
    public static StoredSnapshot? Read(IDisk disk, string name)
    {
        using var file = disk.OpenFile(name);
        var block = new byte[JournalBlock.Size];
        file.Read(0, block);
        if (!SnapshotHeader.TryRead(block, out var header))
            return null;
        var snapshot = new StoredSnapshot(disk, name, header);
        return snapshot.TryIndexChunks(file) ? snapshot : null;
    }

    private bool TryIndexChunks(IDiskFile file)
    {
        // Hash through a fixed-size buffer, so that a corrupted length field cannot cause a huge allocation.
        var fileLength = file.Length;
        var hash = new XxHash3();
        Span<byte> buffer = new byte[Math.Min(fileLength, 64 * 1024)];
        Span<byte> prefix = stackalloc byte[SnapshotWriter.ChunkPrefixBytes];
        long offset = JournalBlock.Size;
        while (true)
        {
            file.Read(offset, prefix);
            offset += prefix.Length;
            var length = BinaryPrimitives.ReadUInt32LittleEndian(prefix);
            var checksum = BinaryPrimitives.ReadUInt64LittleEndian(prefix[sizeof(uint)..]);
            if (length == SnapshotWriter.EndMarker)
                return checksum == (ulong)_chunkRanges.Count; // the end marker stores the chunk count in its checksum field
            if (length > Math.Min(fileLength - offset, int.MaxValue))
                return false;
            _chunkRanges.Add(new FileRange(name, offset, (int)length, checksum));
            hash.Reset();
            while (offset < _chunkRanges[^1].End)
            {
                var slice = buffer[..(int)Math.Min(buffer.Length, _chunkRanges[^1].End - offset)];
                file.Read(offset, slice);
                hash.Append(slice);
                offset += slice.Length;
            }

            if (hash.GetCurrentHashAsUInt64() != checksum)
                return false;
        }
    }
}

/// <summary>The location and checksum of bytes that were verified once and will be read again later.</summary>
internal readonly record struct FileRange(string FileName, long Offset, int Length, ulong Checksum)
{
    public long End => Offset + Length;

    public void VerifyChecksum(ulong checksum)
    {
        if (checksum != Checksum)
            throw new IOException($"'{FileName}' has changed at byte {Offset} while it was being read.");
    }
}
