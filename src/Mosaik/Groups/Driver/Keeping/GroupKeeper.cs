using System.Collections.Concurrent;
using Mosaik.Groups.Protocol.Journal;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Storage;

namespace Mosaik.Groups.Driver.Keeping;

/// <summary>Owns the <see cref="JournalCore"/> of one group: opens its folder, runs its jobs, and says what their errors mean.</summary>
/// <remarks>Used by the group's loop.</remarks>
internal sealed class GroupKeeper
{
    // Counted in looks, not in time: a process that was suspended has not waited.
    private const int MostLooks = 12;
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(5);

    private readonly GroupContext _context;
    private readonly DataFolder _data;
    private readonly (Task Free, Action Release) _lease;
    private readonly ConcurrentQueue<DiskJob> _done = new();
    private readonly Action<DiskJob> _onDone;
    private readonly StorageMetrics _metrics;
    private GroupFolder? _folder;
    private JournalCore? _journal;
    private (DiskJob? Job, TimeSpan Since, TimeSpan LookAt, int Looks) _watched;
    private int _running;

    public GroupKeeper(GroupContext context, DataFolder data, ILogStore memory)
    {
        Log = new JournaledLog(memory);
        (_context, _data, _lease) = (context, data, data.Reserve(context.GroupId));
        _metrics = new StorageMetrics(context);
        _onDone = job =>
        {
            _done.Enqueue(job);
            context.Loop.Wake();
        };
    }

    /// <summary>The log for the core. It is filled when the folder is opened.</summary>
    public JournaledLog Log { get; }

    /// <inheritdoc cref="StorageMetrics.Totals"/>
    public DiskTotals Totals => _metrics.Totals;

    /// <inheritdoc cref="JournalCore.IsBacklogged"/>
    public bool IsBacklogged => Journal.IsBacklogged;

    private JournalCore Journal => _journal ?? throw new InvalidOperationException("The folder is not open.");

    private string Path => System.IO.Path.Combine(_data.Groups.Path, $"{_context.GroupId}");

    /// <summary>Reads the folder, and makes this node the member that it remembers.</summary>
    /// <param name="settings">Of the core, which has not started.</param>
    /// <param name="machine">Saves the state; null = all entries are kept.</param>
    /// <exception cref="StorageException">It cannot be used.</exception>
    public async Task<OpenedJournal> OpenAsync(RaftSettings settings, IKeptState? machine)
    {
        await _lease.Free.ConfigureAwait(false);
        OpenedJournal? opened = null;
        try
        {
            await _data.Workers.RunAsync(() => opened = Open(Log.Memory, settings)).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Explain(error);
        }

        _journal = new JournalCore(opened!, Log, machine, settings.IsDurable, _data.Limits); // set by what was run
        if (opened!.Damage is { } damage)
            StorageLog.PutAside(_context.Logger, _context.GroupId, Path, damage);
        else if (!opened.IsNew)
            StorageLog.Restored(_context.Logger, _context.GroupId, Log.Last, opened.Memory.Committed, opened.Memory.Term);
        foreach (var name in opened.Files.SkippedStates)
            StorageLog.SnapshotSkipped(_context.Logger, _context.GroupId, name, Path);
        settings.MayFound &= !opened.IsRenewed;

        // Available flushes late: it may have forgotten a term that it has led, and so is another member at every start.
        if (settings.IsDurable)
            settings.Incarnation = opened.Files.Incarnation;
        _context.Remember(settings.Incarnation);
        return opened;
    }

    /// <inheritdoc cref="JournalCore.Holds"/>
    public bool Holds(RaftCore core) => Journal.Holds(core);

    /// <summary>When the loop has to look again.</summary>
    public TimeSpan NextDeadline(RaftCore core) => Journal.Writing is null ? Journal.NextDeadline(core) : _watched.LookAt;

    /// <summary>Before the inputs of a turn: the core learns what is on the disk.</summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public void Advance(RaftCore core, RaftEffects effects)
    {
        TakeDone();
        try
        {
            Journal.Advance(core, _context.Now, effects);
            Watch();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Explain(error);
        }
    }

