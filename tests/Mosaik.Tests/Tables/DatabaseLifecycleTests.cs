using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>What a program observes that neither awaits readiness nor each of its writes, and what a move within a database leaves behind.</summary>
public sealed class DatabaseLifecycleTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new();

    private static TableOptions Moving => new()
    {
        Migration = TableMigration.FromDatabase<int, User, KeyValuePair<int, User>>("main", "users", static row => [new(row.Key, row.Value)]),
    };

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_release_sets_no_row_while_its_unique_index_is_not_enforced(bool hasConflict) => _world.Run(async () =>
    {
        var (node, old) = await StartAsync();
        await old.Users.SetAsync(2, new("a"));
        await old.Users.SetAsync(3, new("b"));
        await Open(node, "other").When.Online();
        var shop = node.Collections.Database("main", schema =>
        {
            var release = new Shop(schema, "users", options: null);
            schema.UniqueIndex(release.Users, static user => user.Email);
            if (hasConflict)
                schema.Table<string, int>("other");
            return release;
        });

        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await shop.Users.SetAsync(4, new("b")));
        Assert.Contains("unique index Email", error.Message, StringComparison.Ordinal);
        Assert.True(error.IsSafeToRepeat);
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await shop.TransactAsync(t => t.Set(shop.Users, 4, new("b"))));
        await shop.TransactAsync(t => t.Set(shop.Stock, 1, 1));
        Assert.True(await shop.Users.RemoveAsync(2));
        if (!hasConflict)
            await shop.Users.SetAsync(4, new("c"));
    });

    [Fact]
    public void The_writes_of_one_row_are_applied_in_the_order_of_their_calls() => _world.Run(async () =>
    {
        var (_, shop) = await StartAsync();
        const int Kinds = 5, Calls = 4;
        using var canceled = new CancellationTokenSource();
        var abandoned = shop.Stock.SetAsync(0, -1, cancellationToken: canceled.Token).AsTask();
        canceled.Cancel();
        for (var script = 0; script < Math.Pow(Kinds, Calls); script++)
        {
            List<Task> calls = [];
            var expected = shop.Stock.Find(0)?.Value;
            for (var rest = script; calls.Count < Calls; rest /= Kinds)
            {
                var value = calls.Count;
                (var call, expected) = (rest % Kinds) switch
                {
                    0 => (AcrossTablesAsync(t => t.Set(shop.Stock, 0, value)), value),
                    1 => (shop.Stock.SetAsync(0, value).AsTask(), value),
                    2 => (AcrossTablesAsync(t => t.RemoveRange(shop.Stock, 0, 1)), default(int?)),
                    3 => (shop.Stock.ClearAsync().AsTask(), default(int?)),
                    _ => (shop.Stock.SetAsync(1, value).AsTask(), expected),
                };
                calls.Add(call);
            }

            await Task.WhenAll(calls);
            Assert.Equal((script, expected), (script, shop.Stock.Find(0)?.Value));
        }

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => abandoned);

        Task<Revision> AcrossTablesAsync(Action<DatabaseTransaction> write) => shop.TransactAsync(t =>
        {
            write(t);
            t.Remove(shop.Users, 0);
        }).AsTask();
    });

    [Fact]
    public void A_release_that_reads_a_sealed_table_is_not_healthy() => _world.Run(async () =>
    {
        var (node, old) = await StartAsync();
        var next = Open(node, "people", Moving);
        await next.When.Online();
        await next.Users.RemoveAsync(1);
        Assert.NotNull(await old.Users.GetAsync(1));
        Assert.Contains(node.Local.Findings.GetFindings(), static finding => finding.Code == "migration-sealed");
        Assert.True(node.CheckReadiness().IsReady);
        await next.DisposeAsync();
        await SettleAsync();
        Assert.DoesNotContain(node.Local.Findings.GetFindings(), static finding => finding.Code == "migration-sealed");
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_schema_keeps_the_source_of_a_migration_only_if_the_source_stays_writable(bool ignoresLateWrites) => _world.Run(async () =>
    {
        var options = new CollectionOptions { IgnoreLateWrites = ignoresLateWrites };
        var (node, old) = await StartAsync(options);
        if (ignoresLateWrites)
            await OpenBoth().When.Online();
        else
            Assert.Contains("read-only", Assert.Throws<MosaikConfigurationException>(OpenBoth).Message, StringComparison.Ordinal);
        await SettleAsync();
        await old.Users.SetAsync(2, new("b"));

        Shop OpenBoth() => node.Collections.Database("main", static schema =>
        {
            schema.Table<int, User>("users");
            return new Shop(schema, "people", Moving);
        }, options);
    });

    [Fact]
    public void A_restore_undoes_a_move_only_if_the_release_can_find_the_rows() => _world.Run(async () =>
    {
        var (node, shop) = await StartAsync(backup: new Uri(_store.FullName).AbsoluteUri);
        await SettleAsync();
        var group = shop.Instance.Group;
        var time = DateTimeOffset.FromUnixTimeMilliseconds(group.Time.QuorumTimeMs);
        await SettleAsync();
        await DeployAndPlanAsync("people", Moving);
        var refusal = await Assert.ThrowsAsync<BackupException>(() => DeployAndPlanAsync("people", options: null));
        Assert.Contains("precedes the migration", refusal.Message, StringComparison.Ordinal);
        await DeployAndPlanAsync("users", options: null);

        async Task DeployAndPlanAsync(string table, TableOptions? options)
        {
            var previous = shop;
            shop = Open(node, table, options);
            await previous.DisposeAsync();
            await SettleAsync();
            Assert.Single(shop.Users);
            await Assert.IsType<GroupBackup>(group.Driver.BackupPort).Rollback.PlanAsync(group.When.Status.Current.Core, time, CancellationToken.None);
        }
    });

    private static Shop Open(Network node, string table, TableOptions? options = null) => node.Collections.Database("main", schema => new Shop(schema, table, options));

    private async Task SettleAsync() => await _world.DelayAsync(TimeSpan.FromSeconds(20));

    private async Task<(Network Node, Shop Shop)> StartAsync(CollectionOptions? options = null, string? backup = null)
    {
        var node = await _world.StartAsync("databases", new NetworkOptions { Replicas = 1, Backup = backup });
        var shop = node.Collections.Database("main", static schema => new Shop(schema, "users", options: null), options);
        await shop.Users.SetAsync(1, new("a"));
        return (node, shop);
    }

    private sealed record User(string Email);

    private sealed class Shop(DatabaseSchema schema, string table, TableOptions? options) : Database(schema)
    {
        public Table<int, int> Stock { get; } = schema.Table<int, int>("stock");

        public Table<int, User> Users { get; } = schema.Table<int, User>(table, options);
    }
}
