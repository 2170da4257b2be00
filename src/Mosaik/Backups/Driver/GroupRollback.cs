using Microsoft.Extensions.Logging;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Returns a running group to an earlier state in its backup, the restore point (docs/protocol/cluster.md#point-in-time-restore). The leader
/// discards its own copy and loads the point, while the other voters keep serving. This starts a new history (an independent Raft log),
/// which replaces the history of the other members. Synchronous methods run on the group's event loop.
/// </summary>
/// <remarks>
/// <see cref="PlanAsync"/> finds the restore point, <see cref="Start"/> discards the leader's copy, and <see cref="StartDownload"/> loads the
/// point. <see cref="Complete"/> or <see cref="Abandon"/> then reports the result.
/// </remarks>
/// <param name="group">Coordinates the group's backup.</param>
internal sealed partial class GroupRollback(GroupBackup group)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500), UploadTimeout = TimeSpan.FromSeconds(90), CommitRetryTime = TimeSpan.FromSeconds(15);

    private Request? _request;
    private volatile RecoveryWatch? _recoveryWatch;
    private bool _awaitsQuorum;

    /// <summary>Whether the group must never be rolled back, because it holds live coordination state such as lock ownership.</summary>
    public bool IsExcluded { get; set; }

    /// <summary>Whether a migration has copied this group's data from another group. Earlier states are then not in this group's backup.</summary>
    public bool IsMigrationTarget { get; set; }

    public bool IsActive => _request is not null;

    public bool IsRecovery => _request is { Plan.IsRecovery: true };

    /// <summary>The restore whose history this leader uploads although the history is still held, or 0.</summary>
    public ulong CommittedRestoreId { get; private set; }

    /// <summary>The restore time that undoes this node's last rollback, in Unix milliseconds, or 0. Thread-safe.</summary>
    public long UndoTime { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Whether a failed download aborts the rollback. If the other voters keep serving, a retry could discard their writes hours later.
    /// </summary>
    public bool AbandonsOnDownloadFailure => _request is { OthersHaveQuorum: true };

    /// <summary>Finds the point that restores the group to a time, or without a time, to the end of its backup. Changes nothing.</summary>
    /// <exception cref="BackupException">The group cannot be restored to that time.</exception>
    public async Task<RollbackPlan> PlanAsync(RaftStatus status, DateTimeOffset? time, CancellationToken cancellationToken)
    {
        // Some groups are skipped instead of failing the restore.
        if (IsExcluded || group.IsStateless)
            return new RollbackPlan(Point: null, "it coordinates the running processes or holds their keys");
        if (status.IsSealed && time is { } at && !await RestoreSurvey.WasSealedInOtherHistoryAsync(group, GetReader(), status, at, cancellationToken).ConfigureAwait(false))
            return new RollbackPlan(Point: null, "a migration has made it read-only");
        if (status.History is { AwaitsFirstWrite: true, RecoveryTerm.IsZero: true }) // RecoveryTerm is zero after a bootstrap
            return new RollbackPlan(Point: null, "it has never been written");

        // The sealed source is not restored, so repeating the copy would give one table later rows than the other tables have.
        // An import time in the future comes from a wrong clock, and must not prevent every restore.
        var importTime = group.Context.Options.DataOwner?.LastImportTime ?? 0;
        Require(
            time is null || importTime == 0 || time.Value.ToUnixTimeMilliseconds() >= importTime || importTime > group.UnixTimeMs + TimeSpan.MillisecondsPerMinute,
            "the time precedes the migration of one of its tables; choose a later time, or use Mosaik:RestoreFrom with the release of that time");

        // A history that still waits at the barrier has no backup of its own.
        var isUnused = status.History?.Hold is { IsUnused: true };
        var (reader, upload) = (GetReader(), GetUploadStatus());
        if (time is null && status.History?.ActiveHold is { } hold)
            Require(await reader.ReadCommitAsync(hold.RestoreId, cancellationToken).ConfigureAwait(false) is null, "the restore is committed, so it can only be resumed");
        var age = (DateTimeOffset.FromUnixTimeMilliseconds(group.UnixTimeMs + 1) - time) ?? TimeSpan.Zero;
        Require(age >= TimeSpan.Zero, "the time is in the future; check its time zone");
        var hasReachedTime = isUnused || (upload is { Error: null, Lag: { } lag } && lag <= age);
        Require(hasReachedTime, upload.ExclusionReason ?? upload.Error ?? "the backup has not reached that time yet; try again");

        var facts = await RestoreSurvey.ObserveAsync(group, reader, time, isRunning: true, cancellationToken).ConfigureAwait(false);
        var isHistoryBackedUp = facts.Point is { } point && status.History is { } history && (isUnused || point.Index.FindEpoch(history) is not null);
        Require(isHistoryBackedUp, "the backup does not contain its current history yet; try again");
        return CreatePlan(facts, RestorePlanCore.Decide(facts)) with { IsUndo = time is null };
    }

    /// <summary>Compares the backup with this survivor of a lost quorum. The plan has a point only if the copy must be replaced. Changes nothing.</summary>
    /// <exception cref="BackupException">The backup cannot be read, or is newer and cannot be loaded.</exception>
    public async Task<RollbackPlan> PlanRecoveryAsync(RaftStatus status, CancellationToken cancellationToken)
    {
        if (group.NodeBackup.Destination is not { } reader || group.IsStateless)
            return new RollbackPlan(Point: null, ExclusionReason: null);
        var facts = await RestoreSurvey.ObserveAsync(group, reader, time: null, isRunning: true, cancellationToken).ConfigureAwait(false);
        if (facts.Point is not { Snapshot: not null } point)
            return new RollbackPlan(Point: null, ExclusionReason: null);

        var end = await FindEndAsync(point, status.Committed.Index, cancellationToken).ConfigureAwait(false);
        var survivor = new SurvivorFacts(status.History, status.LastLogEntry, end);
        var (note, isUnreconciled) = (default(string), false);
        if (group.NodeBackup.CreateAdjuster?.Invoke(group, reader) is { } adjuster)
        {
            var recovered = await ExtendAsync(point, cancellationToken).ConfigureAwait(false);
            (var needsAdjustment, isUnreconciled, note) = await adjuster.CompareSurvivorAsync(recovered ?? point, isComplete: recovered is not null).ConfigureAwait(false);
            (facts, survivor) = (facts with { Point = recovered ?? point }, survivor with { NeedsAdjustment = needsAdjustment });
        }

        facts = facts with { Survivor = survivor, Writer = WriterActivity.Unknown };

        // The recovery continues the watch of its plan. Otherwise each group would wait for another interval, one after the other.
        var watch = _recoveryWatch is { } known && known.LastEntry == status.LastLogEntry ? known.Watch : new WriterWatchCore(group.NodeBackup.Settings.Interval);
        _recoveryWatch = new RecoveryWatch(status.LastLogEntry, watch);
        RestoreDecision decision;
        while ((decision = RestorePlanCore.Decide(facts)).Action == RestoreAction.Wait)
        {
            await reader.Client.DelayAsync(PollInterval, cancellationToken).ConfigureAwait(false);
            facts = facts with { Writer = await RestoreSurvey.ObserveWriterAsync(group, watch, reader, point.Index, cancellationToken).ConfigureAwait(false) };
        }

        return CreatePlan(facts, decision) with { IsRecovery = true, LastIndex = end.Index, Note = note ?? decision.Reason, IsUnreconciled = isUnreconciled };
    }

    /// <summary>
    /// Returns the state from which a recovery continues: the end of the backup, and this survivor's later entries. Returns null if another
    /// voter may have more entries, or if the local log does not reach back to the backup.
    /// </summary>
    public async Task<RestorePoint?> ExtendAsync(RestorePoint point, CancellationToken cancellationToken)
    {
        var end = await FindEndAsync(point, committed: LogIndex.Zero, cancellationToken).ConfigureAwait(false);
        RestorePoint? extended = null;
        await group.Context.Loop.RunAsync(() => extended = Extend(point, end)).ConfigureAwait(false);
        return extended;
    }

    /// <summary>Records in the backup that this group takes part in a restore of all groups.</summary>
    public Task PrepareAsync(RestorePoint point, ulong restoreId, long time, CancellationToken cancellationToken) =>
        GetReader().Client.UnencryptedClient.WriteAsync(BackupNames.GetRollbackName(point.Index.Epochs[^1].Name, restoreId, time), body: default, cancellationToken);

    /// <summary>Uploads a restored history that is still held.</summary>
    /// <exception cref="BackupException">The upload keeps failing, or the leader has changed.</exception>
    public async Task CommitAsync(RaftStatus status, CancellationToken cancellationToken)
    {
        var deadline = group.Context.Now + CommitRetryTime;
        await group.Context.Loop.RunAsync(() => CommittedRestoreId = status.History?.ActiveHold?.RestoreId ?? 0).ConfigureAwait(false);
        while (!group.IsUploaded && GetUploadStatus() is { ExclusionReason: null } upload)
        {
            Require(upload is { Error: null, Lag: not null } || group.Context.Now < deadline, upload.Error ?? "its leader has changed");
            await GetReader().Client.DelayAsync(PollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Waits until the backup has every write of a held history, so that the restore can be undone without a loss.</summary>
    /// <exception cref="BackupException">The store does not accept the writes.</exception>
    public async Task WaitForUploadAsync(CancellationToken cancellationToken)
    {
        var deadline = group.Context.Now + UploadTimeout;
        while (!await group.Context.Loop.InvokeAsync(() => group.Raft is { } raft && raft.Committed == raft.LogPosition && GetUploadStatus().Lag == TimeSpan.Zero).ConfigureAwait(false))
        {
            var error = GetUploadStatus().Error;
            Require(error is null && group.Context.Now < deadline, error ?? "its last writes have not reached the backup; try again");
            group.SkipInterval(); // all groups are offline meanwhile
            await GetReader().Client.DelayAsync(PollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Reads and checks every object of a point.</summary>
    /// <exception cref="BackupException">An object is missing or damaged.</exception>
    public Task VerifyAsync(RestorePoint point, CancellationToken cancellationToken) => GetReader().ReadAllAsync(point, cancellationToken);

    /// <summary>Discards the leader's copy. The result is null when the restored history has started, and otherwise the reason for the failure.</summary>
    public Completion<string?> Start(RollbackPlan plan, RestorePoint point, long maxStateBytes, HistoryGate gate, RaftCore core, RaftEffects effects)
    {
        // With three or more voters, the others still form a majority without this node.
        var othersHaveQuorum = core.Voters.Count > 2 && !plan.IsRecovery;
        _request = new Request(plan, point, maxStateBytes, gate.Claim.History, core.LogPosition, othersHaveQuorum, new Completion<string?>(group.Context.Scheduler));
        LogStarted(group.Context.Logger, group.Context.GroupId, DateTimeOffset.FromUnixTimeMilliseconds(point.Time));
        gate.Discard(group.Context.Now, effects);
        return _request.Result;
    }

    /// <summary>Starts the download after the member has restarted without its data.</summary>
    /// <param name="blocker">Why the member cannot load the point, or null.</param>
    public void StartDownload(string? blocker)
    {
        if (blocker is not null)
            Abandon(new BackupException(BackupProblem.Mismatch, blocker));
        else if (_request is { } request)
            group.Restore.Start(GetReader(), request.Point);
    }

    /// <summary>Whether a loaded state may replace the group's history. The other voters would set their data aside, and then refuse a larger state.</summary>
    public bool Accepts(RestoredState state) => _request is not { OthersHaveQuorum: true } request
        || (group.Components.Machine.StateBytes ?? 0) + state.Log.Sum(static entry => (long)entry.Bytes.Length) <= request.MaxStateBytes;

    /// <summary>
    /// Ends an active rollback. Marks the restored history as confirmed by an operator, because only then does it replace the history that
    /// the other voters still serve.
    /// </summary>
    public GroupHistory Complete(GroupHistory restoredHistory)
    {
        if (_request is not { } request)
            return restoredHistory;
        _request = null;
        _awaitsQuorum = true;
        UndoTime = 0;
        request.Result.TrySetResult(null);

        // The replaced history is not in the backup if it has never left the barrier.
        if (request.History is { } replaced)
        {
            restoredHistory = (restoredHistory with { SupersededIds = [replaced.Id] }).ConfirmAndSupersede([.. restoredHistory.SupersededIds, .. replaced.SupersededIds]) with
            {
                RecoveryTerm = new[] { restoredHistory.RecoveryTerm, RaftCore.GetRecoveryTerm(request.LastLogPosition.Term) }.Max(),
                Hold = replaced.ActiveHold is { RestoreId: not 0 } hold
                    ? hold with { State = request.Plan.IsUndo || request.Plan.IsRecovery ? HoldState.Reverted : HoldState.Restored }
                    : null,
            };
        }

        // A restored log uses its start time in microseconds as its first index, which must exceed the old log's last index. The current
        // time may be too early if a previous restore used a clock that was ahead. So convert the last index to a time, and add a second.
        var lastIndexAsUnixMs = (long)(request.LastLogPosition.Index.Value / 1000);
        return restoredHistory with { IsUnconfirmedRestore = false, StartedAt = Math.Max(restoredHistory.StartedAt, lastIndexAsUnixMs + 1000) };
    }

    /// <summary>
    /// Records the undo time when the restored history first has a quorum. The replaced history can no longer commit writes at that moment,
    /// and the backup of the restored history has not started yet.
    /// </summary>
    public void OnOnline()
    {
        if (!_awaitsQuorum)
            return;
        _awaitsQuorum = false;
        UndoTime = group.UnixTimeMs - 1; // strictly before anything that the restored history uploads
    }

    public void Abandon(Exception cause)
    {
        LogAbandoned(group.Context.Logger, cause, group.Context.GroupId);
        _request?.Result.TrySetResult(cause is BackupException ? cause.Message : "its state machine cannot load the backup; see log event 9241");
        _request = null;
    }

    private static void Require(bool condition, string reason)
    {
        if (!condition)
            throw new BackupException(BackupProblem.Mismatch, reason);
    }

    [LoggerMessage(9240, LogLevel.Warning, "Group {Group:N}: an operator is restoring the group to {Time:O}. Later writes will be discarded.")]
    private static partial void LogStarted(ILogger logger, GroupId group, DateTimeOffset time);

    [LoggerMessage(9241, LogLevel.Warning, "Group {Group:N}: the restore has failed, so this node copies the current data from the other members again.")]
    private static partial void LogAbandoned(ILogger logger, Exception cause, GroupId group);

    // Only the entries themselves have their terms. Committed entries cannot differ, so the snapshot's term suffices for those.
    private async Task<LogCursor> FindEndAsync(RestorePoint point, LogIndex committed, CancellationToken cancellationToken)
    {
        if (point.Snapshot is not var (snapshot, manifest))
            return LogCursor.Zero;
        var index = new LogIndex(point.Logs is [.., var log] ? log.LastIndex : snapshot.Index);
        var entries = index > committed ? await GetReader().ReadEntriesAsync(point, cancellationToken).LastOrDefaultAsync(cancellationToken).ConfigureAwait(false) : null;
        return new LogCursor(entries is [.., var last] ? last.Term : manifest.Term, index);
    }

    private RestorePoint? Extend(RestorePoint point, LogCursor end)
    {
        if (group.Raft is not { CanVote: true, CanReachQuorum: false, Status.QuorumStatus.PresentCount: <= 1 } raft || group.History is not { } history)
            return null;
        if (RestorePlanCore.IsNewerThan(point, new SurvivorFacts(history, raft.LogPosition, end)))
            return point;
        if (history.Id != point.Epoch.Record.History.Id)
            return null;

        // A log that is not behind a committed entry contains that entry, so the tail continues the backup.
        List<LogEntry> tail = [];
        for (var index = end.Index.Next; index <= raft.LogPosition.Index; index = index.Next)
        {
            if (!group.Components.Log.TryGet(index, out var entry))
                return null;
            tail.Add(new LogEntry(entry.Term, entry.Bytes.ToArray()));
        }

        return point with { Tail = tail };
    }

    private RollbackPlan CreatePlan(RestoreFacts facts, RestoreDecision decision)
    {
        if (decision.Action == RestoreAction.KeepSurvivor)
            return new RollbackPlan(Point: null, ExclusionReason: null);
        Require(group.Components.Machine.CanReset, "its state machine needs a factory or IResettable to be restored while it runs; use Mosaik:RestoreFrom");
        var refusal = decision.Action == RestoreAction.Refuse
            ? decision.Reason
            : group.Context.Layouts?.FindBackupConflict(facts.Point?.Snapshot?.Manifest.Layout); // compares the serialization schemas
        return refusal is null ? new RollbackPlan(facts.Point, null) { Note = decision.Reason } : throw new BackupException(BackupProblem.Mismatch, refusal);
    }

    private GroupBackupStatus GetUploadStatus() => group.PopulateStatus(new GroupBackupStatus(default, "")); // the id and the name are not needed

    private BackupReader GetReader() => group.NodeBackup.Destination ?? throw new BackupException(BackupProblem.Mismatch, RollbackPlan.NotConfiguredMessage);

    private sealed record RecoveryWatch(LogCursor LastEntry, WriterWatchCore Watch);

    private sealed record Request(
        RollbackPlan Plan, RestorePoint Point, long MaxStateBytes, GroupHistory? History, LogCursor LastLogPosition, bool OthersHaveQuorum, Completion<string?> Result);
}

/// <summary>Either the point to restore, or the reason why the group is skipped.</summary>
internal sealed record RollbackPlan(RestorePoint? Point, string? ExclusionReason)
{
    public const string NotConfiguredMessage = "Mosaik:Backup is not set on its leader";

    /// <summary>What the operator must know about the point, or null.</summary>
    public string? Note { get; init; }

    /// <summary>For a recovery, the last entry in the backup.</summary>
    public LogIndex LastIndex { get; init; }

    /// <summary>Whether a recovery cannot make the group agree with the other side of its outbox.</summary>
    public bool IsUnreconciled { get; init; }

    public bool IsUndo { get; init; }

    public bool IsRecovery { get; init; }
}
