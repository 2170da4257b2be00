using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Simulation.Deployments;
using static Mosaik.Simulation.Backups.BackupWorld;

namespace Mosaik.Simulation.Backups;

/// <summary>Incidents that must not leave a backup incomplete or unusable while the status is healthy.</summary>
internal static class BackupIncidentScenarios
{
    private const string Reported = "a failing backup is reported";

    public static IWorld World { get; } = new BackupWorldKind(
        "backup-incidents", "the store fails during a stop or loses objects, clocks are wrong, and restores are interrupted or repeated",
        StopDuringOutageAsync, LoseChunkAsync, DamageOwnerAsync, RestoreCopyTwiceAsync, RestoreIntoGapAsync, CrashDuringRestoreAsync,
        MistypeDestinationAsync, RejectSnapshotsAsync, IgnoreConditionsAsync, ClockScenarios.MisdateWritesAsync, ClockScenarios.JumpPastRetentionAsync,
        ClockScenarios.ExpireWhileIdleAsync, MergeScenarios.MergeDuringRestoreAsync, MergeScenarios.DamageMergedObjectAsync);

    private static async Task StopDuringOutageAsync(BackupWorld world)
    {
        var cluster = await DeployAndBackUpAsync(world, world.Random.Pick(1, 3));
        var outageEnd = world.Now + TimeSpan.FromSeconds(0.7);
        world.Store.IsDown = _ => world.Now < outageEnd;
        var state = await world.WriteAsync(cluster, count: 2, interval: 0);
        await world.StopAsync(cluster, crashes: false);
        world.SetRestoreFrom(MainUrl);
        await world.RestoreAsync(state, "a graceful stop waits for the store");
    }

    private static async Task LoseChunkAsync(BackupWorld world)
    {
        var cluster = await DeployAndBackUpAsync(world, replicas: 1);
        var state = cluster[0].Read();
        world.Store.Objects.Remove(world.Random.Pick(world.Store.Objects.Keys.Where(static name => name.Contains("/state/", StringComparison.Ordinal)).ToList()));
        await world.PassAsync(65);
        await world.ExpectBackedUpAsync(cluster);
        await world.StopAsync(cluster, crashes: true);
        world.SetRestoreFrom(MainUrl);
        await world.RestoreAsync(state, "deleted objects are uploaded again");
    }

    private static async Task DamageOwnerAsync(BackupWorld world)
    {
        var cluster = await DeployAndBackUpAsync(world, replicas: 1);
        world.Store.Objects[BackupNames.OwnerObject][^1] ^= 1;
        await world.EventuallyAsync(() => cluster[0].Reports("backup-check"), Reported, "the leader reports the damage");
        world.Store.Objects[BackupNames.OwnerObject][^1] ^= 1;
        await world.EventuallyAsync(() => !cluster[0].Reports("backup-check"), Reported, "the finding clears");
    }

    private static async Task RestoreCopyTwiceAsync(BackupWorld world)
    {
        const string NeverMixed = "two clusters never mix their histories";
        world.Settings = world.Settings with { Replicas = 1 };
        var original = await world.DeployEarlierReleaseAsync();
        var state = await world.WriteAsync(original);
        await world.ExpectBackedUpAsync(original);
        world.SetRestoreFrom(MainUrl);
        for (var start = 0; start < 2; start++)
        {
            var copy = await world.RestoreAsync(state, NeverMixed);
            state = await world.WriteAsync(copy);
            await world.StopAsync(copy, crashes: false);
        }

        await world.WriteAsync(original, count: 1, interval: 75); // the original fences itself after this write
        await world.StopAsync(original, crashes: false);
        await world.ExpectRefusalAsync("two clusters", NeverMixed);
    }

