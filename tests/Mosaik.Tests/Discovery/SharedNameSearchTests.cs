using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests replicas with identical configuration: a DNS name, a network key and a replica count.</summary>
public sealed class SharedNameSearchTests : IDisposable
{
    private const int Port = 7001;

    private readonly DiscoveryWorld _world = new();
    private readonly List<IPAddress> _dnsRecords = [];
    private readonly ListLogger _log = new();

    private IEnumerable<string> Warnings => _log.Lines.Where(static line => line.Level >= LogLevel.Warning).Select(static line => line.Text);

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(3), InlineData(20)]
    public void All_replicas_converge_without_warnings(int count) => _world.Run(async () =>
    {
        var nodes = await Task.WhenAll(Enumerable.Range(1, count).Select(host => StartAsync(host)));
        await UntilConvergedAsync(nodes, seconds: 20);
        await _world.DelayAsync(TimeSpan.FromMinutes(1));
        Assert.Empty(Warnings);
    });

    [Fact]
    public void A_name_that_resolves_after_ten_minutes_is_found_within_seconds_with_one_warning() => _world.Run(async () =>
    {
        var early = await StartAsync(1, isListed: false);
        await _world.DelayAsync(TimeSpan.FromMinutes(10));
        var late = await StartAsync(2, configure: static o => o with { Peers = [] });
        await UntilConvergedAsync([early, late], seconds: 5);
        Assert.StartsWith("No peer found at dns:shop-nodes:7001: ", Assert.Single(Warnings), StringComparison.Ordinal);
    });

    [Fact]
    public void Two_separately_started_halves_merge() => _world.Run(async () =>
    {
        Network[] left = [await StartAsync(1), await StartAsync(2)];
        await UntilConvergedAsync(left, seconds: 2);
        _dnsRecords.Clear();
        Network[] right = [await StartAsync(3), await StartAsync(4, configure: static o => o with { Peers = ["dns:10.1.0.3:7001"] })];
        _dnsRecords.Clear();
        await _world.DelayAsync(TimeSpan.FromMinutes(5));
        Assert.All([.. left, .. right], static node => Assert.Equal(1, node.Discovery.Catalog.PeersCount));

        _dnsRecords.AddRange(Enumerable.Range(1, 4).Select(AddressOf));
        await UntilConvergedAsync([.. left, .. right], seconds: 45);
        left[1].Discovery.AddTags("news");
        await _world.UntilAsync(
            () => right[1].Discovery.Catalog.Get(left[1].Local.Id)?.Tags.Contains("news") == true, TimeSpan.FromSeconds(2), "one gossip");
    });

    [Fact]
    public void Replicas_that_share_a_secret_key_log_a_warning() => _world.Run(async () =>
    {
        foreach (var host in (int[])[1, 2])
            await StartAsync(host, configure: static o => o with { SecretKey = SecretKey.FromText("one for all") });
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.Contains(Warnings, static text => text.Contains("10.1.0.2:7001 is this node, or shares its secret key", StringComparison.Ordinal));
    });

    [Fact]
    public void A_listed_node_with_another_network_key_is_not_admitted() => _world.Run(async () =>
    {
        var outsider = await StartAsync(1, configure: static o => o with { Key = "the key of another shop", LoggerFactory = null });
        Network[] nodes = [await StartAsync(2), await StartAsync(3)];
        await _world.DelayAsync(TimeSpan.FromMinutes(10));
        await UntilConvergedAsync(nodes, seconds: 0);
        Assert.Equal(0, outsider.Discovery.Catalog.PeersCount);
        Assert.InRange(Warnings.Count(), 2, 24);
    });

    [Fact]
    public void Three_replicas_vote_and_keep_their_data_while_all_are_replaced() => _world.Run(async () =>
    {
        var replicas = new Queue<(Network Node, Map<string, int> Stock)>();
        replicas.Enqueue(await ReplicaAsync(1));
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.False(replicas.Peek().Stock.When.Online().IsMet);
        replicas.Enqueue(await ReplicaAsync(2));
        replicas.Enqueue(await ReplicaAsync(3));
        await replicas.Peek().Stock.SetAsync("apples", 3);

        for (var host = 4; host <= 6; host++)
        {
            await replicas.Dequeue().Node.DisposeAsync();
            _dnsRecords.RemoveAt(0);
            var replica = await ReplicaAsync(host);
            replicas.Enqueue(replica);
            await _world.UntilAsync(() => replica.Stock.When.Online().IsMet && replica.Stock.HasSettled, TimeSpan.FromSeconds(15), "ready");
            Assert.Equal(3, replica.Stock["apples"]);
        }

        async Task<(Network Node, Map<string, int> Stock)> ReplicaAsync(int host)
        {
            var node = await StartAsync(host, configure: static o => o with { Replicas = 3 });
            return (node, node.Collections.Map<string, int>("stock"));
        }
    });

    [Fact]
    public void The_replica_count_applies_unless_a_safety_mode_is_set() => _world.Run(async () =>
    {
        var (counted, plain) = (await StartAsync(1, configure: static o => o with { Replicas = 3 }), await StartAsync(2));
        var key = GroupKey.FromSecret("jobs");
        Assert.Equal(plain.Groups.Join(key, GroupOptions.Replicas(3)).Id, counted.Groups.Join(key, new GroupOptions { Name = "jobs" }).Id);
        Assert.Equal(plain.Groups.Join(key).Id, counted.Groups.Join(key, new GroupOptions { Safety = Safety.Available }).Id);
        plain.Collections.Set<int>("voted", new CollectionOptions { Safety = Safety.Majority(3) });
        counted.Collections.Set<int>("voted");
        plain.Collections.Set<int>("available");
        counted.Collections.Set<int>("available", new CollectionOptions { Safety = Safety.Available });
        Assert.Equal(plain.Discovery.Me.Entry.Groups, counted.Discovery.Me.Entry.Groups);
    });

    [Theory]
    [InlineData("dns:shop-nodes", "is not dns:HOST:PORT"), InlineData("dns:shop-nodes:0", "is not dns:HOST:PORT")]
    [InlineData("dns:0.0.0.0:7001", "is not dns:HOST:PORT"), InlineData("dns://shop-nodes:7001", "is not dns:HOST:PORT")]
    [InlineData("shop-nodes:7001", "write dns:shop-nodes:7001")]
    [InlineData("dns:shop-nodes:7001", null), InlineData(" DNS:[::1]:7001\n", null)]
    public void The_peer_syntax_is_validated(string peer, string? problem)
    {
        var error = Record.Exception(new NetworkOptions { Peers = [peer] }.Validate);
        if (problem is null)
            Assert.Null(error);
        else
            Assert.Contains(problem, Assert.IsType<MosaikConfigurationException>(error).Message, StringComparison.Ordinal);
    }

    private static IPAddress AddressOf(int host) => new([10, 1, 0, (byte)host]);

    private Task UntilConvergedAsync(Network[] nodes, int seconds) => _world.UntilAsync(
        () => nodes.All(node => node.Discovery.Catalog.PeersCount == nodes.Length - 1), TimeSpan.FromSeconds(seconds), "all have met");

    private Task<Network> StartAsync(int host, bool isListed = true, Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        if (isListed)
            _dnsRecords.Add(AddressOf(host));
        return _world.StartAsync(configure: options => (configure ?? (static o => o))(options with
        {
            BindAddresses = [new(AddressOf(host), Port)],
            Peers = [$"dns:shop-nodes:{Port}"],
            Key = "the key of the shop",
            LoggerFactory = _log,
            HostLookup = (_, _) => _dnsRecords.Count > 0
                ? Task.FromResult<IPAddress[]>([.. _dnsRecords])
                : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
        }));
    }
}
