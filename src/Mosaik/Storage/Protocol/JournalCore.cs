using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Waiting;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// The write-ahead log of a group as a pure state machine: it turns Raft's <see cref="WriteRequest"/>s into <see cref="JournalJob"/>s, and
/// completed jobs into a durable index (docs/protocol/storage.md#writing).
/// </summary>
/// <remarks>
/// <para>Each time Raft has processed its inputs (a step), the owner calls <see cref="Accept"/> and <see cref="Plan"/>, and starts the
/// <see cref="Jobs"/>. It delays Raft's outputs while <see cref="MustSync"/> is true, and reports each finished job to
/// <see cref="Complete"/>.</para>
/// <para>A batch is the changes that one fsync makes durable. It is appended to a preallocated file, the segment. One batch is in flight at a
/// time, and the next batch contains all changes that arrived meanwhile (group commit). A failed batch leaves the file's content unknown,
/// so the owner must reopen the journal and call <see cref="Resume"/>. Other failed jobs are retried.</para>
/// <para>A checkpoint is a batch that compacts the log: it switches to a saved snapshot, and starts a new segment with only the suffix (the
/// entries after the snapshot).</para>
/// <para>Most snapshots are optional. One is <i>required</i> after a peer's snapshot has replaced Raft's log, because no entry can be
/// written until it is saved. Another part of this class plans the snapshots.</para>
/// </remarks>
internal sealed partial class JournalCore
{
    private readonly ILogStore _log;
    private readonly ISnapshotStore? _snapshotStore;
    private readonly JournalLimits _limits;
    private readonly bool _isSynchronous;
    private readonly PendingLog _pendingLog; // the log changes that are not durable yet

    // Raft's hard state (term, vote and metadata) as of the last write request, the last started batch and the last fsynced batch.
    private HardState _latestHardState, _startedHardState, _durableHardState;
    private JournalUsage _usage;
    private JournalJob.SetAside? _setAside; // must complete before any other batch starts, because that batch would discard the writes
    private TimeSpan _lastBatchAt;
    private ulong _segmentAtLastPreallocation;
    private bool _isWriting, _isPreallocating, _isDeleting, _isClosing;

    // When the journal becomes idle, it appends an empty batch (no log change, term or vote) to prove that the preceding batch was complete.
    // Replay then recognizes corruption in the preceding batch instead of mistaking it for a torn write.
    private bool _isLastBatchEmpty;

    /// <param name="journal">The journal that was replayed from disk.</param>
    /// <param name="log">Raft's in-memory log. This class only reads it.</param>
    /// <param name="snapshotStore">Takes snapshots, or null if the state machine cannot.</param>
    /// <param name="isSynchronous">
    /// Whether Raft waits for the fsync before it acknowledges entries. True for a group that requires a quorum (Majority mode).
    /// </param>
    /// <param name="limits">The sizes and intervals.</param>
    public JournalCore(OpenedJournal journal, ILogStore log, ISnapshotStore? snapshotStore, bool isSynchronous, JournalLimits limits)
    {
        _log = log;
        _snapshotStore = snapshotStore;
        _isSynchronous = isSynchronous;
        _limits = limits;
        // Majority mode also has its own entry format, in which the first byte gives the kind of the entry.
        _pendingLog = new PendingLog(journal.Log.Last.Index, hasEntryKinds: isSynchronous);
        _latestHardState = journal.HardState;
        Load(journal);
    }

    /// <summary>The jobs to start. The owner removes them.</summary>
    public Queue<JournalJob> Jobs { get; } = new();

    /// <inheritdoc cref="PendingLog.DurableIndex"/>
    public LogIndex DurableIndex => _pendingLog.DurableIndex;

    public bool IsWriting => _isWriting;

    /// <summary>
    /// Whether the owner must stop passing input to Raft (backpressure), because too many entries are buffered. They are buffered for the next
    /// batch, and also while a snapshot is being saved. A snapshot takes longer than a batch, so its limit is up to eight times as high.
    /// </summary>
    public bool IsBacklogged => _pendingLog.Batch.EntryBytes > _limits.MaxBacklogBytes || IsSuffixFull;

    /// <summary>Whether Raft's outputs must be delayed because the current term or vote is not durable yet.</summary>
    public bool MustSync => _isSynchronous && !_latestHardState.HasSameTermAndVote(_durableHardState);

    /// <summary>Whether everything is on the disk and no job is running.</summary>
    public bool IsIdle => !HasWorkInProgress && !IsRequiredSnapshotDue && NextDeadline == TimeSpan.MaxValue;

