using System.Runtime.ExceptionServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>
/// Performs the I/O for one group's write-ahead log (<see cref="JournalCore"/>): opens the directory, runs the disk jobs, and handles their
/// errors.
/// </summary>
/// <remarks>
/// <para>A full disk and a hung fsync are treated as temporary outages. The member is suspended but keeps its in-memory state, which is at
/// least as recent as the data on disk. A failed write leaves the files in an unknown state, so after a full disk the journal is replayed
/// as at startup, and the missing entries are written again. Any other error stops the group.</para> <para>Only the group's event loop uses
/// this class. A step is one iteration of that loop.</para>
/// </remarks>
internal sealed class JournalDriver
{
    // A hung fsync is detected by counting polls instead of measuring elapsed time, so that a process pause is not mistaken for a disk
    // stall.
    private const int MaxPolls = 12;
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    private static readonly GroupSuspension HungDisk = new(
        SuspensionKind.Rejoining, "a flush to its disk has been pending for a minute, and it rejoins when the flush completes");

    private readonly GroupContext _context;
    private readonly DataFolder _data;
    private readonly DiskJobs _jobs;
    private readonly GroupId _id;
    private readonly (Task Free, Action Release) _lease;
    private readonly StorageMetrics _metrics;
    private readonly RejoinTimer _retry;
    private readonly ILogStore _log;
    private readonly List<(JournalJob Job, DiskJob Work)> _running = [];
    private GroupFolder? _folder;
    private VoterRecorder? _voters;
    private (JournalCore Core, JournalWriter Writer)? _journal;
    private (DiskJob? Job, TimeSpan Since, TimeSpan PollAt, int Polls) _pendingFlush;
    private DiskJob? _reopening;
    private OpenedJournal? _reopened;
    private GroupFileRecorder? _recorder;

    public JournalDriver(GroupContext context, DataFolder data, DiskJobs jobs, ILogStore log)
    {
        _log = log;
        (_context, _data, _jobs, _id, _lease) = (context, data, jobs, context.GroupId, data.Reserve(context.GroupId));
        _metrics = new StorageMetrics(context);
        _retry = new RejoinTimer(context);
        jobs.Completed = OnCompleted;
    }

    public static GroupSuspension Full { get; } = new(SuspensionKind.Rejoining, "its disk is full, and it rejoins when space has been freed");

    /// <inheritdoc cref="StorageMetrics.Totals"/>
    public DiskTotals Totals => _metrics.Totals;

    /// <summary>The combined size of the newest snapshot and the log that follows it.</summary>
    public long Bytes => _journal?.Writer.Usage is { } usage ? usage.LogBytes + usage.SnapshotBytes : 0;

    public bool IsSavingSnapshot => _journal?.Core.IsSavingSnapshot == true;

    /// <summary>
    /// Set if the stored log has lost a split-brain conflict. Its files are then renamed, and an empty journal is opened instead.
    /// </summary>
    public HistoryDiscard? DiscardedHistory { get; init; }

    /// <summary>The history that new entries belong to. Each bootstrap, restore or recovery of a group starts a new history.</summary>
    public GroupHistory? History { get; set; }

    /// <summary>The current disk outage, or null while the disk works. During an outage the member must disconnect from its peers.</summary>
    public GroupSuspension? Outage { get; private set; }

    /// <inheritdoc cref="JournalCore.IsBacklogged"/>
    public bool IsBacklogged => Outage is null && Journal.IsBacklogged;

    /// <inheritdoc cref="JournalCore.MustSync"/>
    /// <remarks>False during an outage, because a suspended member sends no messages anyway.</remarks>
    public bool MustSync => Outage is null && Journal.MustSync;

