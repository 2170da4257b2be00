using System.Text.Json;
using Medallion.Threading;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Groups;
using Mosaik.Hosting;
using Mosaik.Jobs;
using Mosaik.Streams;

namespace Mosaik.Bench.Interfaces;

/// <summary>One order for each key, in each of the forms that the rows write.</summary>
internal sealed class Input(int lines)
{
    public Order[] Orders { get; } = [.. Enumerable.Range(0, Meter.Keys).Select(id => Order.Create(id, lines))];

    public MutableOrder[] MutableOrders => field ??= [.. Orders.Select(MutableOrder.From)];

    public byte[][] Json => field ??= [.. Orders.Select(static order => JsonSerializer.SerializeToUtf8Bytes(order))];

    public string[] Names => field ??= [.. Orders.Select(order => $"{order.Id}".PadLeft(lines, '0'))];
}

internal sealed record Row(string Name, Setups Setups, int Callers, Func<Cluster, Input, Task<Operation>> PrepareAsync);

/// <summary>The rows of a feature share a cluster.</summary>
internal sealed record Feature(Action<MosaikBuilder> Register, params Row[] Rows);

internal static class Rows
{
    private const int Callers = 48;
    private const Setups Both = Setups.NoHost | Setups.Host, Web = Setups.Host | Setups.HostWithoutReadYourWrites;

