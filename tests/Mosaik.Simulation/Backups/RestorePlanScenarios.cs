using Mosaik.Collections;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Simulation.Deployments;
using static Mosaik.Simulation.Backups.BackupWorld;

namespace Mosaik.Simulation.Backups;

/// <summary>Restores and recoveries that would lose more than the operator has asked for.</summary>
internal static class RestorePlanScenarios
{
    private const string OneWriter = "a restore does not replace a cluster that is writing", Fenced = "a replaced cluster stops acknowledging writes";
    private const string Newest = "a recovery continues from the newest copy", NeverEmpty = "a restore does not empty a migrated collection";

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-plans", "restores meet a running cluster, a stale survivor or a migration",
        LeaveSettingBehindAsync, ReplaceIdleClusterAsync, RecoverStaleSurvivorAsync, RecoverCurrentSurvivorAsync, RestoreBeforeMigrationAsync, EnableVersioningAsync);

    private static async Task EnableVersioningAsync(BackupWorld world)
    {
        const string Reported = "a store with versioning is reported";
        world.Settings = world.Settings with { Replicas = 1 };
        var pod = (await world.DeployAsync())[0];
        world.Require(!pod.Reports("backup-versioning"), Reported, "a store without versioning is reported");
        world.Store.EnableVersioning();
        world.Require(pod.Reports("backup-versioning") && pod.IsReady, Reported, "the notice is missing");
    }

    private static async Task LeaveSettingBehindAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Replicas = world.Random.Pick(1, 3) };
        var blue = await world.DeployEarlierReleaseAsync();
        await blue.ConvertAll(OpenIdle)[0].SetAsync(1, 1);
        await world.WriteAsync(blue);
        world.Settings = world.Settings with { RestoreFrom = MainUrl, ClusterId = blue[0].Node.Groups.Context.Cluster.Id.ToString() };
        var green = await world.StartClusterAsync();
        var idle = green.ConvertAll(OpenIdle);
        for (var i = 0; i < 20; i++)
        {
            world.Require(!green.Exists(static pod => pod.Node.Groups.Drivers.Any(static group => !group.Status.Current.LogPosition.Index.IsZero)), OneWriter, "a group was restored");
            await world.WriteAsync(blue, count: 1, interval: i < 17 ? 0.5 : 15);
        }

        world.Require(green.TrueForAll(static pod => pod.IsUnreadyBecause("still writes")), OneWriter, "the cause is not named");
        var state = blue[0].Read();
        await world.StopAsync(blue, crashes: false);
        await world.ExpectReadyAsync(green);
        world.RequireState(green, state, OneWriter);
        world.Require(idle[0].Count == 1, OneWriter, "the idle group is empty");

        static Map<int, int> OpenIdle(BackupPod pod) => pod.Node.Collections.Map<int, int>("idle");
    }

    private static async Task ReplaceIdleClusterAsync(BackupWorld world)
    {
        var blue = await world.DeployEarlierReleaseAsync();
        var state = await world.WriteAsync(blue);
        await world.PassAsync(12);
        world.SetRestoreFrom(MainUrl);
        var green = await world.RestoreAsync(state, Fenced);
        await world.ExpectBackedUpAsync(green);

        // The idle cluster has missed the challenge, so it sees the replacement only with its next write.
        await world.TryWriteAsync(blue[0]);
        await world.PassAsync(1);
        world.Require(!(await Task.WhenAll(blue.Select(world.TryWriteAsync))).Contains(true), Fenced, "a later write was acknowledged");
        world.Require(blue.TrueForAll(static pod => !pod.IsReady && pod.Reports("cluster-replaced")), Fenced, "the replacement is not reported");
        await world.WriteAsync(green);

        await world.StopAsync(green, crashes: false);
        world.Store.Objects.Keys.Where(static name => name.Contains("/00000002/", StringComparison.Ordinal)).ToList().ForEach(name => world.Store.Objects.Remove(name));
        await world.ExpectReadyAsync(blue);
        await world.WriteAsync(blue);
    }

    private static async Task RecoverStaleSurvivorAsync(BackupWorld world)
    {
        world.HasVolumes = true;
        var lost = await world.DeployAsync();
        await world.WriteAsync(lost);
        var stale = lost.First(static pod => !pod.Status.IsLeader);
        lost.Remove(stale);
        await world.StopAsync([stale], crashes: true);
        var state = await world.WriteAsync(lost);
        await world.ExpectBackedUpAsync(lost);
        await world.StopAsync(lost, crashes: true);
        List<BackupPod> cluster = [];
        await world.StartPodAsync(cluster, stale.Disk);
        await RecoverAsync(world, cluster, state);
    }

    private static async Task RecoverCurrentSurvivorAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        world.Store.IsDown = static _ => true;
        var state = await world.WriteAsync(cluster);
        await world.PassAsync(1);
        var survivor = cluster.First(static pod => !pod.Status.IsLeader);
        await world.StopAsync(cluster.FindAll(pod => pod != survivor), crashes: true);
        cluster.RemoveAll(pod => pod != survivor);
        await RecoverAsync(world, cluster, state);
    }

    private static async Task RecoverAsync(BackupWorld world, List<BackupPod> cluster, List<uint> state)
    {
        await world.PassAsync(20);
        var (client, survivor) = ((await RestoreOperator.ConnectAsync(world, cluster)).Client, MemberReports.Create(cluster[0].Driver));
        world.Store.IsDown = static _ => true;
        world.Require((await client.PlanRecoveryAsync(survivor, default)).Refusal is not null, Newest, "an unreadable backup counts as older");
        world.Store.IsDown = static _ => false;
        var (plan, refusal) = await client.PlanRecoveryAsync(survivor, default);
        refusal ??= await (plan is { Time: > 0 } ? client.RecoverFromBackupAsync(survivor, default) : client.RecoverAsync(survivor, default));
        world.Require(refusal is null, Newest, $"the recovery is refused: {refusal}");
        await world.EventuallyAsync(() => cluster[0].Status.IsSettled, Newest, "the survivor serves alone");
        await world.StartPodAsync(cluster);
        await world.StartPodAsync(cluster);
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, state, Newest);
        await world.ExpectBackedUpAsync(cluster);
    }

    private static async Task RestoreBeforeMigrationAsync(BackupWorld world)
    {
        (world.HasVolumes, world.Settings) = (true, world.Settings with { Replicas = 1 });
        var cluster = await world.DeployAsync();
        await cluster[0].Node.Collections.Map<int, int>("stock").SetAsync(1, 1);
        await world.WriteAsync(cluster);
        var time = world.Time.GetUtcNow();
        foreach (var isDeclared in (bool[])[true, false])
        {
            await world.PassAsync(5);
            await world.RestartAsync(cluster, [.. cluster], crashes: false);
            await Open(cluster[0], isDeclared).When.Online();
        }

        await world.PassAsync(5);
        var failure = await (await RestoreOperator.ConnectAsync(world, cluster)).RestoreAsync(time);
        world.Require(failure?.Contains("precedes its migration", StringComparison.Ordinal) == true, NeverEmpty, $"the result is '{failure}'");
        await world.StopAsync(cluster, crashes: false);
        world.Settings = world.Settings with { Backup = null };
        world.SetRestoreFrom(MainUrl, time);
        var (undeclared, declared) = ((await world.StartClusterAsync())[0], Open((await world.StartClusterAsync())[0], isDeclared: true));
        Open(undeclared, isDeclared: false);
        await world.EventuallyAsync(() => declared.When.Online().IsMet && declared.Count == 1, NeverEmpty, "the declared migration runs again");
        world.Require(undeclared.IsUnreadyBecause("precedes its migration"), NeverEmpty, "a release without the migration is not refused");
        var partial = (await world.DeployAsync())[0];
        await world.EventuallyAsync(() => partial.Reports("restore-unopened"), NeverEmpty, "the unopened groups are reported");

        static Map<int, long> Open(BackupPod pod, bool isDeclared) => pod.Node.Collections.Map<int, long>(
            "stock-2", new CollectionOptions { Migration = isDeclared ? CollectionMigration.FromMap<int, int, long>("stock", static old => old) : null });
    }
}
