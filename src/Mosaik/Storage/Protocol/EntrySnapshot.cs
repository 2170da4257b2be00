using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Postcard;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// A substitute snapshot for state machines that do not support snapshots. It contains all log entries up to an index, and is smaller than
/// the log segments because it has no block padding. Each chunk is encoded like the body of a journal batch.
/// </summary>
internal sealed class EntrySnapshot(ILogStore log, LogIndex lastIndex) : ISnapshotReader
{
    private const int ChunkBytes = 64 * 1024;

    private readonly JournalBatch _batch = new();
    private LogIndex _nextIndex = LogIndex.One;

    public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
    {
        chunk = default;
        if (_nextIndex > lastIndex)
            return SnapshotReadResult.End;
        _batch.Clear();
        for (; _nextIndex <= lastIndex && _batch.MaxBodyBytes < ChunkBytes; _nextIndex = _nextIndex.Next)
        {
            if (!log.TryGet(_nextIndex, out var entry))
                return SnapshotReadResult.Failed;
            _batch.Append(_nextIndex, entry.Term, entry.Bytes);
        }

        var bytes = new byte[_batch.MaxBodyBytes];
        var writer = new PostcardWriter(bytes);
        _batch.Write(ref writer);
        chunk = bytes.AsMemory(0, writer.Position);
        return SnapshotReadResult.Chunk;
    }

    public void Dispose() => _batch.Clear();
}
