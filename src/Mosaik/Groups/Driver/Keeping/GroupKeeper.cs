using System.Runtime.ExceptionServices;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Journal;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Keeping;

/// <summary>Owns the <see cref="JournalCore"/> of one group: opens its directory, runs its jobs, and handles their errors.</summary>
/// <remarks>
/// <para>A full disk and a flush that hangs are outages: the member is suspended and keeps its memory, which has everything that the disk
/// has. After a full disk the journal is read again as at a start, because a failed write leaves the files in an unknown state, and then
/// receives what it lacks. Any other error stops the group.</para>
/// <para>It belongs to the group's loop.</para>
/// </remarks>
internal sealed class GroupKeeper
{
    // Counted in looks, not in time: a process that was suspended has not waited.
    private const int MostLooks = 12;
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(5);

    private static readonly GroupSuspension Hanging = new(
        SuspensionKind.Rejoining, "a flush to its disk has been pending for a minute, and it rejoins when the flush completes");

    private readonly GroupContext _context;
    private readonly DataFolder _data;
    private readonly DiskJobs _jobs;
    private readonly GroupId _id;
    private readonly (Task Free, Action Release) _lease;
    private readonly StorageMetrics _metrics;
    private readonly RejoinTimer _retry;
    private (GroupFolder Folder, IKeptState? Machine, RaftSettings Settings)? _open;
    private JournalCore? _journal;
    private (DiskJob? Job, TimeSpan Since, TimeSpan LookAt, int Looks) _watched;
    private DiskJob? _reopening;
    private OpenedJournal? _reopened;
    private LayoutRecorder? _recorder;

    public GroupKeeper(GroupContext context, DataFolder data, DiskJobs jobs, ILogStore memory)
    {
        Log = new JournaledLog(memory);
        (_context, _data, _jobs, _id, _lease) = (context, data, jobs, context.GroupId, data.Reserve(context.GroupId));
        _metrics = new StorageMetrics(context);
        _retry = new RejoinTimer(context);
        jobs.Completed = OnCompleted;
    }

    /// <summary>The suspension of a member whose disk is full.</summary>
    public static GroupSuspension Full { get; } = new(SuspensionKind.Rejoining, "its disk is full, and it rejoins when space has been freed");

    /// <summary>The log for the core. It is filled when the directory is opened.</summary>
    public JournaledLog Log { get; }

    /// <inheritdoc cref="StorageMetrics.Totals"/>
    public DiskTotals Totals => _metrics.Totals;

    /// <summary>Why the member has to stay away from its peers; null while the disk works.</summary>
    public GroupSuspension? Outage { get; private set; }

    /// <inheritdoc cref="JournalCore.IsBacklogged"/>
    public bool IsBacklogged => Outage is null && Journal.IsBacklogged;

    private JournalCore Journal => _journal ?? throw new InvalidOperationException(
        "The group's directory is not open.");

    private bool IsFull => ReferenceEquals(Outage, Full);

    private string Path => _data.PathOf(_id);

    /// <summary>Reads the directory, and makes this node the member that it remembers.</summary>
    /// <param name="settings">The settings of the core, which has not started.</param>
    /// <param name="machine">Saves the state; null if all entries are kept.</param>
    /// <param name="seed">The directory from the time without a quorum that this one replaces, if any.</param>
    /// <param name="converts">Whether the seed becomes the content of this directory.</param>
    /// <returns>The journal; null if this release would misread its entries. No file has been changed then.</returns>
    /// <exception cref="StorageException">The directory cannot be used.</exception>
    public async Task<OpenedJournal?> OpenAsync(RaftSettings settings, IKeptState? machine, GroupId? seed, bool converts)
    {
        await _jobs.WaitForAsync(_lease.Free).ConfigureAwait(false);
        try
        {
            await _jobs.RunAsync(() => _reopened = Open(settings, machine, seed, converts)).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw _data.Explain(Path, error);
        }

        if (_reopened is null)
            return null;
        var opened = TakeOpened();
        Log.Flushed = Log.Last.Index;
        _recorder?.DeferWhile(Log.Last);
        if (opened.Damage is { } damage)
            StorageLog.PutAside(_context.Logger, _id, Path, damage);
        else if (!opened.IsNew)
            StorageLog.Restored(_context.Logger, _id, Log.Last, opened.Memory.Committed, opened.Memory.Term);
        foreach (var name in opened.Files.SkippedStates)
            StorageLog.SnapshotSkipped(_context.Logger, _id, name, Path);
        settings.MayFound &= !opened.IsRenewed;

        // Available flushes late: it may have forgotten a term that it has led, and so is another member at every start.
        if (settings.IsDurable)
            settings.Incarnation = opened.Files.Incarnation;
        _context.Remember(settings.Incarnation);
        return opened;
    }

    /// <inheritdoc cref="JournalCore.Holds"/>
    /// <remarks>During an outage nothing is sent at all.</remarks>
    public bool Holds(RaftCore core) => Outage is null && Journal.Holds(core);

    /// <summary>When the loop has to look again.</summary>
    public TimeSpan NextDeadline(RaftCore core)
    {
        if (IsFull)
            return _jobs.IsIdle ? _retry.Deadline : TimeSpan.MaxValue;
        var next = Journal.Writing is null ? Journal.NextDeadline(core) : _watched.LookAt;
        return _recorder?.NextDeadline is { } retry && retry < next ? retry : next;
    }

    /// <summary>Before the inputs of a turn: the core learns what is on the disk.</summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public void Advance(RaftCore core, RaftEffects effects)
    {
        _jobs.TakeDone();
        try
        {
            if (IsFull)
            {
                Recover();
                return;
            }

            Journal.Advance(core, _context.Now, effects);
            Watch();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnError(error);
        }
    }

