using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Simulation.Disks;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Codecs;

/// <content>A table moves into, within and out of a database.</content>
public sealed partial class MigrationTests
{
    public enum Move
    {
        IntoNewDatabase,
        IntoExistingDatabase,
        Within,
        Out,
    }

    [Theory, Slow, InlineData(Move.IntoNewDatabase), InlineData(Move.IntoExistingDatabase), InlineData(Move.Within), InlineData(Move.Out)]
    public void A_table_moves_in_a_rolling_update_and_a_rollback_is_noticed(Move move) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var tables = Array.ConvertAll(hosts, host => OpenBefore(host, move));
        await ReadyAsync(hosts);
        await tables[2].SetAsync(9, new("ephemeral"), RowLifetime.ThisProcess);
        for (var i = 0; i < hosts.Length; i++)
        {
            await tables[i].SetAsync(i, new($"{i}"), TimeSpan.FromDays(1));
            await UpdateAsync(i, host => OpenAfter(host, move));
            if (i < hosts.Length - 1)
                Assert.Equal(OfflineReason.MigrationPending, Assert.ThrowsAny<CollectionOfflineException>(() => tables[i].Count).Reason);
        }

        await HasRowsAsync(3, tables);
        Assert.All(tables[0], static row => Assert.NotNull(row.ExpiresAt));
        await tables[0].RemoveAsync(0);
        foreach (var isDeclared in (bool[])[false, true])
        {
            for (var i = 0; i < hosts.Length; i++)
            {
                await UpdateAsync(i, host => OpenAfter(host, move, isDeclared));
                await HasRowsAsync(2, tables[i]);
            }
        }

        await RestartAsync(hosts);
        tables = Array.ConvertAll(hosts, host => OpenBefore(host, move));
        if (move is Move.Within or Move.IntoExistingDatabase) // the old release's database has a write to the target, so the rollback needs a decision
        {
            await World.DelayAsync(20);
            Assert.True(!hosts[0].Node.CheckReadiness().IsReady && Mentions(hosts[0], "is outdated"), $"{hosts[0].Node.CheckReadiness()}");
            await RestartAsync(hosts);
            tables = Array.ConvertAll(hosts, host => OpenBefore(host, move, acceptsRollback: true));
        }

        await HasRowsAsync(3, tables);
        await World.DelayAsync(10);
        await tables[0].SetAsync(5, new("late"));
        await RestartAsync(hosts);
        tables = Array.ConvertAll(hosts, host => OpenAfter(host, move));
        await RefusedAsync(hosts[0], tables[0], "was written after it had been copied");