    /// <summary>When <see cref="Plan"/> will start a batch, unless a job completes first; <see cref="TimeSpan.MaxValue"/> if none is due.</summary>
    public TimeSpan NextDeadline => _isWriting || _setAside is not null || (_isPreallocating && NeedsNewSegment) ? TimeSpan.MaxValue : BatchDueAt;

    private bool IsSuffixFull =>
        _snapshotSaver is { } saver && saver.Suffix.EntryBytes > Math.Min(8 * _limits.MaxBacklogBytes, _limits.MaxLogBytesDuringSnapshot);

    private bool HasWorkInProgress => _isWriting || _isDeleting || _isPreallocating || IsSavingSnapshot || _setAside is not null;

    /// <summary>Whether the next batch might not fit into the current segment, and so must wait for a running preallocation.</summary>
    private bool NeedsNewSegment => !_usage.HasSpaceFor(_pendingLog.Batch.MaxBodyBytes + JournalBatch.GetMaxMetadataBytes(_latestHardState));

    private bool HasHardStateToWrite => !_pendingLog.DependsOnUnsavedSnapshot && _latestHardState != _startedHardState;

    // While a required snapshot is unsaved, the disk still holds the old log. Update only the term and vote then, because the other
    // hard state fields describe the new log.
    private HardState HardStateOfStoredLog => _pendingLog.DependsOnUnsavedSnapshot
        ? _startedHardState with { Term = _latestHardState.Term, Vote = _latestHardState.Vote }
        : _latestHardState;

    private TimeSpan BatchDueAt
    {
        get
        {
            // Log changes and a new term or vote are due immediately (TimeSpan.Zero) if Raft or the shutdown is waiting for them.
            if (!_pendingLog.Batch.IsEmpty || !_latestHardState.HasSameTermAndVote(_startedHardState))
                return _isSynchronous || _isClosing ? TimeSpan.Zero : _lastBatchAt + _limits.BackgroundFlushInterval;

            // The empty batch that proves the last batch complete can wait, and so can other hard state, such as the commit index.
            if (_isLastBatchEmpty && !HasHardStateToWrite)
                return TimeSpan.MaxValue;
            return _isClosing ? TimeSpan.Zero : _lastBatchAt + _limits.IdleBatchDelay;
        }
    }

    /// <summary>Adds the write request of one Raft step to the next batch.</summary>
    public void Accept(WriteRequest request)
    {
        Invariant.Always(request.HardState.Term >= _latestHardState.Term, "the term never decreases");

        // In Majority mode, a vote never changes within a term.
        Invariant.Holds(!_isSynchronous || _latestHardState.Vote is null
            || request.HardState.Term > _latestHardState.Term || request.HardState.HasSameTermAndVote(_latestHardState));
        if (request.Lost is { } lost && _setAside is null)
        {
            var (changes, state) = (_pendingLog.DetachBatch(), HardStateOfStoredLog);
            changes.AddMetadata(state, previous: _startedHardState);
            _setAside = new JournalJob.SetAside(changes, state, lost);
        }

        _pendingLog.Add(request);
        UpdateSnapshotSaver(request);
        _latestHardState = request.HardState;
        _appliedPosition = request.AppliedPosition;
        for (var i = 0; i < request.Entries.Count; i++)
            _entryBytes += request.Entries[i].Bytes.Length;
    }

    /// <summary>Adds the due jobs to <see cref="Jobs"/>.</summary>
    /// <exception cref="IOException">A snapshot that the log depends on could not be saved.</exception>
    public void Plan(TimeSpan now)
    {
        _lastPlannedAt = now;
        _nextEarlySnapshotAt ??= now + _limits.EarlySnapshotInterval;
        if (_setAside is { } setAside)
        {
            if (!_isWriting && !_isDeleting && !_isPreallocating)
                StartBatch(setAside, now);
            return;
        }

        SettleBackupCheck();
        PlanSnapshot(now);
        if (_isWriting)
            return;
        if (_snapshotSaver is { IsComplete: true } saver && !_isPreallocating && _unprovenSnapshot is null)
        {
            StartBatch(CreateCheckpointJob(saver), now);
            return;
        }

        if (!NeedsNewSegment)
            PlanPreallocation();
        if (now >= NextDeadline)
            StartBatch(CreateAppendJob(), now);
    }

