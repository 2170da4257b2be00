using System.Net;
using System.Net.Sockets;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Monitoring;

/// <summary>An observer follows a network without changing it.</summary>
public sealed class ObserverTests : IDisposable
{
    private const string Key = "the key of this network";

    private readonly DiscoveryWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Nodes_that_cannot_find_each_other_stay_apart_and_are_reported() => _world.Run(async () =>
    {
        Task<Network> StartMisspeltAsync(int host) => StartAsync(host, "dns:misspelt:7001", static options => options with { WaitForPeers = false });

        Network[] nodes = [await StartMisspeltAsync(1), await StartMisspeltAsync(2), await StartMisspeltAsync(3)];
        foreach (var node in nodes)
            node.Collections.Map<string, int>("stock");
        await SecondsAsync(12);
        await using var watcher = await WatchAsync(1, 2, 3);
        var problem = Assert.Single(watcher.Overview.Health.Problems);
        Assert.Equal((Level.Unhealthy, "web-1, web-2 and web-3 do not know each other."), (problem.Level, problem.Summary));
        Assert.StartsWith("The peer name dns:misspelt:7001 does not resolve on web-1, web-2 and web-3", problem.Cause, StringComparison.Ordinal);
        await SecondsAsync(60); // without WaitForPeers, an unresolved name delays the bootstrap for that long
        Assert.All(nodes, static node => Assert.Empty(node.Discovery.Catalog.Peers));
        Assert.Equal(problem.Summary, watcher.Overview.Health.Headline);

        await nodes[1].SyncWithAsync(nodes[0].Local.Address);
        await UntilAsync(watcher, static overview => overview.Health.Headline == "The nodes form 2 clusters that do not know each other: web-1 and web-2; web-3.");
        await nodes[2].SyncWithAsync(nodes[0].Local.Address);
        await UntilAsync(watcher, static overview => overview.Health.Headline == "web-1, web-2 and web-3 cannot resolve their configured peers.");
    });

    [Fact]
    public void It_sees_nodes_join_and_leave_even_if_they_send_no_status_reports() => _world.Run(async () =>
    {
        var first = await StartAsync(1, configure: static options => options with { SharesStatus = false });
        await using var watcher = await WatchAsync(1);
        var second = await StartAsync(2, "dns:10.1.0.1:7001", static options => options with { SharesStatus = false });
        await UntilAsync(watcher, static overview => overview.Nodes.Count == 2);
        await SecondsAsync(320);
        Assert.Equal([NodeState.UpWithoutStatus, NodeState.UpWithoutStatus], watcher.Overview.Nodes.Select(static node => node.State));
        Assert.Equal([second.Local.Id], first.Discovery.Catalog.Peers.Select(static peer => peer.Id));
        await second.DisposeAsync();
        await SecondsAsync(8);
        Assert.Equal((first.Local.Id, Level.Healthy), (Assert.Single(watcher.Overview.Nodes).Id, watcher.Overview.Health.Level));
    });

    [Fact]
    public void Nodes_that_name_it_as_their_peer_find_each_other_through_it() => _world.Run(async () =>
    {
        var first = await StartAsync(1);
        await using var watcher = await WatchAsync(1);
        var second = await StartAsync(2, "dns:10.1.0.9:7001");
        await SecondsAsync(3);
        Assert.Equal([second.Local.Id], first.Discovery.Catalog.Peers.Select(static peer => peer.Id));
        Assert.Equal([first.Local.Id], second.Discovery.Catalog.Peers.Select(static peer => peer.Id));
    });

    [Theory]
    [InlineData("another key, by mistake", "10.1.0.3:7001 has a different network key."), InlineData(null, "10.1.0.3:7001 has no network key.")]
    public void A_replica_with_the_wrong_key_is_reported_until_it_is_corrected(string? key, string sentence) => _world.Run(async () =>
    {
        await StartAsync(1);
        await StartAsync(2, "dns:10.1.0.1:7001");
        var odd = await StartAsync(3, "dns:10.1.0.1:7001", options => options with { Key = key });
        await using var watcher = await WatchAsync(1, 2, 3);
        Assert.Equal(sentence, Assert.Single(watcher.Overview.Health.Problems).Summary);
        await odd.DisposeAsync();
        await StartAsync(3, "dns:10.1.0.1:7001");
        await UntilAsync(watcher, static overview => overview is { Nodes.Count: 3, Health: { Problems: [], Notices: [] } });
    });

    [Fact]
    public void Zones_appear_in_the_overview_and_a_new_group_is_degraded() => _world.Run(async () =>
    {
        var nodes = new List<Network>();
        foreach (var zone in new[] { "west", "west", "east" })
            nodes.Add(await StartAsync(nodes.Count + 1, "dns:10.1.0.1:7001", options => options with { Zone = zone }));
        nodes[0].Collections.Map<string, int>("stock");
        await SecondsAsync(20);
        await using var watcher = await WatchAsync(1);
        Assert.Equal((Level.Degraded, "'stock' has not been bootstrapped yet."), (watcher.Overview.Health.Level, Assert.Single(watcher.Overview.Health.Problems).Summary));
        nodes[1].Collections.Map<string, int>("stock");
        await nodes[2].Collections.Map<string, int>("stock").When.Online();
        await UntilAsync(watcher, static overview => overview.Health is { Problems: [], Notices: [{ Summary: "Zone west holds a quorum of the voters of 'stock'." }] });
    });