    /// <summary>After the inputs of a turn: what they have changed goes to the disk.</summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public void Plan(RaftCore core)
    {
        var now = _context.Now;
        try
        {
            Journal.Plan(core, now);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Explain(error);
        }

        if (Journal.TakeSaveError() is { } failure)
            StorageLog.StateNotSaved(_context.Logger, failure, _context.GroupId, Path);
        if (Journal.Writing is { } job && job != _watched.Job)
            _watched = (job, now, now + LookInterval, 0);
        for (; Journal.Jobs.TryDequeue(out var next); _running++)
            _data.Workers.Start(next, _onDone);
    }

    /// <summary>The group is being left: a turn that writes what is left; whether all is on the disk.</summary>
    public bool TrySettle(RaftCore core, RaftEffects effects)
    {
        Journal.Close();
        Advance(core, effects);
        Plan(core);
        return Journal.IsSettled(core);
    }

    /// <summary>The error for a folder that has less than others know it to have had. It is marked when it is closed.</summary>
    public StorageException OldCopy(string evidence) => new(Path, StorageProblem.OldCopy, new IOException($"{evidence}."));

    /// <summary>The group has ended: waits for the jobs that run, and gives the folder back.</summary>
    /// <param name="cause">Why; null = it was left.</param>
    public async Task CloseAsync(Exception? cause)
    {
        try
        {
            for (TakeDone(); _running > 0; TakeDone())
                await _context.Loop.WaitAsync(Timeout.InfiniteTimeSpan).ConfigureAwait(false);
            _journal?.Dispose();
            if (_journal is not null && _folder is { } folder && cause is StorageException { Problem: StorageProblem.OldCopy })
                await _data.Workers.RunAsync(folder.MarkAsOldCopy).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            StorageLog.NotMarked(_context.Logger, error, _context.GroupId, Path);
        }
        finally
        {
            _lease.Release();
        }
    }

    private OpenedJournal Open(ILogStore log, RaftSettings settings)
    {
        var name = $"{_context.GroupId}";
        var about = new GroupFile(_context.Label, _context.Options.Safety.Text, $"{_context.Key.Secret.Hashed().Derive("folder")}");
        var disk = _data.Groups.Open(name);
        _data.Groups.FlushNames(); // a process that was killed may have made the folder only
        _folder = new GroupFolder(disk, _context.GroupId, about, settings.Voters);

        // The only voter has nobody to get its memory from.
        var opened = _folder.Open(log, mayRenew: settings is not { Voters: 1, IsVoter: true }, _context.Random, _data.Limits.Segments);
        if (opened.IsNew && FindRelative(name, about) is { } other)
            StorageLog.BeginsBesideRelative(_context.Logger, _context.GroupId, about.Label, other.Path);
        return opened;
    }

    /// <summary>The folder of a group with the same key: a changed type or option makes another group, which begins empty.</summary>
    private IDisk? FindRelative(string name, GroupFile about)
    {
        foreach (var other in _data.Groups.ListFolders().Where(n => n != name))
        {
            try
            {
                if (_data.Groups.Open(other) is var folder && GroupFile.Read(folder)?.Family == about.Family)
                    return folder;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // Its own group says so when it is joined.
            }
        }

        return null;
    }

    private void TakeDone()
    {
        for (; _done.TryDequeue(out var job); _running--)
        {
            job.IsDone = true;
            if (job == _watched.Job && job.Error is null && _journal is { } journal)
                _metrics.Flushed(_context.Now - _watched.Since, journal.Bytes);
        }
    }

    private void Watch()
    {
        if (Journal.Writing is null || _context.Now < _watched.LookAt)
            return;
        _watched = _watched with { LookAt = _context.Now + LookInterval, Looks = _watched.Looks + 1 };
        if (_watched.Looks == 1)
            StorageLog.Slow(_context.Logger, _context.GroupId, Path, LookInterval);
        if (_watched.Looks == MostLooks)
            throw new IOException($"One flush has taken more than {(MostLooks * LookInterval).TotalSeconds} s.");
    }

    private StorageException Explain(Exception error) => new(Path, error switch
    {
        JournalDamagedException => StorageProblem.Damaged,
        JournalFormatException => StorageProblem.NewerFormat,
        OldCopyException => StorageProblem.OldCopy,
        IOException io when _data.Groups.IsFull(io) => StorageProblem.Full,
        _ => StorageProblem.Failed,
    }, error);
}
