using System.Text.Json;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>An object without a <c>Format</c> takes the format that exists in its directory, on a peer or in the backup.</summary>
public sealed class StoredFormatTests : IDisposable
{
    private static readonly Order First = new(1, "Ada"), Second = new(2, "Grace");

    private readonly GroupWorld _world = new();
    private readonly SimulationRandom _random = new(1);
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();
    private readonly ListLogger _log = new();
    private readonly List<Network> _nodes = [];

    private string Backup => new Uri(_store.FullName).AbsoluteUri;

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
    }

    [Theory]
    [InlineData(true, true), InlineData(true, false), InlineData(false, true)]
    public void A_directory_opens_in_its_format_and_can_be_rolled_back(bool isStoredAsPostcard, bool hadQuorum) => _world.Run(async () =>
    {
        var (stored, other) = isStoredAsPostcard ? (DatumFormat.Postcard, DatumFormat.Json()) : (DatumFormat.Json(), DatumFormat.Postcard);
        var disk = NewDisk();
        var old = new Shop(await StartAsync(Chosen(stored), disk, hadQuorum ? 1 : null), hadQuorum ? null : Safety.Available);
        await old.WriteAsync(First);
        await StopAsync(old.Node);

        var upgraded = new Shop(await StartAsync(Default(other), disk, replicas: 1));
        await upgraded.WriteAsync(Second);
        await upgraded.AssertAsync(First, Second);
        await StopAsync(upgraded.Node);
        Assert.Equal(hadQuorum ? Shop.Count : 2 * Shop.Count, disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName).ListDirectories().Count);

        await new Shop(await StartAsync(Chosen(stored), disk, replicas: 1)).AssertAsync(First, Second);
        AssertNoWarnings();
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void Calls_that_precede_the_adoption_of_a_peers_format_are_converted(bool hasQuorum) => _world.Run(async () =>
    {
        var safety = hasQuorum ? null : Safety.Available;
        var old = new Shop(await StartAsync(Chosen(DatumFormat.Postcard), NewDisk(), replicas: 1), safety);
        await old.WriteAsync(First);

        // The node waits for its configured peer, so it makes all calls in its default format.
        var disk = NewDisk();
        var node = await StartAsync(o => Default(DatumFormat.Json())(o) with { Peers = [$"{old.Node.Local.Address}"] }, disk, replicas: 1, discovers: false);
        _world.Partition([node], [old.Node]);
        var joined = new Shop(node, safety);
        var jsonId = joined.Orders.GroupId;
        var mutable = new Basket { Items = 1 };
        var baskets = node.Collections.Map<int, Basket>("baskets", new() { Safety = safety ?? Safety.Majority(1) });
        _ = old.Node.Collections.Map<int, Basket>("baskets", new() { Safety = safety ?? Safety.Majority(1) });
        using var cancellation = new CancellationTokenSource();
        Task[] calls =
        [
            joined.WriteAsync(Second),
            joined.Ledger.QueryAsync("Ada", Consistency.Strong, new CallOptions()).AsTask(),
            baskets.SetAsync(1, mutable).AsTask(),
            baskets.UpdateAsync(2, static basket => new Basket { Items = (basket?.Items ?? 0) + 5 }).AsTask(),
            baskets.UpdateAsync(3, static basket => new Basket { Items = (basket?.Items ?? 0) + 6 }, cancellation.Token).AsTask(),
        ];
        var exchange = joined.Orders.TryCompareExchangeAsync(1, First, First).AsTask();
        mutable.Items = 2;
        await _world.DelayAsync(1);
        Assert.Equal(jsonId, joined.Orders.GroupId);
        _world.Transports.Links.Heal();
        await _world.DiscoverAsync(node, old.Node);

        await Task.WhenAll(calls);
        Assert.True(await exchange);
        Assert.Equal(1, (await (Task<QueryResultAt<int>>)calls[1]).Result);
        Assert.Equal([1, 5, 6], baskets.OrderBy(static entry => entry.Key).Select(static entry => entry.Value.Items));
        Assert.Equal(old.Orders.GroupId, joined.Orders.GroupId);
        await joined.AssertAsync(First, Second);
        await old.AssertAsync(First, Second);

        // A handle that names the format shares the replica.
        var named = node.Collections.Map<int, Order>("orders", new() { Format = DatumFormat.Postcard, Safety = safety ?? Safety.Majority(1) });
        Assert.Same(joined.Orders.SharedInstance, named.SharedInstance);

        // The empty directories of the default format do not count.
        await StopAsync(node);
        await new Shop(await StartAsync(Default(DatumFormat.Json()), disk, replicas: 1), safety).AssertAsync(First, Second);
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_cluster_rolls_forward_and_back(bool keepsDisks) => _world.Run(async () =>
    {
        FakeDisk[] disks = [NewDisk(), NewDisk(), NewDisk()];
        var shops = new Shop[3];
        for (var i = 0; i < 3; i++)
            shops[i] = new(await StartAsync(Chosen(DatumFormat.Postcard), disks[i], replicas: 3));
        List<Order> orders = [First];
        await shops[0].WriteAsync(First);
        foreach (var (release, isUpgrade) in new[] { (Default(DatumFormat.Json()), true), (Chosen(DatumFormat.Postcard), false) })
        {
            for (var i = 0; i < 3; i++)
            {
                await StopAsync(shops[i].Node);
                shops[i] = new(await StartAsync(release, disks[i] = keepsDisks || !isUpgrade ? disks[i] : NewDisk(), replicas: 3));
                orders.Add(new(orders.Count + 1, $"customer {orders.Count}"));
                await shops[i].WriteAsync(orders[^1]);
                await _world.UntilAsync(() => shops[i].Node.CheckReadiness().IsReady, 120, "the replica is ready");
                await shops[i].AssertAsync([.. orders]);
            }
        }
    });

    [Fact]
    public void New_voters_bootstrap_the_format_of_a_voter_that_cannot_change() => _world.Run(async () =>
    {
        List<Shop> shops = [new(await StartAsync(Chosen(DatumFormat.Postcard), NewDisk(), replicas: 3))];
        for (var i = 0; i < 3; i++)
            shops.Add(new(await StartAsync(Default(DatumFormat.Json()), NewDisk(), replicas: 3)));
        await shops[3].WriteAsync(First);
        foreach (var shop in shops)
            await shop.AssertAsync(First);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_backup_is_restored_in_its_format(bool allowsEmptyStart) => _world.Run(async () =>
    {
        var old = new Shop(await StartAsync(o => Chosen(DatumFormat.Postcard)(o) with { Backup = Backup }, NewDisk(), replicas: 1));
        await old.WriteAsync(First);
        await _world.DelayAsync(10);
        await StopAsync(old.Node);

        var node = await StartAsync(o => Default(DatumFormat.Json())(o) with { RestoreFrom = Backup }, NewDisk(), replicas: 1);
        var restored = new Shop(node, allowsEmptyStart: allowsEmptyStart);
        await restored.WriteAsync(Second);
        await restored.AssertAsync(First, Second);
    });

    [Fact]
    public void A_chosen_format_is_a_conflict_and_new_data_has_the_default() => _world.Run(async () =>
    {
        var disk = NewDisk();
        var shop = new Shop(await StartAsync(Default(DatumFormat.Json()), disk, replicas: 1));
        await shop.WriteAsync(First);
        await StopAsync(shop.Node);

        shop = new Shop(await StartAsync(Chosen(DatumFormat.Postcard), disk, replicas: 1));
        await _world.DelayAsync(30);
        Assert.False(shop.Orders.When.Online().IsMet || shop.Ledger.IsOnline);
        await StopAsync(shop.Node);
        await new Shop(await StartAsync(Chosen(DatumFormat.Json()), disk, replicas: 1)).AssertAsync(First);
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_migration_keeps_its_two_sides_apart(bool changesType) => _world.Run(async () =>
    {
        var disk = NewDisk();
        var node = await StartAsync(Chosen(DatumFormat.Postcard), disk, replicas: 1);
        await node.Collections.Map<int, Order>("orders").SetAsync(1, First);
        for (var restart = 0; restart < 2; restart++)
        {
            await StopAsync(node);
            node = await StartAsync(Default(DatumFormat.Json()), disk, replicas: 1);
            if (changesType)
            {
                var migration = CollectionMigration.FromMap<int, Order, string>("orders", static order => order.Customer);
                Assert.Equal("Ada", (await node.Collections.Map<int, string>("orders", new() { Migration = migration }).GetAsync(1)).Value);
            }
            else
            {
                var migration = CollectionMigration.FromMap<int, Order, Order>("orders", static _ => Second, static o => o with { Format = DatumFormat.Postcard });
                Assert.Equal(Second, (await node.Collections.Map<int, Order>("orders", new() { Migration = migration }).GetAsync(1)).Value);
            }
        }
    });

    [Fact]
    public void A_changed_secret_is_noticed_beside_data_in_the_other_format() => _world.Run(async () =>
    {
        var disk = NewDisk();
        var node = await StartAsync(Chosen(DatumFormat.Postcard), disk, replicas: 1);
        await node.Collections.Map<int, Order>("orders", new() { Secret = UniqueId.From("the first secret of the orders") }).SetAsync(1, First);
        await StopAsync(node);

        node = await StartAsync(Default(DatumFormat.Json()), disk, replicas: 1);
        var orders = node.Collections.Map<int, Order>("orders", new() { Secret = UniqueId.From("the second secret of the orders") });
        await _world.DelayAsync(30);
        Assert.False(orders.When.Online().IsMet);
    });

    private static Func<NetworkOptions, NetworkOptions> Chosen(DatumFormat format) => o => o with { Format = format };

    // The world replaces the library's own default with postcard, so JSON needs a separate instance.
    private static Func<NetworkOptions, NetworkOptions> Default(DatumFormat format) =>
        o => o with { Format = format.IsPostcard ? format : DatumFormat.Json(new JsonSerializerOptions { IncludeFields = true }), IsFormatChosen = false };

    private FakeDisk NewDisk() => new(_random);

    private async Task<Network> StartAsync(Func<NetworkOptions, NetworkOptions> release, FakeDisk disk, int? replicas, bool discovers = true)
    {
        var overrides = new DiskOverrides { Disk = disk.Root, Latency = () => _world.DelayAsync(0.002) };
        var node = await _world.Discovery.StartAsync(configure: o => release(o with { SecretKey = null, Disk = overrides, Replicas = replicas, LoggerFactory = _log }));
        _nodes.Add(node);
        if (discovers)
            await _world.DiscoverAsync([.. _nodes]);
        return node;
    }

    private async Task StopAsync(Network node)
    {
        _nodes.Remove(node);
        await node.DisposeAsync();
    }

    private void AssertNoWarnings() => Assert.DoesNotContain(_log.Lines, static line => line.Level >= LogLevel.Warning);

    [WireName("Order")]
    public sealed record Order(int Id, string Customer);

    [WireName("Basket")]
    public sealed class Basket
    {
        public int Items { get; set; }
    }

    /// <summary>Counts the orders of a customer, or all orders for an empty name.</summary>
    [WireName("Ledger")]
    private sealed class Ledger : IStateMachine<Order, string, int>
    {
        private readonly List<Order> _orders = [];

        public UniqueId Signature => UniqueId.From("ledger");

        public void Apply(Order command, in ApplyContext context) => _orders.Add(command);

        public int Query(string query) => _orders.Count(order => query.Length == 0 || order.Customer == query);
    }

    /// <summary>One object of each kind whose id depends on the format.</summary>
    private sealed class Shop
    {
        public const int Count = 6;

        private readonly Vec<Order> _list;
        private readonly Register<Order> _last;
        private readonly Once<Order> _first;
        private readonly Mosaik.Collections.PriorityQueue<int, string, Order> _queue;

        public Shop(Network node, Safety? safety = null, bool allowsEmptyStart = false)
        {
            var options = new CollectionOptions { Safety = safety ?? node.Groups.DefaultSafety, AllowEmptyStart = allowsEmptyStart };
            Node = node;
            Orders = node.Collections.Map<int, Order>("orders", options);
            _list = node.Collections.Vec<Order>("list", options);
            _last = node.Collections.Register<Order>("last", options);
            _first = node.Collections.Once<Order>("first", options);
            _queue = node.Collections.PriorityQueue<int, string, Order>("queue", options: options);
            Ledger = node.Groups.Join(StoredWorld.Key, static () => new Ledger(), new GroupOptions(options) { RepeatableCalls = true });
        }

        public Network Node { get; }

        public Map<int, Order> Orders { get; }

        public Group<Order, string, int> Ledger { get; }

        public Task WriteAsync(Order order) => Task.WhenAll(
            Orders.SetManyAsync([new(order.Id, order), new(-order.Id, order)]).AsTask(), _list.PushBackAsync(order).AsTask(), _last.WriteAsync(order).AsTask(),
            _first.WriteAsync(order).AsTask(), _queue.SetAsync(order.Id, order.Customer, order).AsTask(), Ledger.ExecuteOnceAsync(order).AsTask());

        public async Task AssertAsync(params Order[] orders)
        {
            foreach (var collection in (CollectionReader[])[Orders, _list, _last, _first, _queue])
                await collection.CatchUpAsync();
            Assert.Equal(2 * orders.Length, Orders.Count);
            Assert.Equal(orders, _list);
            Assert.Equal((orders[0], orders[^1]), ((await _first.GetAsync()).Value, (await _last.GetAsync()).Value));
            Assert.Equal(orders.Length, (await Ledger.QueryAsync("", Consistency.Strong, new CallOptions())).Result);
            foreach (var order in orders)
            {
                Assert.Equal((order, order, order), (Orders[order.Id], Orders[-order.Id], (await _queue.GetAsync(order.Customer)).Value.Value));
                Assert.Equal(1, (await Ledger.QueryAsync(order.Customer, Consistency.Strong, new CallOptions())).Result);
            }
        }
    }
}
