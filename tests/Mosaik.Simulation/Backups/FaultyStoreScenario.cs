using Mosaik.Backups.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>A cluster backs up to a faulty store while its leaders change and retention runs.</summary>
internal static class FaultyStoreScenario
{
    public static IWorld World { get; } = new BackupWorldKind(
        "backups", "the store delays, duplicates and fails requests while leaders change and retention runs; every listed point must restore", RunAsync);

    private static async Task RunAsync(BackupWorld world)
    {
        var (random, store) = (world.Random, world.Store);
        world.Kind = random.OneIn(3) ? ServiceKind.MachineWithLog : ServiceKind.MachineWithSnapshots;
        world.Retention = TimeSpan.FromSeconds(random.Pick(4, 12, 600));
        world.Limits = new BackupLimits
        {
            TargetChunkBytes = random.Pick(128, 1024),
            MaxLogObjectBytes = random.Pick(24, 200),
            MaxBufferedBytes = random.Pick(400, 100_000),
            ReservedBytesPerGroup = 256,
            MergePeriod = TimeSpan.FromSeconds(random.Pick(2, 5)),
            SnapshotThresholdBytes = random.Pick(4, 20) * LogChain.RequestCostBytes,
        };
        var cluster = await world.DeployAsync();
        store.FaultRate = random.Pick(0.03, 0.2);
        List<SimulatedStore> copies = [];
        var isWriting = true;
        var writer = world.Spawn("the client", async () =>
        {
            while (isWriting)
            {
                await world.TryWriteAsync(random.Pick(cluster));
                await world.PassAsync(random.NextDouble() / 2);
                if (random.OneIn(8))
                    copies.Add(store.Copy());
            }
        });
        for (var round = 0; round < 6; round++)
        {
            var (outage, prefix) = (world.Now + TimeSpan.FromSeconds(random.OneIn(3) ? random.NextBelow(10) : 0), random.Pick("", "data", "index"));
            store.IsDown = name => world.Now < outage && name.StartsWith(prefix, StringComparison.Ordinal);
            await world.PassAsync(1 + random.NextBelow(8));
            await ChangeLeaderAsync(world, cluster);
        }

        (isWriting, store.FaultRate) = (false, 0);
        await writer;
        await world.PassAsync(25);
        await world.ExpectBackedUpAsync(cluster);
        var history = cluster[0].Read();
        await world.StopAsync(cluster, crashes: true);
        var oracle = new RestorePointOracle(world, history);
        foreach (var copy in copies.Append(store.Copy()))
            await oracle.CheckAsync(copy);
        for (var i = 0; i < 6; i++)
            await oracle.CheckDamageAsync(store.Copy());
        world.SetRestoreFrom(BackupWorld.MainUrl);
        store.FaultRate = 0.03;
        await world.RestoreAsync(history, "a backup without lag has every write");
    }

    private static async Task ChangeLeaderAsync(BackupWorld world, List<BackupPod> cluster)
    {
        var leader = cluster.Find(static pod => pod.Status.IsLeader) ?? cluster[0];
        switch (world.Random.NextBelow(4))
        {
            case 0:
                await world.RestartAsync(cluster, [leader], crashes: world.Random.OneIn(2));
                break;
            case 1:
                // The isolated leader can still reach the store.
                world.Faults.Count(FaultKind.Partition);
                world.Transports.Links.Partition([leader.Address], cluster.Where(pod => pod != leader).Select(static pod => pod.Address));
                await world.PassAsync(5);
                world.Transports.Links.Heal();
                await world.ExpectReadyAsync(cluster);
                break;
            default:
                await leader.Driver.StepDownAsync();
                break;
        }
    }
}
