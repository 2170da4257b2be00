using System.Runtime.ExceptionServices;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Performs the I/O for one group's journal (its write-ahead log and snapshots). <see cref="JournalCore"/> decides what to write. This class
/// opens the directory, runs the resulting jobs on disk threads, and handles their errors.
/// </summary>
/// <remarks>
/// <para>A separate metadata file, the group file, stores the log's serialization schema (its layout) and its <see cref="History"/>.</para>
/// <para>A full disk and a hung fsync are treated as temporary outages. The member is suspended but keeps its in-memory state, which is at
/// least as recent as the data on disk. A failed write leaves the files in an unknown state, so after a full disk the journal is replayed
/// as at startup, and the missing entries are written again. Any other error stops the group.</para>
/// </remarks>
internal sealed class JournalDriver(GroupContext context, NodeDataDirectory dataDirectory, DiskJobTracker jobs, ILogStore log) : IJournal
{
    // A hung fsync is detected by counting polls instead of measuring time, so that a process pause is not mistaken for a disk stall.
    private const int MaxFlushPolls = 12;
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    private static readonly GroupSuspension HungDiskOutage = new(
        SuspensionKind.Rejoining, "a flush to its disk has been pending for a minute, and it rejoins when the flush completes")
    {
        IsDiskFault = true,
    };

    private readonly GroupId _groupId = context.GroupId;

    // Exclusive use of the group's directory. The task Free completes once no earlier instance of the group uses the directory.
    private readonly (Task Free, Action Release) _directoryReservation = dataDirectory.Reserve(context.GroupId);
    private readonly StorageMetrics _metrics = new(context);
    private readonly RejoinTimer _retryTimer = new(context);
    private readonly List<(JournalJob Job, DiskJob DiskJob)> _runningJobs = []; // Job describes the I/O, and DiskJob tracks its execution
    private GroupDirectory? _groupDirectory;
    private VoterRecorder? _voterRecorder;
    private (JournalCore Core, JournalWriter Writer)? _coreAndWriter;
    private (DiskJob? Job, TimeSpan Since, TimeSpan PollAt, int Polls) _pendingFlush; // the batch in flight, watched by CheckForHungFlush
    private DiskJob? _reopenJob;
    private OpenedJournal? _openResult; // set by a disk thread; ReleaseAsync disposes it if the event loop never takes it
    private GroupFileRecorder? _groupFileRecorder;

    /// <inheritdoc cref="StorageMetrics.Totals"/>
    public DiskTotals Totals => _metrics.Totals;

    public long StoredBytes => _coreAndWriter?.Writer.Usage is { } usage ? usage.LogBytes + usage.SnapshotBytes : 0;

    public SlowVoteBackoff VoteBackoff { get; } = new(context.Options.Consensus.ElectionTimeout, context.Random);

    public SnapshotOutcome RequestedSnapshot => _coreAndWriter?.Core.RequestedSnapshot ?? SnapshotOutcome.Failed;

    public bool IsSavingSnapshot => _coreAndWriter?.Core.IsSavingSnapshot == true;

    public bool IsLargeAndDurable => Core.IsLargeAndDurable;

    public bool ShouldDelayStop => Outage is null && !context.Statistics.IsFlushStalled && Core.ShouldDelayStop;

    public bool HasBackup { get => Core.HasBackup; set => Core.HasBackup = value; }

    /// <summary>Set if the stored log has lost a split-brain conflict. Its files are then renamed, and an empty journal is opened.</summary>
    public HistoryDiscard? DiscardedHistory { get; init; }

    public GroupHistory? History { get; set; }

    public GroupSuspension? Outage { get; private set; }

    /// <inheritdoc cref="JournalCore.IsBacklogged"/>
    public bool IsBacklogged => Outage is null && Core.IsBacklogged;

    /// <inheritdoc cref="JournalCore.MustSync"/>
    /// <remarks>False during an outage, because a suspended member sends no messages anyway.</remarks>
    public bool MustSync => Outage is null && Core.MustSync;

