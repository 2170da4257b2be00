using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking.Driver;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Driver;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>
/// Serves <c>mosaik backup restore</c> and the backup's part of <c>mosaik cluster recover</c> for one Raft group
/// (docs/protocol/cluster.md#point-in-time-restore). Every request first creates a plan, because the operator's plan may be outdated.
/// </summary>
internal static class RestoreRequestHandler
{
    private const long NoSnapshotTime = 0; // the time that a plan reports if there is no snapshot to restore

    /// <summary>Runs a request. A download can outlast the client's timeout, so the client receives progress messages meanwhile.</summary>
    public static async Task<(IEnumerable<ClusterReply> Replies, string? Refusal)> HandleAsync(Link link, ClusterRequest request, GroupDriver group)
    {
        if (group.Backup is not { } backup)
        {
            if (request.Operation == ClusterOperation.PlanRecovery)
                return ([new ClusterReply.RestorePlan(NoSnapshotTime, ExclusionReason: null)], Refusal: null);
            if (GroupBackup.GetExclusionReason(group.Context) is { } exclusionReason)
                return ([new ClusterReply.RestorePlan(NoSnapshotTime, exclusionReason)], Refusal: null);
            return ([], Refusal: RollbackPlan.NotConfiguredMessage);
        }

        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(backup.StopToken);
        try
        {
            var requestTask = RunAsync(request, group, backup, cancellation.Token);
            return await ClusterHandler.AwaitWithProgressAsync(link, requestTask, group.Context.TimeProvider, cancellation.Token).ConfigureAwait(false);
        }
        finally
        {
            cancellation.Cancel();
        }
    }

    private static RestoreSize Measure(RollbackPlan plan, GroupDriver group)
    {
        var snapshotBytes = plan.Point?.Snapshot?.Manifest.TotalBytes ?? 0;
        var totalBytes = snapshotBytes + (plan.Point?.Logs.Sum(static log => log.Bytes) ?? 0);

        // The quotas do not count a state machine that reports no size.
        var currentBytes = group.Quota.Size.Memory;
        var isCounted = group.IsBuiltInMachine || currentBytes > 0;
        return new RestoreSize(isCounted ? snapshotBytes : 0, isCounted ? totalBytes : 0, currentBytes, group.Quota.GetMaxRestoredBytes(countsOtherGroups: true));
    }

    private static async Task<(IEnumerable<ClusterReply> Replies, string? Refusal)> RunAsync(
        ClusterRequest request, GroupDriver group, GroupBackup backup, CancellationToken cancellation)
    {
        try
        {
            if (request.Operation == ClusterOperation.ListUnopened)
            {
                var groups = backup.NodeBackup.Destination is { } store ? await backup.NodeBackup.Restores.ListUnopenedAsync(store, cancellation).ConfigureAwait(false) : [];
                return (groups.Select(static item => new ClusterReply.RestorePlan(NoSnapshotTime, ExclusionReason: null) { Note = item.Description }), Refusal: null);
            }

            var (rollback, status) = (backup.Rollback, group.Status.Current.Core);
            if (request.Operation == ClusterOperation.Commit)
            {
                await rollback.CommitAsync(status, cancellation).ConfigureAwait(false);
                return ([], Refusal: null);
            }

            if (request.RestoreId != 0 && status is { IsLeader: true, History.ActiveHold.State: HoldState.Original })
                await rollback.WaitForUploadAsync(cancellation).ConfigureAwait(false);
            var plan = await (request.Operation switch
            {
                ClusterOperation.PlanRecovery or ClusterOperation.RecoverFromBackup => rollback.PlanRecoveryAsync(status, cancellation),
                ClusterOperation.Revert => rollback.PlanAsync(status, time: null, cancellation),
                _ => rollback.PlanAsync(status, DateTimeOffset.FromUnixTimeMilliseconds(request.RestoreTime), cancellation),
            }).ConfigureAwait(false);
            var size = Measure(plan, group);
            if (request.Operation is ClusterOperation.PlanRestore or ClusterOperation.PlanRecovery)
            {
                if (plan.Point is not null)
                    await rollback.VerifyAsync(plan.Point, cancellation).ConfigureAwait(false);
                var pointTime = plan.Point?.Snapshot is null ? NoSnapshotTime : plan.Point.Time;
                var discardsJobs = request.ChecksOutbox && plan.Point is { } point && backup.NodeBackup.Destination is { } reader
                    && await QueueRestore.HasOutboxJobsAfterAsync(backup, reader, point).ConfigureAwait(false);
                var reply = new ClusterReply.RestorePlan(pointTime, plan.ExclusionReason) { Note = plan.Note, LastIndex = plan.LastIndex, Size = size };
                return ([reply with { DiscardsOutboxJobs = discardsJobs || plan.IsUnreconciled }], Refusal: null);
            }

            if (plan.Point is null)
                return ([], Refusal: plan.ExclusionReason ?? "its backup has changed in the meantime; try again");

            // One of two voters cannot abandon a load that turns out to be too large, and the other voter would refuse the result.
            if (request.Operation == ClusterOperation.Restore && status.Voters.Count == 2 && size.TotalBytes > size.MaxBytes)
                return ([], Refusal: RestorePlanCore.ExceedsQuota);

            if (request is { Operation: ClusterOperation.Restore, RestoreId: > 0 })
                await rollback.PrepareAsync(plan.Point, request.RestoreId, request.RestoreTime, cancellation).ConfigureAwait(false);

            // A rollback gives the group's log a new history id, so checking the expected id rejects a delayed or repeated request.
            var refusal = await group.RollBackAsync(
                (gate, core, effects) => rollback.Start(plan, plan.Point, size.MaxBytes, gate, core, effects),
                request.ExpectedHistoryId, request.RestoreId, plan.IsRecovery, cancellation).ConfigureAwait(false);
            return ([], refusal);
        }
        catch (BackupException error)
        {
            return ([], Refusal: error.Message);
        }
    }
}
