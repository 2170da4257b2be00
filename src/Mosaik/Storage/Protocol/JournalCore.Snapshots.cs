using System.Runtime.ExceptionServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Storage.Protocol;

// Plans the disk jobs that save snapshots next to the write-ahead log. Saving has two steps:
// 1. A SnapshotSaver writes the state to a temporary file. Meanwhile it collects the suffix: the log entries that follow the snapshot.
// 2. A checkpoint job renames the file into place, and starts a new log file (segment) with the suffix.
//
// Most snapshots are optional, and only compact the log. A snapshot is required after another member's snapshot has replaced the log in
// memory: the unwritten changes (_pendingLog) then no longer continue the log on disk, and must wait until the snapshot is saved.
// To shorten that wait, step 1 can start while the other member's snapshot is still arriving.
//
// _snapshotStore is null if the state machine does not support snapshots.
internal sealed partial class JournalCore
{
    // What a snapshot taken now would cover. Its cursor is the term and index of the last applied entry. IsConsistent is false if the
    // state machine has diverged from the log, or the group has stopped.
    private SnapshotPoint _appliedPosition;
    private SnapshotSaver? _snapshotSaver;
    private IncomingSnapshot? _incomingSnapshot;
    private LogCursor _lastSnapshotCursor;
    private (LogCursor At, int Checkpoints) _requestedCompaction; // where RequestCompaction was last called, and the checkpoints left
    private SnapshotOutcome _lastCheckpoint = SnapshotOutcome.Saved;
    private TimeSpan _snapshotRetryAt, _lastPlannedAt;
    private Exception? _snapshotError;
    private bool _hasSnapshotFailed;

    // The size of all entries that were read or appended.
    private long _entryBytes;

    public bool IsSavingSnapshot => _snapshotSaver is not null;

    /// <summary>The result of <see cref="RequestSnapshot"/>. It is known once the last requested checkpoint has tried to delete the older files.</summary>
    public SnapshotOutcome RequestedSnapshot => _requestedCompaction.Checkpoints == 0 ? _lastCheckpoint
        : _snapshotRetryAt > TimeSpan.Zero ? SnapshotOutcome.Failed : SnapshotOutcome.Pending;

    private bool IsRequiredSnapshotDue =>
        _pendingLog.DependsOnUnsavedSnapshot
        && _snapshotStore is not { NeedsOldLog: true } // the old log must stay until its writes from a network partition have been merged
        && !_appliedPosition.IsUnloaded; // a state machine that has discarded its data to free memory has nothing to save

    private bool CanSaveSnapshot => !_isClosing && _lastPlannedAt >= _snapshotRetryAt && !_pendingLog.DependsOnUnsavedSnapshot
        && _appliedPosition is { IsConsistent: true, IsUnloaded: false, Cursor.Index.IsZero: false }; // there is a valid state to save

    private bool IsCompactionWanted =>
        _requestedCompaction.Checkpoints > 0 || (_usage.LogBytes >= CompactionThreshold && _appliedPosition.Cursor != _lastSnapshotCursor);

    /// <summary>The size of the log at which a snapshot is due.</summary>
    /// <remarks>
    /// The log must have grown by the size of the last snapshot, which bounds write amplification. If the state machine does not support
    /// snapshots, all entries must be kept. Compaction then only removes the padding after each write, so it waits until half is padding.
    /// </remarks>
    private long CompactionThreshold => Math.Max(
        Math.Max(_limits.SnapshotAfterBytes, _usage.SnapshotBytes),
        _snapshotStore is null ? 2 * _entryBytes : 0);

    /// <summary>Returns and clears the error of the last failed snapshot attempt. The snapshot will be retried.</summary>
    public Exception? TakeSnapshotError()
    {
        var error = _snapshotError;
        _snapshotError = null;
        return error;
    }

    /// <summary>Releases the state machine's snapshot, if one is being saved. No job may be running.</summary>
    public void AbandonSnapshot()
    {
        _snapshotSaver?.Abandon();
        _snapshotSaver = null;
    }

    /// <summary>Compacts early to free disk space. A checkpoint keeps the previous checkpoint's files, so deleting them takes two.</summary>
    public void RequestCompaction()
    {
        var canFreeSpace = _usage.SnapshotBytes > 0 || _usage.LogBytes > 2 * _limits.Segments.MinBytes;
        if (canFreeSpace && _appliedPosition.Cursor != _requestedCompaction.At)
            RequestCheckpoints();
    }

    /// <summary>Replaces all files now, even if an earlier snapshot has failed.</summary>
    public void RequestSnapshot()
    {
        _snapshotRetryAt = TimeSpan.Zero;
        RequestCheckpoints();
    }

    // A snapshot in progress does not count, because it may contain data that has changed since.
    private void RequestCheckpoints() => _requestedCompaction = (_appliedPosition.Cursor, IsSavingSnapshot ? 3 : 2);

    private void UpdateSnapshotSaver(WriteRequest request)
    {
        _incomingSnapshot = request.Incoming;
        if (_snapshotSaver is not { Incoming: { Point.Cursor: var cursor } incoming } saver)
        {
            _snapshotSaver?.Add(request);
        }
        else if (request.ReplacesLog && incoming is { IsLoaded: true, IsAbandoned: false } && _log.Available.Start == cursor.Index)
        {
            saver.Incoming = null;
            FillSuffix(saver.Suffix, saver.Point);
        }
        else if (request.ReplacesLog || incoming.IsAbandoned || incoming != request.Incoming)
        {
            saver.Abandon(); // the transfer has failed, or the log does not continue from this snapshot
        }
    }

