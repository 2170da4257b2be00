using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A collection is found by its name, whatever a deployment does to its definition.</summary>
public sealed class DefinitionTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void Stored_data_survives_a_change_of_the_voter_count() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(5);
        var first = await DeployAsync(hosts[..1], replicas: 1);
        await first[0].SetAsync("apples", 12);
        foreach (var count in (int[])[3, 5])
        {
            await StopAsync(hosts);
            var maps = await DeployAsync(hosts[..count], count);
            await UntilAllHaveAsync(maps, "apples", 12);
            Assert.All(maps, map => Assert.Equal(first[0].GroupId, map.GroupId));
        }
    });

    [Theory]
    [InlineData(3), InlineData(300)]
    public void A_collection_without_a_quorum_gets_one_and_keeps_its_latest_data(int writes) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var maps = await DeployAsync(hosts, replicas: null);
        for (var i = 1; i <= writes; i++)
            await maps[0].SetAsync("apples", i);
        await StopAsync(hosts[..2]);
        await maps[2].SetAsync("pears", 1);
        await StopAsync(hosts);

        maps = await DeployAsync(hosts, replicas: 3);
        await UntilAllHaveAsync(maps, "apples", writes);
        await UntilAllHaveAsync(maps, "pears", 1);
        await World.UntilAsync(() => maps[0].SharedInstance.Group.When.Status.Current.IsVoterSetComplete, 60, "all three vote");
        await maps[0].SetAsync("pears", 2);
        await _stored.CutPowerAsync(hosts);
        await UntilAllHaveAsync(await DeployAsync(hosts, replicas: 3), "pears", 2);

        // The old directory is still there, and must not be served again.
        await StopAsync(hosts);
        await AssertSuspendedAsync((await DeployAsync(hosts, replicas: null))[0], "Mosaik:Replicas");
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_replica_without_Replicas_accepts_nothing(bool losesDisk) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        await (await DeployAsync(hosts, replicas: 3))[0].SetAsync("apples", 12);
        await StopAsync(hosts[2..]);
        if (losesDisk)
            hosts[2].Disk = _stored.NewDisk();
        var map = (await DeployAsync(hosts[2..], replicas: null))[0];
        await AssertSuspendedAsync(map, "Mosaik:Replicas");

        // It does not start empty when the others stop either.
        await StopAsync(hosts[..2]);
        await AssertSuspendedAsync(map, "Mosaik:Replicas");
        await UntilAllHaveAsync(await DeployAsync(hosts, replicas: 3), "apples", 12);
    });

    [Fact]
    public void Changed_types_are_reported_and_start_empty_only_on_request() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await (await DeployAsync(hosts[..1], replicas: null))[0].SetAsync("apples", 12);
        await StopAsync(hosts[..1]);
        await _stored.StartAsync(hosts[0]);
        var (stored, fresh) = (hosts[0].Node.Collections.Map<string, bool>("stock"), hosts[1].Node.Collections.Map<string, bool>("stock"));
        await World.DelayAsync(20);
        Assert.Contains("map of string, int", stored.MissingVoters, StringComparison.Ordinal);
        Assert.Contains("AllowEmptyStart", fresh.MissingVoters, StringComparison.Ordinal);

        await stored.DisposeAsync();
        await hosts[0].Node.Collections.Map<string, bool>("stock", new CollectionOptions { AllowEmptyStart = true }).SetAsync("apples", true);
        await World.UntilAsync(() => fresh.When.Online().IsMet && fresh.Count == 1, 60, "the other node joins the new map");
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_collection_that_is_closed_on_a_peer_is_not_bootstrapped_again(bool restarts) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var first = (await DeployAsync(hosts[..1], replicas: 1))[0];
        await first.SetAsync("apples", 12);
        await first.DisposeAsync();
        if (restarts)
        {
            await StopAsync(hosts[..1]);
            await _stored.StartAsync(hosts[0]);
        }

        var fresh = (await DeployAsync(hosts[1..], replicas: 1))[0];
        await World.DelayAsync(20);
        Assert.False(fresh.When.Online().IsMet);
        Assert.Contains("does not have it open", fresh.MissingVoters, StringComparison.Ordinal);
        await World.UntilAsync(() => hosts[1].Node.CheckReadiness().IsReady, 6, "the probes have seen for 5 s that no leader is elected");

        await StopAsync(hosts[..1]);
        await World.DelayAsync(20);
        await _stored.StartAsync(hosts[0]);
        await UntilAllHaveAsync([fresh, hosts[0].Node.Collections.Map<string, int>("stock")], "apples", 12);
    });

    [Fact]
    public void Another_format_suspends_a_collection_and_a_group() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await (await DeployAsync(hosts[..1], replicas: null))[0].SetAsync("apples", 12);
        var lines = (await _stored.JoinAsync(hosts[..1], new GroupOptions()))[0];
        await lines.When.Online();
        await lines.ExecuteAsync("one");
        await StopAsync(hosts[..1]);
        await _stored.StartAsync(hosts[0]);

        // The first host finds the other format on its disk, and the second learns of it from the first.
        var maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<string, int>("stock", new() { Format = DatumFormat.Json() }));
        var groups = await _stored.JoinAsync(hosts, new GroupOptions { Format = DatumFormat.Json() });
        await World.DelayAsync(20);
        Assert.All(groups, static group => Assert.Contains("as \"Lines\", but this node opens it as \"Lines (json)\"", group.MissingVoters, StringComparison.Ordinal));
        foreach (var map in maps)
            await AssertSuspendedAsync(map, "format::json");
        Assert.Contains("set Mosaik:Format to Postcard", groups[0].MissingVoters, StringComparison.Ordinal);

        var watching = maps[1].WatchAsync().FirstAsync().AsTask();
        await maps[0].DisposeAsync();
        await World.DelayAsync(5);
        Assert.False(watching.IsCompleted);
        await hosts[0].Node.Collections.Map<string, int>("stock", new() { Format = DatumFormat.Json(), AllowEmptyStart = true }).SetAsync("pears", 1);
        await World.UntilAsync(() => watching.IsCompletedSuccessfully, 60, "the watch continues after the suspension");
    });

    [Fact]
    public void One_process_may_use_a_name_twice() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await (await DeployAsync(hosts[..1], replicas: null))[0].SetAsync("apples", 12);
        await hosts[0].Node.Collections.Set<string>("stock").AddAsync("pears");
        var set = hosts[1].Node.Collections.Set<string>("stock");
        await World.UntilAsync(() => set.When.Online().IsMet && set.Count == 1, 60, "the other node has the set");
    });

    [Fact]
    public void Bootstrapping_a_new_collection_needs_the_quorum_of_an_existing_one() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(8);
        var stock = await DeployAsync(hosts, replicas: 3);
        await stock[0].SetAsync("apples", 12);
        await UntilAllHaveAsync(stock, "apples", 12);
        var voters = stock[0].SharedInstance.Group.When.Status.Current.Voters.Select(static voter => voter.PeerId).ToList();
        var minority = hosts.Where(host => !voters.Contains(host.Node.Local.Id)).Take(3).ToArray();
        var majority = hosts.Except(minority).ToArray();
        World.Transports.Links.Partition([.. minority.Select(static h => GroupWorld.HostOf(h.Node))], [.. majority.Select(static h => GroupWorld.HostOf(h.Node))]);
        Map<string, int>[] orders = [.. minority.Concat(majority).Select(static host => host.Node.Collections.Map<string, int>("orders"))];
        await orders[^1].SetAsync("first", 1);
        await World.DelayAsync(30);
        Assert.All(orders[..3], static map => Assert.Contains("needs a quorum of \"stock\"", map.MissingVoters, StringComparison.Ordinal));

        World.Transports.Links.Heal();
        await _stored.DiscoverAllAsync();
        await UntilAllHaveAsync(orders, "first", 1);
        Assert.All(hosts, static host => Assert.DoesNotContain(host.Log.Lines, static line => line.Id == 4040));
    });

    [Fact]
    public void A_sole_voter_that_restarts_without_its_peers_delays_a_new_collection() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var silentPeer = $"{hosts[1].Node.Local.Id}@192.0.2.1:7001";
        await StopAsync(hosts);
        await (await DeployAsync(hosts[..1], replicas: 1))[0].SetAsync("apples", 12);

        // Only a node that has data stops waiting for a silent peer.
        hosts[0].Peers = [silentPeer];
        await UntilAllHaveAsync(await DeployAsync(hosts[..1], replicas: 1), "apples", 12);
        var orders = hosts[0].Node.Collections.Map<string, int>("orders");
        await World.DelayAsync(30);
        Assert.False(orders.When.Online().IsMet);
        await World.UntilAsync(() => orders.When.Online().IsMet, 60, "the node stops waiting for its peers");
    });

    [Fact]
    public void A_learner_rejoins_a_group_that_was_bootstrapped_again() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var options = GroupOptions.Replicas(1) with { IsStored = false };
        var voter = (await _stored.JoinAsync(hosts[..1], options))[0];
        var learner = (await _stored.JoinAsync(hosts[1..], options with { Role = GroupRole.Learner }))[0];
        await _stored.UntilCompleteAsync(voter, learner);
        await voter.ExecuteAsync("old");
        await _stored.AssertLinesAsync(["old"], voter, learner);
        await voter.DisposeAsync();

        voter = (await _stored.JoinAsync(hosts[..1], options))[0];
        await World.DelayAsync(30);
        await voter.ExecuteAsync("new");
        await _stored.UntilCompleteAsync(learner);
        await World.DelayAsync(1);
        Assert.Equal("new", (await learner.QueryAsync(default)).Result);
    });

    private async Task<Map<string, int>[]> DeployAsync(Host[] hosts, int? replicas)
    {
        await StopAsync(hosts);
        foreach (var host in hosts)
        {
            host.Replicas = replicas;
            await _stored.StartAsync(host);
        }

        return [.. hosts.Select(static host => host.Node.Collections.Map<string, int>("stock"))];
    }

    private async Task StopAsync(Host[] hosts)
    {
        foreach (var host in hosts.Where(static host => host.Running is not null))
            await _stored.StopAsync(host);
    }

    private Task UntilAllHaveAsync(Map<string, int>[] maps, string key, int value) => World.UntilAsync(
        () => maps.All(map => map.When.Online().IsMet && map.TryGetValue(key, out var found) && found == value), 90, $"all have {key} = {value}");

    private async Task AssertSuspendedAsync(Map<string, int> map, string reason)
    {
        var offline = await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await map.SetAsync("plums", 1));
        Assert.Contains(reason, offline.Message, StringComparison.Ordinal);
        Assert.False(map.When.Online().IsMet);
        Assert.Contains(reason, Assert.ThrowsAny<CollectionOfflineException>(() => map.Count).Message, StringComparison.Ordinal);
        Assert.ThrowsAny<CollectionOfflineException>(() => map.TryGetValue("apples", out _));
    }
}