    public TimeSpan NextDeadline
    {
        get
        {
            if (IsDiskFull)
                return jobs.IsIdle ? _retryTimer.Deadline : TimeSpan.MaxValue;
            var next = Core.IsWriting ? _pendingFlush.PollAt : TimeMath.Min(Core.NextDeadline, Core.EarlySnapshotDeadline);
            return _groupFileRecorder?.NextDeadline is { } retryAt && retryAt < next ? retryAt : next;
        }
    }

    private JournalCore Core => CoreAndWriter.Core;

    private (JournalCore Core, JournalWriter Writer) CoreAndWriter =>
        _coreAndWriter ?? throw new InvalidOperationException("The group's directory is not open.");

    private bool IsWritingGroupFile => _groupFileRecorder is { IsWriting: true };

    // True while the group file lacks the id of a History that a restore or disaster recovery has started.
    private bool HasUnsavedHistoryId => _groupFileRecorder is { HasUnsavedHistoryId: true };

    private bool IsDiskFull => Outage == GroupSuspension.FullDisk;

    private string Path => dataDirectory.GetGroupPath(_groupId);

    public async Task<IOpenedJournal?> OpenAsync(RaftSettings settings, ISnapshotStore? snapshotStore, GroupId? conversionSource, bool shouldConvert)
    {
        jobs.CompletionCallback = OnJobCompleted;
        await jobs.WaitForAsync(_directoryReservation.Free).ConfigureAwait(false);
        try
        {
            await jobs.RunAsync(OpenOnDiskThread, opensGroup: true).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw dataDirectory.ToStorageException(Path, error);
        }

        if (TakeOpenResult() is not { } opened)
            return null;
        var limits = dataDirectory.Limits with { MaxLogBytesDuringSnapshot = context.NodeContext.Memory.MaxLogBytesDuringSnapshot };
        _coreAndWriter = (new JournalCore(opened, log, snapshotStore, settings.IsDurable, limits), new JournalWriter(opened));
        History = opened.History;
        _groupFileRecorder?.Initialize(opened.Log.Last, History);
        context.Layouts?.OnLogComplete(opened.Log.Last.Index);
        if (opened.Damage is { } damage)
            StorageLog.Quarantined(context.Logger, _groupId, Path, damage);
        else if (!opened.IsNew)
            StorageLog.Restored(context.Logger, _groupId, opened.Log.Last, opened.HardState.CommitIndex, opened.HardState.Term);
        foreach (var name in opened.Files.CorruptedSnapshots)
            StorageLog.SnapshotSkipped(context.Logger, _groupId, name, Path);
        if (opened.Files.IndexKeyProblem is { } problem)
            StorageLog.IndexKeysSkipped(context.Logger, _groupId, Path, problem);

        // The incarnation is a random id of this member's state, and a new one tells peers that the state was lost. A durable member fsyncs
        // before it acknowledges, so it reuses the stored id. Other members delay fsyncs, and may have forgotten a term that they led.
        if (settings.IsDurable)
            settings.Incarnation = opened.Files.Incarnation;
        context.RestoreIncarnation(settings.Incarnation);
        return opened;

        void OpenOnDiskThread()
        {
            _openResult = Open(settings, conversionSource, shouldConvert);

            // Hundreds of opened groups can wait for their turn to replay, and their buffers together would exhaust the heap.
            (_openResult?.Log as StoredLog)?.ReleaseBuffers();
        }
    }

    public LogIndex? Advance()
    {
        jobs.ProcessCompleted();
        try
        {
            if (!IsDiskFull)
                return CompleteJobs();
            RetryAfterFullDisk();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            SuspendIfDiskFullOrThrow(error);
        }

        return null;
    }

