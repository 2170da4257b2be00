using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Coordinates the continuous backup of one Raft group to an object store. The leader uploads committed entries (<see cref="Uploader"/>), a
/// follower checks that they arrive (<see cref="BackupAudit"/>), and a member without data restores them (<see cref="GroupRestore"/>).
/// </summary>
/// <remarks>
/// <para>A group starts an independent Raft log, called a <i>history</i>, when it is bootstrapped, restored from a backup, or recovered from
/// a lost quorum. Each history is backed up separately. The <see cref="HistoryGate"/> knows which history the local log belongs to.</para>
/// <para>Each term of leadership has its own uploader. A closed uploader accepts no more entries but still sends its buffer, so it can overlap
/// with the next uploader. The methods run on the group's event loop unless they are asynchronous or marked as thread-safe.</para>
/// </remarks>
internal sealed class GroupBackup : IGroupBackup
{
    private readonly CancellationTokenSource _stopSource = new();
    private readonly TaskSet _tasks;
    private readonly BackupAudit? _audit;
    private readonly MissingWriteWatch? _missingWrites;
    private readonly ReplacementWatch? _replacementWatch;
    private volatile Uploader? _uploader, _previousUploader;
    private IReadOnlyList<VoterRecord>? _voters; // at the last call of UploadIdleEntries
    private bool _hasFinalFlushStarted;
    private bool _haveStatesDiffered;

