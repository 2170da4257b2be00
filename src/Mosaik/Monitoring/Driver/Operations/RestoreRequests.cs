using Mosaik.Groups.Backups.Driver;
using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking.Driver;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>Serves the requests of <c>mosaik backup restore</c> (docs/protocol/cluster.md#point-in-time-restore).</summary>
internal static class RestoreRequests
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    /// <summary>Runs a request. A download can outlast the client's timeout, so the client receives progress messages meanwhile.</summary>
    public static async Task<(IEnumerable<ClusterReply> Replies, string? Refusal)> HandleAsync(Link link, ClusterRequest request, GroupDriver group)
    {
        if (group.Backup is not { } backup)
            return GroupBackup.FindExclusion(group.Context) is { } exclusion ? ([new ClusterReply.RestorePlan(0, exclusion)], null) : ([], RollbackPlan.NotConfigured);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(backup.Stopped);
        var work = RunAsync(request, group, backup.Rollback, stop.Token);
        try
        {
            while (!work.IsCompleted)
            {
                using var deadline = new Deadline(group.Context.TimeProvider, ClusterHandler.ReplyTimeout, "Answering an operator", link.RemoteId, null, stop.Token);
                await link.SendRawAsync(new ClusterReply.Progress().Encode(), deadline).ConfigureAwait(false);
                await ((Task)work).WaitAsync(ProgressInterval, group.Context.TimeProvider, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return await work.ConfigureAwait(false);
        }
        finally
        {
            stop.Cancel();
        }
    }

    private static async Task<(IEnumerable<ClusterReply>, string?)> RunAsync(ClusterRequest request, GroupDriver group, GroupRollback rollback, CancellationToken stop)
    {
        try
        {
            var plan = await rollback.PlanAsync(group.Status.Current.Core, DateTimeOffset.FromUnixTimeMilliseconds(request.Time), stop).ConfigureAwait(false);
            if (request.Operation == ClusterOperation.Restore)
                return ([], plan.Point is null ? plan.Exclusion : await group.RollBackAsync(rollback, plan.Point, request.ExpectedHistory, stop).ConfigureAwait(false));
            if (plan.Point is not null)
                await rollback.VerifyAsync(plan.Point, stop).ConfigureAwait(false);
            return ([new ClusterReply.RestorePlan(plan.Point?.Snapshot is null ? 0 : plan.Point.Time, plan.Exclusion)], null);
        }
        catch (BackupException error)
        {
            return ([], error.Message);
        }
    }
}
