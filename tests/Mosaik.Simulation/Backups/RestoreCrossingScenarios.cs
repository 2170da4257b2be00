using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>Restores that meet a deployment, a partition, a wrong clock, a long <c>BackupInterval</c> or a past migration.</summary>
internal static class RestoreCrossingScenarios
{
    private const string Accepted = "a time whose writes are all in the backup is restored", Final = "an abandoned load never replaces a released group";
    private const string Agreed = "the restoring member's clock does not date the backup", Prompt = "an outage does not last for BackupInterval";

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-crossings", "restores meet deployments, partitions, wrong clocks and a long interval",
        RestoreBeforeDeploymentAsync, UndoWithoutLoaderAsync, ResumeWithoutLoaderAsync, RestoreWithWrongClockAsync, HoldWithLongIntervalAsync,
        RecoverWithLongIntervalAsync, RestoreAfterMigrationAsync);

    private static async Task RestoreBeforeDeploymentAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var state = await world.WriteAsync(cluster);
        List<DateTimeOffset> times = [];
        for (var i = 0; i < 6; i++)
        {
            times.Add(await MarkAsync(world));
            await world.RestartAsync(cluster, [cluster[0]], crashes: false);
        }

        await world.WriteAsync(cluster);
        var tool = await RestoreOperator.ConnectAsync(world, cluster);
        foreach (var time in (DateTimeOffset[])[times[0], times[3]])
            await RestoreAsync(world, cluster, tool, time, state, Accepted);
        await world.StopAsync(cluster, crashes: false);
        world.SetRestoreFrom(BackupWorld.MainUrl, times[0]);
        await world.RestoreAsync(state, Accepted);
    }

    private static Task UndoWithoutLoaderAsync(BackupWorld world) => LoseLoaderAsync(world, undoes: true);

    private static Task ResumeWithoutLoaderAsync(BackupWorld world) => LoseLoaderAsync(world, undoes: false);

    private static async Task LoseLoaderAsync(BackupWorld world, bool undoes)
    {
        const ulong RestoreId = 7;
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        var time = await MarkAsync(world);
        await world.WriteAsync(cluster);
        var (tool, loader) = (await RestoreOperator.ConnectAsync(world, cluster), cluster.Single(static pod => pod.Status.IsLeader));
        var (report, download) = (MemberReports.Create(loader.Driver), new TaskCompletionSource());
        world.Store.BeforeRead = _ => loader.Driver.Backup is { IsLoading: true } ? download.Task : Task.CompletedTask;
        await tool.Client.SendRestoreStepAsync(report, ClusterOperation.Hold, RestoreId, time, default);
        var load = tool.Client.SendRestoreStepAsync(report, ClusterOperation.Restore, RestoreId, time, default);
        await world.EventuallyAsync(() => loader.Driver.Backup is { IsLoading: true }, Final, "the leader loads");
        cluster.Remove(loader);
        if (!undoes)
            await world.StartPodAsync(cluster);
        world.Transports.Links.Partition([loader.Address], cluster.Select(static pod => pod.Address));
        download.SetResult();
        await load;
        await world.PassAsync(30);
        await world.EventuallyAsync(() => undoes || cluster.TrueForAll(static pod => pod.Status.IsVoterSetComplete), Final, "the voter is replaced");
        var failure = await tool.RestoreAsync(undoes ? null : time);
        world.Require(failure is null, Final, $"the command has failed: {failure}");
        var state = await world.WriteAsync(cluster);

        world.Transports.Links.Heal();
        cluster.Add(loader);
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, state, Final);
    }

    private static async Task RestoreWithWrongClockAsync(BackupWorld world)
    {
        var (cluster, clock) = await ClockScenarios.DeployAsync(world, replicas: 3);
        var tool = await RestoreOperator.ConnectAsync(world, cluster);
        clock.Offset = TimeSpan.FromMinutes(world.Random.Pick(-2, 2));
        var (good, goodTime) = (await world.WriteAsync(cluster), await MarkAsync(world));
        var (mistaken, mistakenTime) = (await world.WriteAsync(cluster), await MarkAsync(world));
        await RestoreAsync(world, cluster, tool, goodTime, good, Agreed);
        var (later, laterTime) = (await world.WriteAsync(cluster), await MarkAsync(world));
        await RestoreAsync(world, cluster, tool, mistakenTime, mistaken, Agreed);
        await RestoreAsync(world, cluster, tool, laterTime, later, Agreed);
    }

    private static async Task HoldWithLongIntervalAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { BackupInterval = TimeSpan.FromMinutes(1) };
        var cluster = await world.DeployAsync();
        await cluster.ConvertAll(static pod => pod.Node.Collections.Map<int, int>("other"))[0].SetAsync(1, 1);
        var (state, time) = (await world.WriteAsync(cluster), await MarkAsync(world));
        await world.ExpectBackedUpAsync(cluster);
        await world.WriteAsync(cluster);
        var (tool, startedAt) = (await RestoreOperator.ConnectAsync(world, cluster), world.Now);
        await RestoreAsync(world, cluster, tool, time, state, Prompt);
        world.Require(world.Now - startedAt < TimeSpan.FromSeconds(30), Prompt, $"the restore has taken {world.Now - startedAt}");
    }

    // The command plans several groups at a time, but recovers them one by one.
    private static async Task RecoverWithLongIntervalAsync(BackupWorld world)
    {
        (world.HasVolumes, world.Settings) = (true, world.Settings with { BackupInterval = TimeSpan.FromMinutes(1) });
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        var stale = cluster.First(static pod => !pod.Status.IsLeader);
        cluster.Remove(stale);
        await world.StopAsync([stale], crashes: true);
        var state = await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        await world.StopAsync(cluster, crashes: true);
        cluster.Clear();
        await world.StartPodAsync(cluster, stale.Disk);
        await world.PassAsync(20);
        var (client, survivor) = ((await RestoreOperator.ConnectAsync(world, cluster)).Client, MemberReports.Create(cluster[0].Driver));
        await client.PlanRecoveryAsync(survivor, default);
        var startedAt = world.Now;
        var refusal = await client.RecoverFromBackupAsync(survivor, default);
        world.Require(refusal is null && world.Now - startedAt < TimeSpan.FromSeconds(30), Prompt, refusal ?? $"the recovery has taken {world.Now - startedAt}");
        await world.EventuallyAsync(() => cluster[0].Status.IsSettled && cluster[0].Read().SequenceEqual(state), Prompt, "the survivor has the state of the backup");
    }

    // The numbers get their first write after the requested time, but they are not the target of the migration.
    private static async Task RestoreAfterMigrationAsync(BackupWorld world)
    {
        (world.HasVolumes, world.Settings) = (true, world.Settings with { Replicas = 1 });
        var cluster = await world.DeployAsync();
        await cluster[0].Node.Collections.Map<int, int>("stock").SetAsync(1, 1);
        await MarkAsync(world);
        await DeployMigrationAsync();
        await world.PassAsync(5);
        var time = await MarkAsync(world);
        if (world.Random.OneIn(2))
            await DeployMigrationAsync();
        await world.WriteAsync(cluster);
        await RestoreAsync(world, cluster, await RestoreOperator.ConnectAsync(world, cluster), time, [], Accepted);

        async Task DeployMigrationAsync()
        {
            await world.RestartAsync(cluster, [.. cluster], crashes: false);
            var options = new CollectionOptions { Migration = CollectionMigration.FromMap<int, int, long>("stock", static old => old) };
            await cluster[0].Node.Collections.Map<int, long>("stock-2", options).When.Online();
        }
    }

    private static async Task RestoreAsync(BackupWorld world, List<BackupPod> cluster, RestoreOperator tool, DateTimeOffset time, List<uint> state, string invariant)
    {
        var failure = await tool.RestoreAsync(time);
        world.Require(failure is null, invariant, $"the restore has failed: {failure}");
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, state, invariant);
        await world.ExpectBackedUpAsync(cluster);
    }

    private static async Task<DateTimeOffset> MarkAsync(BackupWorld world)
    {
        await world.PassAsync(3);
        var time = world.Time.GetUtcNow();
        await world.PassAsync(0.5);
        return time;
    }
}
