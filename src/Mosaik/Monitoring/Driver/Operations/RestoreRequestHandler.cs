using Mosaik.Groups.Backups.Driver;
using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking.Driver;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>
/// Serves the requests of <c>mosaik backup restore</c> (docs/protocol/cluster.md#point-in-time-restore). A plan with the time 0 means that
/// there is no snapshot to restore.
/// </summary>
internal static class RestoreRequestHandler
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    /// <summary>Runs a request. A download can outlast the client's timeout, so the client receives progress messages meanwhile.</summary>
    public static async Task<(IEnumerable<ClusterReply> Replies, string? Refusal)> HandleAsync(Link link, ClusterRequest request, GroupDriver group)
    {
        if (group.Backup is not { } backup)
            return GroupBackup.GetExclusionReason(group.Context) is { } exclusionReason ? ([new ClusterReply.RestorePlan(0, exclusionReason)], null) : ([], RollbackPlan.NotConfiguredMessage);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(backup.StopToken);
        var requestTask = RunAsync(request, group, backup.Rollback, cancellation.Token);
        try
        {
            while (!requestTask.IsCompleted)
            {
                using var deadline = new Deadline(group.Context.TimeProvider, ClusterHandler.ReplyTimeout, "Answering an operator", link.RemoteId, null, cancellation.Token);
                await link.SendRawAsync(new ClusterReply.Progress().Encode(), deadline).ConfigureAwait(false);
                await ((Task)requestTask).WaitAsync(ProgressInterval, group.Context.TimeProvider, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return await requestTask.ConfigureAwait(false);
        }
        finally
        {
            cancellation.Cancel();
        }
    }

    private static async Task<(IEnumerable<ClusterReply>, string?)> RunAsync(ClusterRequest request, GroupDriver group, GroupRollback rollback, CancellationToken cancellation)
    {
        try
        {
            var plan = await rollback.PlanAsync(group.Status.Current.Core, DateTimeOffset.FromUnixTimeMilliseconds(request.RestoreTime), cancellation).ConfigureAwait(false);
            if (request.Operation == ClusterOperation.Restore)
                return ([], plan.Point is null ? plan.ExclusionReason : await group.RollBackAsync(rollback, plan.Point, request.ExpectedHistoryId, cancellation).ConfigureAwait(false));
            if (plan.Point is not null)
                await rollback.VerifyAsync(plan.Point, cancellation).ConfigureAwait(false);
            return ([new ClusterReply.RestorePlan(plan.Point?.Snapshot is null ? 0 : plan.Point.Time, plan.ExclusionReason)], null);
        }
        catch (BackupException error)
        {
            return ([], error.Message);
        }
    }
}
