using Mosaik.Collections;
using static Mosaik.Tests.Tables.OrderShop;

namespace Mosaik.Tests.Tables;

/// <summary>Rollbacks of a migration within a database, and releases that meet what a drop has left of a migration.</summary>
public sealed class DatabaseRollbackTests : IDisposable
{
    private const string Outdated = "the table 'orders' is outdated";

    private static readonly CollectionOptions Decision = new() { IgnoreLateWrites = true };

    private readonly OrderCluster _cluster = new();

    public enum Change
    {
        Set,
        Remove,
        Clear,
        Touch,
        Expiration,
        EphemeralRow,
        OtherTable,
    }

    public void Dispose() => _cluster.Dispose();

    [Fact, Slow]
    public void A_rollback_waits_for_a_decision_and_repeats_no_id() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(3, "orders")).PlaceAsync("first");
        Assert.Equal(2, await (await _cluster.DeployAsync("orders-2", MigrateFrom("orders"))).PlaceAsync("second"));

        await _cluster.ReplaceAsync(0, "orders");
        await _cluster.AssertRefusedAsync(0, Outdated);
        Assert.Equal(3, await _cluster.Shops[1].PlaceAsync("third"));

        // An orchestrator may replace the other replicas regardless of readiness.
        await _cluster.ReplaceAsync(1, "orders");
        await _cluster.ReplaceAsync(2, "orders");
        await _cluster.AssertRefusedAsync(2, Outdated);
        Assert.Contains(await _cluster.ReadStatusWithoutAdviceToDropAsync(), static problem => problem.Fix.Contains("IgnoreLateWrites", StringComparison.Ordinal));

        await _cluster.DeployAsync("orders", databaseOptions: Decision);
        var shop = await _cluster.ReplaceAsync(0, "orders"); // the decision is needed only once
        Assert.Equal(4, await shop.PlaceAsync("fourth"));
        Assert.Contains(await _cluster.ReadStatusWithoutAdviceToDropAsync(), static problem => problem.Cause.Contains("'orders-2'", StringComparison.Ordinal));

        shop = await _cluster.DeployAsync("orders-2", MigrateFrom("orders"), Decision);
        Assert.Equal(5, await shop.PlaceAsync("fifth"));
        Assert.Equal([1, 2, 3, 5], shop.Orders.Select(static row => row.Key));
    });

    [Theory]
    [InlineData(Change.Set, true), InlineData(Change.Remove, true), InlineData(Change.Clear, true), InlineData(Change.Touch, true)]
    [InlineData(Change.Expiration, false), InlineData(Change.EphemeralRow, false), InlineData(Change.OtherTable, false)]
    public void Only_a_lasting_write_to_the_target_stops_a_rollback(Change change, bool isRefused) => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(1, "orders");
        await shop.PlaceAsync("first");
        await shop.Orders.SetAsync(2, new("expiring"), TimeSpan.FromSeconds(15));
        shop = await _cluster.DeployAsync("orders-2", MigrateFrom("orders"));
        await (change switch
        {
            Change.Set => shop.Orders.SetAsync(1, new("changed")).AsTask(),
            Change.Remove => shop.Orders.RemoveAsync(1).AsTask(),
            Change.Clear => shop.Orders.ClearAsync().AsTask(),
            Change.Touch => shop.Orders.TouchAsync(1, TimeSpan.FromDays(1)).AsTask(),
            Change.EphemeralRow => shop.Orders.SetAsync(3, new("present"), RowLifetime.ThisProcess).AsTask(),
            Change.OtherTable => shop.Lines.SetAsync((1, "more"), 1).AsTask(),
            _ => _cluster.Nodes.DelayAsync(15),
        });

        shop = await _cluster.ReplaceAsync(0, "orders");
        if (isRefused)
            await _cluster.AssertRefusedAsync(0, Outdated);
        else
            await shop.PlaceAsync("second");
    });

    [Fact]
    public void A_rollback_over_two_migrations_is_stopped_by_the_last_target() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "orders")).PlaceAsync("first");
        await _cluster.DeployAsync("orders-2", MigrateFrom("orders"));
        await (await _cluster.DeployAsync("orders-3", MigrateFrom("orders-2"))).PlaceAsync("second");
        await _cluster.ReplaceAsync(0, "orders");
        await _cluster.AssertRefusedAsync(0, "migrated to the table 'orders-3'");
        Assert.Equal(3, await (await _cluster.DeployAsync("orders", databaseOptions: Decision)).PlaceAsync("third"));
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_source_outside_the_database_stays_sealed_until_the_decision(bool isStandalone) => _cluster.Nodes.World.Run(async () =>
    {
        await _cluster.InstallAsync(1, "unrelated");
        await OpenSource().SetAsync(1, new("first"));
        var migration = isStandalone
            ? TableMigration.From<long, Order, KeyValuePair<long, Order>>("orders", static row => [new(row.Key, row.Value)])
            : TableMigration.FromDatabase<long, Order, KeyValuePair<long, Order>>("legacy", "orders", static row => [new(row.Key, row.Value)]);
        await (await _cluster.DeployAsync("orders-2", new() { Migration = migration })).PlaceAsync("second");

        await _cluster.ReplaceAsync(0, "unrelated");
        var source = OpenSource();
        await _cluster.Nodes.DelayAsync(10);
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await source.SetAsync(2, new("lost")));
        Assert.False(_cluster[0].CheckReadiness().IsReady);
        Assert.Contains(await _cluster.ReadStatusWithoutAdviceToDropAsync(), static problem => problem.Fix.Contains("IgnoreLateWrites", StringComparison.Ordinal));

        await _cluster.ReplaceAsync(0, "unrelated", databaseOptions: Decision);
        source = OpenSource();
        await _cluster.Nodes.DelayAsync(10);
        await source.SetAsync(2, new("accepted"));
        await _cluster.ReadStatusWithoutAdviceToDropAsync();

        Table<long, Order> OpenSource() => isStandalone
            ? _cluster[0].Collections.Table<long, Order>("orders")
            : _cluster[0].Collections.Database("legacy", static schema => new OrderShop(schema, "orders", options: null)).Orders;
    });

    [Fact]
    public void An_id_is_not_repeated_even_if_the_target_has_no_row_for_it() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "orders")).PlaceAsync("first");
        var shop = await _cluster.DeployAsync("orders-2", MigrateFrom("orders"));
        Assert.Equal(2, await shop.TransactAsync(t => t.Next(shop.Ids)));
        await _cluster.DropAsync("orders-2");
        Assert.Equal(3, await (await _cluster.DeployAsync("orders")).PlaceAsync("third"));
    });

    [Fact, Slow]
    public void The_source_stays_sealed_while_a_release_without_the_migration_uses_the_target() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(3, "orders")).PlaceAsync("first");
        await _cluster.DeployAsync("orders-2", MigrateFrom("orders"));
        await _cluster.DeployAsync("orders-2");
        var old = await _cluster.ReplaceAsync(0, "orders");
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await old.PlaceAsync("lost"));

        await _cluster.Shops[1].PlaceAsync("second");
        await _cluster.Nodes.DelayAsync(1);
        await _cluster.AssertRefusedAsync(0, Outdated);
    });

    [Theory]
    [InlineData("orders-2", "although its source 'orders' has rows"), InlineData("orders", "a migration has moved its rows to 'orders-2'")]
    public void A_dropped_side_of_a_migration_does_not_start_empty(string table, string reason) => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "orders")).PlaceAsync("first");
        await _cluster.DeployAsync("orders-2", MigrateFrom("orders"));
        await _cluster.DropAsync(table);
        await _cluster.ReplaceAsync(0, table);
        await _cluster.AssertRefusedAsync(0, reason);
        Assert.NotEmpty(await _cluster.ReadStatusWithoutAdviceToDropAsync());

        Assert.Single((await _cluster.DeployAsync("orders-2", MigrateFrom("orders"))).Orders);
        await _cluster.DropAsync("orders-2");
        Assert.Empty((await _cluster.DeployAsync(table, new() { AllowEmptyStart = true })).Orders);
    });
}
