using System.Net;
using System.Net.Sockets;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Streams;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Readiness;

/// <summary>Replicas with the settings of the container recipes, and the readiness probe of an orchestrator.</summary>
public sealed class ReadinessTests : IDisposable
{
    private const int Port = 7001;

    private readonly DiscoveryWorld _world = new();
    private readonly HashSet<IPAddress> _name = [];
    private readonly HashSet<IPAddress> _running = [];
    private readonly HashSet<IPAddress> _filtered = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_release_with_one_more_map_rolls_out_and_no_ready_replica_becomes_unready() => _world.Run(async () =>
    {
        var nodes = await ClusterAsync();
        var maps = new List<Map<string, int>>();
        for (var i = 0; i < 3; i++)
        {
            await StopAsync(nodes[i]);
            nodes[i] = await StartAsync(i + 4);
            var stock = nodes[i].Collections.Map<string, int>("stock");
            maps.Add(nodes[i].Collections.Map<string, int>("orders"));
            await UntilReadyAsync(nodes[i], 15, meanwhile: () => Assert.All(nodes[..i], static node => Assert.True(node.CheckReadiness().IsReady)));
            Assert.Equal(3, stock["apples"]);
            if (i == 2)
                break;
            Assert.Contains($"The map \"orders\" has not been bootstrapped: {i + 1} of the 3", Text(nodes[i]), StringComparison.Ordinal);
            var start = _world.Scheduler.TimeProvider.GetTimestamp();
            var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await maps[i].SetAsync("first", 1));
            Assert.True(error is { IsTransient: true, IsSafeToRepeat: true });
            Assert.InRange(_world.Scheduler.TimeProvider.GetElapsedTime(start), TimeSpan.FromSeconds(14.9), TimeSpan.FromSeconds(15.1)); // WriteTimeout
        }

        Assert.True(maps[2].When.Online().IsMet);
        await maps[0].SetAsync("first", 1);
    });

    [Fact]
    public void The_first_release_with_a_node_rolls_out_among_replicas_that_run_none() => _world.Run(async () =>
    {
        _name.UnionWith([AddressOf(1), AddressOf(2), AddressOf(3)]);
        for (var host = 1; host <= 3; host++)
        {
            var node = await StartAsync(host);
            var stock = node.Collections.Map<string, int>("stock");
            Assert.False(node.CheckReadiness().IsReady);
            await UntilReadyAsync(node, 15);
            Assert.Equal(host == 3, stock.When.Online().IsMet);
        }
    });

    [Fact]
    public void A_write_during_a_first_start_waits_for_replicas_that_start_seconds_later() => _world.Run(async () =>
    {
        _name.UnionWith([AddressOf(1), AddressOf(2), AddressOf(3)]);
        var first = await StartAsync(1);
        var stock = first.Collections.Map<string, int>("stock");
        await StaysUnreadyAsync(first, 6);
        var write = stock.SetAsync("apples", 3);
        (await StartAsync(2)).Collections.Map<string, int>("stock");
        (await StartAsync(3)).Collections.Map<string, int>("stock");
        await UntilReadyAsync(first, 15);
        Assert.True(stock.When.Online().IsMet);
        await write;
    });

    [Fact]
    public void A_replica_whose_port_opens_late_is_not_ready_before_it_is_a_voter() => _world.Run(async () =>
    {
        var nodes = await ClusterAsync();
        await StopAsync(nodes[0]);
        Filter(4);
        var late = await StartAsync(4);
        var stock = late.Collections.Map<string, int>("stock");
        await StaysUnreadyAsync(late, 300);
        Assert.Contains("has not reached 10.1.0.2:7001, 10.1.0.3:7001", Text(late), StringComparison.Ordinal);

        _world.Transports.Links.Heal();
        await UntilReadyAsync(late, 30);
        Assert.True(stock.HasSettled);
        Assert.Equal(3, stock["apples"]);
    });

    [Theory]
    [InlineData("key", "has a different network key")]
    [InlineData("name", "dns:shop-node:7001 does not resolve")]
    [InlineData("port", "Check the name and the port in Mosaik:Peers")]
    [InlineData("peers", "Set Mosaik:Peers")]
    [InlineData("found", "has no leader")]
    public void A_wrong_setting_is_never_taken_for_a_first_start(string wrong, string cause) => _world.Run(async () =>
    {
        if (wrong != "found")
            await ClusterAsync();
        var node = await StartAsync(4, isListed: wrong is "key" or "found", options => wrong switch
        {
            "key" => options with { Key = "the key of another shop" },
            "name" => options with { Peers = ["dns:shop-node:7001"] },
            "port" => options with { Peers = ["dns:shop-nodes:7002"] },
            "peers" => options with { Peers = [] },
            _ => options,
        });
        node.Collections.Map<string, int>("stock", new CollectionOptions { AllowBootstrap = wrong != "found" });
        await StaysUnreadyAsync(node, 180);
        Assert.Contains(cause, Text(node), StringComparison.Ordinal);
    });

    [Fact]
    public void A_lost_quorum_is_not_taken_for_a_new_group_by_a_replica_without_data() => _world.Run(async () =>
    {
        var nodes = await ClusterAsync();
        nodes[0].Abort();
        nodes[1].Abort();
        await Task.WhenAll(StopAsync(nodes[0]), StopAsync(nodes[1]));
        var fresh = await StartAsync(4);
        fresh.Collections.Map<string, int>("stock");
        await StaysUnreadyAsync(fresh, 120);
        Assert.False(nodes[2].CheckReadiness().IsReady);
        Assert.False(nodes[2].CheckReadiness().NeedsRestart);
    });

    [Theory, InlineData("broadcast"), InlineData("cache"), InlineData("map")]
    public void A_part_without_a_quorum_waits_for_silent_peers_for_a_minute(string kind) => _world.Run(async () =>
    {
        await StartAsync(1);
        Filter(2);
        var node = await StartAsync(2);
        Open(node, kind, affectsReadiness: true);
        await StaysUnreadyAsync(node, 55);
        Assert.StartsWith($"Not ready. The {kind} \"news\" has not reached the other replicas.", Text(node), StringComparison.Ordinal);
        await UntilReadyAsync(node, 10);
    });

    [Theory, InlineData("broadcast"), InlineData("cache"), InlineData("map")]
    public void A_part_does_not_count_if_it_opts_out_or_is_closed(string kind) => _world.Run(async () =>
    {
        await StartAsync(1);
        Filter(2);
        var node = await StartAsync(2);
        await using (Open(node, kind, affectsReadiness: true))
            Assert.False(node.CheckReadiness().IsReady);
        Assert.Equal("Ready.", Text(node));
        Open(node, kind, affectsReadiness: false);
        Assert.Equal("Ready.", Text(node));
    });

    [Fact]
    public void A_ready_replica_receives_broadcasts_and_has_the_cache_even_if_its_port_opened_late() => _world.Run(async () =>
    {
        var first = await StartAsync(1);
        var speaker = first.Streams.Broadcast<int>("news");
        await first.Collections.Cache<string, int>("pages").SetAsync("home", 1);
        Filter(2);
        var late = await StartAsync(2);
        var (listener, pages) = (late.Streams.Broadcast<int>("news"), late.Collections.Cache<string, int>("pages"));
        await StaysUnreadyAsync(late, 15);
        _world.Transports.Links.Heal();
        await UntilReadyAsync(late, 15);
        Assert.Equal([late.Local.Id], speaker.Listeners);
        Assert.Equal([first.Local.Id], listener.Listeners);
        Assert.Equal(1, pages.Count);
    });

    private static IPAddress AddressOf(int host) => new([10, 1, 0, (byte)host]);

    private static string Text(Network node) => node.CheckReadiness().ToString();

    private static IAsyncDisposable Open(Network node, string kind, bool affectsReadiness) => kind switch
    {
        "broadcast" => node.Streams.Broadcast<int>("news", new BroadcastOptions { AffectsReadiness = affectsReadiness }),
        "cache" => node.Collections.Cache<int, int>("news", new CacheOptions { AffectsReadiness = affectsReadiness }),
        _ => node.Collections.Map<int, int>("news", new CollectionOptions { Safety = Safety.Available, AffectsReadiness = affectsReadiness }),
    };

    private void Filter(int host)
    {
        _filtered.Add(AddressOf(host));
        _world.Transports.Links.Partition([AddressOf(host)], _running);
    }

    private Task UntilReadyAsync(Network node, int seconds, Action? meanwhile = null) => _world.UntilAsync(
        () =>
        {
            meanwhile?.Invoke();
            return node.CheckReadiness().IsReady;
        },
        TimeSpan.FromSeconds(seconds),
        "the replica is ready");

    private async Task StaysUnreadyAsync(Network node, int seconds)
    {
        for (var i = 0; i < seconds; i++)
        {
            Assert.False(node.CheckReadiness().IsReady, $"After {i} s: {Text(node)}");
            await _world.DelayAsync(TimeSpan.FromSeconds(1));
        }
    }

    private async Task<Network[]> ClusterAsync()
    {
        Network[] nodes = [await StartAsync(1), await StartAsync(2), await StartAsync(3)];
        var maps = Array.ConvertAll(nodes, static node => node.Collections.Map<string, int>("stock"));
        await maps[0].SetAsync("apples", 3);
        foreach (var node in nodes)
            await UntilReadyAsync(node, 15);
        return nodes;
    }

    private async Task StopAsync(Network node)
    {
        var address = node.Local.Address.EndPoints.First().Address;
        await node.DisposeAsync();
        _name.Remove(address);
        _running.Remove(address);
    }

    private Task<Network> StartAsync(int host, bool isListed = true, Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        var own = AddressOf(host);
        _running.Add(own);
        if (isListed)
            _name.Add(own);
        return _world.StartAsync(configure: options => (configure ?? (static o => o))(options with
        {
            BindAddresses = [new(own, Port)],
            Peers = [$"dns:shop-nodes:{Port}"],
            Key = "the key of the shop",
            Replicas = 3,
            HostLookup = (name, _) => name == "shop-nodes"
                ? Task.FromResult<IPAddress[]>([.. _name])
                : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
            PortProbe = (at, _) => Task.FromResult(!_filtered.Contains(own) && (at.Port != Port || !_running.Contains(at.Address))),
        }));
    }
}