        async Task UpdateAsync(int i, Func<Host, Table<int, Account>> open)
        {
            await RestartAsync([hosts[i]]);
            tables[i] = open(hosts[i]);
            await ReadyAsync(hosts[i]);
        }
    });

    [Theory, Slow]
    [InlineData(Move.IntoNewDatabase, true), InlineData(Move.IntoNewDatabase, false), InlineData(Move.IntoExistingDatabase, false)]
    [InlineData(Move.Out, true), InlineData(Move.Out, false)]
    public void A_move_without_a_migration_stops_at_the_first_replica(Move move, bool keepsDisk) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var tables = Array.ConvertAll(hosts, host => OpenBefore(host, move));
        await ReadyAsync(hosts);
        await tables[0].SetAsync(1, new("a"));
        await World.DelayAsync(1);
        hosts[0].Disk = keepsDisk ? hosts[0].Disk : _stored.NewDisk();
        var updated = keepsDisk ? hosts : hosts[..1];
        await RestartAsync(updated);

        tables = Array.ConvertAll(updated, host => move == Move.Out ? host.Node.Collections.Table<int, Account>("old", Quorum) : OpenAfter(host, move, isDeclared: false));

        await World.DelayAsync(20);
        await RefusedAsync(hosts[0], tables[0], "TableMigration.From");
        await RestartAsync(hosts);
        await HasRowsAsync(1, Array.ConvertAll(hosts, host => OpenAfter(host, move)));
    });

    [Fact]
    public void A_source_table_with_a_wrong_name_and_a_wrong_key_type_is_refused() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await OpenAccounts(hosts[0], "old", Alone).SetAsync(1, new("a"));
        await RestartAsync(hosts);
        var mistyped = TableMigration.FromDatabase<long, Account, KeyValuePair<int, Account>>("main", "olf", static _ => []);
        await RefusedAsync(hosts[0], OpenAccounts(hosts[0], "new", Alone, mistyped), "the database has the table 'old'");
    });

    [Fact]
    public void A_table_that_has_left_the_schema_does_not_start_empty_beside_its_database() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await OpenAccounts(hosts[0], "old", Alone).SetAsync(1, new("a"));
        await RestartAsync(hosts);
        var (moved, unrelated) = (hosts[0].Node.Collections.Table<int, Account>("old", Alone), hosts[0].Node.Collections.Table<int, Account>("unrelated", Alone));
        var other = hosts[0].Node.Collections.Database("main", static schema => new Accounts(schema, "other", migration: null, allowsEmptyStart: true), Alone);
        await HasRowsAsync(0, other.Table, unrelated);
        await RefusedAsync(hosts[0], moved, "TableMigration.FromDatabase");
        await RefusedAsync(hosts[0], OpenAccounts(hosts[0], "new", Alone, FromDatabase("olf", Alone)), "the database has the table 'old'");
        var mistyped = TableMigration.FromDatabase<long, Account, KeyValuePair<int, Account>>("main", "old", static _ => []);
        await RefusedAsync(hosts[0], OpenAccounts(hosts[0], "newer", Alone, mistyped), "its source has other types");
        await moved.DisposeAsync();
        await RefusedAsync(hosts[0], OpenAccounts(hosts[0], "newest", Alone, FromStandalone(Alone)), "is declared as a standalone table");
    });

    [Fact]
    public void A_new_installation_needs_no_source() => _stored.Run(async () =>
    {
        var host = (await _stored.StartAsync(1))[0];
        await HasRowsAsync(0, OpenAccounts(host, "old", Alone, FromStandalone(Alone)), OpenAccounts(host, "new", Alone, FromDatabase("gone", Alone)));
        await ReadyAsync(host);
    });

    [Fact]
    public void Duplicates_stop_a_move_before_the_source_is_sealed() => _stored.Run(async () =>
    {
        var host = (await _stored.StartAsync(1))[0];
        var old = host.Node.Collections.Table<int, Account>("old", Alone);
        await old.SetAsync(1, new("a"));
        await old.SetAsync(2, new("a"));
        var table = OpenAccounts(host, "old", Alone, FromStandalone(Alone));
        await RefusedAsync(host, table, "the rows 1 and 2 would have the same key");
        await old.SetAsync(2, new("b"));
        await HasRowsAsync(2, table);
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await table.SetAsync(3, new("b")));
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_database_that_is_restored_within_a_copy_serves_no_partial_table(bool hasSource) => _stored.Run(async () =>
    {
        const int RowCount = 4200;
        var hosts = await _stored.StartAsync(1);
        var old = hosts[0].Node.Collections.Table<int, Account>("old", Alone);
        await old.TransactAsync(static t => Enumerable.Range(0, RowCount).ToList().ForEach(key => t.Set(key, new($"{key}"))));
        var table = OpenAccounts(hosts[0], "old", Alone, FromStandalone(Alone));
        _stored.Latency = 0.2;
        await World.UntilAsync(() => table.SharedInstance.Count > 0, 60, "the copy starts");
        var (backup, peer) = (_stored.Copy(Assert.IsType<FakeDisk>(hosts[0].Disk)), hosts[0].Node.Local.Id);
        _stored.Latency = 0.002;
        await _stored.CutPowerAsync(hosts);
        hosts[0].Disk = backup;
        if (!hasSource && hosts[0].FolderOf(old.GroupId) is var folder)
            folder.ListFiles().ToList().ForEach(folder.Delete);
        _stored.Restore(hosts[0], peer, hasSource ? [table.GroupId, old.GroupId] : [table.GroupId], voterCount: 1);

        await RestartAsync(hosts);
        table = OpenAccounts(hosts[0], "old", Alone);
        await RefusedAsync(hosts[0], table, "has an incomplete migration");
        await World.UntilAsync(() => table.SharedInstance.Count > 0, 60, "the copied rows are loaded");
        await RestartAsync(hosts);
        table = OpenAccounts(hosts[0], "old", Alone, FromStandalone(Alone));
        await (hasSource ? HasRowsAsync(RowCount, table) : RefusedAsync(hosts[0], table, "restore the source too"));
    });

    [Fact]
    public void A_running_node_repeats_a_copy_that_its_database_has_lost() => _stored.Run(async () =>
    {
        var host = (await _stored.StartAsync(1))[0];
        var old = OpenAccounts(host, "old", Alone);
        await old.SetAsync(1, new("a"));
        var table = OpenAccounts(host, "new", Alone, FromDatabase("old", Alone));
        await HasRowsAsync(1, table);
        await host.Node.Collections.OpenRawDatabase("main", Alone).DropAsync([table.View.TableId], CancellationToken.None);
        Assert.ThrowsAny<CollectionOfflineException>(() => table.Count);
        await HasRowsAsync(1, table);
        await World.DelayAsync(10);
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await old.SetAsync(2, new("b")));
    });

    private static CollectionMigration FromStandalone(CollectionOptions options) =>
        TableMigration.From<int, Account, KeyValuePair<int, Account>>("old", static row => [new(row.Key, row.Value)], _ => options);

    private static CollectionMigration FromDatabase(string table, CollectionOptions options) =>
        TableMigration.FromDatabase<int, Account, KeyValuePair<int, Account>>("main", table, static row => [new(row.Key, row.Value)], _ => options);

    private static Table<int, Account> OpenAccounts(Host host, string name, CollectionOptions options, CollectionMigration? migration = null) =>
        host.Node.Collections.Database("main", schema => new Accounts(schema, name, migration), options).Table;

    private static Table<int, Account> OpenBefore(Host host, Move move, bool acceptsRollback = false)
    {
        var options = Quorum with { IgnoreLateWrites = acceptsRollback };
        if (move == Move.IntoExistingDatabase)
            OpenAccounts(host, "other", options);
        return move is Move.Within or Move.Out ? OpenAccounts(host, "old", options) : host.Node.Collections.Table<int, Account>("old", Quorum);
    }

    private static Table<int, Account> OpenAfter(Host host, Move move, bool isDeclared = true)
    {
        var migration = !isDeclared ? null : move is Move.Within or Move.Out ? FromDatabase("old", Quorum) : FromStandalone(Quorum);
        return move == Move.Out
            ? host.Node.Collections.Table<int, Account>("old", Quorum with { Migration = migration })
            : OpenAccounts(host, move == Move.Within ? "new" : "old", Quorum, migration);
    }

    private async Task HasRowsAsync(int count, params Table<int, Account>[] tables)
    {
        foreach (var table in tables)
        {
            await World.WithinAsync(table.When.Online().WaitAsync(), 90);
            Assert.Equal(count, (await table.GetSnapshotAsync()).Count(static row => !row.IsEphemeral));
        }
    }

    private async Task RefusedAsync(Host host, Table<int, Account> table, string text)
    {
        for (var second = 0; second < 60 && !Mentions(host, text); second++)
            await World.DelayAsync(1);
        Assert.True(Mentions(host, text), string.Join(' ', host.Node.CheckReadiness().Reasons));
        Assert.Equal((false, false), (host.Node.CheckReadiness().IsReady, table.When.Online().IsMet));
    }

    public sealed record Account(string Email);

    internal sealed class Accounts : Database
    {
        public Accounts(DatabaseSchema schema, string name, CollectionMigration? migration, bool allowsEmptyStart = false)
            : base(schema) => schema.UniqueIndex(
                Table = schema.Table<int, Account>(name, new() { Migration = migration, AllowEmptyStart = allowsEmptyStart }), account => account.Email);

        public Table<int, Account> Table { get; }
    }
}
