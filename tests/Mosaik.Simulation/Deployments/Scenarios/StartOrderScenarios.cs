using Mosaik.Collections;
using Mosaik.FileSystem;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/start-order</c>: members without a quorum start together, or the one with the oldest data starts first.</summary>
internal static class StartOrderScenarios
{
    private const string NothingLost = "the start order loses no write", Recoverable = "a lost state is set aside";
    private const int Writes = 60; // enough for several snapshots on a small volume

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/start-order", "Available members start together on slow links, or a stale member starts first and writes; lost states are recovered",
        StartTogetherAsync, StartStaleMapFirstAsync, StartStaleMachineFirstAsync, RollBackOnFullDiskAsync);

    /// <summary>No packet arrives for longer than the bootstrap delay, as on a busy host.</summary>
    private static async Task StartTogetherAsync(ScenarioWorld world)
    {
        var all = Create(world, 3);
        foreach (var instance in all)
        {
            instance.HasSilentFirewall = true;
            world.Separate([instance], all.Except([instance]));
        }

        await world.StartAsync(all);
        var writes = Task.WhenAll(all.Select(static async instance =>
        {
            await instance.Group.When.Online();
            await instance.WriteAsync("a");
        }));
        await world.PassAsync(6 + world.Random.NextBelow(12));
        world.Transports.Links.Heal();
        await world.ExpectAsync(writes, 60, NothingLost, "all members write");
        await world.ExpectStateAsync(NothingLost, "a1 a1 a1", all);
    }

    /// <summary>The other members restart from snapshots after the fork, so only the stale member can merge. They may be a single member.</summary>
    private static async Task StartStaleMapFirstAsync(ScenarioWorld world)
    {
        static Map<string, int> Open(Instance instance) => instance.Node.Collections.Map<string, int>("stock");
        var all = Create(world, 2 + world.Random.NextBelow(2));
        await world.StartAsync(all);
        var maps = Array.ConvertAll(all, Open);
        await SettleAsync(world, all);
        await maps[1].SetAsync("removed", 0);
        await world.PassAsync(1);
        await world.StopAsync(all[0]);
        await world.PassAsync(10);
        await maps[1].RemoveAsync("removed");
        for (var i = 0; i < Writes; i++)
        {
            await maps[1].SetAsync($"key {i}", i);
            await world.PassAsync(0.1);
        }

        await world.StopAsync(all);
        await world.StartAsync(all[0]);
        maps[0] = Open(all[0]);
        await maps[0].When.Online();
        await maps[0].SetAsync("late", 0);
        await ReturnAsync(world, all[1..], instance => maps[Array.IndexOf(all, instance)] = Open(instance));
        await world.EventuallyAsync(
            () => maps.All(static map => map.Count == Writes + 1 && map.ContainsKey("late") && !map.ContainsKey("removed")),
            NothingLost, "every map has the writes of both sides");
        world.Require(all.All(instance => FindCopy(instance.FolderOf(maps[0].SharedInstance.Group.Id)) is null), Recoverable, "a merged state was set aside");
    }

    /// <summary>Neither side can merge, so the state that two disks hold wins.</summary>
    private static async Task StartStaleMachineFirstAsync(ScenarioWorld world)
    {
        var all = Create(world, 3);
        var state = await ForkAsync(world, all);
        await ReturnAsync(world, all[1..], static _ => { });
        await world.ExpectStateAsync(NothingLost, state, all);
        await ExpectCopyAsync(world, all);
    }

    /// <summary>The copy does not fit on the disk at first. The member keeps its old files until it does.</summary>
    private static async Task RollBackOnFullDiskAsync(ScenarioWorld world)
    {
        var all = Create(world, 3);
        var state = await ForkAsync(world, all);
        await world.PassAsync(2);
        all[0].Volume.Fill();
        await world.StartAsync(all[1..]);
        await world.EventuallyAsync(() => all[0].Status.Suspension is not null, Recoverable, "the full disk suspends the member");
        await world.PassAsync(world.Random.NextBelow(20));
        all[0].Volume.Free();
        await world.ExpectStateAsync(NothingLost, state, all);
        await ExpectCopyAsync(world, all);
    }

    private static Instance[] Create(ScenarioWorld world, int count)
    {
        world.HasQuorum = false;
        return [.. Enumerable.Range(0, count).Select(_ => world.Create())];
    }

    private static async Task SettleAsync(ScenarioWorld world, Instance[] all)
    {
        await world.ExpectStateAsync(NothingLost, "", all);
        await world.PassAsync(12);
    }

    /// <summary>Leaves only the first member running, with a write of its own instead of the others' writes. Returns the others' state.</summary>
    private static async Task<string> ForkAsync(ScenarioWorld world, Instance[] all)
    {
        await world.StartAsync(all);
        await SettleAsync(world, all);
        await all[1].WriteAsync("shared");
        await world.ExpectStateAsync(NothingLost, "shared1", all);
        await world.StopAsync(all[0]);
        await world.PassAsync(10);
        for (var i = world.Random.Pick(1, Writes); i > 0; i--)
            await all[1].WriteAsync("b");
        await world.PassAsync(1);
        var state = all[1].State;
        await world.StopAsync(all);
        await world.StartAsync(all[0]);
        await all[0].Group.When.Online();
        await all[0].WriteAsync("late");
        return state;
    }

    /// <summary>Starts the members together, or so far apart that the first one would still wait for the next when the tie-break expires.</summary>
    private static async Task ReturnAsync(ScenarioWorld world, Instance[] members, Action<Instance> onStarted)
    {
        var pause = world.Random.Pick(0, 20);
        foreach (var member in members)
        {
            await world.StartAsync(member);
            onStarted(member);
            await world.PassAsync(pause);
        }
    }

    /// <summary>Follows the procedure of event 9471 on the first member.</summary>
    private static async Task ExpectCopyAsync(ScenarioWorld world, Instance[] all)
    {
        await world.EventuallyAsync(() => FindCopy(all[0].Folder) is not null, Recoverable, "the stale member has a copy");
        await world.StopAsync(all);
        world.Require(all[1..].All(static instance => FindCopy(instance.Folder) is null), Recoverable, "the winning state was set aside");
        var folder = all[0].Folder;
        var suffix = FindCopy(folder) ?? "";
        foreach (var name in folder.ListFiles().Where(name => !name.EndsWith(suffix, StringComparison.Ordinal)))
            folder.Delete(name);
        foreach (var name in folder.ListFiles())
            folder.Rename(name, name[..^suffix.Length]);
        await world.StartAsync(all[0]);
        await world.ExpectStateAsync(Recoverable, "shared1 late1", all[0]);
    }

    private static string? FindCopy(IDisk folder) =>
        folder.ListFiles().FirstOrDefault(static name => name.StartsWith($"{GroupFile.FileName}.lost-", StringComparison.Ordinal)
            && !name.EndsWith(".tmp", StringComparison.Ordinal))?[GroupFile.FileName.Length..];
}
