using Mosaik.Backups.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>Leaders change while the store is unreachable, and the operator later restores times within that outage.</summary>
internal static class OutageFailoverScenario
{
    private const string Exact = "a restore has the state of its time or reports a doubt", Dated = "a new leader dates writes by their own times";
    private const string DoubtCode = "restore-in-doubt", Refusal = "the backup cannot prove";

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-outages", "leaders change during an outage of the store; a restore has the state of its time, or names the interval in doubt", RunAsync);

    private static async Task RunAsync(BackupWorld world)
    {
        var random = world.Random;
        (world.Kind, world.Settings) = (random.OneIn(2) ? ServiceKind.Table : world.Kind, world.Settings with { Replicas = world.HasVolumes ? random.Pick(1, 3, 3) : 3 });
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster, count: random.Pick(1, 5)); // after one write, the backup ends with a snapshot
        await world.ExpectBackedUpAsync(cluster);
        List<(List<uint> State, DateTimeOffset Time)> points = [];
        var hasLostLog = false;
        for (var round = 0; round < 2; round++)
        {
            world.Store.IsDown = static _ => true;
            for (var i = 0; i < 2; i++)
            {
                points.Add((await world.WriteAsync(cluster, count: 3, interval: 1), await MarkAsync(world)));
                await world.WriteAsync(cluster, count: 1);
            }

            await ChangeLeaderAsync(world, cluster);
            await world.ExpectReadyAsync(cluster);
            hasLostLog |= cluster.Single(static pod => pod.Status.IsLeader).Driver.Components.Log.Available.Start.Value > FindEndOfBackup(world.Store);
            world.Store.IsDown = static _ => false;
            await world.PassAsync(8);
            await world.ExpectBackedUpAsync(cluster);
        }

        await world.WriteAsync(cluster);
        var last = (State: cluster[0].Read(), Time: await MarkAsync(world));
        await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        var knowsTimes = world.Kind == ServiceKind.Table && !hasLostLog;

        var (rolledBack, tool) = (random.Pick(points), await RestoreOperator.ConnectAsync(world, cluster));
        var failure = await tool.RestoreAsync(rolledBack.Time);
        world.Require(failure is null, Exact, $"the restore has failed: {failure}");
        await world.ExpectReadyAsync(cluster);
        Check(world, cluster, rolledBack, knowsTimes);
        await world.StopAsync(cluster, crashes: false);

        world.Settings = world.Settings with { Backup = null, Replicas = 1 };
        foreach (var point in points.Append(last))
        {
            world.SetRestoreFrom(BackupWorld.MainUrl, point.Time);
            cluster = await world.StartClusterAsync();
            await world.EventuallyAsync(() => cluster[0].IsReady || cluster[0].IsUnreadyBecause(Refusal), Exact, "the time is restored or refused");
            if (cluster[0].IsReady)
            {
                world.RequireState(cluster, point.State, Exact);
                await world.StopAsync(cluster, crashes: false);
                continue;
            }

            var times = CheckDoubt(world, $"{cluster[0].Node.CheckReadiness()}", point.Time, knowsTimes || point == last);
            world.Require(times.Count > 2 && times[2] < point.Time, Exact, "the refusal names no earlier time");
            await world.StopAsync(cluster, crashes: false);
            world.SetRestoreFrom(BackupWorld.MainUrl, times[2]);
            cluster = await world.DeployAsync();
            var state = cluster[0].Read();
            world.Require(!cluster[0].Reports(DoubtCode) && state.SequenceEqual(point.State.Take(state.Count)), Exact, "the named time is not restored exactly");
            await world.StopAsync(cluster, crashes: false);
        }
    }

    private static void Check(BackupWorld world, List<BackupPod> cluster, (List<uint> State, DateTimeOffset Time) point, bool knowsTime)
    {
        var doubt = cluster.SelectMany(static pod => pod.Backup?.GetFindings() ?? []).FirstOrDefault(static finding => finding.Code == DoubtCode);
        if (doubt is null)
        {
            world.RequireState(cluster, point.State, Exact);
            return;
        }

        CheckDoubt(world, $"{doubt}", point.Time, knowsTime);
    }

    private static List<DateTimeOffset> CheckDoubt(BackupWorld world, string doubt, DateTimeOffset time, bool knowsTime)
    {
        world.Require(!knowsTime, Dated, $"the restore is in doubt: {doubt}");
        var times = doubt.Split(' ', ',').Where(static word => word is ['2', .., 'Z']).Select(BackupLocation.ParseTime).ToList();
        world.Require(times is [var from, var to, ..] && from <= time && time < to, Exact, $"{doubt} names no interval around {time:O}");
        return times;
    }

    private static ulong FindEndOfBackup(SimulatedStore store) => Math.Max(
        store.Objects.Keys.Max(static name => LogObjectName.Parse(name, 0)?.LastIndex ?? 0),
        BackupIndex.ParseAll(store.Objects.Keys.Where(static name => name.StartsWith(BackupNames.IndexRootPrefix, StringComparison.Ordinal))).Single().Snapshots[^1].Index);

    private static async Task ChangeLeaderAsync(BackupWorld world, List<BackupPod> cluster)
    {
        var leader = cluster.Single(static pod => pod.Status.IsLeader);
        if (cluster.Count > 1 && world.Random.OneIn(3))
        {
            await leader.Driver.StepDownAsync();
            await world.PassAsync(5);
            return;
        }

        foreach (var pod in world.Random.OneIn(2) ? [leader] : cluster.ToList())
            await world.RestartAsync(cluster, [pod], crashes: world.Random.OneIn(2));
    }

    private static async Task<DateTimeOffset> MarkAsync(BackupWorld world)
    {
        await world.PassAsync(0.2);
        return world.Time.GetUtcNow();
    }
}
