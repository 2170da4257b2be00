using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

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
    private const int GroupOffset = 16, TermOffset = 48, IndexOffset = 56, FirstBatchOffset = 64, ConfigIndexOffset = 72, EntriesFlagOffset = 80;

    private static ReadOnlySpan<byte> Magic => "MOSKSTA1"u8;

    public void Write(Span<byte> block)
    {
        block[..JournalBlock.Size].Clear();
        Group.CopyTo(block[GroupOffset..]);
        BinaryPrimitives.WriteUInt64LittleEndian(block[TermOffset..], Cursor.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(block[IndexOffset..], Cursor.Index.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(block[FirstBatchOffset..], FirstBatch);
        BinaryPrimitives.WriteUInt64LittleEndian(block[ConfigIndexOffset..], ConfigIndex.Value);
        block[EntriesFlagOffset] = ContainsLogEntries ? (byte)1 : (byte)0;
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
            GroupId.FromRaw(block.Slice(GroupOffset, UniqueId.Length)),
            new LogCursor(
                new Term(BinaryPrimitives.ReadUInt64LittleEndian(block[TermOffset..])),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(block[IndexOffset..]))),
            BinaryPrimitives.ReadUInt64LittleEndian(block[FirstBatchOffset..]),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(block[ConfigIndexOffset..])),
            block[EntriesFlagOffset] != 0);
        return true;
    }
}