    private void PlanSnapshot(TimeSpan now)
    {
        // Finish a failed or canceled attempt once its temporary file has been deleted.
        if (_snapshotSaver is { IsAbandonedAndDeleted: true } abandonedSaver)
        {
            if (abandonedSaver.Error is { } error)
            {
                // Failing to save a required snapshot is a disk error, unless the log has since dropped entries that the snapshot covers.
                if (_pendingLog.DependsOnUnsavedSnapshot && !abandonedSaver.CoversRemovedEntries)
                    ExceptionDispatchInfo.Throw(error);
                (_snapshotError, _hasSnapshotFailed) = (error, true);
                _snapshotRetryAt = now + _limits.SnapshotRetryDelay;
            }

            _snapshotSaver = null;
        }

        // Do not start a snapshot during a write. The write may be a checkpoint, which still needs the temporary snapshot file.
        var isBusy = IsSavingSnapshot || _isWriting || _isDeleting;
        if (!isBusy && IsSnapshotDue())
            RequireBackupCheckIfEarly(_snapshotSaver = BeginSnapshot());
        else if (!isBusy && !_pendingLog.DependsOnUnsavedSnapshot && _incomingSnapshot is { } incoming && incoming.BacklogBytes > _limits.MinIncomingBytes)
            (_snapshotSaver, _lacksIndexKeys) = (new SnapshotSaver(incoming.Point, incoming, CreateSuffix()), true);
        if (_isClosing && !_pendingLog.DependsOnUnsavedSnapshot)
            _snapshotSaver?.Abandon();
        if (MayWriteSnapshot && _snapshotSaver?.TakeNextJob() is { } job)
            Jobs.Enqueue(job);
    }

    /// <summary>Speeds up the snapshot that a stop waits for. The owner calls this after it has started the jobs.</summary>
    public void ReadAhead()
    {
        if (_isStopping)
            _snapshotSaver?.ReadAhead();
    }

    private bool IsSnapshotDue()
    {
        if (_pendingLog.DependsOnUnsavedSnapshot)
            return IsRequiredSnapshotDue;
        return CanSaveSnapshot && (IsCompactionWanted || IsEarlySnapshotDue);
    }

    // Only Majority mode writes synchronously. In that mode, each entry also starts with a tag that gives its kind.
    private JournalBatch CreateSuffix() => new() { HasEntryKinds = _isSynchronous };

    private SnapshotSaver BeginSnapshot()
    {
        _nextEarlySnapshotAt = _lastPlannedAt + _limits.EarlySnapshotInterval; // also if this snapshot fails
        _hasStartedFinalSnapshot = _isStopping;
        var suffix = CreateSuffix();
        FillSuffix(suffix, _appliedPosition);

        // Index keys must not delay a snapshot that writes wait for, or take the space of a snapshot that has failed before.
        var indexKeys = _pendingLog.DependsOnUnsavedSnapshot || _hasSnapshotFailed ? null : _snapshotStore?.SaveIndexKeys();
        (_lacksIndexKeys, _hasSnapshotFailed) = (indexKeys is null && !_hasSnapshotFailed, false);
        return _snapshotStore is null // if the state machine has no snapshots, the log entries themselves are saved as the snapshot
            ? new SnapshotSaver(_appliedPosition with { Configuration = null }, new EntrySnapshot(_log, _appliedPosition.Cursor.Index), suffix)
            : new SnapshotSaver(_appliedPosition, _snapshotStore.Save(), suffix, indexKeys);
    }

    private void FillSuffix(JournalBatch suffix, SnapshotPoint point)
    {
        var cursor = point.Cursor;

        // The log was replaced, so record a full truncation. Otherwise replay could combine the older snapshot with the new log if the old
        // log happens to contain an entry with this index and term.
        if (_pendingLog.DependsOnUnsavedSnapshot)
            suffix.Truncate(LogIndex.One);
        suffix.StartAfterSnapshot(cursor);

        // Record the active state machine version (feature level), which is 1 until a configuration entry raises it.
        suffix.AddFeatureLevelMarker(point.Configuration?.Entry.Level ?? 1);
        suffix.Append(_log, after: cursor.Index, _log.Last.Index);
    }

    private JournalJob.Checkpoint CreateCheckpointJob(SnapshotSaver saver)
    {
        // The suffix must be replayable without older segments, so it gets all metadata, not just the changes.
        saver.Suffix.AddMetadata(_latestHardState, previous: HardState.Empty);

        // Pending changes still go to the old segment, which needs only the difference from the last write that was started.
        var changes = _pendingLog.BeginBatch(isCheckpoint: true);
        if (!changes.IsEmpty)
            changes.AddMetadata(_latestHardState, previous: _startedHardState);
        _snapshotSaver = null;
        _lastSnapshotCursor = saver.Point.Cursor;
        _savedEntryBytes = _entryBytes - saver.Suffix.EntryBytes;
        _lastCheckpoint = SnapshotOutcome.Pending;
        if (_requestedCompaction.Checkpoints > 0)
            _requestedCompaction.Checkpoints--;
        _isLastBatchEmpty = false; // an empty batch must follow, which proves to a replay that this write was complete
        return new JournalJob.Checkpoint(changes, _latestHardState, saver.Point, saver.Suffix, ContainsLogEntries: _snapshotStore is null);
    }
}
