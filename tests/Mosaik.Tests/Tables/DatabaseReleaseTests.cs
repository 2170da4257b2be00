using Mosaik.Collections;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Releases that rename a table, or add a unique index to a table that has duplicates.</summary>
public sealed class DatabaseReleaseTests : IDisposable
{
    // A Declare command with the tables $sequences and b, after the rename from a to b. Released databases hold these bytes, so never change them.
    private const string StoredDeclaration =
        "0B00020A2473657175656E63657315616C6C6F633A3A737472696E673A3A537472696E6708706F73746361726403693634000000016203693634046A"
        + "736F6E0C666F726D61743A3A6A736F6E0000015537636632326430346663313064313161203137333536383936323032303020636F6D706C65746520"
        + "3120346166616337386634346166343564653735636336666461373739623132373320352038207365616C65640000";

    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new();
    private Database? _release;

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_sequence_repeats_no_id_after_two_renames(bool keepsRow) => _world.Run(async () =>
    {
        var node = await StartAsync();
        var shop = await DeployAsync<User>(node, "a");
        for (var i = 0; i < 3; i++)
            await shop.TransactAsync(t => t.Set(shop.Rows, t.Next(shop.Ids), new("a")));
        await shop.TransactAsync(t => t.RemoveRange(shop.Rows, keepsRow ? 2L : 1L, 4L));
        await DeployAsync<User>(node, "b", From("a"));
        await DeployAsync<User>(node, "c", From("b"));
        shop = await DeployAsync<User>(node, "c");
        Assert.Equal(4, await shop.TransactAsync(t => t.Next(shop.Ids)));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_sequence_repeats_no_id_after_a_move_to_another_database(bool isRestored) => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 1, Backup = isRestored ? new Uri(_store.FullName).AbsoluteUri : null };
        var node = await _world.StartAsync("databases", options);
        var old = await DeployAsync<User>(node, "a");
        await old.TransactAsync(t => t.Set(old.Rows, t.Next(old.Ids), new("a")));
        var last = await old.TransactAsync(t => t.Next(old.Ids));
        if (isRestored)
        {
            await SettleAsync();
            await node.DisposeAsync();
            node = await _world.StartAsync("databases", options.Restoring());
            old = await DeployAsync<User>(node, "a");
            last = (long)old.ReadState().SkippedTo;
        }

        var shop = node.Collections.Database("renamed", static schema => new Shop<User>(schema, "a", From("a")));
        await old.DisposeAsync();
        await SettleAsync();
        Assert.Single(shop.Rows);
        Assert.Equal(last + 1, await shop.TransactAsync(t => t.Next(shop.Ids)));
    });

    [Fact]
    public void The_stored_migration_record_and_sequence_counter_keep_their_meaning() => _world.Run(async () =>
    {
        var node = await StartAsync();
        var shop = await DeployAsync<User>(node, "a");
        await shop.Rows.SetAsync(299, new("a"));
        await shop.TransactAsync(t => t.Next(shop.Ids));
        shop = await DeployAsync<User>(node, "b", From("a"));
        var state = shop.ReadState();
        var tables = Assert.IsType<TableCommand.Declare>(TableCommand.Decode(Convert.FromHexString(StoredDeclaration), isDatabase: true)).Tables;

        var stored = Assert.IsType<TableMigrationRecord>(TableMigrationRecord.Of(tables[1]));
        var progress = MigrationRecord.Parse(stored.Progress);
        Assert.Equal(("7cf22d04fc10d11a", 1_735_689_620_200), (stored.Source, stored.ImportTime));
        Assert.Equal(new(IsComplete: true, Term: 1, "4afac78f44af45de75cc6fda779b1273", SourceRevision: 5, TargetRevision: 8) { KeepsSourceSealed = true }, progress);
        Assert.Equal(tables[1].Migration, (stored with { Progress = progress.Encode() }).Encode());

        // Another source would hide the stored record, and another digest would report late writes.
        var written = Assert.IsType<TableMigrationRecord>(TableMigrationRecord.Of(state.Catalog.FindTable(tables[1].Id)));
        Assert.Equal((stored.Source, progress.Digest), (written.Source, MigrationRecord.Parse(written.Progress).Digest));

        Assert.Null(SchemaReconciler.FindConflict(Assert.IsType<CatalogTable>(state.Catalog.FindTable(tables[0].Id)), tables[0]));
        var counter = state.GetTree(tables[0].Id)[2]; // after the counter and the watermark of the table a
        Assert.Equal(("620000", "02016202D804"), (Convert.ToHexString(counter.KeyBytes), Convert.ToHexString(counter.Bytes)));
        Assert.Equal(301, await shop.TransactAsync(t => t.Next(shop.Ids)));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_rename_without_a_migration_is_refused(bool isPostcard) => _world.Run(async () =>
    {
        var (node, options) = (await StartAsync(), new TableOptions { Format = isPostcard ? DatumFormat.Postcard : null });
        await DeployAsync<User>(node, "empty", options);
        await WriteAsync("users", new User("a"));
        await AssertRefusedAsync(node, await DeployAsync<User>(node, "people", options));
        Assert.Empty((await DeployAsync<User>(node, "people", options with { AllowEmptyStart = true })).Rows);
        await WriteAsync("guests", new Guest("a"));
        await WriteAsync("teams", new List<User>());
        foreach (var name in (string[])["a", "b"])
        {
            await WriteAsync($"numbers-{name}", 1);
            await WriteAsync($"pairs-{name}", (1, 2));
            await WriteAsync($"times-{name}", DateTimeOffset.UnixEpoch);
        }

        async Task WriteAsync<T>(string table, T value) => await (await DeployAsync<T>(node, table, options)).Rows.SetAsync(1, value);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void The_source_of_a_migration_does_not_block_another_new_table(bool ignoresLateWrites) => _world.Run(async () =>
    {
        var (node, options) = (await StartAsync(), new CollectionOptions { IgnoreLateWrites = ignoresLateWrites });
        var old = node.Collections.Database("main", static schema => new Shop<User>(schema, "users", options: null), options);
        await old.Rows.SetAsync(1, new("a"));
        var shop = node.Collections.Database("main", static schema =>
        {
            schema.Table<long, User>("admins");
            return new Shop<User>(schema, "people", From("users"));
        }, options);
        await old.DisposeAsync();
        await SettleAsync();
        Assert.Single(shop.Rows);
    });

    [Fact]
    public void A_backup_from_before_a_rename_needs_the_migration() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 1, Backup = new Uri(_store.FullName).AbsoluteUri };
        var node = await _world.StartAsync("databases", options);
        await (await DeployAsync<User>(node, "users")).Rows.SetAsync(1, new("a"));
        await SettleAsync();
        await node.DisposeAsync();
        node = await _world.StartAsync("databases", options.Restoring());
        await AssertRefusedAsync(node, await DeployAsync<User>(node, "people"));
        Assert.Single((await DeployAsync<User>(node, "people", From("users"))).Rows);
    });

    [Fact]
    public void A_release_with_an_unenforced_index_finds_no_duplicate_and_takes_no_job() => _world.Run(async () =>
    {
        var node = await StartAsync();
        var old = await DeployAsync<User>(node, "users");
        await old.Rows.SetAsync(1, new("a"));
        await old.Rows.SetAsync(2, new("a"));
        var queue = node.Jobs.WorkQueue<long>("signups");
        await queue.EnqueueAsync(3);
        var shop = node.Collections.Database("main", static schema => new IndexedShop(schema));
        List<int> attempts = [];
        _ = queue.ProcessAsync(async (job, cancellationToken) =>
        {
            attempts.Add(job.Attempt);
            await shop.Users.SetAsync(job.Value, new("b"), cancellationToken: cancellationToken);
        });
        await SettleAsync();

        Assert.Empty(attempts);
        Assert.Contains("several rows", Assert.ThrowsAny<CollectionOfflineException>(() => shop.ByEmail.Find("a")).Message, StringComparison.Ordinal);
        Assert.ThrowsAny<CollectionOfflineException>(() => shop.Snapshot().Find(shop.ByEmail, "a"));
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await shop.ByEmail.GetAsync("a"));
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await shop.TransactAsync(t => t.Find(shop.ByEmail, "a")));
        await shop.Users.RemoveAsync(shop.ByEmail.Matching("a").First().Key);
        await SettleAsync();
        Assert.Equal(2, shop.ByEmail.Find("a")?.Key);
        Assert.Equal(1, Assert.Single(attempts));
    });

    private static TableOptions From(string table) => new()
    {
        Migration = TableMigration.FromDatabase<long, User, KeyValuePair<long, User>>("main", table, static row => [new(row.Key, row.Value)]),
    };

    private static async Task AssertRefusedAsync(Network node, Shop<User> shop)
    {
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await shop.Rows.GetAsync(1));
        Assert.Contains("To rename 'users' to 'people'", error.Message, StringComparison.Ordinal);
        Assert.False(node.CheckReadiness().IsReady);
    }

    private async Task<Network> StartAsync() => await _world.StartAsync("databases", new NetworkOptions { Replicas = 1 });

    private async Task SettleAsync() => await _world.DelayAsync(TimeSpan.FromSeconds(20));

    private async Task<Shop<T>> DeployAsync<T>(Network node, string table, TableOptions? options = null)
    {
        await using var replica = node.Collections.OpenRawDatabase("main", options: null); // keeps the rows in memory between two releases
        if (_release is not null)
            await _release.DisposeAsync();
        var shop = node.Collections.Database("main", schema => new Shop<T>(schema, table, options));
        _release = shop;
        await SettleAsync();
        return shop;
    }

    public sealed record User(string Email);

    public sealed record Guest(string Email);

    private sealed class Shop<T> : Database
    {
        public Shop(DatabaseSchema schema, string table, TableOptions? options)
            : base(schema) => Ids = schema.Sequence(Rows = schema.Table<long, T>(table, options));

        public Table<long, T> Rows { get; }

        public TableSequence Ids { get; }
    }

    private sealed class IndexedShop : Database
    {
        public IndexedShop(DatabaseSchema schema)
            : base(schema) => ByEmail = schema.UniqueIndex(Users = schema.Table<long, User>("users"), static user => user.Email);

        public Table<long, User> Users { get; }

        public UniqueIndex<string, long, User> ByEmail { get; }
    }
}
