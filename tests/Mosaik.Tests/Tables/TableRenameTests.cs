using Mosaik.Collections;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

/// <summary>Tables that declare their former names.</summary>
public sealed class TableRenameTests : IDisposable
{
    private static readonly TableOptions Renamed = new() { FormerName = "orders" };

    private readonly OrderCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Fact, Slow]
    public void A_rename_and_its_rollback_have_no_outage() => _cluster.Nodes.World.Run(async () =>
    {
        var shop = await _cluster.InstallAsync(3, "orders");
        await shop.Orders.SetAsync(1, new("expiring"), TimeSpan.FromDays(1));
        var (checkpoint, expiresAt, lastId) = (shop.Orders.Snapshot().Checkpoint, shop.Orders.Single().ExpiresAt, 1L);
        foreach (var (name, options) in (List<(string, TableOptions?)>)[("purchases", Renamed), ("orders", null), ("sales", Renamed)])
        {
            for (var i = 0; i < 3; i++)
            {
                await _cluster.ReplaceAsync(i, name, options);
                Assert.True(_cluster[i].CheckReadiness().IsReady);
                foreach (var replica in _cluster.Shops)
                {
                    Assert.Equal(++lastId, await replica.PlaceAsync($"{lastId}"));
                    Assert.Equal(expiresAt, (await replica.ByCustomer.GetAsync("expiring"))?.ExpiresAt);
                }
            }
        }

        shop = _cluster.Shops[0];
        Assert.Equal(2, (await shop.Orders.WatchAsync(checkpoint).FirstAsync()).Row?.Key);
        Assert.Equal("sales", (await Assert.ThrowsAsync<DuplicateKeyException>(async () => await shop.PlaceAsync("expiring"))).TableName);
        Assert.DoesNotContain(await _cluster.ReadStatusWithoutAdviceToDropAsync(), static problem => problem.Summary.Contains("database", StringComparison.Ordinal));
    });

    [Fact]
    public void Tools_accept_every_name_and_show_the_newest() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "purchases", Renamed)).PlaceAsync("first");
        var state = (await _cluster.DeployAsync("sales", Renamed)).ReadState();
        Assert.Equal(["$sequences", "lines", "sales", "sales"], SchemaObject.List(state, declaredIds: []).Select(static item => item.Table));
        await using var database = _cluster[0].Collections.OpenRawDatabase("main", options: null);
        foreach (var name in (string[])["orders", "purchases", "sales"])
        {
            Assert.NotNull(TableExport.Create(state, name).State);
            Assert.Single(database.OpenTable<long, OrderShop.Order>(name, DatumFormat.Json()));
        }
    });

    [Theory]
    [InlineData("purchases", null, "Set TableOptions.FormerName to \"orders\"")]
    [InlineData("sales", "purchases", "Set TableOptions.FormerName to \"orders\"")]
    [InlineData("purchases", "order", "Set TableOptions.FormerName to \"orders\"")]
    [InlineData("orders", "purchases", "Remove TableOptions.FormerName")]
    public void A_release_that_forgets_the_first_name_is_refused(string name, string? formerName, string fix) => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "orders")).PlaceAsync("first");
        await _cluster.DeployAsync("purchases", Renamed);
        await _cluster.ReplaceAsync(0, name, new() { FormerName = formerName });
        await _cluster.AssertRefusedAsync(0, fix);
        Assert.Single((await _cluster.DeployAsync("purchases", Renamed)).Orders);
    });

    [Fact]
    public void A_former_name_does_not_hide_the_rows_of_the_new_name() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "purchases")).PlaceAsync("first");
        await _cluster.ReplaceAsync(0, "purchases", Renamed);
        await _cluster.AssertRefusedAsync(0, "also has rows under the name 'purchases'");
    });

    [Fact]
    public void A_misspelled_former_name_is_refused() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "orders")).PlaceAsync("first");
        await _cluster.ReplaceAsync(0, "purchases", new() { FormerName = "order" });
        await _cluster.AssertRefusedAsync(0, "set TableOptions.FormerName to \"orders\"");
    });

    [Fact]
    public void A_renamed_table_can_be_migrated_by_its_first_name() => _cluster.Nodes.World.Run(async () =>
    {
        await (await _cluster.InstallAsync(1, "purchases", Renamed)).PlaceAsync("first");
        await _cluster.ReplaceAsync(0, "sales", OrderShop.MigrateFrom("purchases"));
        await _cluster.AssertRefusedAsync(0, "pass \"orders\"");
        Assert.Equal(2, await (await _cluster.DeployAsync("purchases", OrderShop.MigrateFrom("orders"))).PlaceAsync("second"));
    });

    [Theory, InlineData("lines"), InlineData("purchases"), InlineData("$sequences"), InlineData("")]
    public void A_former_name_must_be_valid_and_unused(string formerName) => _cluster.Nodes.World.Run(async () =>
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => _cluster.InstallAsync(1, "purchases", new() { FormerName = formerName }));
        Assert.Contains("FormerName", error.Message, StringComparison.Ordinal);
    });

    // Released databases hold this text, so never change it.
    [Fact]
    public void Stored_notes_keep_their_meaning()
    {
        const string Record = "7cf22d04fc10d11a 0 complete 1 4afac78f 5 8 sealed", Stored = $"{Record} alias:purchases dropped:orders-2";
        var plain = new CatalogTable("orders", "i64", "json", "format::json", []);
        var table = plain.WithNote(TableNotes.Alias, "purchases").WithNote(TableNotes.DroppedCopy, "orders-2");
        Assert.Null(TableMigrationRecord.Of(table));
        table = table.WithRecord(Record);
        Assert.Equal(Stored, table.Migration);
        Assert.Equal((Record, 8UL), (TableMigrationRecord.Of(table)?.Encode(), TableMigrationRecord.Of(table)?.CopiedRevision));
        Assert.Equal(["purchases"], table.GetNotes(TableNotes.Alias));
        Assert.Equal(["orders-2"], table.GetNotes(TableNotes.DroppedCopy));
    }
}