    private static async Task RestoreIntoGapAsync(BackupWorld world)
    {
        world.Limits = new BackupLimits { MaxLogObjectBytes = 64, MaxBufferedBytes = 600, ReservedBytesPerGroup = 256 };
        var cluster = await DeployAndBackUpAsync(world, replicas: 1);
        world.Store.IsDown = static _ => true;
        await world.WriteAsync(cluster, count: 60, interval: 0.15);
        world.SetRestoreFrom(MainUrl, world.Time.GetUtcNow());
        await world.WriteAsync(cluster);
        world.Store.IsDown = static _ => false;
        await world.ExpectBackedUpAsync(cluster);
        await world.StopAsync(cluster, crashes: false);
        await world.ExpectRefusalAsync("has a gap at that time; choose", Reported);
    }

    private static async Task CrashDuringRestoreAsync(BackupWorld world)
    {
        const string Resumes = "an interrupted restore completes";
        world.HasVolumes = true;
        var cluster = await DeployAndBackUpAsync(world, world.Random.Pick(1, 3, 3));
        var state = cluster[0].Read();
        await world.StopAsync(cluster, crashes: true);
        world.SetRestoreFrom(MainUrl);
        cluster = await world.StartClusterAsync();
        await world.UntilAsync(() => cluster.Exists(HasLoaded), 60, Resumes, "a pod has loaded the backup", TimeSpan.FromMilliseconds(1));
        var crashed = world.Random.OneIn(2) ? [.. cluster] : cluster.FindAll(HasLoaded);
        await world.PassAsync(world.Random.Pick(0.01, 0.1, 1) * world.Random.NextDouble());
        await world.RestartAsync(cluster, crashed, crashes: true);
        world.RequireState(cluster, state, Resumes);
        await world.ExpectBackedUpAsync(cluster);

        static bool HasLoaded(BackupPod pod) => pod.Driver.Backup?.Raft?.LogPosition.Index.IsZero == false;
    }

    private static async Task MistypeDestinationAsync(BackupWorld world)
    {
        var cluster = await DeployAndBackUpAsync(world, replicas: 3);
        world.Settings = world.Settings with { Backup = OtherUrl };
        world.OtherStore.IsDown = static _ => true;
        await world.RestartAsync(cluster, [cluster.First(static pod => !pod.Status.IsLeader)], crashes: false);
        await world.PassAsync(1);
        world.Require(cluster[^1].Reports("backup-check"), Reported, "the follower does not report its destination");
        world.OtherStore.IsDown = static _ => false;
        await world.PassAsync(11);
        world.Require(!cluster[^1].Reports("backup-check"), Reported, "the finding remains");
        await world.EventuallyAsync(() => cluster[^1].Reports("backup-lag"), Reported, "the follower reports that its destination is empty");
    }

    private static async Task RejectSnapshotsAsync(BackupWorld world)
    {
        world.Limits = new BackupLimits { SnapshotThresholdBytes = 4 * LogChain.RequestCostBytes };
        var cluster = await DeployAndBackUpAsync(world, replicas: 1);
        world.Store.IsDown = static name => name.Contains("/state/0", StringComparison.Ordinal);
        await world.WriteAsync(cluster, count: 25, interval: 2);
        world.Require(cluster[0].Reports("backup-snapshot"), Reported, "the failing snapshot is not reported");
        world.Store.IsDown = static _ => false;
        await world.EventuallyAsync(() => !cluster[0].Reports("backup-snapshot"), Reported, "the finding clears");
    }

    private static async Task IgnoreConditionsAsync(BackupWorld world)
    {
        world.Store.IgnoresConditions = true;
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster, interval: 3);
        world.Require(cluster.Exists(static pod => pod.Reports("backup-lag")), Reported, "a store without conditional writes is accepted");
        world.Store.IgnoresConditions = false;
        await world.ExpectBackedUpAsync(cluster);
    }

    public static async Task<List<BackupPod>> DeployAndBackUpAsync(BackupWorld world, int replicas)
    {
        world.Settings = world.Settings with { Replicas = replicas };
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        return cluster;
    }
}
