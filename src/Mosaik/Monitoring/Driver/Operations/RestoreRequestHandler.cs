using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking.Driver;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>
/// Serves <c>mosaik backup restore</c> for one Raft group (docs/protocol/cluster.md#point-in-time-restore). Every request first creates a plan,
/// which holds either the point in the backup to restore, or the reason why the group is excluded. A Restore request then rolls the group back
/// to that point. Any other request only verifies the point and returns the plan.
/// </summary>
internal static class RestoreRequestHandler
{
    private const long NoSnapshotTime = 0; // the time that a plan reports if there is no snapshot to restore

    /// <summary>Runs a request. A download can outlast the client's timeout, so the client receives progress messages meanwhile.</summary>
    public static async Task<(IEnumerable<ClusterReply> Replies, string? Refusal)> HandleAsync(Link link, ClusterRequest request, GroupDriver group)
    {
        if (group.Backup is not { } backup)
        {
            if (GroupBackup.GetExclusionReason(group.Context) is { } exclusionReason)
                return ([new ClusterReply.RestorePlan(NoSnapshotTime, exclusionReason)], Refusal: null);
            return ([], Refusal: RollbackPlan.NotConfiguredMessage);
        }

        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(backup.StopToken);
        try
        {
            var requestTask = RunAsync(request, group, backup.Rollback, cancellation.Token);
            return await ClusterHandler.AwaitWithProgressAsync(link, requestTask, group.Context.TimeProvider, cancellation.Token).ConfigureAwait(false);
        }
        finally
        {
            cancellation.Cancel();
        }
    }

    private static async Task<(IEnumerable<ClusterReply> Replies, string? Refusal)> RunAsync(
        ClusterRequest request, GroupDriver group, GroupRollback rollback, CancellationToken cancellation)
    {
        try
        {
            var requestedTime = DateTimeOffset.FromUnixTimeMilliseconds(request.RestoreTime);
            var plan = await rollback.PlanAsync(group.Status.Current.Core, requestedTime, cancellation).ConfigureAwait(false);
            if (request.Operation == ClusterOperation.Restore)
            {
                if (plan.Point is null)
                    return ([], Refusal: plan.ExclusionReason);

                // A rollback gives the group's log a new history id, so checking the expected id rejects a delayed or repeated request.
                var refusal = await group.RollBackAsync(
                    (gate, core, effects) => rollback.Start(plan.Point, gate, core, effects), request.ExpectedHistoryId, cancellation).ConfigureAwait(false);
                return ([], refusal);
            }

            if (plan.Point is not null)
                await rollback.VerifyAsync(plan.Point, cancellation).ConfigureAwait(false);
            var pointTime = plan.Point?.Snapshot is null ? NoSnapshotTime : plan.Point.Time;
            return ([new ClusterReply.RestorePlan(pointTime, plan.ExclusionReason)], Refusal: null);
        }
        catch (BackupException error)
        {
            return ([], Refusal: error.Message);
        }
    }
}
