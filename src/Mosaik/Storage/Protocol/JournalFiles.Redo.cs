using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Storage.Protocol;

// Each group has its own journal (write-ahead log), which consists of segment files. To avoid one fsync per group, a batch can also be
// copied to the node's shared redo log, where one fsync makes the batches of all groups durable (docs/protocol/storage.md#redo-log).
internal sealed partial class JournalFiles
{
    private (ulong Segment, ulong Value) _headerChecksum; // lets a replay verify that a redo record belongs to the segment file

    /// <summary>
    /// The size of the largest batch that fits the current segment. It is 0 until the ".newest" marker file names that segment. The marker
    /// lets recovery detect a missing segment.
    /// </summary>
    public long AppendableBytes => _segmentInNewestMarker == _segment.Number ? FreeBytes : 0;

    public static string GetSegmentName(ulong number) => FormatFileName(number, SegmentExtension);

    /// <summary>
    /// Appends a batch of at most <see cref="AppendableBytes"/> to the segment and to the redo log. The caller must flush one of the two
    /// before the next write.
    /// </summary>
    public void WriteUnflushed(JournalBatch batch, in HardState state, RedoLog redo)
    {
        var file = _file!; // without a file, AppendableBytes is 0
        if (_headerChecksum.Segment != _segment.Number)
            _headerChecksum = (_segment.Number, SegmentHeader.ReadChecksum(file));
        var header = new BatchHeader(_segment.Salt, _nextBatchNumber, BatchCount: 1, BodyLength: 0, state.Term, state.Vote, state.CommitIndex);

        // Write fills in BodyLength, serializes the batch into the redo log's buffer, and writes it from there to the segment.
        var length = BatchWriter.Write(file, _position, batch, header, redo.FreeSpace.Span);
        redo.Add(new RedoRecord(_group, _segment.Number, _headerChecksum.Value, (int)_position, redo.FreeSpace[..length]));
        var size = JournalBlock.RoundUp(length);
        UpdateAverageBatchSize(size);
        Advance(size);
    }

    /// <summary>Fsyncs the current segment.</summary>
    public void Flush() => _file?.Flush();
}
