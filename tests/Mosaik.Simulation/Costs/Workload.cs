using Mosaik.Collections;
using Mosaik.Jobs;

namespace Mosaik.Simulation.Costs;

/// <summary>Runs one caller's operations, one after the other.</summary>
internal delegate Task Caller(int caller, int count);

/// <summary>A hot path. Callers are spread evenly over the nodes, so the counts do not depend on which node is the leader.</summary>
/// <param name="Name">The name in the recorded counts.</param>
/// <param name="Callers">The number of concurrent callers.</param>
/// <param name="Count">The measured operations of each caller.</param>
/// <param name="Open">Opens the data types on all nodes.</param>
internal sealed record Workload(string Name, int Callers, int Count, Func<MeteredCluster, Caller> Open)
{
    private const int KeysPerCaller = 16;

    /// <summary>The most that the warm-up and the measurement may allocate, because no garbage is collected meanwhile.</summary>
    public long MaxAllocatedBytes { get; init; } = 200 << 20;

    public static IReadOnlyList<Workload> All { get; } =
    [
        new("stream-message", 1, 1000, static cluster => OpenStream(cluster, burst: 1)),
        new("stream-message-burst", 1, 12_800, static cluster => OpenStream(cluster, burst: 128)),
        new("group-command", 3, 200, OpenGroup),
        new("group-command-48", 48, 100, OpenGroup),
        new("table-write", 3, 200, OpenTableWrites),
        new("table-write-48", 48, 100, OpenTableWrites),
        new("current-read", 3, 200, OpenCurrentReads),
        new("transaction", 3, 200, OpenDatabase),
        new("hot-row-48", 48, 100, OpenHotRow),
        new("tpcc-48", 48, 12, TpccCallers.Open) { MaxAllocatedBytes = 700 << 20 },
        new("job", 3, 200, OpenQueue),
        new("cache-write", 3, 200, OpenCache),
        new("cache-write-48", 48, 100, OpenCache),
        new("idle-second", 1, 240, OpenIdleGroups),
        new("table-write-of-12", 12, 20, OpenTableWrites) { Instances = 12 },
        new("job-of-12", 12, 10, OpenQueue) { Instances = 12 },
        new("idle-second-of-12", 1, 30, OpenIdleGroups) { Instances = 12 },
    ];

    /// <summary>The number of nodes, of which three vote.</summary>
    public int Instances { get; init; } = 3;

    private static int GetKey(int caller, int operation) => (caller * KeysPerCaller) + (operation % KeysPerCaller);

    private static Caller OpenStream(MeteredCluster cluster, int burst)
    {
        var (producer, consumer) = (cluster.Nodes[0].Streams.Produce<byte[]>("messages"), cluster.Nodes[1].Streams.Consume<byte[]>("messages"));
        var message = new byte[64];
        return async (_, count) =>
        {
            for (var sent = 0; sent < count; sent += burst)
            {
                for (var i = 0; i < burst; i++)
                    await producer.WriteAsync(message);
                for (var i = 0; i < burst; i++)
                    await consumer.ReadAsync();
            }
        };
    }

    private static Caller OpenGroup(MeteredCluster cluster) => Repeat(cluster, SumMachine.Join, static (group, key) => group.ExecuteAsync(key));

    private static Caller OpenTableWrites(MeteredCluster cluster) =>
        Repeat(cluster, static node => node.Collections.Table<int, Order>("orders"), static (table, key) => table.SetAsync(key, Order.Sample));

    private static Caller OpenCurrentReads(MeteredCluster cluster)
    {
        var write = OpenTableWrites(cluster);
        var read = Repeat(cluster, static node => node.Collections.Table<int, Order>("orders"), static (table, key) => table.GetAsync(key));
        HashSet<int> callersWithRows = [];
        return async (caller, count) =>
        {
            if (callersWithRows.Add(caller))
                await write(caller, KeysPerCaller);
            await read(caller, count);
        };
    }

    private static Caller OpenDatabase(MeteredCluster cluster) =>
        Repeat(cluster, ShopDatabase.Open, (shop, key) => SellAsync(cluster, shop, key));

    private static Caller OpenHotRow(MeteredCluster cluster) =>
        Repeat(cluster, ShopDatabase.Open, (shop, _) => SellAsync(cluster, shop, 0));

    private static ValueTask<Revision> SellAsync(MeteredCluster cluster, ShopDatabase shop, int key) => shop.TransactAsync(transaction =>
    {
        cluster.FunctionRuns++;
        shop.Sell(transaction, key);
    });

    private static Caller OpenQueue(MeteredCluster cluster)
    {
        var unhandled = 0;
        var enqueue = Repeat(cluster, Open, static (queue, _) => queue.EnqueueAsync(Order.Sample));
        return async (caller, count) =>
        {
            unhandled += count;
            await enqueue(caller, count);
            while (unhandled > 0)
                await cluster.DelayAsync(TimeSpan.FromMilliseconds(50));
        };

        WorkQueue<Order> Open(Network node)
        {
            var queue = node.Jobs.WorkQueue<Order>("orders");
            _ = queue.ProcessAsync((_, _) => Task.FromResult(--unhandled == 0), new WorkerOptions { Concurrency = 4 });
            return queue;
        }
    }

    private static Caller OpenCache(MeteredCluster cluster)
    {
        var caches = cluster.Nodes.ConvertAll(static node => node.Collections.Cache<int, Order>("orders"));
        return async (caller, count) =>
        {
            for (var i = 0; i < count; i++)
                await caches[caller % caches.Count].SetAsync(GetKey(caller, i), Order.Sample);
        };
    }

    private static Caller OpenIdleGroups(MeteredCluster cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            ShopDatabase.Open(node);
            for (var i = 0; i < 3; i++)
                _ = node.Jobs.WorkQueue<Order>($"queue-{i}").ProcessAsync(static (_, _) => Task.CompletedTask);
        }

        return (_, count) => cluster.DelayAsync(TimeSpan.FromSeconds(count));
    }

    private static Caller Repeat<THandle, TResult>(MeteredCluster cluster, Converter<Network, THandle> open, Func<THandle, int, ValueTask<TResult>> call)
    {
        var handles = cluster.Nodes.ConvertAll(open);
        return async (caller, count) =>
        {
            for (var i = 0; i < count; i++)
                await call(handles[caller % handles.Count], GetKey(caller, i));
        };
    }
}

internal sealed record Order(int Number, string Customer, string Note)
{
    /// <summary>About 100 bytes, with characters that System.Text.Json escapes.</summary>
    public static Order Sample { get; } = new(1, "Zoë O'Neill", "Please leave the parcel at the door, or call +1 555 0100.");
}
