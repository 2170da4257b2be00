using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

/// <summary>The first block of a segment (one file of a group's write-ahead journal). It identifies the file's owner and position.</summary>
/// <param name="Group">The group's id.</param>
/// <param name="Incarnation">The random id of the owning member's Raft state. A member that loses its state gets a new incarnation.</param>
/// <param name="Number">The segment number. Segments are numbered consecutively from 1.</param>
/// <param name="FirstBatch">The number of the segment's first batch. A batch is a set of log changes that are written together.</param>
/// <param name="Salt">A random value that each batch header repeats, so that the bytes of a command cannot be mistaken for a batch.</param>
/// <param name="Length">The length of the file, which never changes; 0 in old segments, which do not record it.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SegmentHeader(
    GroupId Group, Incarnation Incarnation, ulong Number, ulong FirstBatch, ulong Salt, int Length)
{
    private static ReadOnlySpan<byte> Magic => "MOSKLOG1"u8;

    public void Write(Span<byte> block)
    {
        block[..JournalBlock.Size].Clear();
        Group.CopyTo(block[16..]);
        Incarnation.CopyTo(block[48..]);
        BinaryPrimitives.WriteUInt64LittleEndian(block[64..], Number);
        BinaryPrimitives.WriteUInt64LittleEndian(block[72..], FirstBatch);
        BinaryPrimitives.WriteUInt64LittleEndian(block[80..], Salt);
        BinaryPrimitives.WriteInt32LittleEndian(block[88..], Length);
        JournalBlock.CompleteHeader(block, Magic); // adds the magic number and format version (before offset 16), and the checksum
    }

    /// <summary>Reads the checksum of a segment's header without verifying it.</summary>
    public static ulong ReadChecksum(IDiskFile segment)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        segment.Read(JournalBlock.ChecksumOffset, bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }

    /// <summary>Returns false if the block is corrupted or is not a segment header.</summary>
    /// <exception cref="JournalFormatException">The header was written by a newer release.</exception>
    public static bool TryRead(ReadOnlySpan<byte> block, out SegmentHeader header)
    {
        header = default;
        if (!JournalBlock.IsValidHeader(block, Magic))
            return false;
        header = new SegmentHeader(
            GroupId.FromRaw(block.Slice(16, UniqueId.Length)),
            Incarnation.FromRaw(block.Slice(48, Incarnation.Length)),
            BinaryPrimitives.ReadUInt64LittleEndian(block[64..]),
            BinaryPrimitives.ReadUInt64LittleEndian(block[72..]),
            BinaryPrimitives.ReadUInt64LittleEndian(block[80..]),
            BinaryPrimitives.ReadInt32LittleEndian(block[88..]));
        return true;
    }
}