    public void Persist(WriteRequest? request, bool allowsEarlySnapshots)
    {
        Core.AllowsEarlySnapshots = allowsEarlySnapshots;
        if (request is not null)
            Core.Accept(request);
        if (IsDiskFull)
            return;
        try
        {
            var wasWriting = Core.IsWriting;
            Core.Plan(context.Now);
            if (Core.IsWriting && !wasWriting)
                _pendingFlush = (Job: null, Since: context.Now, PollAt: context.Now + PollInterval, Polls: 0);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            SuspendIfDiskFullOrThrow(error);
            return;
        }

        _groupFileRecorder?.WriteIfChanged(context.Layouts?.Record, History, log.Last);
        if (Core.TakeSnapshotError() is { } failure)
            StorageLog.SnapshotNotSaved(context.Logger, failure, _groupId, Path);

        // Journal jobs wait until the group file is written. A disaster recovery assigns a new history id, and a member that restarted
        // with the previous id would discard the writes that it has acknowledged since then.
        while (!IsWritingGroupFile && !HasUnsavedHistoryId && Core.Jobs.TryDequeue(out var job))
            StartJob(job);
        Core.ReadAhead();
    }

    /// <inheritdoc cref="VoterRecorder.WriteIfChanged"/>
    public void RecordVoters(IReadOnlyList<VoterRecord> voters)
    {
        Core.ObserveVoters(voters);
        if (Outage is null)
            _voterRecorder?.WriteIfChanged(voters);
    }

    public bool TryDrain()
    {
        if (IsDiskFull)
            return true;
        Core.BeginShutdown();
        Advance();
        Persist(request: null, allowsEarlySnapshots: false);
        if (IsDiskFull)
            return true;

        // If a new history id could not be saved, Persist starts no jobs, so do not wait for the journal to become idle.
        return !IsWritingGroupFile && (Core.IsIdle || HasUnsavedHistoryId);
    }

    /// <inheritdoc cref="JournalCore.RequestCompaction"/>
    public void RequestCompaction() => _coreAndWriter?.Core.RequestCompaction();

    public void RequestSnapshot() => _coreAndWriter?.Core.RequestSnapshot();

    public void RequestFinalSnapshot() => Core.RequestFinalSnapshot();

    public BackupCheck? TakeBackupCheck() => Core.TakeBackupCheck();

    public StorageException ToStorageException(IOException error) => dataDirectory.ToStorageException(Path, error);

    public StorageException CreateStaleCopyError(string evidence) => new(Path, StorageProblem.OldCopy, new IOException($"{evidence}."));

    public async Task CloseAsync(Exception? cause)
    {
        var releaseTask = context.Scheduler.Start(() => ReleaseAsync(cause));
        try
        {
            await jobs.WaitForAsync(releaseTask, isClosing: true).ConfigureAwait(false);
        }
        catch (DiskTimeoutException)
        {
            StorageLog.HungDiskAbandoned(context.Logger, _groupId, Path, DiskJobTracker.ShutdownTimeout);
        }
    }

    private async Task ReleaseAsync(Exception? cause)
    {
        try
        {
            await _directoryReservation.Free.ConfigureAwait(false);
            await jobs.DrainAsync().ConfigureAwait(false);
            _coreAndWriter?.Core.AbandonSnapshot();
            _coreAndWriter?.Writer.Dispose();
            _openResult?.Files.Dispose();
            if (cause is not null && _coreAndWriter is { Writer: var writer })
                await DeleteIndexKeysAsync(writer).ConfigureAwait(false);

            // The Flusher is active while the node's groups share fsyncs through one redo log. StopSharing applies that log to the groups'
            // own files and deletes it, so that the closed directory is complete without it.
            if (dataDirectory.Flusher.IsActive)
                await dataDirectory.Workers.RunAsync(dataDirectory.Flusher.StopSharing).ConfigureAwait(false);
            if (_coreAndWriter is not null && _groupDirectory is { } directory && cause is StorageException { Problem: StorageProblem.OldCopy })
                await dataDirectory.Workers.RunAsync(directory.MarkAsStaleCopy).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            StorageLog.StaleCopyNotMarked(context.Logger, error, _groupId, Path);
        }
        finally
        {
            _directoryReservation.Release();
        }
    }

    // A wrong index may have stopped the group, so the next start must rebuild the indexes from the rows.
    private async Task DeleteIndexKeysAsync(JournalWriter writer)
    {
        try
        {
            await dataDirectory.Workers.RunAsync(writer.DeleteIndexKeys).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            StorageLog.IndexKeysNotSaved(context.Logger, error, _groupId, Path);
        }
    }

