using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using Account = Mosaik.Tests.Codecs.MigrationTests.Account;

namespace Mosaik.Tests.Backups;

/// <summary>A replica with an empty disk learns from the backup that a group's definition has changed.</summary>
public sealed class ChangedDefinitionBackupTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory(), _data = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new();

    private NetworkOptions Options => new() { Replicas = 1, Backup = new Uri(_store.FullName).AbsoluteUri };

    private NetworkOptions StoredOptions => Options with { DataDirectory = _data.FullName, SecretKey = SecretKey.FromText("the stored node") };

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
        _data.Delete(recursive: true);
    }

    [Theory]
    [InlineData(false, false, null, "other options"), InlineData(true, true, "tally", "another Signature")]
    [InlineData(true, false, "tally", "another Signature"), InlineData(true, false, null, "another Signature")]
    public void A_restore_does_not_start_a_changed_group_empty(bool changesSignature, bool isHosted, string? name, string reason) => _world.Run(async () =>
    {
        var options = new GroupOptions { IsHosted = isHosted, Name = name };
        var node = await _world.StartAsync("shop", Options);
        var group = node.Groups.Join(StoredWorld.Key, new Tally(), options);
        await group.When.Online();
        await group.ExecuteAsync(10);
        await WaitAsync();
        await node.DisposeAsync();

        node = await _world.StartAsync("shop", Options.Restoring());
        var changed = node.Groups.Join(StoredWorld.Key, new Tally(changesSignature ? "v2" : "v1"), options with { RepeatableCalls = !changesSignature });
        await WaitAsync();
        Assert.False(changed.IsOnline);
        Assert.Contains(reason, changed.MissingVoters, StringComparison.Ordinal);

        // A program that opens both leaves nothing behind.
        group = node.Groups.Join(StoredWorld.Key, new Tally(), options);
        await WaitAsync();
        Assert.Equal((10, true), ((await group.QueryAsync(default)).Result, changed.IsOnline));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_backup_from_before_or_after_a_migration_is_restored(bool isHosted) => _world.Run(async () =>
    {
        var options = new GroupOptions { IsHosted = isHosted, Name = isHosted ? "tally" : null };
        var migration = GroupMigration.From(static () => new Tally(), static (Tally old) => 100 * old.Query(default));
        var node = await _world.StartAsync("shop", Options);
        await node.Groups.Join(StoredWorld.Key, new Tally(), options).ExecuteAsync(10, new CallOptions());

        // The first restore finds only the source, the second finds both groups, and the third runs without the declaration.
        foreach (var (declaration, sum) in ((GroupMigration?, long)[])[(migration, 1000), (migration, 1001), (null, 1002)])
        {
            await WaitAsync();
            await node.DisposeAsync();
            node = await _world.StartAsync("shop", Options.Restoring());
            var group = node.Groups.Join(StoredWorld.Key, new TypedTally("v2"), options with { Migration = declaration });
            await WaitAsync();
            Assert.True(group.IsOnline && node.CheckReadiness().IsReady, $"{node.CheckReadiness()}");
            Assert.Equal(sum, (await group.QueryAsync(default)).Result);
            await group.ExecuteAsync(1);
        }
    });

    [Theory, Slow]
    [InlineData(null, true), InlineData("old", true), InlineData("old", false)]
    public void A_new_replica_of_a_known_cluster_does_not_start_empty_with_another_secret(string? before, bool hasClusterId) => _world.Run(async () =>
    {
        var blue = await _world.StartAsync("shop", Options);
        await Open(blue, "other", secret: null).SetAsync(1, 1);
        await Open(blue, "orders", before).SetAsync(1, 1);
        await WaitAsync();

        var clusterId = hasClusterId ? $"{blue.Groups.Context.Cluster.GetKnownIds()[0]}" : null;
        var green = await _world.StartAsync("shop", Options with { ClusterId = clusterId });
        Open(green, "other", secret: null);
        var orders = Open(green, "orders", "new");
        await WaitAsync();
        Assert.False(orders.When.Online().IsMet);
        Assert.Matches(before is null ? "exists on .*Secret.*AllowEmptyStart" : "another Secret.*AllowEmptyStart.*tenant", orders.MissingVoters);

        // An application with a secret per tenant opens both.
        Open(green, "orders", before);
        await WaitAsync();
        Assert.True(orders.When.Online().IsMet);
    });

    [Fact]
    public void A_process_opens_one_tenant_after_another() => _world.Run(async () =>
    {
        var (_, options) = await StartClusterAsync(Options);
        var node = await _world.StartAsync("shop", options);
        Open(node, "other", secret: null);
        foreach (var tenant in (string[])["a", "b", "c"])
            await WriteAndCloseAsync(Open(node, "orders", tenant));
    });

    [Fact]
    public void A_tenant_in_the_data_directory_blocks_the_next_one_unless_it_may_start_empty() => _world.Run(async () =>
    {
        var (node, options) = await StartClusterAsync(StoredOptions);
        await WriteAndCloseAsync(Open(node, "orders", "a"));
        await node.DisposeAsync();

        node = await _world.StartAsync("shop", options);
        Open(node, "other", secret: null);
        await using (var refused = Open(node, "orders", "b"))
        {
            await WaitAsync();
            Assert.Contains("AllowEmptyStart", refused.MissingVoters, StringComparison.Ordinal);
        }

        await WriteAsync(node.Collections.Map<int, int>("orders", new() { Secret = UniqueId.From("b"), AllowEmptyStart = true }));
    });

    [Fact]
    public void A_new_replica_starts_a_tenant_that_a_peer_has_beside_the_earlier_one() => _world.Run(async () =>
    {
        var (blue, options) = await StartClusterAsync(Options);
        await WriteAsync(Open(blue, "orders", "a"));
        var green = await _world.StartAsync("shop", options);
        Open(green, "other", secret: null);
        var orders = Open(green, "orders", "b");
        await WaitAsync();
        Assert.False(orders.When.Online().IsMet);

        // This peer has both collections open, but only the new replica can bootstrap the second one.
        blue.Collections.Map<int, int>("orders", new() { Secret = UniqueId.From("b"), Role = GroupRole.Learner });
        await WriteAsync(orders);
    });

    [Fact]
    public void Stored_groups_with_different_keys_may_share_a_name_if_they_may_start_empty() => _world.Run(async () =>
    {
        foreach (var room in (string[])["a", "b"])
        {
            await using var node = await _world.StartAsync("shop", StoredOptions);
            Open(node, "other", secret: null);
            var group = node.Groups.Join(GroupKey.FromName(StoreId.From("room"), UniqueId.From(room)), new Tally(), new GroupOptions { Name = "room", AllowEmptyStart = room == "b" });
            await WaitAsync();
            Assert.True(group.IsOnline, group.MissingVoters);
            await group.ExecuteAsync(1);
            await WaitAsync();
        }
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_restore_does_not_start_a_table_empty_that_has_moved_into_or_out_of_a_database(bool movesIn) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", Options);
        await OpenTable(!movesIn).SetAsync(1, new("a"));
        await RestoreAsync();
        var table = OpenTable(movesIn);
        await WaitAsync();
        Assert.False(table.When.Online().IsMet);
        Assert.Contains("the backup has a", string.Join(' ', node.CheckReadiness().Reasons), StringComparison.Ordinal);

        await RestoreAsync();
        table = OpenTable(movesIn, movesIn
            ? TableMigration.From<int, Account, KeyValuePair<int, Account>>("old", static row => [new(row.Key, row.Value)])
            : TableMigration.FromDatabase<int, Account, KeyValuePair<int, Account>>("main", "old", static row => [new(row.Key, row.Value)]));
        await WaitAsync();
        Assert.Single(table);
        if (movesIn && table.SharedInstance.Group is var group)
        {
            var earlier = DateTimeOffset.FromUnixTimeMilliseconds(table.SharedInstance.LastImportTime - 1);
            var rollback = Assert.IsType<Mosaik.Backups.Driver.GroupBackup>(group.Driver.BackupPort).Rollback;
            var refusal = await Assert.ThrowsAsync<BackupException>(() => rollback.PlanAsync(group.When.Status.Current.Core, earlier, CancellationToken.None));
            Assert.Contains("precedes the migration", refusal.Message, StringComparison.Ordinal);
        }

        await RestoreAsync();
        table = OpenTable(movesIn);
        await WaitAsync();
        Assert.Single(table);

        Table<int, Account> OpenTable(bool isInDatabase, CollectionMigration? migration = null) => isInDatabase
            ? node.Collections.Database("main", schema => new Codecs.MigrationTests.Accounts(schema, "old", migration)).Table
            : node.Collections.Table<int, Account>("old", new() { Migration = migration });

        async Task RestoreAsync()
        {
            await WaitAsync();
            await node.DisposeAsync();
            node = await _world.StartAsync("shop", Options.Restoring());
        }
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_database_that_is_not_running_blocks_a_new_table_until_it_is_opened(bool isRestored) => _world.Run(async () =>
    {
        var options = isRestored ? Options : StoredOptions with { Backup = null };
        var node = await _world.StartAsync("shop", options);
        await OpenDatabaseTable().SetAsync(1, new("a"));
        await WaitAsync();
        await node.DisposeAsync();

        node = await _world.StartAsync("shop", isRestored ? options.Restoring() : options);
        var table = node.Collections.Table<int, Account>("unrelated");
        await WaitAsync();
        Assert.Matches("has a database that no running node has opened.*AllowEmptyStart", $"{node.CheckReadiness()}");
        OpenDatabaseTable();
        await WaitAsync();
        Assert.True(table.When.Online().IsMet && node.CheckReadiness().IsReady, $"{node.CheckReadiness()}");
        Assert.Empty(FindUnopenedData());

        Table<int, Account> OpenDatabaseTable() => node.Collections.Database("main", static schema => new Codecs.MigrationTests.Accounts(schema, "old", migration: null)).Table;

        IEnumerable<Finding> FindUnopenedData() => node.Local.Findings.GetFindings().Where(static finding => finding.Code == "unopened-data");
    });

    [Fact]
    public void The_backup_of_a_database_continues_while_a_table_is_being_filled() => _world.Run(async () =>
    {
        var failing = CollectionMigration.FromMap<int, int, Account>("old", static _ => throw new InvalidOperationException("The conversion fails."));
        var node = await _world.StartAsync("shop", Options);
        await WriteAsync(Open(node, "old", secret: null));
        OpenTable("new", failing);
        await OpenTable("neighbor", migration: null).SetAsync(1, new("a"));
        await WaitAsync();
        await node.DisposeAsync();

        node = await _world.StartAsync("shop", Options.Restoring());
        var (neighbor, table) = (OpenTable("neighbor", migration: null), OpenTable("new", migration: null));
        await WaitAsync();
        Assert.Single(neighbor);
        Assert.ThrowsAny<CollectionOfflineException>(() => table.Count);

        Table<int, Account> OpenTable(string name, CollectionMigration? migration) =>
            node.Collections.Database("main", schema => new Codecs.MigrationTests.Accounts(schema, name, migration)).Table;
    });

    // Returns the first node of a cluster, and the options with which later nodes require that cluster.
    private async Task<(Network Node, NetworkOptions Options)> StartClusterAsync(NetworkOptions options)
    {
        var node = await _world.StartAsync("shop", options);
        await WriteAsync(Open(node, "other", secret: null));
        return (node, options with { ClusterId = $"{node.Groups.Context.Cluster.GetKnownIds()[0]}" });
    }

    private async Task WriteAsync(Map<int, int> map)
    {
        await WaitAsync();
        Assert.True(map.When.Online().IsMet, map.MissingVoters);
        await map.SetAsync(1, 1);
        await WaitAsync();
    }

    private async Task WriteAndCloseAsync(Map<int, int> map)
    {
        await WriteAsync(map);
        await map.DisposeAsync();
    }

    private static Map<int, int> Open(Network node, string name, string? secret) =>
        node.Collections.Map<int, int>(name, new() { Secret = secret is null ? default(UniqueId?) : UniqueId.From(secret) });

    private Task WaitAsync() => _world.DelayAsync(TimeSpan.FromSeconds(90));
}
