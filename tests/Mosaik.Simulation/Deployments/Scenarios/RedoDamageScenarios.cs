using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/redo</c>: a busy replica loses its power, and then its redo log is missing or corrupted.</summary>
internal static class RedoDamageScenarios
{
    private const string NothingLost = "no acknowledged write is lost", Heals = "a lost redo log heals from the peers", Kept = "a sole voter keeps its files";
    private const int Maps = 5, QuarantinedEvent = 4102, RedoLogLostEvent = 9402;

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/redo", "a replica loses its redo log, beside a replica that lacks the last writes, or as the only voter",
        LoseWritesOfQuorumAsync, LoseWritesOfSoleVoterAsync);

    /// <summary>Only the victim and the witness have the last writes. The victim then meets the third replica, while the witness is down.</summary>
    private static async Task LoseWritesOfQuorumAsync(ScenarioWorld world)
    {
        world.ExpectedErrors.UnionWith([QuarantinedEvent, RedoLogLostEvent]);
        var all = await world.DeployAsync(static instance => instance.Volume.SharesFlushes = true);
        var roles = world.Random.Shuffled(all);
        var (victim, witness, stale) = (roles[0], roles[1], roles[2]);
        await OpenOnAllAsync(world, all);
        var available = Array.ConvertAll(all, OpenWithoutQuorum);
        await world.EventuallyAsync(() => available.All(static map => map.When.Online().IsMet), Heals, "the map without a quorum is online");
        await world.PassAsync(2);
        await available[0].SetAsync(0, 0);
        await world.PassAsync(2);
        OpenUnbootstrapped(victim);
        world.Separate([stale], [victim, witness]);
        await world.PassAsync(10);
        var count = await WriteUntilFencedAsync(world, victim);
        await world.CrashAsync(victim, witness);
        var isNeeded = DamageRedoLog(world, victim);

        // The first start may be interrupted at any disk operation of the repair.
        InterruptRepair(world, victim);
        var incarnation = victim.Identity.Incarnation;
        world.Transports.Links.Heal();
        await StartAsync(world, victim);
        var maps = Open(victim).Concat(Open(stale)).ToList();
        await world.ConnectAsync();
        await world.PassAsync(20);
        world.Require(!maps.Exists(map => map.When.Online().IsMet && map.Count < count), NothingLost, "a replica without the last writes was elected");
        world.Require(!isNeeded || victim.Identity.Incarnation != incarnation, NothingLost, "the victim has returned as the same member");

        await world.StartAsync(witness);
        maps = await OpenOnAllAsync(world, all);
        await world.EventuallyAsync(() => maps.TrueForAll(map => map.Count == count), NothingLost, "all replicas have all writes");
        await world.ExpectVotersAsync(all);
        var added = Array.ConvertAll(all, OpenUnbootstrapped);
        await world.EventuallyAsync(() => added.All(static map => map.When.Online().IsMet), Heals, "the collection that only the victim had opened is bootstrapped");
    }

    /// <summary>The replica has always been alone, or the cluster was reduced to it.</summary>
    private static async Task LoseWritesOfSoleVoterAsync(ScenarioWorld world)
    {
        world.ExpectedErrors.UnionWith([QuarantinedEvent, RedoLogLostEvent]);
        world.Replicas = world.Random.Pick(1, 3);
        var all = await world.DeployAsync(static instance => instance.Volume.SharesFlushes = true);
        await OpenOnAllAsync(world, all);
        if (all.Length > 1)
        {
            world.Replicas = 1;
            await world.StartAsync(all);
            await OpenOnAllAsync(world, all);
            await world.EventuallyAsync(
                () => all.SelectMany(static instance => instance.Node.Groups.Drivers).All(static group => group.Status.Current.Core.Voters.Count == 1),
                "the voter set becomes complete", "each group has one voter");
            foreach (var instance in all[1..])
                await world.StopAsync(instance);
            await OpenOnAllAsync(world, all[..1]);
        }

        await WriteUntilFencedAsync(world, all[0]);
        await world.CrashAsync(all[0]);
        if (!DamageRedoLog(world, all[0]))
            return;
        var files = all[0].Volume.DescribeGroups();
        try
        {
            await world.StartAsync(all[0]);
            world.Fail(Kept, "the node has started");
        }
        catch (StorageException error) when (error.Problem == StorageProblem.Damaged)
        {
            world.Require(all[0].Volume.DescribeGroups() == files && RedoFence.IsSet(all[0].Volume.Disk.Root), Kept, "the files have changed");
            world.Require(error.Message.Contains("node.unfenced", StringComparison.Ordinal), Kept, $"'{error.Message}' lacks the choices");
        }
    }

    private static async Task StartAsync(ScenarioWorld world, Instance instance)
    {
        try
        {
            await world.StartAsync(instance);
        }
        catch (StorageException error)
        {
            world.Fail(Heals, error.Message);
        }
    }

    private static Map<int, int>[] Open(Instance instance) => [.. Enumerable.Range(0, Maps).Select(i => instance.Node.Collections.Map<int, int>($"map{i}"))];

    private static Map<int, int> OpenWithoutQuorum(Instance instance) => instance.Node.Collections.Map<int, int>("available", new() { Safety = Safety.Available });

    private static Map<int, int> OpenUnbootstrapped(Instance instance) => instance.Node.Collections.Map<int, int>("added");

    private static async Task<List<Map<int, int>>> OpenOnAllAsync(ScenarioWorld world, Instance[] instances)
    {
        var maps = instances.SelectMany(Open).ToList();
        await world.ConnectAsync();
        await world.EventuallyAsync(() => maps.TrueForAll(static map => map.When.Online().IsMet), Heals, "all maps are online");
        return maps;
    }

    /// <summary>Writes to all maps at once until several rounds have used the redo log, and returns the number of items in each map.</summary>
    private static async Task<int> WriteUntilFencedAsync(ScenarioWorld world, Instance instance)
    {
        var (maps, count) = (Open(instance), 0);
        for (var rounds = world.Random.Pick(2, 3, 6); rounds > 0 && world.Violation is null; count++)
        {
            await Task.WhenAll(maps.Select(map => map.SetAsync(count, count).AsTask()));
            rounds -= RedoFence.IsSet(instance.Volume.Disk.Root) ? 1 : 0;
            world.Require(count < 1000, "busy groups share fsyncs", "the directory is not fenced"); // sharing pauses for a second after the log was emptied
        }

        return count;
    }

    /// <summary>Cuts the power of a crashed replica, damages its redo log, and returns whether its groups still depend on that log.</summary>
    private static bool DamageRedoLog(ScenarioWorld world, Instance instance)
    {
        var (disk, root) = (instance.Volume.Disk, instance.Volume.Disk.Root);
        disk.OperationsLeft = int.MaxValue;
        disk.LosePower();
        world.Faults.Count(FaultKind.PowerCut);
        if (!RedoFence.IsSet(root))
            return false;
        var bytes = new byte[3 * JournalBlock.Size];
        using (var file = root.OpenFile(RedoLog.FileName))
            file.Read(0, bytes);
        root.Delete(RedoLog.FileName);
        if (!world.Random.OneIn(3))
        {
            bytes[world.Random.NextBelow(8)] ^= world.Random.Pick<byte>(0, 1); // the file is truncated, and its header may be corrupted too
            using var file = root.CreateFile(RedoLog.FileName);
            file.Write(0, bytes);
            file.Flush();
        }

        root.FlushDirectory();
        return true;
    }

    private static void InterruptRepair(ScenarioWorld world, Instance instance)
    {
        var disk = instance.Volume.Disk;
        var groups = disk.Root.OpenDirectory("groups");
        if (!RedoFence.IsSet(disk.Root) || world.Random.OneIn(2))
            return;
        disk.OperationsLeft = world.Random.NextBelow(60);
        try
        {
            RedoRepair.Run(disk.Root, groups, instance.Identity.PeerId);
        }
        catch (KilledException)
        {
            world.Faults.Count(FaultKind.Crash);
        }

        disk.OperationsLeft = int.MaxValue;
        disk.LosePower();
    }
}