    public GroupBackup(NodeBackup nodeBackup, GroupContext context, RaftCoreComponents components)
    {
        NodeBackup = nodeBackup;
        Context = context;
        Components = components;
        StopToken = _stopSource.Token;
        _tasks = new TaskSet(context.Scheduler);
        if (nodeBackup.Destination is { } destination)
        {
            _audit = new BackupAudit(this, destination);
            _missingWrites = new MissingWriteWatch(this, destination, _audit);
            _replacementWatch = new ReplacementWatch(this, destination);
        }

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

    /// <summary>The history to back up, or null if there is none yet.</summary>
    public GroupHistory? History { get; private set; }

    public bool HasLeader { get; private set; }

    public bool IsStopping { get; set; }

    public bool IsFailing => (_uploader ?? _previousUploader)?.Error is not null || _audit?.BehindSince is not null;

    public bool HasHistory => History is not null;

    public bool HasEarlySnapshots { get; set; }

    public bool MayStartEmpty => Restore.MayStartEmpty;

    public UniqueId? RestoreSource { get => NodeBackup.RestoreSource ?? field ?? NodeBackup.Settings.RestoreFrom?.Digest; set; }

    /// <summary>The <see cref="RestoreSource"/>, or null if repeating that restore discards nothing. See <see cref="RestoreCommitter.Digest"/>.</summary>
    public UniqueId? CommitDigest => RestoreSource == NodeBackup.Settings.Backup?.Digest ? null : RestoreSource;

    /// <summary>The restored history that this leader has uploaded and committed, so that it may serve.</summary>
    public UniqueId? CommittedHistoryId { get; set; }

    public bool IsLoading => Restore.IsLoading;

    public bool IsRollingBack => Rollback.IsActive;

    /// <summary>Whether this member leads the group, and the store has all its writes. Thread-safe.</summary>
    public bool IsUploaded => _uploader is { IsClosed: false, BehindSince: null };

    /// <summary>A snapshot that lacks a chunk in the store, and that the next uploader must therefore replace.</summary>
    public SnapshotName? DamagedSnapshot { get; set; }

    /// <summary>Whether items are still being copied in from another collection. The backup waits, so that it never has only some of them.</summary>
    public Func<bool> IsMigrationPending { get; private set; } = static () => false;

    /// <summary>When the last upload succeeded, in Unix milliseconds, or 0. Thread-safe.</summary>
    public long LastUploadTime { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>When this member last committed an entry, in ticks of the node's monotonic time. Thread-safe.</summary>
    public long LastCommitTicks { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    // The group's directory in the store. It stays the same when the group's safety mode (its quorum rule) changes.
    public string GroupDirectory => BackupNames.GetGroupDirectory(Context.Definition.IdWithoutSafety);

    // Lets readers find the backup by the group's name. Both ids are derived from that name; only groups of the .NET host have a HostedId.
    public string NamePrefix => BackupNames.GetNamePrefix(Context.HostedId ?? Context.Definition.Family);

    public string Name => Context.Name ?? Context.Definition.Description;

    public string Layout => Context.Layouts?.Record.Text ?? ""; // the schema of the group's serialized types

    /// <summary>Whether the group only elects a leader. Its backup keeps the terms, which applications use as fencing tokens.</summary>
    public bool IsStateless => Context.ApplyWatchdog.StateMachineType == typeof(NoOp);

    /// <summary>Returns the reason why a group is never backed up, or null if the group is backed up.</summary>
    public static string? GetExclusionReason(GroupContext context) => context switch
    {
        { RequiresQuorum: false } => "it has no quorum (Safety.Available)",
        { Options.ListsRunningProcesses: true } => "it only lists running processes, and needs no backup",
        { Options.IsStored: false, NodeContext.Storage: not null } => "its option IsStored is false",
        _ => null,
    };

    public void MarkAsMigrationTarget(Func<bool> isMigrationPending)
    {
        // A restore holds only a target that is in the backup. A replica that starts at the barrier cannot read the migration's progress.
        IsMigrationPending = () => Raft is not { IsHeld: true } && isMigrationPending();
        Rollback.IsMigrationTarget = true;
    }

    public void ExcludeFromRollback() => Rollback.IsExcluded = true;

    public BackupLookupResult? LookUpRestorePoint() => Restore.GetDecision();

    public Task<(List<(UniqueId Family, string Label)> Groups, string? Error)> FindGroupsAsync(UniqueId[] families, CancellationToken cancellationToken) =>
        BackupNameSearch.FindGroupsAsync(NodeBackup, families, cancellationToken);

    public void StartRestore() => Restore.Start();

    public void StartRollbackDownload(string? blocker) => Rollback.StartDownload(blocker);

    public void CompleteRestoreIfLoaded(HistoryGate gate, RaftEffects effects) => Restore.CompleteIfLoaded(gate, effects);

    public bool? CheckReplaced(RaftCore raft, GroupHistory history)
    {
        if (_replacementWatch is null || IsStateless)
            return false;
        if (history.ActiveHold is { State: HoldState.Uncommitted })
            return history.Id == CommittedHistoryId ? false : null;
        return History is null ? null : _replacementWatch.Advance(history, raft.Term, raft.Committed);
    }

    public void Attach(RaftCore raft)
    {
        _uploader?.Close();
        Raft = raft;
        History = null;
        Restore.Reset();
        if (_audit is not null)
            raft.ObserveCommits((firstIndex, lastIndex) => OnCommitting(raft, _audit, firstIndex, lastIndex));
    }

    public void EndStep(RaftCore raft, HistoryGate gate)
    {
        Restore.EndStep(raft);
        if (NodeBackup.Destination is not { } destination || !raft.CanVote)
            return;
        HasLeader = raft.Leader is not null;
        if (HasLeader && raft.Role != RaftRole.Leader)
            _audit?.StartReadTest(); // tests this follower's access to the store
        if (raft.IsOnline)
            Rollback.OnOnline();

        var history = FindHistoryToBackUp(gate);
        if (history is not null && History?.Id != history.Id)
        {
            _audit?.ScheduleCheck(history, index: 1); // a new history's first entry must reach the store
            _missingWrites?.OnHistory(history);
        }

        History = history;

        ReplaceSnapshotAfterRepair(raft);
        var isLeader = raft.Role == RaftRole.Leader;
        if (_uploader is { IsClosed: false } currentUploader)
        {
            // SupersededIds lists the histories that this history replaces. The list changes when an operator resolves a split brain, and a
            // new uploader may then take over the discarded side's backup.
            var isStillLeader = isLeader && currentUploader.Term == raft.Term;
            if (!isStillLeader || !ReferenceEquals(_voters, raft.VoterRecords))
                UploadIdleEntries();
            if (isStillLeader && currentUploader.History.SupersededIds == history?.SupersededIds)
                return;
            currentUploader.Close();
        }

        var isEstablishedLeader = isLeader && raft.IsOnline && raft.Committed.Term == raft.Term;
        if (history is null || !isEstablishedLeader || _hasFinalFlushStarted)
            return;
        _previousUploader?.Cancel();
        var newUploader = new Uploader(this, destination.Client, raft, gate, history);
        _previousUploader = _uploader;
        _uploader = newUploader;
        _tasks.Start(() => newUploader.Completion);
        UploadIdleEntries();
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
                Lag = (Context.Now - uploader.BehindSince) ?? TimeSpan.Zero,
                LastUploadAt = LastUploadTime is > 0 and var time ? DateTimeOffset.FromUnixTimeMilliseconds(time) : null,
                Error = error?.Message,
                CheckError = uploader.RepeatedMaintenanceError?.Message,
                SnapshotError = uploader.SnapshotError?.Message,
                IsConflict = error?.Problem == BackupProblem.Conflict,
            };
        }

        if (_audit?.BehindSince is { } behindSince)
            return status with { Lag = Context.Now - behindSince, Error = "a follower cannot find the group's writes in its own destination" };
        var exclusionReason = IsMigrationPending() ? "its migration is not complete" : null;
        return status with { ExclusionReason = exclusionReason, CheckError = _audit?.ReadTestError?.Message };
    }

    /// <summary>Returns the index up to which this member's uploader knows that the store has a history, or 0. Thread-safe.</summary>
    public ulong FindUploadedIndex(GroupHistory history) => _uploader is { } uploader && uploader.History.Id == history.Id ? uploader.RestorableIndex : 0;

    /// <summary>Uploads the buffered writes without waiting for <c>BackupInterval</c>. Thread-safe.</summary>
    public void SkipInterval() => _uploader?.SkipInterval();

    public void StartCheck(BackupCheck check)
    {
        if (_audit is not { } audit || History is not { } history)
            throw new InvalidOperationException("The group has no backup to check.");
        UploadIdleEntries();
        StartBackgroundTask(() => audit.ProveAsync(history, check));
    }

    public async Task FlushAsync()
    {
        Uploader[] uploaders = [];
        await Context.Loop.RunAsync(() =>
        {
            uploaders = [.. new[] { _previousUploader, _uploader }.OfType<Uploader>()];
            UploadIdleEntries();
            _uploader?.Close();
            _hasFinalFlushStarted = true;
        }).ConfigureAwait(false);

        // Wait no longer than a leaving voter waits for its replacement.
        var node = Context.NodeContext;
        using var deadline = new Deadline(Context.TimeProvider, node.VoteHandoverTimeout, "Completing a backup", cancellationToken: node.Termination);
        await Task.WhenAll(uploaders.Select(static uploader => uploader.Completion))
            .WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (uploaders.LastOrDefault() is not { BehindSince: { } behindSince } latest)
            return; // nothing is left to upload
        if (latest.Error is not null || !latest.Completion.IsCompleted)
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

    // An early snapshot may cover elections and lease renewals that the store lacks. A member that restarts from it could not continue the
    // backup as a leader. The leader therefore uploads those entries whenever a voter or the leadership changes, and before its own snapshot.
    private void UploadIdleEntries()
    {
        _voters = Raft?.VoterRecords;
        if (HasEarlySnapshots)
            _uploader?.UploadIdleEntries();
    }

    // The store may have the snapshot of a leader whose state differed, so a restore would undo the repair.
    private void ReplaceSnapshotAfterRepair(RaftCore raft)
    {
        if (raft.Verdict is { Differing.Length: > 0 })
        {
            _haveStatesDiffered = true;
        }
        else if (_haveStatesDiffered && _uploader is { IsClosed: false } uploader)
        {
            _haveStatesDiffered = false;
            uploader.RequestSnapshot();
        }
    }

    private GroupHistory? FindHistoryToBackUp(HistoryGate gate)
    {
        var localLog = gate.Claim; // describes the local log
        if (localLog.History is not { } history)
            return null;

        // Until a restore commits, the backup ends with the state before the restore. An undo or a total loss returns to that state.
        if (history.Hold is { IsUnused: true } hold && hold.RestoreId != Rollback.CommittedRestoreId)
            return null;

        // A newly bootstrapped history without writes may still lose against a concurrent bootstrap, so it must not occupy the store yet.
        // RecoveryTerm is zero unless a restore or recovery started the history.
        var isUnusedBootstrap = !localLog.HasWrites && history.RecoveryTerm.IsZero && !IsStateless;
        return isUnusedBootstrap || IsMigrationPending() ? null : history;
    }

    private void OnCommitting(RaftCore raft, BackupAudit audit, ulong firstIndex, ulong lastIndex)
    {
        LastCommitTicks = Context.Now.Ticks;

        // A recovery starts another history in a new term, and commits entries before EndStep can close the uploader.
        if (_uploader is { IsClosed: false } uploader && uploader.Term == raft.Term)
        {
            if (!uploader.Capture(firstIndex, lastIndex))
                return;
            _replacementWatch?.OnWrite();
            _missingWrites?.OnCommit(uploader.History, lastIndex);
            return;
        }

        _replacementWatch?.OnWrite(); // any of the entries may be a write

        // This member is not uploading. Find the newest write, so that the audit can check later that it has reached the store.
        for (var index = lastIndex; index >= firstIndex; index--)
        {
            if (History is not { } history || !Components.Log.TryGet(new LogIndex(index), out var entry))
                return;
            if (!UploadCore.IsWrite(Components.Machine, entry.Bytes.Span))
                continue;
            audit.ScheduleCheck(history, index);
            _missingWrites?.OnCommit(history, index);
            return;
        }
    }
}