    /// <summary>Runs on a disk thread: checks the layout, converts an earlier group's data, and reads the group file and journal.</summary>
    private OpenedJournal? Open(RaftSettings settings, GroupId? conversionSource, bool shouldConvert)
    {
        // Make this group's files independent of the Flusher's shared redo log before reading them.
        dataDirectory.Flusher.Detach(_groupId);
        var disk = dataDirectory.GroupsDirectory.OpenDirectory($"{_groupId}");
        dataDirectory.GroupsDirectory.FlushDirectory(); // a killed process may have created the directory without an fsync
        if (context.Layouts is { } layouts)
        {
            if (!StoredLayouts.CheckCompatibility(layouts, disk))
                return null;
            if (conversionSource is not null
                && !StoredLayouts.CheckCompatibility(layouts, dataDirectory.GroupsDirectory.OpenDirectory($"{conversionSource}")))
                return null;
        }

        if (shouldConvert && conversionSource is { } source)
        {
            var sourceData = JournalConversion.Read(dataDirectory.GroupsDirectory.OpenDirectory($"{source}"), source, context.Random);
            JournalConversion.Write(sourceData, disk, _groupId, context.LocalId, context.Random, dataDirectory.Limits.Segments);
            DefinitionsLog.BootstrappedFromConvertedData(context.Logger, _groupId, sourceData.Log.Last, dataDirectory.GetGroupPath(source));
        }
        else if (conversionSource is not null && GroupFile.Read(disk) is null)
        {
            JournalConversion.Clear(disk); // a conversion was interrupted
        }

        settings.StoredVoters = VotersFile.Read(disk);
        _voterRecorder = new VoterRecorder(context, jobs, disk, settings.StoredVoters);

        var layoutRecord = context.Layouts is { } guard ? StoredLayouts.GetInitialRecord(guard, disk) : null;
        var metadata = context.Metadata with { ConvertedFrom = conversionSource?.ToString(null, null), Layout = layoutRecord?.Text };
        var directory = new GroupDirectory(disk, _groupId, metadata, settings.InitialVoterCount) { MaxFeatureLevel = settings.MaxLevel, HasOutbox = context.Outbox is not null };
        _groupDirectory = directory;
        _groupFileRecorder = new GroupFileRecorder(context, jobs, directory, layoutRecord);
        if (DiscardedHistory is { } discard)
        {
            var emptyJournal = directory.ReplaceDiscardedJournal(
                discard, new StoredLog(disk), context.Random, dataDirectory.Limits.Segments, out var suffix);
            HistoriesLog.FilesArchived(context.Logger, _groupId, Path, suffix);
            return emptyJournal;
        }

        // A corrupted journal is normally quarantined and replaced by an empty one. A sole voter keeps it, as no peer can supply the data.
        var isOnlyVoter = settings is { InitialVoterCount: 1, DesiredVoters: 1, IsVoter: true };
        return directory.Open(new StoredLog(disk), mayQuarantine: !isOnlyVoter, context.Random, dataDirectory.Limits.Segments);
    }

    private OpenedJournal? TakeOpenResult() => Interlocked.Exchange(ref _openResult, null);

    private void StartJob(JournalJob job)
    {
        var writer = CoreAndWriter.Writer;
        DiskJob diskJob;
        if (job is JournalJob.Batch batch)
        {
            diskJob = jobs.StartBatch(dataDirectory.Flusher, _groupId, writer, batch);
            _pendingFlush.Job = diskJob;
        }
        else
        {
            diskJob = new DiskJob(() => writer.Execute(job));
            jobs.Start(diskJob);
        }

        _runningJobs.Add((job, diskJob));
    }

