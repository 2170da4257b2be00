using System.Buffers.Binary;
using System.IO.Hashing;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// The alignment unit of a journal (docs/protocol/storage.md). Each batch starts at a block boundary, so that a write never touches a block that
/// holds an earlier batch. A torn write can therefore corrupt only the batch that is being written.
/// </summary>
internal static class JournalBlock
{
    /// <summary>The block size in bytes, which is a multiple of every sector size in use.</summary>
    public const int Size = 4096;

    /// <summary>The storage format version. This release reads and writes only this version.</summary>
    public const uint FormatVersion = 1;

    public const int ChecksumOffset = Size - sizeof(ulong);

    private const int VersionOffset = 8; // after the magic number

    public static long RoundUp(long bytes) => (bytes + Size - 1) / Size * Size;

    /// <summary>Adds the magic number, the format version and the checksum to a file's header block, whose other fields are already written.</summary>
    public static void CompleteHeader(Span<byte> block, ReadOnlySpan<byte> magic)
    {
        magic.CopyTo(block);
        BinaryPrimitives.WriteUInt32LittleEndian(block[VersionOffset..], FormatVersion);
        BinaryPrimitives.WriteUInt64LittleEndian(block[ChecksumOffset..], XxHash3.HashToUInt64(block[..ChecksumOffset]));
    }

    /// <exception cref="JournalFormatException">The header was written by a newer release.</exception>
    public static bool IsValidHeader(ReadOnlySpan<byte> block, ReadOnlySpan<byte> magic)
    {
        if (block.Length < Size || !block.StartsWith(magic)
            || BinaryPrimitives.ReadUInt64LittleEndian(block[ChecksumOffset..]) != XxHash3.HashToUInt64(block[..ChecksumOffset]))
            return false;
        var format = BinaryPrimitives.ReadUInt32LittleEndian(block[VersionOffset..]);
        return format == FormatVersion ? true : throw new JournalFormatException(format);
    }
}