    /// <summary>Handles the outcome of a job. <paramref name="usage"/> is the writer's current <see cref="JournalWriter.Usage"/>.</summary>
    /// <returns>The durable index to pass to Raft, if the job was a batch.</returns>
    /// <exception cref="IOException">A batch has failed.</exception>
    public LogIndex? Complete(JournalJob job, Exception? error, JournalUsage usage)
    {
        // Ignore preallocation errors. The batch that needs the segment tries to create it again, and reports any error.
        if (job is JournalJob.Preallocate)
            _isPreallocating = false;
        if (job is JournalJob.Snapshot)
            _snapshotSaver?.OnCompleted(error);
        if (job is JournalJob.DeleteObsolete)
        {
            (_isDeleting, _lastCheckpoint) = (false, error is null ? SnapshotOutcome.Saved : SnapshotOutcome.SavedBesideOldFiles);
            _snapshotError = error; // reported like a snapshot error, and retried after the next checkpoint
        }

        if (job is not JournalJob.Batch batch)
            return null;
        if (error is not null)
            ExceptionDispatchInfo.Throw(error);
        Invariant.Always(_isWriting && batch.HardState == _startedHardState, "batches complete in the order in which they began");
        _isWriting = false;
        _durableHardState = batch.HardState;
        _usage = usage;
        _pendingLog.EndBatch();
        if (job is JournalJob.SetAside)
            (_setAside, _isLastBatchEmpty) = (null, false);
        if (job is JournalJob.Checkpoint)
        {
            _isDeleting = true;
            Jobs.Enqueue(new JournalJob.DeleteObsolete());
        }

        return _pendingLog.DurableIndex;
    }

    /// <summary>Prepares for shutdown. Pending changes are written without delay, and only a required snapshot is still saved.</summary>
    public void BeginShutdown() => _isClosing = true;

    /// <summary>
    /// Resumes with a journal that was reopened after a failure. Earlier jobs must have finished, and must not be passed to
    /// <see cref="Complete"/> afterwards.
    /// </summary>
    public void Resume(OpenedJournal journal)
    {
        AbandonSnapshot();
        Jobs.Clear();
        _isWriting = _isPreallocating = _isDeleting = _isLastBatchEmpty = false;
        if (_lastCheckpoint == SnapshotOutcome.Pending)
            _lastCheckpoint = SnapshotOutcome.Failed;
        _segmentAtLastPreallocation = 0;
        _snapshotRetryAt = TimeSpan.Zero;
        _pendingLog.Resume(journal.Log.Available, _log);
        Load(journal);
        if (_setAside is not null) // its changes may not continue the reopened journal
            _setAside = _setAside with { Changes = new JournalBatch(), HardState = journal.HardState };
    }

    [MemberNotNull(nameof(_usage))]
    private void Load(OpenedJournal journal)
    {
        _startedHardState = _durableHardState = journal.HardState;
        _usage = journal.Usage;
        _entryBytes = journal.Restored.EntryBytes;
        (_savedEntryBytes, _lacksIndexKeys) = (0, journal.Files.IndexKeys is null);
        _lastSnapshotCursor = journal.Restored.Snapshot?.Header.Cursor ?? default;
    }

    private JournalJob.Append CreateAppendJob()
    {
        var state = HardStateOfStoredLog;
        var batch = _pendingLog.BeginBatch(isCheckpoint: false);
        batch.AddMetadata(state, previous: _startedHardState);
        _isLastBatchEmpty = batch.IsEmpty && state.HasSameTermAndVote(_startedHardState);
        return new JournalJob.Append(batch, state);
    }

    private void StartBatch(JournalJob.Batch job, TimeSpan now)
    {
        _isWriting = true;
        _startedHardState = job.HardState;
        _lastBatchAt = now;
        Jobs.Enqueue(job);
    }

    private void PlanPreallocation()
    {
        var hasAlreadyStarted = _isPreallocating || _segmentAtLastPreallocation == _usage.SegmentNumber;
        if (hasAlreadyStarted || _isClosing || _usage.NextSegmentBytes is not { } bytes)
            return;
        _segmentAtLastPreallocation = _usage.SegmentNumber;
        _isPreallocating = true;

        // A checkpoint wastes the unused part of the current segment, so segments shrink as the log nears the next compaction.
        // They grow again beyond the threshold (hence the absolute value), in case the snapshot takes long to save.
        var distanceToCompactionThreshold = Math.Abs(CompactionThreshold - _usage.LogBytes - _usage.FreeBytes);
        Jobs.Enqueue(new JournalJob.Preallocate(_limits.Segments.LimitNearCheckpoint(bytes, distanceToCompactionThreshold)));
    }
}
