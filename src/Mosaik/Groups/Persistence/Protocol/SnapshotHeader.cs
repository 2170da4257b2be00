using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The first block of a snapshot file.</summary>
/// <param name="Group">The group's id.</param>
/// <param name="Cursor">The last entry that the snapshot includes.</param>
/// <param name="FirstBatch">The number of the first batch after the snapshot. That batch starts a segment.</param>
/// <param name="ConfigIndex">
/// In Majority mode, the log index of the configuration entry stored in the snapshot's first chunk, or 0 if there is none.
/// </param>
/// <param name="ContainsLogEntries">
/// Whether the snapshot contains the log entries up to <paramref name="Cursor"/> instead of the state machine's data.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SnapshotHeader(GroupId Group, LogCursor Cursor, ulong FirstBatch, LogIndex ConfigIndex, bool ContainsLogEntries)
{
    private static ReadOnlySpan<byte> Magic => "MOSKSTA1"u8;

    public void Write(Span<byte> block)
    {
        block[..JournalBlock.Size].Clear();
        Group.CopyTo(block[16..]);
        BinaryPrimitives.WriteUInt64LittleEndian(block[48..], Cursor.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(block[56..], Cursor.Index.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(block[64..], FirstBatch);
        BinaryPrimitives.WriteUInt64LittleEndian(block[72..], ConfigIndex.Value);
        block[80] = ContainsLogEntries ? (byte)1 : (byte)0;
        JournalBlock.CompleteHeader(block, Magic);
    }

    /// <summary>Returns false if the block is corrupted or is not a snapshot header.</summary>
    /// <exception cref="JournalFormatException">The header was written by a newer release.</exception>
    public static bool TryRead(ReadOnlySpan<byte> block, out SnapshotHeader header)
    {
        header = default;
        if (!JournalBlock.IsValidHeader(block, Magic))
            return false;
        header = new SnapshotHeader(
            GroupId.FromRaw(block.Slice(16, UniqueId.Length)),
            new LogCursor(
                new Term(BinaryPrimitives.ReadUInt64LittleEndian(block[48..])),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(block[56..]))),
            BinaryPrimitives.ReadUInt64LittleEndian(block[64..]),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(block[72..])),
            block[80] != 0);
        return true;
    }
}
