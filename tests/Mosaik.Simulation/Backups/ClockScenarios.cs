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
        List<(List<uint> State, DateTimeOffset Time)> points = [];
        foreach (var hours in (int[])[0, world.Random.Pick(-200, -1, 1, 200), 0])
        {
            clock.Offset = TimeSpan.FromHours(hours);
            var state = await world.WriteAsync(cluster, interval: cluster.Count > 1 && hours != 0 ? 15 : 1);
            await world.PassAsync(0.01);
            if (cluster.Count > 1 || hours <= 0) // a single replica cannot know that its clock is ahead
                points.Add((state, world.Time.GetUtcNow()));
        }

        await world.WriteAsync(cluster);
        await world.StopAsync(cluster, crashes: false);
        world.Settings = world.Settings with { Backup = null, Replicas = 1 };
        foreach (var (state, time) in points)
        {
            world.SetRestoreFrom(BackupWorld.MainUrl, time);
            await world.StopAsync(await world.RestoreAsync(state, Exact), crashes: false);
        }
    }

    public static async Task JumpPastRetentionAsync(BackupWorld world)
    {
        world.Limits = world.Limits with { SnapshotThresholdBytes = 3 * LogChain.RequestCostBytes };
        world.Retention = TimeSpan.FromMinutes(10);
        var (cluster, clock) = await DeployAsync(world, replicas: 1);
        var state = await world.WriteAsync(cluster);
        world.SetRestoreFrom(BackupWorld.MainUrl, world.Time.GetUtcNow());
        await world.WriteAsync(cluster, interval: 2);
        clock.Offset = TimeSpan.FromDays(world.Random.Pick(-30, 30));
        await world.WriteAsync(cluster, count: 12, interval: 10);
        clock.Offset = TimeSpan.Zero;
        await world.WriteAsync(cluster, interval: 30);
        await world.StopAsync(cluster, crashes: false);
        await world.RestoreAsync(state, Expires);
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

    internal sealed class ShiftedClock(TimeProvider inner) : ForwardingClock(inner)
    {
        public TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
    }
}
