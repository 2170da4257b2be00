using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Opening databases, rolling out their schemas, and the isolation of their tables, on complete nodes in virtual time.</summary>
public sealed class DatabaseSchemaTests : IDisposable
{
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(10);

    private readonly SimulatedWorld _world = new();
    private readonly List<Network> _nodes = [];
    private CollectionOptions? _options;

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_new_table_is_usable_from_the_first_new_replica() => _world.Run(async () =>
    {
        var shops = await StartAsync(3);
        var added = OpenTable<string, int>(2, "coupons");
        Assert.False(_nodes[2].CheckReadiness().IsReady);
        await FailsAsync<CollectionOfflineException>("When.Online()", () => Task.FromResult(added.Count));
        await added.SetAsync("a", 1);
        Assert.True(_nodes[2].CheckReadiness().IsReady);
        _world.Crash(_nodes[2]);
        await shops[0].CatchUpAsync();
        Assert.Equal(1, OpenTable<string, int>(0, "coupons").Find("a")?.Value);
    });

    [Fact]
    public void A_new_database_does_not_stop_the_rollout_that_adds_it() => _world.Run(async () =>
    {
        await StartAsync(3);
        var first = _nodes[0].Collections.Database("second", static schema => new Shop(schema, isUnique: true));
        await _world.DelayAsync(3 * SettleTime);
        Assert.True(_nodes[0].CheckReadiness().IsReady);
        await FailsAsync<CollectionOfflineException>(first.Stock.MissingVoters ?? "a reason", async () => await first.Stock.SetAsync(1, 1));
        _nodes[1..].ForEach(static node => node.Collections.Database("second", static schema => new Shop(schema, isUnique: true)));
        for (; !first.When.Online().IsMet; await _world.DelayAsync(TimeSpan.FromMilliseconds(1)))
            Assert.True(_nodes[0].CheckReadiness().IsReady);
    });

    [Fact]
    public void Duplicates_keep_the_new_release_unready_until_they_are_corrected() => _world.Run(async () =>
    {
        var old = (await StartAsync(3))[0];
        await Task.WhenAll("abcb".Select((email, i) => old.Users.SetAsync(700 + i, new($"{email}")).AsTask()));
        var shop = Open(1, isUnique: true);
        await _world.DelayAsync(SettleTime);
        Assert.Equal([true, false, true], _nodes.Select(static node => node.CheckReadiness().IsReady));
        Assert.Contains("the rows 701 and 703", GetFinding(1, "index-duplicates").Cause, StringComparison.Ordinal);
        Assert.DoesNotContain("703", _nodes[1].CheckReadiness().ToString(), StringComparison.Ordinal);
        Assert.Contains("duplicate", shop.When.Online().WaitReason, StringComparison.Ordinal);
        await old.Users.SetAsync(703, new("d"));
        await shop.When.Online();
        Assert.True(_nodes[1].CheckReadiness().IsReady);

        var (users, taken, revision) = (old.Users, new User("a"), await old.Users.SetAsync(1, new("e")));
        Func<Task>[] writes =
        [
            async () => await users.SetAsync(1, taken), async () => await users.TryAddAsync(2, taken),
            async () => await users.CompareAndSetAsync(1, revision, taken), async () => await users.GetOrAddAsync(2, (_, _) => new(taken)),
            async () => await users.TransactAsync(t => t.Set(2, taken)), async () => await old.TransactAsync(t => t.Set(users, 2, taken)),
        ];
        foreach (var write in writes)
            Assert.True(await Assert.ThrowsAsync<DuplicateKeyException>(write) is { TableName: "users", IndexName: "Email" });
        Assert.Equal(revision, await old.CatchUpAsync());
    });

