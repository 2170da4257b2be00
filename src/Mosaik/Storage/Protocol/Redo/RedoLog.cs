using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol.Redo;

/// <summary>
/// Writes the node's redo log, which lets many Raft groups share one fsync (docs/protocol/storage.md#redo-log). Not thread-safe.
/// </summary>
/// <remarks>
/// <para>Each group appends batches to its own write-ahead log (journal), which consists of segment files. Instead of fsyncing those files,
/// the caller also adds each batch to this log as a <see cref="RedoRecord"/>. The call order is <see cref="Begin"/>, then
/// <see cref="Add"/> and <see cref="Flush"/> repeatedly, and finally <see cref="End"/>.</para>
/// <para>The redo file itself has the format of a segment. Each flush writes one <i>outer</i> batch, whose body is the new records.</para>
/// </remarks>
internal sealed class RedoLog(IDisk dataDirectory, int fileLength) : IDisposable
{
    public const string FileName = "redo";

    // The whole log is also kept in memory, because the file cannot be trusted after a failed fsync.
    private readonly byte[] _content = new byte[fileLength];
    private readonly List<RedoRecord> _records = [];
    private IDiskFile? _file;
    private BatchHeader _outerHeader;
    private int _outerBatchOffset;

    /// <summary>The records that were added since <see cref="Begin"/>.</summary>
    public IReadOnlyList<RedoRecord> Records => _records;

    /// <summary>The unused space. The caller serializes a group's batch at its start, and then calls <see cref="Add"/>.</summary>
    public Memory<byte> FreeSpace => _content.AsMemory(Math.Min(OuterBodyEnd + RedoRecord.HeaderLength, _content.Length));

    private int OuterBodyEnd => _outerBatchOffset + BatchHeader.Length + _outerHeader.BodyLength;

    /// <summary>
    /// Empties the log and sets the fence, which must not be set yet. The fence marks the data directory, so that the next start
    /// replays this log.
    /// </summary>
    /// <param name="salt">A value that every outer batch carries. A new salt invalidates the old batches that are still in the file.</param>
    public void Begin(ulong salt)
    {
        if (_file is null)
        {
            JournalFiles.PreallocateSegment(dataDirectory, _content.Length);
            dataDirectory.Rename(JournalFiles.PreallocatedName, FileName);
            dataDirectory.FlushDirectory();
            _file = dataDirectory.OpenFile(FileName);
        }

        _outerHeader = new BatchHeader { Salt = salt, Number = 1, BatchCount = 1 };
        _outerBatchOffset = JournalBlock.Size; // the first block holds the segment header
        new SegmentHeader { FirstBatch = 1, Salt = salt, Length = _content.Length }.Write(_content);
        _file.Write(0, _content.AsSpan(0, JournalBlock.Size));
        _file.Flush();
        RedoFence.Set(dataDirectory);
    }

    /// <summary>Adds a record whose batch is at the start of <see cref="FreeSpace"/>.</summary>
    public void Add(RedoRecord record)
    {
        record.WriteHeader(_content.AsSpan(OuterBodyEnd));
        var bodyLength = _outerHeader.BodyLength + RedoRecord.HeaderLength + record.Batch.Length;
        _outerHeader = _outerHeader with { BodyLength = bodyLength };
        _records.Add(record);
    }

    /// <summary>Makes the added records durable. After an exception, no record may be added until the next <see cref="Begin"/>.</summary>
    public void Flush()
    {
        if (_outerHeader.BodyLength == 0)
            return;
        var log = _file ?? throw new InvalidOperationException("The redo log is closed.");
        var bytes = _content.AsSpan(_outerBatchOffset, (int)BatchHeader.GetBatchSize(_outerHeader.BodyLength));
        _outerHeader.Write(bytes);
        log.Write(_outerBatchOffset, bytes);
        log.Flush();
        _outerHeader = _outerHeader with { Number = _outerHeader.NextNumber, BodyLength = 0 };
        _outerBatchOffset += bytes.Length;
    }

    /// <summary>Removes the fence. The groups' own segments must have been fsynced for all <see cref="Records"/>.</summary>
    public void End()
    {
        RedoFence.Remove(dataDirectory);
        _records.Clear();
    }

    /// <summary>Closes the file. A later <see cref="Begin"/> creates a new file.</summary>
    public void Dispose()
    {
        _file?.Dispose();
        _file = null;
    }
}
