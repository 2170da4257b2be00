using Microsoft.Extensions.Logging;
using Mosaik.FileSystem;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Lets the groups of a node share fsyncs. Each group appends batches of changes to the segment files of its own journal (write-ahead log),
/// which normally costs one fsync per batch. While several groups are busy, one thread instead writes their small batches both to the
/// journals and to one node-wide <see cref="RedoLog"/>, and fsyncs only the redo log (docs/protocol/storage.md#redo-log). Thread-safe.
/// </summary>
/// <remarks>
/// The batches that share one fsync are a round. The journals depend on the redo log until it is applied, which means that its records are
/// rewritten to the journals and fsynced there. A full redo log is applied and reused. An idle or failed redo log is applied and deleted.
/// </remarks>
internal sealed class SharedFlusher(
    IDisk root, JournalLimits limits, Action<DiskJob, Action<DiskJob>> startDiskJob, TimeProvider time, RandomSource random, ILogger logger)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);

    // _logLock is held during all I/O on the redo log. _lock protects the fields, is acquired last, and is never held during I/O.
    private readonly Lock _logLock = new(), _lock = new();
    private readonly SharingPolicy _policy = new(limits.SharedFlushThreshold);
    private readonly long _createdAt = time.GetTimestamp();

    // An application can opt out, so that its data directory is never fenced.
    private readonly bool _isDisabled = AppContext.TryGetSwitch("Mosaik.Storage.DisableRedoLog", out var isSet) && isSet;

    // Each group has at most one batch in flight, which bounds the queue and the round.
    private readonly Queue<BatchRequest> _queue = new();
    private readonly List<BatchRequest> _round = [];

    // The groups that have records in the redo log, each with the lock that serializes the fsyncs of its journal.
    private readonly Dictionary<GroupId, Lock> _flushLocksOfLoggedGroups = [];
    private RedoLog? _log;
    private ITimer? _cleanupTimer; // deletes the redo log once it is idle, and retries a failed deletion
    private Mode _mode;
    private bool _isWritingQueuedBatches;

    private enum Mode
    {
        Direct, // each group fsyncs its own journal, until enough batches overlap within one SharingPolicy.Window
        Preparing, // the redo log is being created or emptied; batches do not wait for that, and are written as in Direct mode
        Shared, // batches are queued and written in rounds
    }

    /// <summary>Whether <see cref="StopSharing"/> has work to do.</summary>
    public bool IsActive
    {
        get
        {
            lock (_lock)
                return _mode != Mode.Direct || _log is not null;
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_createdAt);

    /// <summary>
    /// Starts writing a batch, either in a round or by running <c>request.Job</c>, which performs its own fsync. Calls <c>request.Done</c>
    /// when the batch is durable or has failed.
    /// </summary>
    public void StartBatch(BatchRequest request)
    {
        var canShare = !_isDisabled && request.Batch is JournalJob.Append
            && request.MaxBytes <= Math.Min(request.Writer.AppendableBytes, limits.MaxSharedBatchBytes);
        if (!canShare)
        {
            startDiskJob(request.Job, request.Done);
            return;
        }

        Action? work = null;
        bool isQueued;
        lock (_lock)
        {
            var now = Now;
            _policy.OnBatchStarted(now);
            isQueued = _mode == Mode.Shared;
            if (isQueued)
            {
                _queue.Enqueue(request);
                if (!_isWritingQueuedBatches)
                    work = WriteQueuedBatches;
                _isWritingQueuedBatches = true;
            }
            else if (_mode == Mode.Direct && _policy.ShouldShare(now))
            {
                _mode = Mode.Preparing;
                work = PrepareLog;
            }
        }

        if (!isQueued)
            StartDirect(request);
        if (work is not null)
            RunInBackground(work);
    }

    /// <summary>
    /// Makes a group's journal independent of the redo log. Call this before reopening the journal. After a failed fsync, a batch may exist
    /// only in the redo log, and the reopened journal would write another batch at its position. The call blocks.
    /// </summary>
    public void Detach(GroupId group)
    {
        lock (_lock)
        {
            if (!_flushLocksOfLoggedGroups.ContainsKey(group))
                return;
        }

        ApplyAndDeleteLog();
    }

    /// <summary>
    /// Makes all journals independent of the redo log, and deletes it. No file is accessed afterwards until another batch starts, so the
    /// last group that closes leaves a directory that every release can open. A failure is logged, and leaves the redo log for the next
    /// attempt or the next startup. The call blocks.
    /// </summary>
    public void StopSharing()
    {
        try
        {
            ApplyAndDeleteLog();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnFailed(error);
        }
    }

    /// <summary>
    /// Calls <see cref="StopSharing"/>, and retries later on failure. Otherwise, an idle node would keep its redo log, and its data directory would
    /// stay fenced. The caller must hold <see cref="_logLock"/>, so that a closing group cancels the retry.
    /// </summary>
    private void StopSharingOrScheduleRetry()
    {
        StopSharing();
        lock (_lock)
        {
            if (_log is not null)
                _cleanupTimer ??= time.StartTimer(_ => OnCleanupTimer(), null, RetryDelay, SharingPolicy.Window);
        }
    }

    private void ApplyAndDeleteLog()
    {
        SwitchToDirect(SharingPolicy.Window); // stops WriteQueuedBatches, which could otherwise keep the lock indefinitely
        lock (_logLock)
        {
            SwitchToDirect(SharingPolicy.Window); // sharing may have restarted during the wait
            if (_log is not { } log)
                return;
            log.Dispose();
            ApplyAndClearLog(log);
            root.Delete(RedoLog.FileName);
            lock (_lock)
                _log = null;
        }
    }

    private void StartDirect(BatchRequest request) => startDiskJob(request.Job, _ => Complete(request));

    private void Complete(BatchRequest request)
    {
        lock (_lock)
            _policy.OnBatchCompleted();
        request.Done(request.Job);
    }

    private void RunInBackground(Action work) => startDiskJob(new DiskJob(work), job =>
    {
        if (job.Error is { } error)
            OnFailed(error);
    });

    private void OnFailed(Exception error)
    {
        SwitchToDirect(RetryDelay);
        StorageLog.RedoLogFailed(logger, error, root.Path);
    }

    /// <summary>Stops sharing for at least <paramref name="pause"/>, and writes each queued batch with its own fsync.</summary>
    private void SwitchToDirect(TimeSpan pause)
    {
        BatchRequest[] waiting;
        lock (_lock)
        {
            _policy.Pause(Now + pause);
            _cleanupTimer?.Dispose();
            _cleanupTimer = null;
            _mode = Mode.Direct;
            waiting = [.. _queue];
            _queue.Clear();
        }

        Array.ForEach(waiting, StartDirect);
    }

    private void PrepareLog()
    {
        lock (_logLock)
        {
            RedoLog log;
            lock (_lock)
            {
                if (_mode != Mode.Preparing)
                    return;
                log = _log ??= new RedoLog(root, limits.RedoLogBytes);
            }

            try
            {
                ApplyAndClearLog(log);

                // A new random salt invalidates the records that remain in the file from its previous use.
                log.Begin(random.NextUInt64());
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                OnFailed(error);
                StopSharingOrScheduleRetry();
                return; // during a slow cleanup, a new batch may have set the mode to Preparing again
            }

            lock (_lock)
            {
                if (_mode != Mode.Preparing)
                    return;
                _mode = Mode.Shared;
                _cleanupTimer ??= time.StartTimer(_ => OnCleanupTimer(), null, SharingPolicy.Window, SharingPolicy.Window);
            }
        }
    }

    private void OnCleanupTimer()
    {
        lock (_lock)
        {
            if (_cleanupTimer is null || _policy.ShouldShare(Now))
                return;
            _cleanupTimer.Dispose(); // the field stays set, so that the job below can detect whether sharing was stopped in the meantime
        }

        RunInBackground(() =>
        {
            lock (_logLock)
            {
                if (_cleanupTimer is not null) // after StopSharing, the node may have released the directory, so no file may be accessed
                    StopSharingOrScheduleRetry();
            }
        });
    }

    private void ApplyAndClearLog(RedoLog log)
    {
        foreach (var (directory, records) in RedoReplay.GroupByDirectory(root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName), log.Records))
        {
            lock (_flushLocksOfLoggedGroups[records.First().Group])
                RedoReplay.Apply(directory, records);
        }

        log.End();
        lock (_lock)
            _flushLocksOfLoggedGroups.Clear();
    }

    private void WriteQueuedBatches()
    {
        while (true)
        {
            lock (_logLock)
            {
                if (TakeRound(out var overflow) is not { } log)
                    return;
                Array.ForEach(overflow, StartDirect);
                WriteRound(log);
                if (overflow.Length > 0)
                    RunInBackground(PrepareLog);
            }
        }
    }

    /// <summary>
    /// Moves the queued batches that fit into the redo log to the round, and the others to <paramref name="overflow"/>. Returns the redo
    /// log, or null if no batch is queued.
    /// </summary>
    private RedoLog? TakeRound(out BatchRequest[] overflow)
    {
        overflow = [];
        _round.Clear();
        lock (_lock)
        {
            _isWritingQueuedBatches = _queue.Count > 0;
            if (!_isWritingQueuedBatches || _log is not { } log)
                return null;
            long freeBytes = log.FreeSpace.Length;
            while (_queue.TryPeek(out var next) && next.MaxBytes <= freeBytes)
            {
                _flushLocksOfLoggedGroups[next.Group] = next.FlushLock;
                _round.Add(_queue.Dequeue());
                freeBytes -= next.MaxBytes + RedoRecord.HeaderLength;
            }

            if (_queue.Count > 0)
            {
                _mode = Mode.Preparing; // the redo log is full
                overflow = [.. _queue];
            }

            _queue.Clear();
            return log;
        }
    }

    private void WriteRound(RedoLog log)
    {
        foreach (var request in _round)
            request.Job.Run(() => request.Writer.WriteUnflushed(request.Batch, log)); // the job records any error for request.Done
        try
        {
            log.Flush();
        }
        catch (Exception error)
        {
            // The batches are already in their journals, so fall back to one fsync per journal.
            OnFailed(error);
            _round.ForEach(static request => request.Job.Run(request.Writer.Flush));
            StopSharingOrScheduleRetry();
        }

        foreach (var request in _round)
            Complete(request);
    }
}