    [Fact]
    public void A_shared_host_and_unknown_zones_are_reported() => _world.Run(async () =>
    {
        for (var i = 1; i <= 4; i++)
            (await StartAsync(i, "dns:10.1.0.1:7001", static options => options with { Host = "worker" })).Collections.Map<string, int>("stock");
        await SecondsAsync(10);
        await using var watcher = await WatchAsync(1);
        await UntilAsync(watcher, static overview => overview.Health is { Problems: [], Notices: [{ Code: "single-host" }, { Code: "zones-unknown" }] });
    });

    [Theory, Slow, InlineData(0), InlineData(1), InlineData(2)]
    public void A_quorum_without_disks_is_reported_if_another_voter_has_one(int disks) => _world.Run(async () =>
    {
        var log = new ListLogger();
        for (var host = 1; host <= 3; host++)
            await JoinAsync(host, hasDisk: host <= disks);
        await SecondsAsync(20);
        await using var watcher = await WatchAsync(1);
        string[] expected = disks == 1 ? ["The voters web-2 and web-3 have no data directory, and they form a quorum."] : [];
        Assert.Equal(expected, watcher.Overview.Health.Problems.Select(static problem => problem.Cause));
        Assert.Equal(expected.Length, log.Lines.Count(static line => line.Id == 4331));

        await JoinAsync(4, hasDisk: true);
        await SecondsAsync(20);
        Assert.Equal(disks == 0 ? 1 : 0, watcher.Overview.Health.Problems.Count);
        Assert.Equal(disks < 2 ? 1 : 0, log.Lines.Count(static line => line.Id == 4331));

        async Task JoinAsync(int host, bool hasDisk) => (await StartAsync(host, "dns:10.1.0.1:7001", options => options with
        {
            LoggerFactory = log,
            Disk = new() { Disk = hasDisk ? new FakeDisk(new SimulationRandom(1)).Root : null },
        })).Collections.Map<string, int>("stock");
    });

    [Fact]
    public void A_group_whose_only_disk_is_down_is_unhealthy() => _world.Run(async () =>
    {
        List<Network> nodes = [];
        for (var host = 1; host <= 3; host++)
        {
            var disk = host == 3 ? new FakeDisk(new SimulationRandom(1)).Root : null;
            nodes.Add(await StartAsync(host, "dns:10.1.0.1:7001", options => options with { Disk = new() { Disk = disk } }));
            nodes[^1].Collections.Map<string, int>("stock");
        }

        await SecondsAsync(20);
        await using var watcher = await WatchAsync(1);
        await nodes[2].DisposeAsync();
        await UntilAsync(watcher, static overview => overview.Health is { Level: Level.Unhealthy, Problems: [{ Code: "disks-missing" }] });
    });

    [Fact]
    public void The_advice_about_the_cluster_id_is_not_truncated() => _world.Run(async () =>
    {
        var node = await StartAsync(1, configure: static options => options with { Replicas = 1, ClusterId = "01900000-0000-7000-8000-000000000001" });
        node.Collections.Map<string, int>("stock");
        await SecondsAsync(20);
        await using var watcher = await WatchAsync(1);
        Assert.EndsWith("to start empty, remove Mosaik:ClusterId and restart all replicas.", Assert.Single(watcher.Overview.Health.Problems).Cause, StringComparison.Ordinal);
    });

    [Fact]
    public void A_wrong_cluster_id_is_reported_with_the_whole_correct_value() => _world.Run(async () =>
    {
        var first = await StartAsync(1, configure: static options => options with { Replicas = 1 });
        await first.Collections.Map<string, int>("stock").When.Online();
        var second = await StartAsync(2, "dns:10.1.0.1:7001", static options => options with { Replicas = 1, ClusterId = "01900000-0000-7000-8000-000000000001" });
        second.Collections.Map<string, int>("stock");
        await SecondsAsync(20);
        await using var watcher = await WatchAsync(1);
        Assert.Contains($"belong to cluster {first.Groups.Context.Cluster.Id}", Assert.Single(watcher.Overview.Health.Problems).Cause, StringComparison.Ordinal);
    });

    private Task UntilAsync(Watcher watcher, Func<NetworkOverview, bool> condition) => _world.UntilAsync(() => condition(watcher.Overview), TimeSpan.FromSeconds(5), "the expected picture");

    private Task SecondsAsync(int seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<Watcher> WatchAsync(params int[] hosts)
    {
        var observer = await StartAsync(9, configure: options => options with
        {
            Peers = [.. hosts.Select(static host => $"dns:10.1.0.{host}:7001")],
            Discovery = new() { IsObserver = true },
        });
        var watcher = observer.Monitor.CreateWatcher(new WatchSettings());
        Assert.True((await watcher.WaitUntilSettledAsync(TimeSpan.FromSeconds(10), default)).IsSettled);
        return watcher;
    }

    private Task<Network> StartAsync(int host, string? peer = null, Func<NetworkOptions, NetworkOptions>? configure = null) => _world.StartAsync(new(), configure: defaults =>
    {
        var options = defaults with
        {
            Name = $"web-{host}",
            Key = Key,
            Replicas = 3,
            BindAddresses = [IPEndPoint.Parse($"10.1.0.{host}:7001")],
            Peers = peer is null ? [] : [peer],
            HostLookup = static (_, _) => Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
        };
        return configure?.Invoke(options) ?? options;
    });
}
