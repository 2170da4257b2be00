using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Three nodes that take turns on a hot row, in virtual time.</summary>
public sealed class DatabaseTurnTests : IDisposable
{
    private const int Callers = 24;

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact, Slow]
    public void A_function_that_has_never_been_retried_runs_before_the_call_returns() => _world.Run(async () =>
    {
        var (shops, isDone) = (await OpenAsync(), false);
        var contention = Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            for (var shop = shops[caller % shops.Count]; !isDone;)
                await shop.TransactAsync(t => t.Set(shop.Rows, 0, t.GetRequired(shop.Rows, 0) + 1));
        }));
        while (!shops.TrueForAll(static shop => shop.Driver.Scheduler.DefersTransactions))
            await _world.DelayAsync(TimeSpan.FromMilliseconds(10));

        // All functions capture the same variable, which changes as soon as a call has returned its task.
        var (writes, key) = (new List<Task>(), 0);
        foreach (var shop in shops)
        {
            while (++key % 10 != 0)
                writes.Add(shop.TransactAsync(t => t.Set(shop.Rows, key, key)).AsTask());
        }

        isDone = true;
        await Task.WhenAll([contention, .. writes]);
        Assert.Equal(writes.Count, (await shops[0].Rows.GetSnapshotAsync()).Count(static row => row.Key > 0));
    });

    // As in TPC-C, most calls update one of four warehouses, and 4% deliver the oldest open order of a warehouse.
    [Fact, Slow]
    public void Rare_transactions_on_contended_queues_do_not_make_the_other_functions_run_twice() => _world.Run(async () =>
    {
        const int Warehouses = 4, WarmUpCalls = 4000, MeasuredCalls = 12_000;
        var (shops, random, calls, runs) = (await OpenAsync(), new Random(1), 0, 0);
        await shops[0].TransactAsync(t =>
        {
            for (var order = 0; order < 2000; order++)
                t.Set(shops[0].OpenOrders, (order % Warehouses, order), true);
        });
        await Task.WhenAll(Enumerable.Range(0, 2 * Callers).Select(async caller =>
        {
            for (var shop = shops[caller % shops.Count]; ++calls < WarmUpCalls + MeasuredCalls;)
            {
                var warehouse = random.Next(Warehouses);
                await (random.Next(25) == 0 ? shop.TransactAsync(t => Deliver(t, shop, warehouse)) : shop.TransactAsync(t => Increment(t, shop, warehouse)));
            }
        }));
        Assert.InRange((double)runs / MeasuredCalls, 1, 1.15);

        void Deliver(DatabaseTransaction t, Shop shop, int warehouse)
        {
            var key = t.StartingWith(shop.OpenOrders, warehouse).First().Key;
            t.Remove(shop.OpenOrders, key);
            Increment(t, shop, Warehouses + key.Order);
        }

        void Increment(DatabaseTransaction t, Shop shop, int key)
        {
            runs += calls > WarmUpCalls ? 1 : 0;
            t.Set(shop.Rows, key, (t.Find(shop.Rows, key)?.Value ?? 0) + 1);
        }
    });

    private async Task<List<Shop>> OpenAsync()
    {
        List<Shop> shops = [];
        for (var i = 0; i < 3; i++)
            shops.Add((await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 })).Collections.Database("main", static schema => new Shop(schema)));
        foreach (var shop in shops)
            await shop.When.Online();
        await shops[0].Rows.SetAsync(0, 0);
        _world.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(2), MaxLatency = TimeSpan.FromMilliseconds(2) };
        return shops;
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");

        public Table<(int Warehouse, int Order), bool> OpenOrders { get; } = schema.Table<(int, int), bool>("open-orders");
    }
}