    [Fact]
    public void A_write_waits_for_the_unique_index_that_its_release_declares() => _world.Run(async () =>
    {
        var old = (await StartAsync(1))[0];
        await FillAsync(old, 0, 3000);
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await Open(0, isUnique: true).Users.SetAsync(-1, new("2999")));
    });

    [Fact]
    public void A_release_with_incompatible_types_declares_nothing_and_keeps_voting() => _world.Run(async () =>
    {
        var shops = await StartAsync(3);
        var release = _nodes[1].Collections.Database("main", static schema =>
        {
            schema.Table<int, int>("added");
            return new OneTable<string, int>(schema, "stock");
        });
        await shops[1].DisposeAsync();
        await FailsAsync<CollectionOfflineException>("incompatible types", async () => await release.Rows.SetAsync("a", 1));
        _world.Crash(_nodes[2]);
        await shops[0].Stock.SetAsync(1, 1);
        await _world.DelayAsync(SettleTime);
        Assert.False(_nodes[1].CheckReadiness().IsReady);
        Assert.Contains("'stock'", GetFinding(1, "schema-refused").Cause, StringComparison.Ordinal);
        Assert.Null(shops[0].ReadState().Catalog.FindTable("added"));
    });

    [Fact]
    public void Layouts_are_merged_once_and_protect_against_a_third_release() => _world.Run(async () =>
    {
        var shops = await StartAsync(3);
        var format = new TableOptions { Format = Mosaik.Primitives.DatumFormat.Json(new System.Text.Json.JsonSerializerOptions()) };
        await Task.WhenAll(
            OpenTable<int, First>(0, "t", format).SetAsync(1, First.Open).AsTask(), OpenTable<int, Second>(1, "t", format).SetAsync(2, Second.Paid).AsTask());
        await OpenTable<int, First>(0, "t", format).When.Online();
        await _world.DelayAsync(SettleTime);
        var committed = shops[0].Instance.Group.When.Status.Current.Committed;
        await _world.DelayAsync(SettleTime);
        Assert.Equal(committed, shops[0].Instance.Group.When.Status.Current.Committed);
        await FailsAsync<CollectionOfflineException>("Paid", async () => await OpenTable<int, Third>(2, "t", format).GetAsync(2));
    });

    [Fact]
    public void An_index_that_exceeds_the_quota_is_declared_when_it_fits() => _world.Run(async () =>
    {
        var old = (await StartAsync(1, memoryQuota: "1MiB"))[0];
        await Assert.ThrowsAnyAsync<Mosaik.Groups.QuotaExceededException>(async () =>
        {
            for (var i = 0; i < 200; i++)
                await FillAsync(old, i * 200, 200);
        });
        var shop = Open(0, isUnique: true);
        await _world.DelayAsync(SettleTime);
        Assert.Contains("does not fit the quota", GetFinding(0, "schema-refused").Cause, StringComparison.Ordinal);
        Assert.Empty(shop.ReadState().Indexes);
        await shop.Users.RemoveRangeAsync(10, int.MaxValue);
        await shop.When.Online();
    });

    [Fact]
    public void A_dropped_table_refuses_writes_until_a_schema_declares_it_again() => _world.Run(async () =>
    {
        var shop = (await StartAsync(1))[0];
        var revision = await shop.Stock.SetAsync(1, 1);
        var raw = _nodes[0].Collections.OpenRawDatabase("main", options: null);
        var stock = raw.OpenTable<int, int>("stock", Mosaik.Primitives.DatumFormat.Json());
        await using (var feed = shop.Stock.WatchAsync(shop.Stock.Snapshot().Checkpoint).GetAsyncEnumerator())
        {
            var next = feed.MoveNextAsync().AsTask();
            await _world.DelayAsync(SettleTime);
            await raw.DropAsync([stock.View.TableId], default);
            await next;
            Assert.Equal(TableChangeKind.Reset, feed.Current.Kind);
        }

        Assert.True(await shop.Stock.TryAddAsync(1, 2));
        await shop.DisposeAsync();
        Assert.True(await raw.DropAsync([stock.View.TableId], default));
        Func<Task>[] writes =
        [
            async () => await stock.SetAsync(1, 1), async () => await stock.TryAddAsync(1, 1), async () => await stock.RemoveAsync(1),
            async () => await stock.CompareAndSetAsync(1, revision, 1), async () => await stock.CompareAndRemoveAsync(1, revision),
            async () => await stock.TouchAsync(1, SettleTime), async () => await stock.ClearAsync(), async () => await stock.RemoveRangeAsync(0, 9),
            async () => await stock.TransactAsync(static t => t.Set(1, 1)), async () => await stock.TransactAsync(static t => t.ContainsKey(1)),
        ];
        foreach (var write in writes)
            Assert.True((await Assert.ThrowsAnyAsync<CollectionOfflineException>(write)).IsSafeToRepeat);
    });

    [Fact]
    public void A_busy_table_neither_delays_nor_wakes_nor_resets_its_neighbor() => _world.Run(async () =>
    {
        var shop = (await StartAsync(1))[0];
        var flood = Task.WhenAll(Enumerable.Range(0, 11_000).Select(i => shop.Stock.SetAsync(i, i).AsTask()));
        var transaction = shop.TransactAsync(t =>
        {
            t.Set(shop.Stock, -1, 0);
            t.Set(shop.Users, 0, new("t"));
        }).AsTask();
        Assert.InRange((await shop.Users.SetAsync(1, new("a"))).Value, 1UL, 600UL);
        Assert.InRange((await transaction).Value, 1UL, 600UL);
        var (update, checkpoint) = (shop.Users.When.Updated(), shop.Users.Snapshot().Checkpoint);
        await flood;
        var revision = await shop.Stock.ClearAsync();
        Assert.Empty(shop.Stock);
        Assert.False(update.IsMet);
        Assert.True(shop.Users.When.Reaches(revision).IsMet);
        Assert.Equal(revision, await shop.Users.CatchUpAsync());
        await shop.Users.RemoveAsync(1);
        await using var feed = shop.Users.WatchAsync(checkpoint).GetAsyncEnumerator();
        await feed.MoveNextAsync();
        Assert.Equal(TableChangeKind.Removed, feed.Current.Kind);
    });

    [Fact]
    public void Each_table_times_out_separately_during_an_outage() => _world.Run(async () =>
    {
        var shop = (await StartAsync(3))[0];
        var hasty = _nodes[0].Collections.Database("main", static schema => new Shop(schema), new() { WriteTimeout = TimeSpan.FromSeconds(1) });
        _world.Isolate(_nodes[0]);
        await shop.When.Offline();
        var patient = shop.Stock.SetAsync(1, 1).AsTask();
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await hasty.Users.SetAsync(1, new("a")));
        Assert.False(patient.IsCompleted);
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => patient);
    });

    [Fact]
    public void Idle_tables_cause_no_work() => _world.Run(async () =>
    {
        await StartAsync(1);
        var before = await MeasureAsync();
        for (var i = 0; i < 20; i++)
            await OpenTable<int, int>(0, $"t{i}").SetAsync(1, 1);
        Assert.InRange(await MeasureAsync(), 1, before * 11 / 10);

        // Allocations would depend on the pools that parallel tests share, so eng/counts checks those in a separate process.
        async Task<long> MeasureAsync()
        {
            await _world.DelayAsync(TimeSpan.FromMinutes(2));
            var start = _world.Steps;
            await _world.DelayAsync(TimeSpan.FromMinutes(2));
            return _world.Steps - start;
        }
    });

    [Fact]
    public void The_feed_of_a_quiet_table_survives_a_snapshot_that_its_neighbor_causes() => _world.Run(async () =>
    {
        _options = new() { StateMachineSettings = new Mosaik.Tables.Protocol.TableLimits(MaxRetainedCommands: 4) };
        var shops = await StartAsync(3);
        await shops[2].Users.SetAsync(1, new("a"));
        await using var running = shops[2].Users.WatchAsync(shops[2].Users.Snapshot().Checkpoint).GetAsyncEnumerator();
        var (next, catalog) = (running.MoveNextAsync().AsTask(), shops[2].ReadState().Catalog);
        await _world.DelayAsync(SettleTime);
        _world.Isolate(_nodes[2]);
        await _world.DelayAsync(3 * SettleTime);
        for (var i = 0; i < 100; i++)
            await shops[0].Stock.SetAsync(i, i);
        await _world.DelayAsync(3 * SettleTime);
        _world.Heal();
        await shops[2].When.Online();
        await using var moved = shops[0].Users.WatchAsync((await shops[2].Users.GetSnapshotAsync()).Checkpoint).GetAsyncEnumerator();
        var both = Task.WhenAll(next, moved.MoveNextAsync().AsTask());
        await _world.DelayAsync(SettleTime);
        await shops[1].Users.RemoveAsync(1);
        await both;
        Assert.NotSame(catalog, shops[2].ReadState().Catalog); // a snapshot was loaded
        Assert.Equal((TableChangeKind.Removed, TableChangeKind.Removed), (running.Current.Kind, moved.Current.Kind));
    });

    [Fact]
    public void A_database_owns_its_tables() => _world.Run(async () =>
    {
        var (first, second) = ((await StartAsync(1))[0], Open(0));
        await first.Stock.DisposeAsync();
        await first.Stock.SetAsync(1, 1);
        await first.DisposeAsync();
        await first.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await first.Stock.SetAsync(1, 2));
        Assert.Equal(1, (await second.Stock.GetAsync(1))?.Value);
        await second.DisposeAsync();
        await second.Stock.Completion;
        Assert.Empty(_nodes[0].Discovery.Driver.Readiness.Components);
    });

    [Fact]
    public void Mistakes_are_refused_with_the_fix() => _world.Run(async () =>
    {
        var shop = (await StartAsync(1))[0];
        var (collections, plain) = (_nodes[0].Collections, await _world.StartAsync("plain"));
        await FailsAsync<InvalidOperationException>("{ get; } =", () => Task.FromResult(shop.Schema.Table<int, int>("late")));
        await FailsAsync<MosaikConfigurationException>("Replicas", () => Task.FromResult(plain.Collections.Database("main", static s => new Shop(s))));
        await RefusesAsync("letters, digits", static schema => schema.Table<int, int>("a/b"));
        await RefusesAsync("declared twice", static schema => schema.Table<int, int>("stock"));
        await RefusesAsync("one database", static schema => new Shop(schema));
        await RefusesAsync("this schema", schema => schema.Index(shop.Users, static user => user.Email));
        await RefusesAsync("before its indexes", static schema => schema.Index((Table<int, User>)null!, static user => user.Email)); // not assigned yet
        await RefusesAsync("constructor", static schema => schema.Table<int, int>("early").Count);
        await collections.Database("other", static schema => new Shop(schema)).Stock.SetAsync(1, 1);

        async Task RefusesAsync(string fix, Func<DatabaseSchema, object> mistake)
        {
            await FailsAsync<Exception>(fix, () => Task.FromResult(collections.Database("other", schema =>
            {
                mistake(schema);
                return new Shop(schema);
            })));
            await _world.DelayAsync(TimeSpan.FromMilliseconds(1)); // lets the refused database start closing
        }
    });

    private static async Task FailsAsync<T>(string text, Func<Task> call)
        where T : Exception => Assert.Contains(text, (await Assert.ThrowsAnyAsync<T>(call)).Message, StringComparison.Ordinal);

    private static async Task FillAsync(Shop shop, int start, int count) =>
        await shop.Users.TransactAsync(t => Enumerable.Range(start, count).ToList().ForEach(i => t.Set(i, new($"{i}"))));

    private Finding GetFinding(int node, string code) => Assert.Single(_nodes[node].Discovery.Driver.Node.Findings.GetFindings(), finding => finding.Code == code);

    private Shop Open(int node, bool isUnique = false) => _nodes[node].Collections.Database("main", schema => new Shop(schema, isUnique), _options);

    private Table<TKey, TValue> OpenTable<TKey, TValue>(int node, string name, TableOptions? options = null)
        where TKey : notnull => _nodes[node].Collections.Database("main", schema => new OneTable<TKey, TValue>(schema, name, options)).Rows;

    private async Task<Shop[]> StartAsync(int replicas, string? memoryQuota = null)
    {
        while (_nodes.Count < replicas)
            _nodes.Add(await _world.StartAsync("databases", new NetworkOptions { Replicas = replicas, MemoryQuota = memoryQuota }));
        Shop[] shops = [.. _nodes.Select((_, i) => Open(i))];
        foreach (var shop in shops)
            await shop.When.Online();
        await _world.DelayAsync(SettleTime);
        return shops;
    }

    private enum First { Open }

    private enum Second { Open, Paid }

    private enum Third { Open, Canceled, Paid }

    private sealed record User(string Email);

    private sealed class OneTable<TKey, TValue>(DatabaseSchema schema, string name, TableOptions? options = null) : Database(schema)
        where TKey : notnull
    {
        public Table<TKey, TValue> Rows { get; } = schema.Table<TKey, TValue>(name, options);
    }

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema, bool isUnique = false)
            : base(schema)
        {
            Stock = schema.Table<int, int>("stock");
            Users = schema.Table<int, User>("users");
            if (isUnique)
                schema.UniqueIndex(Users, static user => user.Email);
        }

        public Table<int, int> Stock { get; }

        public Table<int, User> Users { get; }
    }
}
