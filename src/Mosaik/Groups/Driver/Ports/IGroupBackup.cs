using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>The continuous backup and the restore of one group. Synchronous methods run on the group's event loop.</summary>
/// <remarks>A <i>restore</i> fills an empty group. A <i>rollback</i> returns a running group to an earlier time.</remarks>
internal interface IGroupBackup : IAsyncDisposable
{
    /// <summary>Whether a graceful stop has begun. All replicas may be stopping, so this node cannot leave its writes to the next leader.</summary>
    bool IsStopping { get; set; }

    /// <summary>Whether this member knows that uploads fail. The next leader then needs the log to close the gap in the backup.</summary>
    bool IsFailing { get; }

    /// <summary>Whether the log is backed up, so that this member would have to continue that backup as a leader.</summary>
    bool HasHistory { get; }

    /// <summary>Whether the members may restart from early snapshots, and then lack the entries before them.</summary>
    bool HasEarlySnapshots { get; set; }

    /// <summary>Whether the latest lookup has found that the group may start empty.</summary>
    bool MayStartEmpty { get; }

    /// <summary>
    /// The digest of this node's <c>RestoreFrom</c>, or else that of another voter at the time when this member had no data. Any leader
    /// must record it in the backup, or a second loss would repeat the restore.
    /// </summary>
    UniqueId? RestoreSource { get; set; }

    /// <summary>Whether the member loads a restore point. The member is disconnected meanwhile, so no leader can change its state.</summary>
    bool IsLoading { get; }

    /// <summary>Whether an operator has requested a rollback that has not ended yet.</summary>
    bool IsRollingBack { get; }

    /// <summary>Records that a migration fills this group. Earlier states are then not in this group's backup.</summary>
    void MarkAsMigrationTarget(Func<bool> isMigrationPending);

    /// <summary>Keeps the group's current state when an operator rolls the cluster back.</summary>
    void ExcludeFromRollback();

    /// <summary>Switches to the Raft core of a new or restarted member.</summary>
    void Attach(RaftCore raft);

    /// <summary>Starts a lookup if one is due, and returns the latest result: restore, wait, or null to bootstrap empty.</summary>
    BackupLookupResult? LookUpRestorePoint();

    /// <summary>Returns the labels of the other groups that the stores have in some families (names), and why the search failed, if it did.</summary>
    Task<(List<(UniqueId Family, string Label)> Groups, string? Error)> FindGroupsAsync(UniqueId[] families, CancellationToken cancellationToken);

    void StartRestore();

    /// <summary>Starts the download of a rollback, or abandons the rollback if <paramref name="blocker"/> says why it cannot proceed.</summary>
    void StartRollbackDownload(string? blocker);

    /// <summary>Replaces the local log once a restore point is loaded. Throws an <see cref="IRestoreFailure"/> if it cannot be loaded.</summary>
    void CompleteRestoreIfLoaded(HistoryGate gate, RaftEffects effects);

    /// <summary>Returns whether the backup shows that another cluster has replaced this leader's history, or null if that is not known yet.</summary>
    /// <remarks>False also releases <see cref="HoldState.Uncommitted"/>, so the result is null until the restore is committed.</remarks>
    bool? CheckReplaced(RaftCore raft, GroupHistory history);

    /// <summary>Starts or closes the uploader. Runs in each event loop iteration, after the history has been updated.</summary>
    void EndStep(RaftCore raft, HistoryGate gate);

    /// <summary>Uploads the buffered writes without waiting for the backup interval.</summary>
    void SkipInterval();

    /// <summary>Reads the store in the background, and sets the check's result within a bounded time. Requires <see cref="HasHistory"/>.</summary>
    void StartCheck(BackupCheck check);

    /// <summary>Waits until the store has all writes that this member committed as a leader. The member must no longer accept writes.</summary>
    Task FlushAsync();
}