    public static Feature[] All { get; } =
    [
        new(
            static mosaik => mosaik.AddDatabase<Shop>("main"),
            Write("table-put", OpenShops, static async (shop, input, key) => await shop.Orders.SetAsync(key, input.Orders[key])),
            Write("table-put-mutable", OpenShops, static async (shop, input, key) => await shop.MutableOrders.SetAsync(key, input.MutableOrders[key])),
            Read("table-get", FillShopsAsync, static (shop, _, key) => shop.Orders.Find(key)?.Value),
            Read("table-get-mutable", FillShopsAsync, static (shop, _, key) => shop.MutableOrders.Find(key)?.Value),
            Read("range-scan", FillShopsAsync, static (shop, _, key) => Scan(shop.Orders.Range(key / 2, (key / 2) + Shop.PageRows))),
            Read("index-scan", FillShopsAsync, static (shop, input, key) => Scan(shop.ByCustomer.Matching(input.Orders[key].Customer))),
            Write("transaction", FillShopsAsync, static async (shop, _, key) =>
                await shop.TransactAsync(t => { t.Update(shop.Orders, key, static order => order with { PlacedAt = order.PlacedAt.AddDays(1) }); })),
            Write("transaction-mutable", FillShopsAsync, static async (shop, _, key) => await shop.TransactAsync(t =>
            {
                var order = t.GetRequired(shop.MutableOrders, key);
                order.PlacedAt = order.PlacedAt.AddDays(1);
                t.Set(shop.MutableOrders, key, order);
            })),
            Http("http-empty", Callers, static (http, host, _, key) => http.GetAsync(new Uri($"{host}/empty/{key}"))),
            Http("http-get", Callers, static (http, host, _, key) => http.GetAsync(new Uri($"{host}/orders/{key}"))),
            Http("http-get-alone", 1, static (http, host, _, key) => http.GetAsync(new Uri($"{host}/orders/{key}"))),
            Http("http-put", Callers, static (http, host, input, key) => http.PutAsJsonAsync(new Uri($"{host}/orders/{key}"), input.Orders[key]))),
        new(
            static mosaik => mosaik.AddMap<int, Order>("map"),
            Write("map-put", OpenMaps, static async (map, input, key) => await map.SetAsync(key, input.Orders[key])),
            Read("map-get", Fill(OpenMaps, static async (map, order) => await map.SetAsync(order.Id, order), static async map => await map.CatchUpAsync()),
                static (map, _, key) => map.TryGetValue(key, out var order) ? order : null)),
        new(
            static mosaik => mosaik.AddCache<int, Order>("cache"),
            CacheRows(
                "cache",
                static node => node.Collections.Cache<int, Order>("cache"),
                static (cache, input, key) => cache.SetAsync(key, input.Orders[key]),
                static async (cache, _, key) => (await cache.GetAsync(key)).HasValue)),
        new(
            static mosaik => mosaik.Services.AddMosaikCache(),
            CacheRows<IDistributedCache>(
                "distributed-cache",
                open: null,
                static async (cache, input, key) => await cache.SetAsync(input.Names[key], input.Json[key]),
                static async (cache, input, key) => await cache.GetAsync(input.Names[key]) is not null)),
        new(
            static mosaik => mosaik.Services.AddHybridCache().AddMosaik(),
            CacheRows<HybridCache>(
                "hybrid-cache",
                open: null,
                static (cache, input, key) => cache.SetAsync(input.Names[key], input.Orders[key]),
                static async (cache, input, key) => await cache.GetOrCreateAsync(input.Names[key], static _ => ValueTask.FromResult<Order?>(null)) is not null)),
        new(
            static mosaik => mosaik.Services.AddMosaikLocks(),
            Write("lock", Open(static node => new MosaikLockProvider(node)), static async (locks, input, key) =>
                await (await locks.AcquireLockAsync(input.Names[key])).DisposeAsync())),
        new(
            static mosaik => mosaik.AddWorkQueue<Order>("jobs").AddWorker<Receiver>(Callers),
            Deliver("queue", Open(static node => node.Jobs.WorkQueue<Order>("jobs")), static async (queue, order) => await queue.EnqueueAsync(order), static cluster =>
                cluster.RunWithoutHost(static (node, stop) => node.Jobs.WorkQueue<Order>("jobs").ProcessAsync(
                    static async (job, _) => await Receiver.Receive(job.Value), new WorkerOptions { Concurrency = Callers }, stop)))),
        new(
            static mosaik => mosaik.AddProducer<Order>("orders"),
            Deliver("stream", OpenProducers, static (producer, order) => producer.WriteAsync(order), static cluster => cluster.Run(async stop =>
            {
                await foreach (var order in cluster.Nodes[0].Streams.Consume<Order>("orders").WithCancellation(stop))
                    await Receiver.Receive(order);
            }))),
        new(
            static mosaik => mosaik.AddProducer<Order>("orders").AddStreamHandler<Order, Receiver>("orders", static _ => Cluster.Subscription),
            Deliver("subscription", OpenProducers, static (producer, order) => producer.WriteAsync(order), static cluster => cluster.RunWithoutHost(
                static (node, stop) => node.Streams.ProcessAsync("orders", static (message, _) => Receiver.Receive(message.Value), Cluster.Subscription, stop)))),
        new(
            static mosaik => mosaik.AddFunction(Receiver.Function).AddHandler<Receiver>(),
            Write("function", Open(static node =>
            {
                node.Functions.Serve(Receiver.Function, static (order, _) => order.Lines.Length);
                return node.Functions.Caller(Receiver.Function);
            }), static async (caller, input, key) => await caller.CallAsync(input.Orders[key]))),
        new(
            static mosaik => mosaik.AddGroup("ledger", static _ => new Ledger()),
            Write("command", OpenLedgersAsync, static async (group, input, key) => await group.ExecuteAsync(input.Orders[key]))),
    ];

    private static Func<Cluster, Input, Task<Shop[]>> OpenShops => Open(static node => node.Collections.Database("main", static schema => new Shop(schema)));

    private static Func<Cluster, Input, Task<Map<int, Order>[]>> OpenMaps => Open(static node => node.Collections.Map<int, Order>("map"));

    // The stream's consumer is on the first node, and does not receive from a producer there.
    private static Func<Cluster, Input, Task<Producer<Order>[]>> OpenProducers => static (cluster, _) =>
    {
        var producers = cluster.Get(static node => node.Streams.Produce<Order>("orders"));
        return Task.FromResult<Producer<Order>[]>([producers[1], producers[1], producers[2]]);
    };

    public static Task<Shop[]> FillShopsAsync(Cluster cluster, Input input) => Fill(
        OpenShops,
        static async (shop, order) => await Task.WhenAll(
            shop.Orders.SetAsync(order.Id, order).AsTask(), shop.MutableOrders.SetAsync(order.Id, MutableOrder.From(order)).AsTask()),
        static async shop => await shop.CatchUpAsync())(cluster, input);

