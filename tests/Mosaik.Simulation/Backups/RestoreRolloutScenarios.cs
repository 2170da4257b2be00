using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Simulation.Deployments;
using static Mosaik.Simulation.Backups.BackupWorld;

namespace Mosaik.Simulation.Backups;

/// <summary>Restores in which the replicas disagree on <c>RestoreFrom</c>, as they do during a rolling update.</summary>
internal static class RestoreRolloutScenarios
{
    private const string OneIsEnough = "one replica with RestoreFrom restores", OneHistory = "two replicas never restore different histories";
    private const string ActsOnce = "RestoreFrom never rolls data back", NoDeletion = "no message suggests deleting a backup";

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-rollouts", "only some replicas have RestoreFrom, with different values, crashes and partitions",
        RollOutAsync, DisagreeAsync, DisagreeUnderFaultsAsync, LoseRestorerAsync, DisagreeUnderFaultsAsync);

    // As Kubernetes does: one pod gets the setting, and the next one only when that pod is ready.
    private static async Task RollOutAsync(BackupWorld world)
    {
        var (source, state) = (await CreateBackupAsync(world))[0];
        var cluster = await world.StartClusterAsync(world.Random.Pick(3, 3, 4, 6));
        await world.PassAsync(5);
        world.Require(cluster.TrueForAll(static pod => pod.IsUnreadyBecause("set Mosaik:RestoreFrom")), OneIsEnough, "the pods do not ask for the setting");
        (world.Settings, world.Store.MaxLatencyMs) = (world.Settings with { RestoreFrom = source }, 200);
        foreach (var old in cluster.OrderBy(_ => world.Random.NextDouble()).ToList())
        {
            var pod = await ReplaceAsync(world, cluster, old, crashes: false);
            await world.EventuallyAsync(IsReady, OneIsEnough, "the updated pod is ready");

            bool IsReady()
            {
                world.Require(!cluster.Exists(static other => other.IsUnreadyBecause("delete")), NoDeletion, "a readiness check does");
                return pod.IsReady;
            }
        }

        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, state, OneIsEnough);
        world.Require(world.Restorers.Count == 1, OneHistory, $"{world.Restorers.Count} pods have restored");
    }

    // Without faults, exactly one pod downloads the backup.
    private static async Task DisagreeAsync(BackupWorld world)
    {
        var points = await CreateBackupAsync(world);
        List<BackupPod> cluster = [];
        for (var count = world.Random.Pick(3, 3, 5); cluster.Count < count;)
        {
            ChooseSettings(world, points, hasSource: cluster.Count == 0 || !world.Random.OneIn(3));
            await world.StartPodAsync(cluster);
        }

        await world.PassAsync(20 + 15); // the challenge precedes the download
        world.Require(world.Restorers.Count <= 1, OneHistory, $"{world.Restorers.Count} pods have restored");
        world.Require(cluster.TrueForAll(static pod => pod.IsReady), OneIsEnough, "the pods are not ready");
    }

    // A crashed or isolated pod may have loaded another point, so the invariant is that only one history ever serves.
    private static async Task DisagreeUnderFaultsAsync(BackupWorld world)
    {
        var points = await CreateBackupAsync(world);
        (world.HasVolumes, world.Store.MaxLatencyMs) = (true, world.Random.Pick(40, 400));
        List<BackupPod> cluster = [];
        for (var count = world.Random.Pick(3, 3, 4); cluster.Count < count;)
        {
            ChooseSettings(world, points, hasSource: world.Random.OneIn(2));
            await world.StartPodAsync(cluster);
        }

        await world.PassAsync(world.Random.Pick(0, 12, 12)); // most faults must strike after the challenge
        HashSet<string> served = [];
        for (var round = 0; round < 8; round++)
        {
            // Most faults strike a pod that is loading, or follow the start of a download.
            for (var steps = world.Random.Pick(5, 50, 400); steps > 0 && !(world.Random.OneIn(4) && cluster.Exists(IsLoading)); steps--)
            {
                await world.PassAsync(0.02);
                Observe();
            }

            var victim = world.Random.OneIn(2) && cluster.Find(IsLoading) is { } loader ? loader : world.Random.Pick(cluster);
            world.Transports.Links.Heal();
            if (world.Random.OneIn(2))
            {
                world.Faults.Count(FaultKind.Partition);
                world.Transports.Links.Partition([victim.Address], cluster.Where(pod => pod != victim).Select(static pod => pod.Address));
                continue;
            }

            ChooseSettings(world, points, hasSource: !world.Random.OneIn(3));
            await ReplaceAsync(world, cluster, victim, crashes: true);
        }

        world.Transports.Links.Heal();
        world.Settings = world.Settings with { RestoreFrom = points[0].Source, Groups = new() };
        foreach (var pod in cluster.ToList())
        {
            Observe();
            await ReplaceAsync(world, cluster, pod, crashes: false);
        }

        await world.EventuallyAsync(() => Observe() && cluster.TrueForAll(static pod => pod.IsReady), OneIsEnough, "all pods are ready");
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, cluster[0].Read(), OneHistory);
        world.Require(points.Exists(point => point.State.SequenceEqual(cluster[0].Read())), OneHistory, "the state is that of no requested time");

        static bool IsLoading(BackupPod pod) => pod.Driver.Backup is { Restore.IsLoading: true };

        bool Observe()
        {
            served.UnionWith(cluster.Where(static pod => pod.Status.IsOnline).Select(static pod => $"{pod.Status.History?.Id}"));
            world.Require(served.Count <= 1, OneHistory, $"{served.Count} histories have been online");
            return true;
        }
    }

    // Only pods without the setting ever upload: for the restored group, and for a group that started empty.
    private static async Task LoseRestorerAsync(BackupWorld world)
    {
        world.Kind = ServiceKind.Map;
        var (source, _) = (await CreateBackupAsync(world))[0];
        var cluster = await world.StartClusterAsync(count: 2);
        world.Settings = world.Settings with { RestoreFrom = source };
        await world.StartPodAsync(cluster);
        var added = cluster.ConvertAll(Open);
        await world.UntilAsync(() => world.Restorers.Count > 0, 60, OneIsEnough, "the backup is loaded", TimeSpan.FromMilliseconds(1));
        world.Store.IsDown = static name => name.Contains("/00000002/", StringComparison.Ordinal);
        await world.EventuallyAsync(
            () => cluster.TrueForAll(static pod => pod.Node.Groups.Drivers.All(static group => group.Status.Current.Core.IsVoterSetComplete)), OneIsEnough, "both groups have started");
        await world.StopAsync([cluster[2]], crashes: true);
        cluster.RemoveAt(2);
        world.Store.IsDown = static _ => false;
        await world.EventuallyAsync(() => cluster.TrueForAll(static pod => pod.IsReady), OneIsEnough, "the other pods commit the restore");
        await world.PassAsync(10);
        var state = await world.WriteAsync(cluster);
        await added[0].SetAsync(1, 1);
        await world.PassAsync(10);
        await world.StopAsync(cluster, crashes: true);

        cluster = await world.StartClusterAsync();
        added = cluster.ConvertAll(Open);
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, state, ActsOnce);
        await world.EventuallyAsync(() => added[0].Count == 1, ActsOnce, "the new group has its write");

        static Map<int, int> Open(BackupPod pod) => pod.Node.Collections.Map<int, int>("added");
    }

    private static void ChooseSettings(BackupWorld world, List<(string? Source, List<uint> State)> points, bool hasSource) =>
        world.Settings = world.Settings with { RestoreFrom = hasSource ? world.Random.Pick(points).Source : null };

    private static async Task<BackupPod> ReplaceAsync(BackupWorld world, List<BackupPod> cluster, BackupPod pod, bool crashes)
    {
        cluster.Remove(pod);
        await world.StopAsync([pod], crashes);
        await world.StartPodAsync(cluster, pod.Disk);
        return cluster[^1];
    }

    /// <summary>Backs up a cluster and stops it. Returns two values of <c>RestoreFrom</c> with their states.</summary>
    private static async Task<List<(string? Source, List<uint> State)>> CreateBackupAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var earlier = await world.WriteAsync(cluster, count: 2);
        world.SetRestoreFrom(MainUrl, world.Time.GetUtcNow());
        var source = world.Settings.RestoreFrom;
        var latest = await world.WriteAsync(cluster, count: 2);
        world.Settings = world.Settings with { RestoreFrom = null, ClusterId = world.Random.Pick(null, $"{cluster[0].Node.Groups.Context.Cluster.Id}") };
        await world.StopAsync(cluster, crashes: false);
        return [(source, earlier), (MainUrl, latest)];
    }
}
