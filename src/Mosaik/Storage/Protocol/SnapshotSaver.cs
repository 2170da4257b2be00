using System.Buffers;
using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Saves one snapshot while the group keeps running. On the group's event loop, it reads the snapshot from the state machine in chunks, and
/// creates one disk job at a time. It also collects the suffix: the log entries that follow the snapshot. The journal (write-ahead log)
/// will continue from the snapshot in a new segment file, which must start with those entries.
/// </summary>
internal sealed class SnapshotSaver(SnapshotPoint point, ISnapshotReader reader, JournalBatch suffix, ISnapshotReader? indexKeys = null)
{
    private const int BytesPerJob = 1 << 20;
    private const int IncomingBytesPerJob = 8 << 20; // received chunks are in memory already, and cost the event loop no time
    private const int MaxChunksPerJob = 1024;
    private const int KeyBytesPerJob = BytesPerJob / 4; // index entries are small, and each costs the event loop as much time as a row

    private readonly Queue<byte[]> _rentedBuffers = new(); // those of the running job come first
    private ISnapshotReader? _reader = reader;
    private ISnapshotReader? _keyReader = indexKeys;
    private JournalJob.Snapshot? _lastJob;
    private JournalJob.WriteChunks? _preparedJob;
    private int _runningBufferCount;
    private bool _isJobRunning;
    private bool _isAbandoned;

    public SnapshotPoint Point => point;

    /// <summary>The first batch of the segment that will follow the snapshot.</summary>
    public JournalBatch Suffix => suffix;

    /// <summary>The peer's snapshot that is being saved, until it has replaced the log or is abandoned. The suffix is empty meanwhile.</summary>
    public IncomingSnapshot? Incoming { get; set; } = reader as IncomingSnapshot;

    /// <summary>The error that caused the snapshot to be abandoned, if any.</summary>
    public Exception? Error { get; private set; }

    /// <summary>Whether entries that the snapshot covers have been rolled back or replaced, which invalidates the snapshot.</summary>
    public bool CoversRemovedEntries { get; private set; }

    /// <summary>Whether all chunks are on the disk, so that the journal can make this snapshot its current one.</summary>
    public bool IsComplete => !_isAbandoned && !_isJobRunning && _lastJob is JournalJob.WriteChunks { IsLast: true };

    /// <summary>Whether the snapshot was abandoned and its file has been deleted.</summary>
    public bool IsAbandonedAndDeleted => !_isJobRunning && _lastJob is JournalJob.Discard;

    /// <summary>Adds a write request to the suffix, or abandons the snapshot if the request removes entries that the snapshot covers.</summary>
    public void Add(WriteRequest request)
    {
        CoversRemovedEntries |= request.ReplacesLog || (request.TruncateFrom is { } firstRemoved && firstRemoved <= point.Cursor.Index);
        if (CoversRemovedEntries)
            Abandon();
        if (!_isAbandoned)
            suffix.Add(request);
    }

    /// <summary>Stops saving. The next job deletes the file.</summary>
    public void Abandon()
    {
        (_isAbandoned, Incoming) = (true, null);
        suffix.Clear();
        DisposeReader();
    }

    /// <summary>Reads the chunks of the next job while the disk writes the running one. That is faster, but leaves the event loop less idle time.</summary>
    public void ReadAhead()
    {
        if (_isJobRunning && _reader is not null and not IncomingSnapshot)
            _preparedJob ??= CreateWriteJob();
    }

    /// <summary>Returns the next job, or null if a job is still running or no work remains.</summary>
    public JournalJob? TakeNextJob()
    {
        if (_isJobRunning || IsComplete || IsAbandonedAndDeleted || Incoming is { IsWaiting: true })
            return null;
        _lastJob = _isAbandoned ? null : _preparedJob ?? CreateWriteJob();
        _lastJob ??= new JournalJob.Discard(IsAfterError: Error is not null); // the snapshot was abandoned, either earlier or by a failure in CreateWriteJob
        (_isJobRunning, _preparedJob, _runningBufferCount) = (true, null, _rentedBuffers.Count);
        return _lastJob;
    }

    /// <summary>Handles the outcome of the running job. An error abandons the snapshot.</summary>
    public void OnCompleted(Exception? error)
    {
        _isJobRunning = false;
        for (; _runningBufferCount > 0; _runningBufferCount--)
            ArrayPool<byte>.Shared.Return(_rentedBuffers.Dequeue());
        if (error is not null && !_isAbandoned)
            Fail(error);
    }

    private JournalJob.WriteChunks? CreateWriteJob()
    {
        // The file's first chunk is the Raft configuration entry, if the group has one.
        List<ArraySegment<byte>> chunks = _lastJob is null && point.Configuration is { } voterSet ? [voterSet.Entry.Encode().ToArray()] : [];
        var (bytes, maxBytes) = (0, _reader is IncomingSnapshot ? IncomingBytesPerJob : BytesPerJob);
        var keys = ReadIndexKeys();
        while (_reader is not null && _keyReader is null && Incoming is not { IsWaiting: true } && bytes < maxBytes && chunks.Count < MaxChunksPerJob)
        {
            var result = _reader.ReadNext(out var chunk);
            if (result == SnapshotReadResult.Failed)
                Fail(new InvalidOperationException("The state machine failed to save a snapshot."));
            else if (result == SnapshotReadResult.End)
                DisposeReader();
            else if (_reader is IncomingSnapshot && MemoryMarshal.TryGetArray(chunk, out var received))
                chunks.Add(received);
            else
                chunks.Add(Copy(chunk.Span)); // the state machine may reuse the memory for the next chunk
            bytes += chunk.Length;
        }

        return _isAbandoned ? null : new JournalJob.WriteChunks(chunks, IsLast: _reader is null) { IndexKeys = keys };
    }

    // The keys come first, because their frozen trees keep replaced index entries alive until they have been read.
    private List<ArraySegment<byte>> ReadIndexKeys()
    {
        List<ArraySegment<byte>> chunks = [];
        for (var bytes = 0; _keyReader is not null && bytes < KeyBytesPerJob;)
        {
            var result = _keyReader.ReadNext(out var chunk);
            if (result == SnapshotReadResult.Failed)
                Fail(new InvalidOperationException("The state machine failed to save its index keys."));
            else if (result == SnapshotReadResult.End)
                DisposeKeyReader();
            else
                chunks.Add(Copy(chunk.Span));
            bytes += chunk.Length;
        }

        return chunks;
    }

    private ArraySegment<byte> Copy(ReadOnlySpan<byte> chunk)
    {
        if (chunk.Length > BytesPerJob)
            return chunk.ToArray(); // the pool would keep a huge buffer alive
        var buffer = ArrayPool<byte>.Shared.Rent(chunk.Length);
        _rentedBuffers.Enqueue(buffer);
        chunk.CopyTo(buffer);
        return new(buffer, 0, chunk.Length);
    }

    private void Fail(Exception error)
    {
        Error = error;
        Abandon();
    }

    private void DisposeReader()
    {
        _reader?.Dispose();
        _reader = null;
        DisposeKeyReader();
    }

    private void DisposeKeyReader()
    {
        _keyReader?.Dispose();
        _keyReader = null;
    }
}