    private static async Task<Group<Order, Unit, long>[]> OpenLedgersAsync(Cluster cluster, Input input)
    {
        var groups = cluster.Get(static node => node.Groups.Join(GroupKey.FromGroupName("ledger"), static () => new Ledger()));
        foreach (var group in groups)
            await group.When.Online();
        return groups;
    }

    private static Func<Cluster, Input, Task<T[]>> Open<T>(Func<Network, T> open)
        where T : notnull => (cluster, _) => Task.FromResult(cluster.Get(open));

    private static Func<Cluster, Input, Task<T[]>> Fill<T>(
        Func<Cluster, Input, Task<T[]>> open, Func<T, Order, Task> write, Func<T, Task> catchUp) => async (cluster, input) =>
    {
        var handles = await open(cluster, input);
        await Task.WhenAll(input.Orders.Select(order => write(handles[order.Id % Cluster.Size], order)));
        await Task.WhenAll(handles.Select(catchUp));
        return handles;
    };

    private static Row Write<T>(
        string name, Func<Cluster, Input, Task<T[]>> open, Func<T, Input, int, ValueTask> call) => new(name, Both, Callers, async (cluster, input) =>
    {
        var handles = await open(cluster, input);
        return key => call(handles[key % Cluster.Size], input, key);
    });

    private static Row Read<T>(string name, Func<Cluster, Input, Task<T[]>> open, Func<T, Input, int, object?> read)
    {
        var row = Write(name, open, (handle, input, key) =>
        {
            Require(read(handle, input, key) is not null);
            return ValueTask.CompletedTask;
        });
        return row with { Callers = 1 };
    }

    /// <summary>Without <paramref name="open"/>, the cache exists only in a host.</summary>
    private static Row[] CacheRows<T>(string name, Func<Network, T>? open, Func<T, Input, int, ValueTask> set, Func<T, Input, int, ValueTask<bool>> get)
        where T : notnull
    {
        var setups = open is null ? Setups.Host : Both;
        return
        [
            Write($"{name}-set", FillAsync, set) with { Setups = setups },
            Write($"{name}-get", FillAsync, async (cache, input, key) => Require(await get(cache, input, key))) with { Setups = setups, Callers = 1 },
        ];

        // A cache accepts writes before it has found the other replicas, and those writes would be misleadingly cheap.
        async Task<T[]> FillAsync(Cluster cluster, Input input)
        {
            var caches = cluster.Get(open);
            for (var key = 0; key < Meter.Keys; key++)
            {
                do
                    await set(caches[key % Cluster.Size], input, key);
                while (!await get(caches[(key + 1) % Cluster.Size], input, key));
            }

            return caches;
        }
    }

    private static Row Http(
        string name, int callers, Func<HttpClient, string, Input, int, Task<HttpResponseMessage>> send) => new(name, Web, callers, async (cluster, input) =>
    {
        await FillShopsAsync(cluster, input);
        var hosts = cluster.Hosts.ConvertAll(static host => host.Urls.Single());
        return async key =>
        {
            using var response = await send(cluster.Http, hosts[key % Cluster.Size], input, key);
            response.EnsureSuccessStatusCode();
        };
    });

    /// <summary>The operation lasts until a receiver has the order.</summary>
    private static Row Deliver<T>(string name, Func<Cluster, Input, Task<T[]>> open, Func<T, Order, ValueTask> send, Action<Cluster> receive) => Write(
        name,
        (cluster, input) =>
        {
            if (!cluster.HasWorkers)
                receive(cluster);
            return open(cluster, input);
        },
        async (handle, input, key) =>
        {
            var delivery = Receiver.Expect(input.Orders[key]);
            await send(handle, input.Orders[key]);
            await delivery;
        });

    private static Order? Scan(IEnumerable<TableRow<int, Order>> rows)
    {
        Order? last = null;
        foreach (var row in rows)
            last = row.Value;
        return last;
    }

    private static void Require(bool isFound)
    {
        if (!isFound)
            throw new InvalidOperationException("A read found no value.");
    }
}
