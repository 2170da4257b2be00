using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.FileSystem;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>A snapshot file whose checksums were verified. Its content stays on the disk.</summary>
internal sealed class StoredSnapshot(IDisk disk, string name, SnapshotHeader header)
{
    private readonly List<FileRange> _ranges = [];

    public SnapshotHeader Header => header;

    public IReadOnlyList<FileRange> Ranges => _ranges;

    public long Bytes => _ranges.Sum(static range => (long)range.Length);

    /// <summary>Reads the chunks one at a time, each into a new array.</summary>
    /// <exception cref="IOException">The file has changed, or cannot be read.</exception>
    public IEnumerable<ReadOnlyMemory<byte>> Pieces
    {
        get
        {
            using var file = disk.OpenFile(name);
            foreach (var range in _ranges)
            {
                var piece = GC.AllocateUninitializedArray<byte>(range.Length);
                file.Read(range.Offset, piece);
                range.Verify(XxHash3.HashToUInt64(piece));
                yield return piece;
            }
        }
    }

    /// <summary>The chunks that contain the state machine's data. The leading configuration entry, if any, is skipped.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> MachinePieces => Pieces.Skip(header.ConfigIndex.IsZero ? 0 : 1);

    /// <summary>Verifies a snapshot file. Returns null if any part of it is corrupted.</summary>
    /// <exception cref="JournalFormatException">The file was written by a newer release.</exception>
    public static StoredSnapshot? Read(IDisk disk, string name)
    {
        using var file = disk.OpenFile(name);
        var block = new byte[JournalBlock.Size];
        file.Read(0, block);
        return SnapshotHeader.TryRead(block, out var header) && new StoredSnapshot(disk, name, header) is var state && state.TryScan(file) ? state : null;
    }

    private bool TryScan(IDiskFile file)
    {
        // Hash through a fixed-size buffer, so that a corrupted length field cannot cause a huge allocation.
        var (end, hash) = (file.Length, new XxHash3());
        Span<byte> buffer = new byte[Math.Min(end, 64 * 1024)];
        Span<byte> head = stackalloc byte[SnapshotWriter.PiecePrefixBytes];
        for (long at = JournalBlock.Size; ;)
        {
            file.Read(at, head);
            at += head.Length;
            var length = BinaryPrimitives.ReadUInt32LittleEndian(head);
            var checksum = BinaryPrimitives.ReadUInt64LittleEndian(head[sizeof(uint)..]);
            if (length == SnapshotWriter.End)
                return checksum == (ulong)_ranges.Count;
            if (length > Math.Min(end - at, int.MaxValue))
                return false;
            _ranges.Add(new FileRange(name, at, (int)length, checksum));
            for (hash.Reset(); at < _ranges[^1].End;)
            {
                var part = buffer[..(int)Math.Min(buffer.Length, _ranges[^1].End - at)];
                file.Read(at, part);
                hash.Append(part);
                at += part.Length;
            }

            if (hash.GetCurrentHashAsUInt64() != checksum)
                return false;
        }
    }
}

/// <summary>The location and checksum of bytes that were verified once and will be read again later.</summary>
internal readonly record struct FileRange(string Name, long Offset, int Length, ulong Checksum)
{
    public long End => Offset + Length;

    public void Verify(ulong checksum)
    {
        if (checksum != Checksum)
            throw new IOException($"'{Name}' has changed at byte {Offset} while it was being read.");
    }
}
