using System.Text.Json;
using System.Text.Json.Nodes;
using Mosaik.Collections;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;
using static Mosaik.Tests.Codecs.JsonChanges;

namespace Mosaik.Tests.Tables;

/// <summary>Releases that change the JSON type of a database's table.</summary>
public sealed class DatabaseTypeChangeTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private Network? _node;
    private Database? _release;

    private Network Node => _node ?? throw new InvalidOperationException("The node has not been started.");

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_release_that_misreads_a_row_is_refused_and_can_be_rolled_back() => _world.Run(async () =>
    {
        await StartAsync();
        await AssertRefusedAsync<WithId>("value.PublicId");
        await AssertRefusedAsync<NeedsCountry>("value.Country");
        await AssertRefusedAsync<Retyped>("value.Credit");
        Assert.Equal(19, (await DeployAsync<Taxed>()).Rows.Find(1)?.Value.TaxRate);
        await AssertRefusedAsync<Raised>("value.TaxRate");
        Assert.Equal(21, (await DeployAsync<RaisedOnPurpose>()).Rows.Find(1)?.Value.TaxRate);
        Assert.Equal(21, (await DeployAsync<Raised>()).Rows.Find(1)?.Value.TaxRate);
        Assert.Equal(new("a", 250), (await DeployAsync<Customer>()).Rows.Find(1)?.Value);
    });

    [Fact]
    public void A_class_that_reads_null_for_a_default_is_refused() => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<Taxed>();
        await AssertRefusedAsync<TaxReport<int?>>("value.TaxRate");
        await AssertRefusedAsync<TaxReport<int>>("value.TaxRate");
    });

    [Fact]
    public void A_backfill_allows_a_required_property() => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<WithCountry>();
        await AssertRefusedAsync<NeedsCountry>("value.Country");
        await (await DeployAsync<WithCountry>()).Rows.SetAsync(1, new("a", 250, "CH"));
        Assert.Equal("CH", (await DeployAsync<NeedsCountry>()).Rows.Find(1)?.Value.Country);
    });

    [Fact]
    public void A_suspected_rename_is_refused() => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<CreditRenamed>();
        Assert.False(Node.CheckReadiness().IsReady);
        var finding = Assert.Single(Node.Local.Findings.GetFindings(), static finding => finding.Code == "schema-refused");
        Assert.Contains("[FormerName(\"Credit\")]", finding.Fix, StringComparison.Ordinal);
    });

    [Fact]
    public void A_former_name_that_would_hide_the_values_under_the_new_name_is_refused() => _world.Run(async () =>
    {
        await StartAsync();
        Assert.Equal(250, (await DeployAsync<Late.Customer>()).Rows.Find(1)?.Value.StoreCredit);
        await (await DeployAsync<CreditRenamedOnPurpose>()).Rows.SetAsync(2, new("b", 7));
        await DeployAsync<CreditRenamed>();
        for (var attempt = 0; attempt < 2; attempt++)
            await AssertRefusedAsync<Late.Customer>("already stored value.StoreCredit");

        // The remedy reads the values under both names.
        Assert.Equal([(250, 0), (0, 7)], (await DeployAsync<BothCredits>()).Rows.OrderBy(static row => row.Key).Select(static row => (row.Value.Credit, row.Value.StoreCredit)));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_replaced_property_is_refused_with_both_declarations(bool isUnique) => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<Customer>(isUnique ? static (schema, rows) => schema.UniqueIndex(rows, row => row.Email) : null);
        await DeployAsync<Renamed>();
        Assert.False(Node.CheckReadiness().IsReady);
        var finding = Assert.Single(Node.Local.Findings.GetFindings(), static finding => finding.Code == "schema-refused");
        Assert.Contains("[FormerName(\"", finding.Fix, StringComparison.Ordinal);
        Assert.Contains("[IntendedChange(\"", finding.Fix, StringComparison.Ordinal);
    });

    [Fact]
    public void A_restart_is_not_refused_for_a_default_that_only_now_appears_to_vary() => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<Stamped>();
        await DeployAsync<StampedAgain>();
        Assert.True(Node.CheckReadiness().IsReady);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_removed_member_of_a_composite_unique_index_is_refused(bool usesKey) => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<WithUserName>((schema, rows) => _ = usesKey
            ? schema.UniqueIndex(rows, (key, _) => key, (_, row) => row.UserName)
            : (object)schema.UniqueIndex(rows, row => row.Email, row => row.UserName));
        await AssertRefusedAsync<Customer>("is still enforced");
    });

    [Fact]
    public void A_former_name_keeps_rows_and_indexes_while_both_releases_run() => _world.Run(async () =>
    {
        await StartAsync();
        var old = await DeployAsync<Customer>(static (schema, rows) => schema.UniqueIndex(rows, row => row.Email));
        UniqueIndex<string, long, Declared>? byEmail = null;
        var next = Node.Collections.Database("main", schema => new Shop<Declared>(schema, (_, rows) => byEmail = schema.UniqueIndex(rows, row => row.EmailAddress)));
        Assert.Equal(new("a", 250), byEmail?.Find("a")?.Value);
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await next.Rows.SetAsync(2, new("a", 0)));
        await next.Rows.SetAsync(2, new("b", 7));
        Assert.Equal(new("b", 7), old.Rows.Find(2)?.Value);
        Assert.Single(old.ReadState().Indexes);
    });

    [Fact]
    public void A_removed_property_needs_its_unique_index_dropped() => _world.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<WithUserName>(static (schema, rows) => schema.UniqueIndex(rows, row => row.UserName));
        await AssertRefusedAsync<OnlyEmail>("UserName is still enforced");
        var raw = Node.Collections.OpenRawDatabase("main", options: null);
        Assert.True(await raw.DropAsync([raw.ReadState().Indexes[0].Definition.Id], default));
        await SettleAsync();
        Assert.True(Node.CheckReadiness().IsReady);
    });

    [Fact]
    public void An_upgrade_of_the_library_accepts_a_change_that_was_deployed_before() => _world.Run(async () =>
    {
        await StartAsync();
        await using var unused = Node.Collections.Database("unused", static schema => new Shop<NeedsCountry>(schema));
        await SettleAsync();

        // An older library has deployed the required property without a check, and has recorded only the last schema.
        var raw = Node.Collections.OpenRawDatabase("main", options: null);
        var table = unused.ReadState().Catalog.Tables[0];
        var layout = JsonHistory.RemoveFrom(Assert.IsType<Layout>(Layout.Decode(table.Layout)));
        var declaration = new TableCommand.Declare(raw.ReadState().Catalog.Version, [table with { Layout = layout.Encoded.ToArray() }], [], []);
        await raw.Driver.ExecuteAsync(declaration, raw.Driver.HistoryDiscarded, default);
        await DeployAsync<NeedsCountry>();
        Assert.True(Node.CheckReadiness().IsReady);
        await DeployAsync<NeedsCountryAndNote>();
        Assert.True(Node.CheckReadiness().IsReady);
    });

    // The model remembers what each row's properties were first read as. Every release that serves must read the same.
    [Fact, Slow]
    public void Random_releases_keep_the_meaning_of_every_row_or_are_refused() => _world.Run(
        async () =>
        {
            Func<Dictionary<long, JsonObject>, Task<bool>>[] releases =
            [
                Release<Customer>(new("a", 5)), Release<Declared>(new("a", 6)), Release<Renamed>(new("a", 7)), Release<CreditRenamed>(new("a", 8)),
                Release<Widened>(new("a", long.MaxValue)), Release<Retyped>(new("a", "9")), Release<Taxed>(new("a", 1, 7)), Release<Raised>(new("a", 1, 8)),
                Release<WithId>(new("a", 2)), Release<WithCountry>(new("a", 3, "CH")), Release<NeedsCountry>(new("a", 4) { Country = "AT" }),
            ];
            var (served, refused) = (0, 0);
            for (var seed = 0; seed < 40; seed++)
            {
                var (random, model, deployed) = (new Random(seed), new Dictionary<long, JsonObject>(), new List<int>());
                (_node, _release) = (await _world.StartAsync($"seed-{seed}", new NetworkOptions { Replicas = 1 }), null);
                for (var step = 0; step < 12; step++)
                {
                    var next = deployed.Count > 0 && random.Next(3) == 0 ? deployed[random.Next(deployed.Count)] : random.Next(releases.Length);
                    var hasServed = await releases[next](model);
                    Assert.True(hasServed || deployed[^1] != next, $"seed {seed}: a restart of release {next} was refused");
                    (served, refused) = hasServed ? (served + 1, refused) : (served, refused + 1);
                    if (hasServed)
                        deployed.Add(next);
                }

                await Node.DisposeAsync();
            }

            Assert.InRange(served, 150, 400);
            Assert.InRange(refused, 80, 330);
        },
        TimeSpan.FromDays(1));

    [Fact]
    public void A_rollback_is_checked_against_the_catalog_that_a_restart_replays_last()
    {
        using var stored = new Groups.Restarts.StoredWorld();
        stored.Run(async () =>
        {
            var host = (await stored.StartAsync(1))[0];
            host.Replicas = 1;
            await (await RestartAsync<Customer>()).Rows.SetAsync(1, new("a", 1));
            await (await RestartAsync<Widened>()).Rows.SetAsync(2, new("b", 2));
            Assert.Equal(2, (await RestartAsync<Customer>()).Rows.Count);
            await (await RestartAsync<Widened>()).Rows.SetAsync(3, new("c", long.MaxValue));
            await RestartAsync<Customer>();
            Assert.Contains("value.Credit", host.Node.CheckReadiness().ToString(), StringComparison.Ordinal);

            async Task<Shop<T>> RestartAsync<T>()
            {
                await stored.StopAsync(host);
                await stored.StartAsync(host);
                var shop = host.Node.Collections.Database("main", static schema => new Shop<T>(schema));
                await stored.World.DelayAsync(10);
                return shop;
            }
        });
    }

    private Func<Dictionary<long, JsonObject>, Task<bool>> Release<T>(T value) => async model =>
    {
        var shop = await DeployAsync<T>();
        if (model.Count == 0)
            await shop.When.Online();
        if (!shop.When.Online().IsMet)
            return false;
        await shop.Rows.SetAsync(model.Count, value);
        model[model.Count] = [];
        foreach (var row in shop.Rows)
        {
            foreach (var property in JsonSerializer.SerializeToElement(row.Value).EnumerateObject())
            {
                var meaning = property.Name switch { "EmailAddress" => "Email", "StoreCredit" => "Credit", var name => name };
                Assert.Equal((string?)(model[row.Key][meaning] ??= property.Value.GetRawText()), property.Value.GetRawText());
            }
        }

        return true;
    };

    private async Task StartAsync()
    {
        _node = await _world.StartAsync("databases", new NetworkOptions { Replicas = 1 });
        await (await DeployAsync<Customer>()).Rows.SetAsync(1, new("a", 250));
    }

    private async Task SettleAsync() => await _world.DelayAsync(TimeSpan.FromSeconds(5));

    private async Task<Shop<T>> DeployAsync<T>(Action<DatabaseSchema, Table<long, T>>? addIndexes = null)
    {
        await using var replica = Node.Collections.OpenRawDatabase("main", options: null); // keeps the rows in memory between two releases
        if (_release is not null)
            await _release.DisposeAsync();
        var shop = Node.Collections.Database("main", schema => new Shop<T>(schema, addIndexes));
        _release = shop;
        await SettleAsync();
        return shop;
    }

    private async Task AssertRefusedAsync<T>(string cause)
    {
        var shop = await DeployAsync<T>();
        Assert.False(Node.CheckReadiness().IsReady);
        Assert.Contains(cause, Assert.ThrowsAny<CollectionOfflineException>(() => shop.Rows.Find(1)).Message, StringComparison.Ordinal);
    }
}
