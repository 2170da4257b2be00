namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/isolation</c>: a service without a cluster id adds replicas behind a firewall that drops or rejects packets.</summary>
internal static class IsolationScenarios
{
    private const string NoProof = "silence is no proof of a new cluster", Remembers = "no group starts empty with a stored cluster id";

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/isolation", "new replicas behind a partition, with and without WaitForPeers, a slow first start, and volumes without their groups",
        WaitBehindFirewallAsync, SkipSilentPeersAsync, StartSlowlyAsync, LoseGroupsAsync);

    private static async Task WaitBehindFirewallAsync(ScenarioWorld world)
    {
        var (old, added) = await ScaleOutAsync(world, waitsForPeers: true);
        for (var round = world.Random.Pick(3, 5); round > 0; round--)
        {
            await world.PassAsync(35);
            world.Require(!added.Any(static instance => instance.IsReady || instance.Group.IsOnline), NoProof, "a new replica serves an empty state");
        }

        var reason = added[0].Group.MissingVoters ?? "";
        world.Require(reason.Contains($"{old[0].Address}:", StringComparison.Ordinal), NoProof, $"the reason '{reason}' does not name the silent peers");
        await world.ConnectAsync();
        await world.ExpectStateAsync(NoProof, "a1", [.. old, .. added]);
    }

    private static async Task SkipSilentPeersAsync(ScenarioWorld world)
    {
        var (old, added) = await ScaleOutAsync(world, waitsForPeers: false);
        await world.PassAsync(45);
        await world.ExpectVotersAsync(added);
        await world.PassAsync(world.Random.Pick(1, 100));

        // The second history has no writes, so it yields.
        await world.ConnectAsync();
        await world.ExpectStateAsync("an empty second cluster yields", "a1", [.. old, .. added]);
    }

    /// <summary>Every volume loses the directory of the group, and keeps the cluster id.</summary>
    private static async Task LoseGroupsAsync(ScenarioWorld world)
    {
        world.Replicas = world.Random.Pick(1, 3);
        var all = await world.DeployAsync();
        await all[0].WriteAsync("a");
        await world.PassAsync(1);
        await world.StopAsync(all);
        foreach (var folder in all.Select(static instance => instance.Folder))
        {
            foreach (var name in folder.ListFiles())
                folder.Delete(name);
            folder.FlushDirectory();
        }

        await world.StartAsync(all);
        await world.PassAsync(70);
        world.Require(!all.Any(static instance => instance.IsReady || instance.Group.IsOnline), Remembers, "a replica serves an empty state");
    }

    /// <summary>A host that has not started is silent. Later, one replica stays away while the others restart.</summary>
    private static async Task StartSlowlyAsync(ScenarioWorld world)
    {
        Instance[] all = [.. Enumerable.Range(0, 3).Select(_ => world.Create(static instance => instance.WaitsForPeers = instance.HasSilentFirewall = true))];
        world.Separate(all[..2], all[2..]);
        await world.StartAsync(all[..2]);
        await world.PassAsync(world.Random.Pick(0, 20, 90));
        world.Transports.Links.Heal();
        await world.StartAsync(all[2]);
        await world.ExpectVotersAsync(all);
        await all[0].WriteAsync("a");

        await world.CrashAsync(all);
        world.Separate(all[..2], all[2..]);
        await world.StartAsync(all[..2]);
        await world.ExpectStateAsync("a restart needs only a quorum", "a1", all[..2]);
        var map = all[0].Node.Collections.Map<int, int>("own", new() { Safety = Mosaik.Groups.Safety.Majority(1) });
        await world.UntilAsync(() => map.When.Online().IsMet, 90, "a replica with data does not wait forever", "a new collection is bootstrapped");
    }

    private static async Task<(Instance[] Old, Instance[] Added)> ScaleOutAsync(ScenarioWorld world, bool waitsForPeers)
    {
        world.Replicas = world.Random.Pick(1, 3, 3);
        var isSilent = world.Random.Pick(true, false);
        var old = await world.DeployAsync(Configure);
        await old[0].WriteAsync("a");
        Instance[] added = [.. old.Select(_ => world.Create(Configure))];
        world.Separate(old, added);
        await world.StartAsync(added);
        return (old, added);

        void Configure(Instance instance) => (instance.WaitsForPeers, instance.HasSilentFirewall) = (waitsForPeers, isSilent);
    }
}