    /// <summary>When the loop has to call <see cref="Advance"/> again.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (IsFull)
                return _jobs.IsIdle ? _retry.Deadline : TimeSpan.MaxValue;
            var next = Journal.IsWriting ? _pendingFlush.PollAt : Journal.NextDeadline;
            return _recorder?.NextDeadline is { } retry && retry < next ? retry : next;
        }
    }

    private JournalCore Journal => Opened.Core;

    private (JournalCore Core, JournalWriter Writer) Opened => _journal ?? throw new InvalidOperationException("The group's directory is not open.");

    private bool IsFull => ReferenceEquals(Outage, Full);

    private string Path => _data.PathOf(_id);

    /// <summary>
    /// Opens the directory and replays the journal. In Majority mode, the member then reuses its stored incarnation id, so that peers know
    /// that it has retained its state.
    /// </summary>
    /// <param name="settings">The settings of the Raft core, which has not started. This method updates them.</param>
    /// <param name="machine">Takes snapshots, or null if the state machine cannot and all entries are kept.</param>
    /// <param name="seed">The stored group in Available mode that this Majority group replaces, if any.</param>
    /// <param name="converts">Whether to copy the data of <paramref name="seed"/> into this directory.</param>
    /// <returns>
    /// The journal, or null if the stored entries are incompatible with this release's types. In that case no file was changed.
    /// </returns>
    /// <exception cref="StorageException">The directory cannot be used.</exception>
    public async Task<OpenedJournal?> OpenAsync(RaftSettings settings, ISnapshotStore? machine, GroupId? seed, bool converts)
    {
        await _jobs.WaitForAsync(_lease.Free).ConfigureAwait(false);
        try
        {
            await _jobs.RunAsync(() => _reopened = Open(settings, seed, converts), opensGroup: true).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw _data.ToStorageException(Path, error);
        }

        if (TakeOpened() is not { } opened)
            return null;
        var limits = _data.Limits with { SuffixBytes = _context.Node.Memory.MaxLogBytesDuringSnapshot };
        _journal = (new JournalCore(opened, _log, machine, settings.IsDurable, limits), new JournalWriter(opened));
        _recorder?.Start(opened.Log.Last, History = opened.History);
        if (opened.Damage is { } damage)
            StorageLog.Quarantined(_context.Logger, _id, Path, damage);
        else if (!opened.IsNew)
            StorageLog.Restored(_context.Logger, _id, opened.Log.Last, opened.HardState.CommitIndex, opened.HardState.Term);
        foreach (var name in opened.Files.SkippedSnapshots)
            StorageLog.SnapshotSkipped(_context.Logger, _id, name, Path);
        settings.AllowBootstrap &= !opened.IsReplacement;

        // Available mode delays fsyncs, so after a crash the node may not remember that it was the leader of a term. In that mode the node
        // therefore uses a new incarnation at every start.
        if (settings.IsDurable)
            settings.Incarnation = opened.Files.Incarnation;
        _context.RestoreIncarnation(settings.Incarnation);
        return opened;
    }

    /// <summary>Handles completed jobs, or tries to recover from a full disk. Called at the start of each step.</summary>
    /// <returns>The highest log index that is durable, or null if no batch has completed.</returns>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public LogIndex? Advance()
    {
        _jobs.ProcessCompleted();
        try
        {
            if (!IsFull)
                return CompleteJobs();
            Recover();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnError(error);
        }

        return null;
    }

    /// <summary>
    /// Passes Raft's write request to the journal, and starts the jobs that are due. Called after each step has processed its inputs.
    /// </summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public void Persist(WriteRequest? request)
    {
        if (request is not null)
            Journal.Accept(request);
        if (IsFull)
            return;
        try
        {
            var wasWriting = Journal.IsWriting;
            Journal.Plan(_context.Now);
            if (Journal.IsWriting && !wasWriting)
                _pendingFlush = (null, _context.Now, _context.Now + PollInterval, 0);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnError(error);
            return;
        }

        _recorder?.WriteIfChanged(_context.Layouts?.Record, History, _log.Last);
        if (Journal.TakeSnapshotError() is { } failure)
            StorageLog.SnapshotNotSaved(_context.Logger, failure, _id, Path);
        while (_recorder is not ({ IsWriting: true } or { HasUnsavedRecoveryId: true }) && Journal.Jobs.TryDequeue(out var job))
            Start(job);
    }

    /// <inheritdoc cref="VoterRecorder.WriteIfChanged"/>
    public void Record(IReadOnlyList<VoterRecord> voters)
    {
        if (Outage is null)
            _voters?.WriteIfChanged(voters);
    }

    /// <summary>Writes pending changes during shutdown. Returns true once there is nothing more to wait for.</summary>
    public bool TryDrain()
    {
        if (IsFull)
            return true;
        Journal.Close();
        Advance();
        Persist(null);
        return IsFull || ((Journal.IsIdle || _recorder is { HasUnsavedRecoveryId: true }) && _recorder is not { IsWriting: true });
    }

    /// <inheritdoc cref="JournalCore.Reclaim"/>
    public void Reclaim() => _journal?.Core.Reclaim();

    public StorageException ToStorageException(IOException error) => _data.ToStorageException(Path, error);

    /// <summary>
    /// Creates the exception for a directory that was restored from an outdated copy. If the exception is passed to
    /// <see cref="CloseAsync"/>, the directory is marked as stale.
    /// </summary>
    public StorageException CreateStaleCopyError(string evidence) => new(Path, StorageProblem.OldCopy, new IOException($"{evidence}."));

    /// <summary>Waits for running jobs and releases the directory. If the disk hangs, the cleanup continues in the background.</summary>
    /// <param name="cause">The error that stopped the member, or null if the application left the group.</param>
    public async Task CloseAsync(Exception? cause)
    {
        var closing = _context.Scheduler.Start(() => ReleaseAsync(cause));
        try
        {
            await _jobs.WaitForAsync(closing, isClosing: true).ConfigureAwait(false);
        }
        catch (DiskHangsException)
        {
            StorageLog.Abandoned(_context.Logger, _id, Path, DiskJobs.ShutdownTimeout);
        }
    }

    private async Task ReleaseAsync(Exception? cause)
    {
        try
        {
            await _lease.Free.ConfigureAwait(false);
            await _jobs.DrainAsync().ConfigureAwait(false);
            _journal?.Core.AbandonSnapshot();
            _journal?.Writer.Dispose();
            _reopened?.Files.Dispose();
            if (_data.Flusher.IsActive)
                await _data.Workers.RunAsync(_data.Flusher.Stop).ConfigureAwait(false);
            if (_journal is not null && _folder is { } folder && cause is StorageException { Problem: StorageProblem.OldCopy })
                await _data.Workers.RunAsync(folder.MarkAsStaleRestore).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            StorageLog.NotMarked(_context.Logger, error, _id, Path);
        }
        finally
        {
            _lease.Release();
        }
    }

    private OpenedJournal? Open(RaftSettings settings, GroupId? seed, bool converts)
    {
        _data.Flusher.Detach(_id);
        var disk = _data.Groups.Open($"{_id}");
        _data.Groups.FlushDirectory(); // a killed process may have created the directory without an fsync
        if (_context.Layouts is { } layouts && !(layouts.CheckCompatibility(disk) && (seed is null || layouts.CheckCompatibility(_data.Groups.Open($"{seed}")))))
            return null;
        if (converts && seed is { } source)
        {
            var journal = SeedConversion.Read(_data.Groups.Open($"{source}"), source, _context.Random);
            SeedConversion.Write(journal, disk, _id, _context.LocalId, _context.Random, _data.Limits.Segments);
            DefinitionsLog.Converted(_context.Logger, _id, journal.Log.Last, _data.PathOf(source));
        }
        else if (seed is not null && GroupFile.Read(disk) is null)
        {
            SeedConversion.Clear(disk); // a conversion was interrupted
        }

        settings.StoredVoters = VotersFile.Read(disk);
        _voters = new VoterRecorder(_context, _jobs, disk, settings.StoredVoters);

        var record = _context.Layouts?.GetInitialRecord(disk);
        var metadata = _context.Metadata with { ConvertedFrom = seed?.ToString(null, null), Layout = record?.Text };
        var folder = new GroupFolder(disk, _id, metadata, settings.InitialVoterCount) { MaxLevel = settings.MaxLevel };
        _folder = folder;
        _recorder = new GroupFileRecorder(_context, _jobs, folder, record);
        if (DiscardedHistory is { } yield)
        {
            var empty = folder.Replace(yield, new StoredLog(disk), _context.Random, _data.Limits.Segments, out var suffix);
            HistoriesLog.FilesArchived(_context.Logger, _id, Path, suffix);
            return empty;
        }

        // A sole voter has no peer to fetch its data from, so its corrupted journal is never replaced by an empty one.
        var isOnlyVoter = settings is { InitialVoterCount: 1, DesiredVoters: 1, IsVoter: true };
        return folder.Open(new StoredLog(disk), mayQuarantine: !isOnlyVoter, _context.Random, _data.Limits.Segments);
    }

    private OpenedJournal? TakeOpened()
    {
        var opened = _reopened;
        _reopened = null;
        return opened;
    }

    private void Start(JournalJob job)
    {
        var writer = Opened.Writer;
        DiskJob work;
        if (job is JournalJob.Batch batch)
            _pendingFlush.Job = work = _jobs.StartBatch(_data.Flusher, _id, writer, batch);
        else
            _jobs.Start(work = new DiskJob(() => writer.Execute(job)));
        _running.Add((job, work));
    }

    private LogIndex? CompleteJobs()
    {
        LogIndex? durable = null;
        for (var i = _running.Count - 1; i >= 0; i--)
        {
            var (job, work) = _running[i];
            if (!work.IsDone)
                continue;
            _running.RemoveAt(i);
            durable = Journal.Complete(job, work.Error, Opened.Writer.Usage) ?? durable;
        }

        CheckForHungFlush();
        return durable;
    }

    private void OnError(Exception error)
    {
        if (_data.ToStorageException(Path, error) is { Problem: not StorageProblem.Full } failure)
            throw failure;
        Outage = Full;
        _retry.ScheduleRetry();
    }

    private void Recover()
    {
        if (!_jobs.IsIdle)
            return;
        if (_reopening is { } job)
        {
            _reopening = null;
            if (job.Error is { } error)
                ExceptionDispatchInfo.Throw(error);
            var opened = TakeOpened()!; // The job has succeeded.
            _running.Clear();
            Journal.Resume(opened);
            _journal = (Journal, new JournalWriter(opened));
            Outage = null;
        }
        else if (_context.Now >= _retry.Deadline)
        {
            var (incarnation, flushed) = (Opened.Writer.Incarnation, Journal.Durable);
            Journal.AbandonSnapshot();
            Opened.Writer.Dispose();
            _jobs.Start(_reopening = new DiskJob(() => Reopen(incarnation, flushed)));
        }
    }

    private void Reopen(Incarnation incarnation, LogIndex flushed)
    {
        // Replaying the journal is expensive, so first check that the disk has space for a segment. Delete any unfinished snapshot
        // beforehand, because it may have filled the disk.
        var disk = _data.Groups.Open($"{_id}");
        disk.Delete(SnapshotWriter.Name);
        _data.Flusher.Detach(_id);
        JournalFiles.PrepareSegment(disk, _data.Limits.Segments.Smallest);
        _reopened = _folder!.Open(new StoredLog(disk), mayQuarantine: false, _context.Random, _data.Limits.Segments); // Open has set it
        if (_reopened.Files.Incarnation != incarnation || _reopened.Log.Last.Index < flushed)
            throw new IOException("Files were removed from the directory while the group was running.");
    }

    private void OnCompleted(DiskJob job)
    {
        if (job == _pendingFlush.Job && job.Error is null && _journal is not null)
            _metrics.Flushed(_context.Now - _pendingFlush.Since, Bytes);
    }

    private void CheckForHungFlush()
    {
        if (!Journal.IsWriting)
            Outage = null;
        if (!Journal.IsWriting || _pendingFlush.Polls == 0)
            _context.Statistics.IsFlushStalled = false;
        if (!Journal.IsWriting || _context.Now < _pendingFlush.PollAt)
            return;
        _pendingFlush = _pendingFlush with { PollAt = _context.Now + PollInterval, Polls = _pendingFlush.Polls + 1 };
        _context.Statistics.IsFlushStalled = true;
        if (_pendingFlush.Polls == 1)
            StorageLog.Slow(_context.Logger, _id, Path, PollInterval);
        if (_pendingFlush.Polls == MaxPolls)
            Outage = HungDisk;
    }
}
