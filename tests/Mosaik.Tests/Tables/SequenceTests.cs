using Mosaik.Collections;
using Mosaik.Tables.Protocol.Databases;
using Order = Mosaik.Tests.Tables.OrderShop.Order;

namespace Mosaik.Tests.Tables;

/// <summary>A sequence issues no key that a row has had, however that row was written and removed.</summary>
public sealed class SequenceTests : IDisposable
{
    private readonly OrderCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("remove"), InlineData("transaction"), InlineData("range"), InlineData("clear"), InlineData("expire")]
    public void The_key_of_a_removed_row_is_not_issued(string removal) => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(3, "orders");
        foreach (var key in (long[])[59, 100]) // without a counter, and with one
        {
            await shop.Orders.SetAsync(key, new("seeded"), removal == "expire" ? TimeSpan.FromSeconds(1) : default(RowLifetime));
            var other = _cluster.Shops[1];
            await (removal switch
            {
                "remove" => other.Orders.RemoveAsync(key).AsTask(),
                "transaction" => other.TransactAsync(t => t.Remove(other.Orders, key)).AsTask(),
                "range" => other.Orders.RemoveRangeAsync(0, 1000).AsTask(),
                "clear" => other.Orders.ClearAsync().AsTask(),
                _ => _cluster.Nodes.DelayAsync(5),
            });
            Assert.Null(await _cluster.Shops[2].Orders.GetAsync(key));
            Assert.Equal(key + 1, await _cluster.Shops[2].PlaceAsync($"after {key}"));
        }
    });

    [Fact]
    public void An_attempt_that_has_missed_a_row_and_its_removal_runs_again() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(3, "orders");
        foreach (var key in (long[])[1, 3]) // without a counter, and with one
        {
            // The node sends its writes in order, so the attempt is validated after both, and finds its key absent.
            var (set, removal) = (shop.Orders.SetAsync(key, new("seeded")).AsTask(), shop.Orders.RemoveAsync(key).AsTask());
            var id = await shop.PlaceAsync($"after {key}");
            await set;
            Assert.Equal((true, key + 1), (await removal, id));
        }
    });

    [Fact]
    public void Concurrent_writers_never_conflict_and_leave_few_marks() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(3, "orders");
        var runs = 0;
        await Task.WhenAll(Enumerable.Range(1, 300).Select(key => _cluster.Shops[key % 3].Orders.TransactAsync(t => t.Set(key, new($"c{++runs}"))).AsTask()));
        Assert.Equal(300, runs);
        await shop.Orders.SetAsync(301, new("last"));
        Assert.Equal("orders/0000000000000301", Assert.Single(shop.Ids.Counters).Key);
        await shop.Orders.ClearAsync();
        Assert.Equal(302, await shop.PlaceAsync("next"));
    });

    [Theory, InlineData(0), InlineData(1), InlineData(2)]
    public void A_writer_of_ever_higher_keys_does_not_starve_the_sequence(int writer) => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(3, "orders")).PlaceAsync("first");
        var (key, isPlacing) = (0L, true);
        var load = Task.WhenAll(WriteAsync(), WriteAsync());
        for (var i = 0; i < 10; i++)
            await _cluster.Shops[(writer + 1) % 3].PlaceAsync($"own {i}");
        Assert.False(load.IsCompleted);
        isPlacing = false;
        await load;

        async Task WriteAsync()
        {
            for (var i = 0; i < 2000 && isPlacing; i++)
                await _cluster.Shops[writer].Orders.SetAsync(key += 1_000_000, new($"c{key}"));
        }
    });

    [Fact]
    public void Only_a_committed_key_beyond_the_counter_leaves_a_mark() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(1, "orders");
        Assert.Equal([1, 2, 3], (await Task.WhenAll(Enumerable.Range(0, 3).Select(i => shop.PlaceAsync($"c{i}").AsTask()))).Order());
        await shop.Orders.SetAsync(2, new("changed"));
        await shop.Orders.SetAsync(-5, new("negative"));
        await shop.Orders.SetAsync(long.MaxValue, new("foreign"));
        Assert.False(await shop.Orders.RemoveAsync(SequenceCounter.MaxId));
        Assert.Null(await shop.Orders.CompareAndSetAsync(500, new Revision(1), new("outdated")));
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await shop.Orders.SetAsync(600, new("changed")));
        Assert.Equal("orders", Assert.Single(shop.Ids.Counters).Key);
        Assert.Equal(4, await shop.PlaceAsync("next"));
    });

    [Fact]
    public void A_transaction_at_the_limit_of_writes_still_commits() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(1, "orders");
        await shop.TransactAsync(t => Enumerable.Range(1, 10_000).ToList().ForEach(key => t.Set(shop.Orders, key, new Order($"c{key}"))));
        await shop.Orders.ClearAsync();
        Assert.Equal(10_001, await shop.PlaceAsync("next"));
    });

    [Fact]
    public void The_CLI_marks_its_rows_and_can_raise_the_counter() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "orders")).DisposeAsync();
        await _cluster[0].DisposeAsync();
        await using (var raw = (await _cluster.Nodes.RestartAsync("n0")).Collections.OpenRawDatabase("main", options: null))
        {
            await raw.When.Online();
            var orders = raw.OpenTable<long, Order>("orders", format: null);
            await orders.SetAsync(59, new("imported"));
            await orders.RemoveAsync(59);
        }

        var shop = await _cluster.DeployAsync("orders");
        Assert.Equal(60, await shop.PlaceAsync("next"));
        await shop.Ids.Counters.SetAsync("orders", 412);
        Assert.Equal(413, await shop.PlaceAsync("after last_value"));
    });

    [Fact]
    public void A_migration_keeps_the_marks_of_its_source() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(1, "orders");
        await shop.Orders.SetAsync(59, new("imported"));
        await shop.Orders.RemoveAsync(59);
        Assert.Equal(60, await (await _cluster.DeployAsync("orders2", OrderShop.MigrateFrom("orders"))).PlaceAsync("next"));
    });

    [Fact]
    public void A_row_without_a_mark_gets_one_when_it_is_removed() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(1, "orders");
        await shop.Orders.SetAsync(59, new("imported"));
        await shop.Ids.Counters.ClearAsync(); // as an earlier release has left the table
        await shop.Orders.RemoveAsync(59);
        Assert.Equal(60, await shop.PlaceAsync("next"));
    });
}