    private LogIndex? CompleteJobs()
    {
        LogIndex? durableIndex = null;
        for (var i = _runningJobs.Count - 1; i >= 0; i--)
        {
            var (job, diskJob) = _runningJobs[i];
            if (!diskJob.IsDone)
                continue;
            _runningJobs.RemoveAt(i);
            durableIndex = Core.Complete(job, diskJob.Error, CoreAndWriter.Writer.Usage) ?? durableIndex;
            if (job is JournalJob.WriteChunks && CoreAndWriter.Writer.TakeIndexKeyError() is { } keyError)
                StorageLog.IndexKeysNotSaved(context.Logger, keyError, _groupId, Path);
            if (job is not JournalJob.SetAside { Lost.Count: var lostCount })
                continue;
            if (CoreAndWriter.Writer.LastSetAsideSuffix is { } suffix)
                StorageLog.LostStateSetAside(context.Logger, _groupId, lostCount, Path, suffix);
            else
                StorageLog.LostStateNotSetAside(context.Logger, _groupId, lostCount, Path, LostStates.MaxCopies);
        }

        CheckForHungFlush();
        return durableIndex;
    }

    private void SuspendIfDiskFullOrThrow(Exception error)
    {
        if (dataDirectory.ToStorageException(Path, error) is { Problem: not StorageProblem.Full } failure)
            throw failure;
        Outage = GroupSuspension.FullDisk;
        _retryTimer.ScheduleRetry();
    }

    /// <summary>Starts a job that reopens the journal when a retry is due. A later call finds the job finished, and ends the outage.</summary>
    private void RetryAfterFullDisk()
    {
        if (!jobs.IsIdle)
            return;
        if (_reopenJob is { } job)
        {
            _reopenJob = null;
            if (job.Error is { } error)
                ExceptionDispatchInfo.Throw(error);
            var opened = TakeOpenResult()!; // The job has succeeded.
            _runningJobs.Clear();
            Core.Resume(opened);
            _coreAndWriter = (Core, new JournalWriter(opened));
            Outage = null;
        }
        else if (context.Now >= _retryTimer.Deadline)
        {
            var incarnation = CoreAndWriter.Writer.Incarnation;
            var durableIndex = Core.DurableIndex;
            Core.AbandonSnapshot();
            CoreAndWriter.Writer.Dispose();
            _reopenJob = new DiskJob(() => Reopen(incarnation, durableIndex));
            jobs.Start(_reopenJob);
        }
    }

    private void Reopen(Incarnation incarnation, LogIndex durableIndex)
    {
        // Replaying the journal is expensive, so first check that the disk has space for a segment. Delete any unfinished snapshot
        // beforehand, because it may have filled the disk.
        var disk = dataDirectory.GroupsDirectory.OpenDirectory($"{_groupId}");
        disk.Delete(SnapshotWriter.TempFileName);
        IndexKeyFile.DeleteAll(disk);
        dataDirectory.Flusher.Detach(_groupId);
        JournalFiles.PreallocateSegment(disk, dataDirectory.Limits.Segments.MinBytes);
        var directory = _groupDirectory!; // Open has set it
        _openResult = directory.Open(new StoredLog(disk), mayQuarantine: false, context.Random, dataDirectory.Limits.Segments);
        if (_openResult.Files.Incarnation != incarnation || _openResult.Log.Last.Index < durableIndex)
            throw new IOException("Files were removed from the directory while the group was running.");
    }

    private void OnJobCompleted(DiskJob job)
    {
        if (job == _pendingFlush.Job && job.Error is null && _coreAndWriter is not null)
            _metrics.RecordFlush(context.Now - _pendingFlush.Since, StoredBytes);
    }

    private void CheckForHungFlush()
    {
        if (!Core.IsWriting)
        {
            Outage = null;
            context.Statistics.IsFlushStalled = false;
            return;
        }

        if (_pendingFlush.Polls == 0)
            context.Statistics.IsFlushStalled = false; // this is a new flush, so any stalled flush has completed
        if (context.Now < _pendingFlush.PollAt)
            return;
        _pendingFlush = _pendingFlush with { PollAt = context.Now + PollInterval, Polls = _pendingFlush.Polls + 1 };
        context.Statistics.IsFlushStalled = true;
        if (_pendingFlush.Polls == 1)
            StorageLog.FlushSlow(context.Logger, _groupId, Path, PollInterval);
        if (_pendingFlush.Polls == MaxFlushPolls)
            Outage = HungDiskOutage;
    }
}
