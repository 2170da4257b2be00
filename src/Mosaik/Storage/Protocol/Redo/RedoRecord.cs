using System.Buffers.Binary;
using Mosaik.FileSystem;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol.Redo;

/// <summary>
/// A copy of one batch that a group wrote to a segment file of its journal (write-ahead log). The <see cref="RedoLog"/> collects such copies
/// from all groups, so that one fsync makes them all durable.
/// </summary>
/// <param name="Group">The group that wrote the batch.</param>
/// <param name="Segment">The number of the segment that contains the batch.</param>
/// <param name="SegmentChecksum">
/// The checksum of the segment's header. It distinguishes the segment from a recreated or restored segment with the same number.
/// </param>
/// <param name="Position">The offset of the batch in the segment.</param>
/// <param name="Batch">The header and body of the batch, without padding.</param>
internal readonly record struct RedoRecord(GroupId Group, ulong Segment, ulong SegmentChecksum, int Position, ReadOnlyMemory<byte> Batch)
{
    public const int HeaderLength = 56;

    // The header starts with the 32-byte group id.
    private const int SegmentOffset = 32, ChecksumOffset = 40, PositionOffset = 48, BatchLengthOffset = 52;

    public static bool TryRead(ReadOnlyMemory<byte> bytes, out RedoRecord record)
    {
        record = default;
        var span = bytes.Span;
        if (span.Length < HeaderLength)
            return false;
        var position = BinaryPrimitives.ReadInt32LittleEndian(span[PositionOffset..]);
        var length = BinaryPrimitives.ReadInt32LittleEndian(span[BatchLengthOffset..]);

        // The segment's first block is its header, so no batch starts there.
        if (position < JournalBlock.Size || length < BatchHeader.Length || length > span.Length - HeaderLength)
            return false;
        record = new RedoRecord(
            GroupId.FromRaw(span[..UniqueId.Length]),
            BinaryPrimitives.ReadUInt64LittleEndian(span[SegmentOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(span[ChecksumOffset..]),
            position,
            bytes.Slice(HeaderLength, length));
        return true;
    }

    /// <summary>
    /// Returns the records that belong in a segment file. Records beyond the end of a truncated file are omitted, because extending the
    /// file would hide the truncation from the journal.
    /// </summary>
    public static IEnumerable<RedoRecord> SelectMatching(IEnumerable<RedoRecord> records, IDiskFile segment)
    {
        var (checksum, length) = (SegmentHeader.ReadChecksum(segment), segment.Length);
        return records.Where(record => record.SegmentChecksum == checksum && record.Position <= length - record.Batch.Length);
    }

    public void WriteHeader(Span<byte> bytes)
    {
        Group.CopyTo(bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[SegmentOffset..], Segment);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[ChecksumOffset..], SegmentChecksum);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[PositionOffset..], Position);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[BatchLengthOffset..], Batch.Length);
    }
}
