using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Simulation.Deployments;
using Mosaik.Testing;

namespace Mosaik.Simulation.Backups;

/// <summary>Restore points and retention while wall clocks are wrong, or while nothing is written.</summary>
internal static class ClockScenarios
{
    private const string Exact = "a wrong clock does not move a restore point", Expires = "retention deletes only expired points";

    public static async Task MisdateWritesAsync(BackupWorld world)
    {
        world.Limits = world.Limits with { SnapshotThresholdBytes = world.Random.Pick(3, 1000) * LogChain.RequestCostBytes };
        var (cluster, clock) = await DeployAsync(world, world.Random.Pick(1, 3));
        List<Point> points = [];
        foreach (var hours in (int[])[0, world.Random.Pick(-200, -1, 1, 200), 0])
        {
            clock.Offset = TimeSpan.FromHours(hours);
            var state = await world.WriteAsync(cluster, interval: cluster.Count > 1 && hours != 0 ? 15 : 1);
            await world.PassAsync(0.01);
            if (cluster.Count > 1 || hours <= 0) // a single replica cannot know that its clock is ahead
                points.Add(Mark(world, cluster, state));
        }

        await world.WriteAsync(cluster);
        await world.StopAsync(cluster, crashes: false);
        world.Settings = world.Settings with { Backup = null, Replicas = 1 };
        foreach (var point in points)
            await world.StopAsync(await RestoreAsync(world, point, Exact), crashes: false);
    }

    public static async Task JumpPastRetentionAsync(BackupWorld world)
    {
        world.Limits = world.Limits with { SnapshotThresholdBytes = 3 * LogChain.RequestCostBytes };
        world.Retention = TimeSpan.FromMinutes(10);
        var (cluster, clock) = await DeployAsync(world, replicas: 1);
        var point = Mark(world, cluster, await world.WriteAsync(cluster));
        await world.WriteAsync(cluster, interval: 2);
        clock.Offset = TimeSpan.FromDays(world.Random.Pick(-30, 30));
        await world.WriteAsync(cluster, count: 12, interval: 10);
        clock.Offset = TimeSpan.Zero;
        await world.WriteAsync(cluster, interval: 30);
        await world.StopAsync(cluster, crashes: false);
        await RestoreAsync(world, point, Expires);
    }

    public static async Task ExpireWhileIdleAsync(BackupWorld world)
    {
        world.Retention = TimeSpan.FromMinutes(1);
        var cluster = await BackupIncidentScenarios.DeployAndBackUpAsync(world, replicas: 1);
        var state = cluster[0].Read();
        await world.EventuallyAsync(
            () => world.Store.Objects.Keys.All(static name => LogObjectName.Parse(name, 0) is null), "the log of an idle group expires", "the log is deleted");
        await world.StopAsync(cluster, crashes: true);
        world.SetRestoreFrom(BackupWorld.MainUrl);
        await world.RestoreAsync(state, Expires);
    }

    public static async Task<(List<BackupPod> Cluster, ShiftedClock LeaderClock)> DeployAsync(BackupWorld world, int replicas)
    {
        List<BackupPod> cluster = [];
        List<ShiftedClock> clocks = [];
        while (cluster.Count < replicas)
        {
            clocks.Add(new ShiftedClock(world.Time));
            world.Settings = world.Settings with { Replicas = replicas, TimeProvider = clocks[^1] };
            await world.StartPodAsync(cluster);
        }

        world.Settings = world.Settings with { TimeProvider = world.Time };
        await world.ExpectReadyAsync(cluster);
        await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        return (cluster, clocks[cluster.FindIndex(static pod => pod.Status.IsLeader)]);
    }

    private static Point Mark(BackupWorld world, List<BackupPod> cluster, List<uint> state) =>
        new(state, world.Time.GetUtcNow(), cluster.Max(static pod => pod.Status.Committed.Index.Value));

    // RestoreFrom refuses a time in doubt. An operator can still confirm that point, so it must end with the right entry.
    private static async Task<List<BackupPod>> RestoreAsync(BackupWorld world, Point expected, string invariant)
    {
        world.SetRestoreFrom(BackupWorld.MainUrl, expected.Time);
        var cluster = await world.StartClusterAsync();
        await world.EventuallyAsync(() => cluster[0].IsReady || cluster[0].IsUnreadyBecause("a wrong clock has dated"), invariant, "the time is restored or in doubt");
        if (cluster[0].IsReady)
        {
            world.RequireState(cluster, expected.State, invariant);
            return cluster;
        }

        var group = (GroupBackup)cluster[0].Driver.Backup!; // the pod has a source
        var reader = group.NodeBackup.Source!;
        var point = await reader.FindRestorePointAsync(group.GroupDirectory, expected.Time, default);
        var index = point?.Snapshot is (var snapshot, { ContainsLogEntries: false }) ? snapshot.Index : 0;
        await foreach (var entries in reader.ReadEntriesAsync(point!, default)) // a doubt has a point
            index += (ulong)entries.Count;
        world.Require(index == expected.Index, invariant, $"the point ends with entry {index} instead of {expected.Index}");
        return cluster;
    }

    private sealed record Point(List<uint> State, DateTimeOffset Time, ulong Index);

    internal sealed class ShiftedClock(TimeProvider inner) : ForwardingClock(inner)
    {
        public TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
    }
}
