using System.Diagnostics;
using Mosaik.Groups;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Storage.Protocol;

/// <summary>Performs the blocking disk I/O for a Raft group's journal (write-ahead log) and snapshots. It owns the open files.</summary>
/// <remarks>
/// A <i>batch</i> is a job that appends changes to the journal's current segment file. A <i>checkpoint</i> is a batch that also switches to
/// a saved snapshot. The class needs no lock, because jobs that can run concurrently use different files.
/// </remarks>
internal sealed class JournalWriter(OpenedJournal journal) : IDisposable
{
    private readonly JournalFiles _files = journal.Files;
    private readonly IndexKeyFile _indexKeys = new(journal.Files.Disk);
    private SnapshotWriter? _snapshotWriter;
    private List<string> _obsoleteFiles = []; // the files older than the previous snapshot, which is kept as a fallback

    /// <inheritdoc cref="JournalFiles.Incarnation"/>
    public Incarnation Incarnation => _files.Incarnation;

    /// <summary>The journal's disk usage after the last successful batch.</summary>
    public JournalUsage Usage { get; private set; } = journal.Usage;

    /// <summary>The result of <see cref="LostStates.SetAside"/> in the last job of that kind.</summary>
    public string? LastSetAsideSuffix { get; private set; }

    /// <inheritdoc cref="JournalFiles.AppendableBytes"/>
    public long AppendableBytes => _files.AppendableBytes;

    /// <exception cref="IOException">The disk has failed. After a failed batch, the journal must be opened again before the next write.</exception>
    public void Execute(JournalJob job)
    {
        switch (job)
        {
            case JournalJob.Append append:
                Write(append);
                EndBatch(Usage.SnapshotBytes);
                break;
            case JournalJob.SetAside setAside:
                Write(setAside);
                EndBatch(Usage.SnapshotBytes);
                LastSetAsideSuffix = LostStates.SetAside(_files.Disk, setAside.Lost);
                break;
            case JournalJob.Checkpoint checkpoint:
                WriteCheckpoint(checkpoint);
                break;
            case JournalJob.Preallocate preallocate:
                JournalFiles.PreallocateSegment(_files.Disk, preallocate.Bytes);
                break;
            case JournalJob.WriteChunks write:
                _snapshotWriter ??= new SnapshotWriter(_files.Disk);
                foreach (var chunk in write.Chunks)
                    _snapshotWriter.Write(chunk);
                if (write.IsLast)
                    _snapshotWriter.Complete();
                _indexKeys.Write(write.IndexKeys, write.IsLast ? _snapshotWriter.Digest : null);
                break;
            case JournalJob.Discard discard: // abandons an unfinished snapshot
                CloseSnapshot();
                _indexKeys.Discard();
                _files.Disk.Delete(SnapshotWriter.TempFileName);
                if (discard.IsAfterError)
                    DeleteIndexKeys();
                break;
            case JournalJob.DeleteObsolete:
                _indexKeys.Publish();
                _obsoleteFiles.ForEach(_files.Disk.Delete);
                break;
            default:
                throw new UnreachableException();
        }
    }

    /// <inheritdoc cref="JournalFiles.WriteUnflushed"/>
    public void WriteUnflushed(JournalJob.Batch batch, RedoLog redo)
    {
        _files.WriteUnflushed(batch.Changes, batch.HardState, redo);
        Usage = _files.GetUsage(Usage.SnapshotBytes);
    }

    /// <inheritdoc cref="JournalFiles.Flush"/>
    public void Flush() => _files.Flush();

    /// <inheritdoc cref="IndexKeyFile.TakeError"/>
    public Exception? TakeIndexKeyError() => _indexKeys.TakeError();

    public void DeleteIndexKeys() => IndexKeyFile.DeleteAll(_files.Disk);

    /// <summary>Closes the files. No job may be running.</summary>
    public void Dispose()
    {
        CloseSnapshot();
        _indexKeys.Dispose();
        _files.Dispose();
    }

    private void Write(JournalJob.Batch batch) => _files.Write(batch.Changes, batch.HardState.Term, batch.HardState.Vote, batch.HardState.CommitIndex);

    /// <summary>
    /// Writes pending changes, and makes the snapshot that the WriteChunks jobs have saved the current one. The snapshot covers the log up to
    /// <c>job.Point</c>. A new segment starts with the later entries, <c>job.Suffix</c>.
    /// </summary>
    private void WriteCheckpoint(JournalJob.Checkpoint job)
    {
        using var snapshot = _snapshotWriter ?? throw new UnreachableException("A checkpoint follows a finished snapshot.");
        _snapshotWriter = null;
        if (!job.Changes.IsEmpty)
            Write(job);
        var state = job.HardState;
        var configIndex = job.Point.Configuration?.Index ?? LogIndex.Zero;
        _obsoleteFiles = _files.WriteCheckpoint(snapshot, job.Point.Cursor, configIndex, job.Suffix, state.Term, state.Vote, state.CommitIndex, job.ContainsLogEntries);
        EndBatch(snapshot.Length);
    }

    private void EndBatch(long snapshotBytes)
    {
        _files.UpdateNewestMarker(); // a marker file names the newest segment, so that its loss can be detected
        Usage = _files.GetUsage(snapshotBytes);
    }

    private void CloseSnapshot()
    {
        var snapshot = _snapshotWriter;
        _snapshotWriter = null;
        snapshot?.Dispose();
    }
}