    /// <summary>After the inputs of a turn: what they have changed goes to the disk.</summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public void Plan(RaftCore core)
    {
        if (IsFull)
            return;
        var now = _context.Now;
        try
        {
            Journal.Plan(core, now);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnError(error);
            return;
        }

        if (_context.Layouts is { } layouts)
            _recorder?.Plan(layouts.Record, Log.Last);
        if (Journal.TakeSaveError() is { } failure)
            StorageLog.StateNotSaved(_context.Logger, failure, _id, Path);
        if (Journal.Writing is { } job && job != _watched.Job)
            _watched = (job, now, now + LookInterval, 0);
        while (_recorder is not { IsWriting: true } && Journal.Jobs.TryDequeue(out var next))
            _jobs.Start(next);
    }

    /// <summary>The group is being left: a turn that writes what is left. Returns whether there is nothing more to wait for.</summary>
    public bool TrySettle(RaftCore core, RaftEffects effects)
    {
        if (IsFull)
            return true;
        Journal.Close();
        Advance(core, effects);
        Plan(core);
        return IsFull || Journal.IsSettled(core);
    }

    /// <summary>The error for a folder that has less than others know it to have had. It is marked when it is closed.</summary>
    public StorageException OldCopy(string evidence) => new(Path, StorageProblem.OldCopy, new IOException($"{evidence}."));

    /// <summary>Waits for the jobs that are running, and releases the directory. If the disk hangs, that continues in the background.</summary>
    /// <param name="cause">Why the member has stopped; null if it was left.</param>
    public async Task CloseAsync(Exception? cause)
    {
        var closing = _context.Scheduler.Start(() => ReleaseAsync(cause));
        try
        {
            await _jobs.WaitForAsync(closing, isEnding: true).ConfigureAwait(false);
        }
        catch (DiskHangsException)
        {
            StorageLog.Abandoned(_context.Logger, _id, Path, DiskJobs.LeavingPatience);
        }
    }

    private async Task ReleaseAsync(Exception? cause)
    {
        try
        {
            await _lease.Free.ConfigureAwait(false);
            await _jobs.DrainAsync().ConfigureAwait(false);
            _journal?.Dispose();
            _reopened?.Files.Dispose();
            if (_journal is not null && _open is { Folder: var folder } && cause is StorageException { Problem: StorageProblem.OldCopy })
                await _data.Workers.RunAsync(folder.MarkAsOldCopy).ConfigureAwait(false);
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

    private OpenedJournal? Open(RaftSettings settings, IKeptState? machine, GroupId? seed, bool converts)
    {
        var disk = _data.Groups.Open($"{_id}");
        _data.Groups.FlushNames(); // a process that was killed may have made the folder only
        if (_context.Layouts is { } layouts && !(layouts.Admits(disk) && (seed is null || layouts.Admits(_data.Groups.Open($"{seed}")))))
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

        var record = _context.Layouts?.RecordAtOpen(disk);
        var about = _context.About with { ConvertedFrom = seed?.ToString(null, null), Layout = record?.Text };
        var folder = new GroupFolder(disk, _id, about, settings.Voters);
        _open = (folder, machine, settings);
        _recorder = record is null ? null : new LayoutRecorder(_context, _jobs, folder, record);

        // The only voter has nobody to get its memory from.
        var isOnlyVoter = settings is { Voters: 1, DesiredVoters: 1, IsVoter: true };
        return folder.Open(Log.Memory, mayRenew: !isOnlyVoter, _context.Random, _data.Limits.Segments);
    }

    private OpenedJournal TakeOpened()
    {
        var (opened, (_, machine, settings)) = (_reopened!, _open!.Value); // the job that has just completed has set both
        _reopened = null;
        _journal = new JournalCore(opened, Log, machine, settings.IsDurable, _data.Limits);
        return opened;
    }

    private void OnError(Exception error)
    {
        if (_data.Explain(Path, error) is { Problem: not StorageProblem.Full } failure)
            throw failure;
        Outage = Full;
        _retry.Schedule();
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
            Log.Resume(TakeOpened().Log.Available);
            Outage = null;
        }
        else if (_context.Now >= _retry.Deadline)
        {
            var (incarnation, flushed) = (Journal.Incarnation, Log.Flushed);
            Journal.Dispose();
            _jobs.Start(_reopening = new DiskJob(() => Reopen(incarnation, flushed)));
        }
    }

    private void Reopen(Incarnation incarnation, LogIndex flushed)
    {
        // Reading the journal is expensive, so a segment's worth of space is tried first.
        JournalFiles.PrepareSegment(_data.Groups.Open($"{_id}"), _data.Limits.Segments.Smallest);
        _reopened = _open!.Value.Folder.Open(new InMemoryLogStore(), mayRenew: false, _context.Random, _data.Limits.Segments); // it was open before
        if (_reopened.Files.Incarnation != incarnation || _reopened.Log.Last.Index < flushed)
            throw new IOException("Files were removed from the directory while the group was running.");
    }

    private void OnCompleted(DiskJob job)
    {
        if (job == _watched.Job && job.Error is null && _journal is { } journal)
            _metrics.Flushed(_context.Now - _watched.Since, journal.Bytes);
    }

    private void Watch()
    {
        if (Journal.Writing is null)
            Outage = null;
        if (Journal.Writing is null || _context.Now < _watched.LookAt)
            return;
        _watched = _watched with { LookAt = _context.Now + LookInterval, Looks = _watched.Looks + 1 };
        if (_watched.Looks == 1)
            StorageLog.Slow(_context.Logger, _id, Path, LookInterval);
        if (_watched.Looks == MostLooks)
            Outage = Hanging;
    }
}
