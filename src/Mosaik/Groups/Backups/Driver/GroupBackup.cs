using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Driver;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// Connects one group to the node's backup: a leader uploads, a follower audits (checks that committed writes reach the store), and a
/// member without data restores. The methods run on the group's event loop unless they are asynchronous or marked as thread-safe.
/// </summary>
internal sealed class GroupBackup : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopSource = new();
    private readonly TaskSet _tasks;
    private readonly BackupAudit? _audit;
    private volatile Uploader? _uploader, _previousUploader;
    private long _lastUploadTime;
    private bool _hasFinalFlushStarted;

    public GroupBackup(NodeBackup nodeBackup, GroupContext context, RaftCoreComponents components)
    {
        (NodeBackup, Context, Components, StopToken) = (nodeBackup, context, components, _stopSource.Token);
        _tasks = new TaskSet(context.Scheduler);
        _audit = nodeBackup.Destination is { } destination ? new BackupAudit(this, destination) : null;
        Restore = new GroupRestore(this, new RestorePlanner(this));
        Rollback = new GroupRollback(this);
    }

    public NodeBackup NodeBackup { get; }

    public GroupContext Context { get; }

    public RaftCoreComponents Components { get; }

    public GroupRestore Restore { get; }

    public GroupRollback Rollback { get; } // point-in-time restore of a running group

    /// <summary>Canceled when the group has stopped on this node.</summary>
    public CancellationToken StopToken { get; }

    public RaftCore? Raft { get; private set; }

    /// <summary>The history (the Raft log since the last bootstrap, restore or recovery) to back up, or null if there is none yet.</summary>
    public GroupHistory? History { get; private set; }

    public bool HasLeader { get; private set; }

    /// <summary>Whether a graceful stop has begun. All replicas may be stopping, so this node cannot leave its writes to the next leader.</summary>
    public bool IsStopping { get; set; }

    /// <summary>A snapshot that lacks a chunk in the store, and that the next uploader must therefore replace.</summary>
    public SnapshotName? DamagedSnapshot { get; set; }

    /// <summary>Whether a migration is still filling the group. The backup waits, so that no restore point has only some of the items.</summary>
    public Func<bool> IsMigrationPending { get; set; } = static () => false;

    /// <summary>When the last upload succeeded, in Unix milliseconds, or 0. Thread-safe.</summary>
    public long LastUploadTime { get => Volatile.Read(ref _lastUploadTime); set => Volatile.Write(ref _lastUploadTime, value); }

    public string GroupDirectory => BackupNames.GetGroupDirectory(Context.Definition.IdWithoutSafety);

    // Lets readers find the backup by the group's name, from which both ids are derived.
    public string NamePrefix => BackupNames.GetNamePrefix(Context.HostedId ?? Context.Definition.Family);

    public string Name => Context.Metadata.Name ?? Context.Definition.Description;

    public string Layout => Context.Layouts?.Record.Text ?? "";

    /// <summary>Whether the group only elects a leader. Its backup keeps the terms, which applications use as fencing tokens.</summary>
    public bool IsStateless => Context.ApplyWatchdog.StateMachineType == typeof(NoOp);

    /// <summary>Returns the reason why a group is never backed up, or null if the group is backed up.</summary>
    public static string? GetExclusionReason(GroupContext context) =>
        !context.RequiresQuorum ? "it has no quorum (Safety.Available)"
        : context.Options.ListsRunningProcesses ? "it only lists running processes, and needs no backup"
        : context.Options.IsStored == false && context.NodeContext.DataDirectory is not null ? "its option IsStored is false"
        : null;

    /// <summary>Switches to the Raft core of a new or restarted member.</summary>
    public void Attach(RaftCore raft)
    {
        _uploader?.Close();
        (Raft, History) = (raft, null);
        Restore.Reset();
        if (_audit is not null)
            raft.ObserveCommits((firstIndex, lastIndex) => OnCommitting(raft, _audit, firstIndex, lastIndex));
    }

    /// <summary>Starts or closes the uploader. Runs in each event loop iteration, after the history has been updated.</summary>
    public void EndStep(RaftCore raft, HistoryGate gate)
    {
        if (NodeBackup.Destination is not { } destination || !raft.IsVoter)
            return;
        HasLeader = raft.Leader is not null;
        if (HasLeader && raft.Role != RaftRole.Leader)
            _audit?.StartProbe();
        if (raft.IsOnline)
            Rollback.OnOnline();

        // The gate isolates members with different histories, and its claim is the history that this member announces. A history without
        // writes may still lose a race to bootstrap, so it must not write to the destination yet.
        var history = gate.Claim.History is { } claimedHistory && (gate.Claim.HasWrites || !claimedHistory.RecoveryTerm.IsZero || IsStateless) && !IsMigrationPending() ? claimedHistory : null;
        if (history is not null && History?.Id != history.Id)
            _audit?.ScheduleCheck(history, 1);
        History = history;

        // When an operator resolves a split brain, the list of histories that this history supersedes changes. Restart the uploader, which
        // may now start the next epoch (a history's own section of the backup).
        var isLeader = raft.Role == RaftRole.Leader;
        if (_uploader is { IsClosed: false } currentUploader && !(isLeader && currentUploader.Term == raft.Term && currentUploader.History.SupersededIds == history?.SupersededIds))
            currentUploader.Close();
        if (history is null || !isLeader || _uploader is { IsClosed: false } || !raft.IsOnline || raft.Committed.Term != raft.Term || _hasFinalFlushStarted)
            return;
        _previousUploader?.Cancel();
        var newUploader = new Uploader(this, destination.Client, raft, gate, history);
        _previousUploader = _uploader;
        _uploader = newUploader;
        _tasks.Start(() => newUploader.Completion);
    }

    public void OnUploaderExited(Uploader uploader)
    {
        _uploader = _uploader == uploader ? null : _uploader;
        _previousUploader = _previousUploader == uploader ? null : _previousUploader;
    }

    /// <summary>Adds the lag and the last error to a status. Thread-safe.</summary>
    public GroupBackupStatus PopulateStatus(GroupBackupStatus status)
    {
        if (_uploader is { } uploader)
        {
            var error = uploader.Error;
            return status with
            {
                Lag = Context.Now - uploader.BehindSince ?? TimeSpan.Zero,
                LastUploadAt = LastUploadTime is > 0 and var time ? DateTimeOffset.FromUnixTimeMilliseconds(time) : null,
                Error = error?.Message,
                CheckError = uploader.RepeatedMaintenanceError?.Message,
                SnapshotError = uploader.SnapshotError?.Message,
                IsConflict = error?.Problem == BackupProblem.Conflict,
            };
        }

        return _audit?.BehindSince is { } behindSince
            ? status with { Lag = Context.Now - behindSince, Error = "a follower cannot find the group's writes in its own destination" }
            : status with { ExclusionReason = IsMigrationPending() ? "its migration is not complete" : null, CheckError = _audit?.ProbeError?.Message };
    }

    /// <summary>Waits until the store has all writes that this member committed as a leader. The member must no longer accept writes.</summary>
    public async Task FlushAsync()
    {
        Uploader[] uploaders = [];
        await Context.Loop.InvokeAsync(() =>
        {
            uploaders = [.. new[] { _previousUploader, _uploader }.OfType<Uploader>()];
            _uploader?.Close();
            return _hasFinalFlushStarted = true;
        }).ConfigureAwait(false);
        using var deadline = new Deadline(Context.TimeProvider, Context.NodeContext.VoteHandoverTimeout, "Completing a backup", null, null, Context.NodeContext.Termination);
        await Task.WhenAll(uploaders.Select(static uploader => uploader.Completion)).WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (uploaders is [.., { BehindSince: { } behindSince } and ({ Error: not null } or { Completion.IsCompleted: false })])
            BackupLog.Incomplete(Context.Logger, Context.GroupId, Context.Now - behindSince);
    }

    /// <summary>Runs background work until the group stops. Thread-safe.</summary>
    public void StartBackgroundTask(Func<Task> work) => _tasks.Start(() => RunUntilStoppedAsync(work));

    public async Task RunUntilStoppedAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The group or the uploader has stopped.
        }
        catch (Exception error)
        {
            BackupLog.Failed(Context.Logger, error, Context.GroupId, "a background task has failed");
        }
    }

    /// <summary>Logs a failure. All groups share one rate limit, because an outage of the store affects all of them. Thread-safe.</summary>
    public void LogFailure(BackupException error)
    {
        if (NodeBackup.WarningLimiter.ShouldLog($"{error.Problem}", out _))
            BackupLog.Failed(Context.Logger, error.InnerException, Context.GroupId, error.Message);
    }

    /// <summary>Abandons all requests. Called once, after the loop has stopped.</summary>
    public async ValueTask DisposeAsync()
    {
        _stopSource.Cancel();
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private void OnCommitting(RaftCore raft, BackupAudit audit, ulong firstIndex, ulong lastIndex)
    {
        // A recovery starts another history in a new term, and commits entries before EndStep can close the uploader.
        if (_uploader is { IsClosed: false } uploader && uploader.Term == raft.Term)
        {
            uploader.Capture(firstIndex, lastIndex);
            return;
        }

        for (var index = lastIndex; index >= firstIndex && audit.CanScheduleCheck && History is { } history && Components.Log.TryGet(new LogIndex(index), out var entry); index--)
        {
            if (UploadCore.IsWrite(Components.Machine, entry.Bytes.Span))
                audit.ScheduleCheck(history, index);
        }
    }
}
