using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.FileSystem;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>A snapshot that was read from the disk, with all its checksums verified.</summary>
/// <param name="Header">The header of the file.</param>
/// <param name="Pieces">The content, in the pieces in which it was written.</param>
internal sealed record StoredSnapshot(SnapshotHeader Header, IReadOnlyList<ReadOnlyMemory<byte>> Pieces)
{
    public long Bytes => Pieces.Sum(static piece => (long)piece.Length);

    /// <summary>Reads a snapshot file. Returns null if any part of it is corrupted.</summary>
    /// <exception cref="JournalFormatException">A later version has written it.</exception>
    public static StoredSnapshot? Read(IDisk disk, string name)
    {
        using var file = disk.OpenFile(name);
        var block = new byte[JournalBlock.Size];
        file.Read(0, block);
        return SnapshotHeader.TryRead(block, out var header) && ReadPieces(file) is { } pieces ? new StoredSnapshot(header, pieces) : null;
    }

    private static List<ReadOnlyMemory<byte>>? ReadPieces(IDiskFile file)
    {
        List<ReadOnlyMemory<byte>> pieces = [];
        Span<byte> head = stackalloc byte[SnapshotWriter.PiecePrefixBytes];
        for (long at = JournalBlock.Size; ;)
        {
            file.Read(at, head);
            at += head.Length;
            var length = BinaryPrimitives.ReadUInt32LittleEndian(head);
            var checksum = BinaryPrimitives.ReadUInt64LittleEndian(head[sizeof(uint)..]);
            if (length == SnapshotWriter.End)
                return checksum == (ulong)pieces.Count ? pieces : null;
            if (length > file.Length - at)
                return null;
            var piece = GC.AllocateUninitializedArray<byte>((int)length);
            file.Read(at, piece);
            at += length;
            if (XxHash3.HashToUInt64(piece) != checksum)
                return null;
            pieces.Add(piece);
        }
    }
}
