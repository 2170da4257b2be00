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
    private Request? _request;
    private bool _awaitsQuorum;

    /// <summary>Whether the group must never be rolled back, because it holds live coordination state such as lock ownership.</summary>
    public bool IsExcluded { get; set; }

    /// <summary>Whether a migration has copied this group's data from another group. Earlier states are then not in this group's backup.</summary>
    public bool IsMigrationTarget { get; set; }

    public bool IsActive => _request is not null;

    /// <summary>The restore time that undoes this node's last rollback, in Unix milliseconds, or 0. Thread-safe.</summary>
    public long UndoTime { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Whether a failed download aborts the rollback. If the other voters keep serving, a retry could discard their writes hours later.
    /// </summary>
    public bool AbandonsOnDownloadFailure => _request is { OthersHaveQuorum: true };

    /// <summary>Finds the point that restores the group to a time. Changes nothing.</summary>
    /// <exception cref="BackupException">The group cannot be restored to that time.</exception>
    public async Task<RollbackPlan> PlanAsync(RaftStatus status, DateTimeOffset time, CancellationToken cancellationToken)
    {
        // Some groups are skipped instead of failing the restore.
        if (IsExcluded || group.IsStateless)
            return new RollbackPlan(Point: null, "it coordinates the running processes or holds their keys");
        if (status.IsSealed)
            return new RollbackPlan(Point: null, "a migration has made it read-only");
        if (status.History is { AwaitsFirstWrite: true, RecoveryTerm.IsZero: true }) // RecoveryTerm is zero after a bootstrap
            return new RollbackPlan(Point: null, "it has never been written");

        var reader = GetReader();
        var upload = group.PopulateStatus(new GroupBackupStatus(default, "")); // the id and the name are not needed
        var age = group.Context.TimeProvider.GetUtcNow() - time;
        Require(age >= TimeSpan.Zero, "the time is in the future; check its time zone");
        Require(group.Components.Machine.CanReset, "its state machine needs a factory or IResettable to be restored while it runs");
        var hasReachedTime = upload is { Error: null, Lag: { } lag } && lag <= age;
        Require(hasReachedTime, upload.ExclusionReason ?? upload.Error ?? "the backup has not reached that time yet; try again");

        var point = await reader.FindRestorePointAsync(group.GroupDirectory, time, cancellationToken).ConfigureAwait(false);

        var isHistoryBackedUp = status.History is { } history && point?.Index.FindEpoch(history) is not null;
        Require(isHistoryBackedUp, "the backup does not contain its current history yet; try again");
        var restoresEmptyState = point?.Snapshot is null;
        Require(!restoresEmptyState || !IsMigrationTarget, "the time precedes its migration; choose a later time, or use Mosaik:RestoreFrom");

        // A mistyped year must not restore every group to its empty initial state. The store's owner record says when the backup started.
        if (restoresEmptyState && await reader.ReadOwnerAsync(cancellationToken).ConfigureAwait(false) is { } owner)
        {
            var start = BackupLocation.FormatTime(owner.CreatedAt);
            Require(time.ToUnixTimeMilliseconds() >= owner.CreatedAt, $"the time precedes the start of the backup at {start}; choose a later time");
        }

        var conflict = group.Context.Layouts?.FindBackupConflict(point?.Snapshot?.Manifest.Layout); // compares the serialization schemas
        return conflict is null ? new RollbackPlan(point, null) : throw new BackupException(BackupProblem.Mismatch, conflict);
    }

    /// <summary>Reads and checks every object of a point.</summary>
    /// <exception cref="BackupException">An object is missing or damaged.</exception>
    public Task VerifyAsync(RestorePoint point, CancellationToken cancellationToken) => GetReader().ReadAllAsync(point, cancellationToken);

    /// <summary>Discards the leader's copy. The result is null when the restored history has started, and otherwise the reason for the failure.</summary>
    public Completion<string?> Start(RestorePoint point, HistoryGate gate, RaftCore core, RaftEffects effects)
    {
        // With three or more voters, the others still form a majority without this node.
        _request = new Request(point, core.LogPosition, OthersHaveQuorum: core.Voters.Count > 2, new Completion<string?>(group.Context.Scheduler));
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
        UndoTime = group.NodeBackup.UnixTimeMs - 1; // strictly before anything that the restored history uploads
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

    private BackupReader GetReader() => group.NodeBackup.Destination ?? throw new BackupException(BackupProblem.Mismatch, RollbackPlan.NotConfiguredMessage);

    private sealed record Request(RestorePoint Point, LogCursor LastLogPosition, bool OthersHaveQuorum, Completion<string?> Result);
}

/// <summary>Either the point to restore, or the reason why the group is skipped.</summary>
internal sealed record RollbackPlan(RestorePoint? Point, string? ExclusionReason)
{
    public const string NotConfiguredMessage = "Mosaik:Backup is not set on its leader";
}
