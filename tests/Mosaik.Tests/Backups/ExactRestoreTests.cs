using System.IO.Compression;
using System.Text.RegularExpressions;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Simulation.Backups;
using Mosaik.Testing;

namespace Mosaik.Tests.Backups;

/// <summary><c>RestoreFrom</c> yields the requested state and keeps the writes that follow, or it refuses before it changes anything.</summary>
public sealed partial class ExactRestoreTests : IDisposable
{
    private const string Url = "file:///backups/shop";

    private readonly SimulatedWorld _world = new();
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private readonly SimulatedStore _store;

    public ExactRestoreTests() => _store = new(_world.Time, new SimulationRandom(1)) { MaxLatencyMs = 20 };

    private string Name => Assert.IsType<string>(LostCluster.FindName(_store.Objects));

    private string Now => BackupLocation.FormatTime(_world.Time.GetUtcNow().ToUnixTimeMilliseconds());

    public void Dispose()
    {
        _world.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_silent_cluster_keeps_its_backup_unless_the_restore_names_it(bool copiesClusterId) => _world.Run(async () =>
    {
        var access = CreateAccess();
        var production = await StartAsync(new(), store: access);
        await production.OrderAsync(1);
        access.IsDown = static _ => true;
        _world.Isolate(production.Nodes);

        var options = new NetworkOptions { RestoreFrom = Url, ClusterId = copiesClusterId ? $"{production.Nodes[0].Groups.Context.Cluster.Id}" : null };
        await AssertRefusedAsync(options, $"set Mosaik:RestoreReplaces to {Name}", replicas: 3);
        await AssertRefusedAsync(options with { RestoreReplaces = "01234567-1" }, $"set Mosaik:RestoreReplaces to {Name}");
        access.IsDown = static _ => false;
        await production.OrderAsync(2);
        await production.OrderAsync(3);
        production.Crash();

        await (await StartAsync(options with { RestoreReplaces = Name })).AssertOrdersAsync(1, 2, 3);
    }, TimeSpan.FromHours(1));

    [Fact]
    public void A_copy_of_the_settings_of_a_restored_cluster_does_not_name_that_cluster() => _world.Run(async () =>
    {
        await LoseAsync(await StartAsync(new()));
        var (options, access) = (new NetworkOptions { RestoreFrom = Url, RestoreReplaces = Name }, CreateAccess());
        var production = await StartAsync(options, store: access);
        await production.AssertOrdersAsync(1);
        await production.OrderAsync(2);
        access.IsDown = static _ => true;
        _world.Isolate(production.Nodes);

        Assert.NotEqual(options.RestoreReplaces, Name);
        await AssertRefusedAsync(options, $"set Mosaik:RestoreReplaces to {Name}");
    });

    [Fact]
    public void The_first_refusal_names_both_settings_and_one_replica_with_the_name_suffices() => _world.Run(async () =>
    {
        await LoseAsync(await StartAsync(new(), replicas: 3));
        await AssertRefusedAsync(new(), $"set Mosaik:RestoreFrom to that URL and Mosaik:RestoreReplaces to {Name}");

        // The replica with the name has the highest id, so it must not defer to the others.
        var keys = Enumerable.Range(0, 3).Select(static i => SecretKey.FromText($"the identity of the replica number {i}")).OrderBy(static key => key.PeerId).ToList();
        var shop = new Shop(_world);
        foreach (var key in keys)
        {
            await shop.AddAsync(Complete(new() { RestoreFrom = Url, RestoreReplaces = key == keys[^1] ? Name : null, SecretKey = key }, replicas: 3, _store));
            await WaitAsync(20);
        }

        await shop.AssertOrdersAsync(1);
    });

    [Theory, InlineData(1), InlineData(2)]
    public void A_named_cluster_that_runs_is_not_replaced_after_lost_responses(int lostResponses) => _world.Run(async () =>
    {
        var access = CreateAccess();
        var production = await StartAsync(new(), store: access);
        await production.OrderAsync(1);
        _world.Isolate(production.Nodes);
        access.BeforeRead = name => name == ChallengeRules.Flag && lostResponses-- > 0 ? WaitAsync(600) : Task.CompletedTask;

        await AssertRefusedAsync(new() { RestoreFrom = Url, RestoreReplaces = Name }, "a running cluster still writes");
        await production.OrderAsync(2);
        await production.OrderAsync(3);
    });

    [Fact]
    public void A_time_after_the_end_of_the_backup_is_refused_with_the_time_that_restores() => _world.Run(async () =>
    {
        var shop = await StartAsync(new());
        await shop.OrderAsync(1);
        _store.IsDown = static _ => true;
        await shop.OrderAsync(2);
        var time = Now;
        shop.Crash();
        await WaitAsync(1);
        _store.IsDown = static _ => false;

        var options = new NetworkOptions { RestoreReplaces = Name };
        var refusal = await AssertRefusedAsync(options with { RestoreFrom = $"{Url}@{time}" }, "the backup ends at");
        await (await StartAsync(options with { RestoreFrom = $"{Url}@{TimePattern.Match(refusal).Value}" })).AssertOrdersAsync(1);
    });

    [Theory, InlineData(false, 1), InlineData(true, 1), InlineData(false, 3), InlineData(true, 3)]
    public void The_later_writes_of_another_group_prove_a_time_only_for_a_group_that_was_idle(bool isStalled, int replicas) => _world.Run(async () =>
    {
        var shop = await StartAsync(new(), replicas);
        await shop.OrderAsync(1);
        await shop.Visits[0].SetAsync(0, 0);
        await WaitAsync(150);
        if (isStalled)
        {
            var prefix = BackupNames.GetDataPrefix(Assert.IsType<string>(shop.Nodes[0].Groups.Context.Backup?.GetOpenGroups().Single(static group => group.Name == "orders").GroupDirectory));
            _store.IsDown = name => name.StartsWith(prefix, StringComparison.Ordinal) && !name.EndsWith('/');
            await shop.OrderAsync(2);
        }

        var options = new NetworkOptions { RestoreFrom = $"{Url}@{Now}", RestoreReplaces = Name };
        for (var i = 1; i < 6; i++, await WaitAsync(1))
            await shop.Visits[0].SetAsync(i, i);
        shop.Crash();
        await WaitAsync(1);
        _store.IsDown = static _ => false;

        if (isStalled)
            options = options with { RestoreFrom = $"{Url}@{TimePattern.Match(await AssertRefusedAsync(options, "the backup lacks writes")).Value}" };
        await (await StartAsync(options)).AssertOrdersAsync(1);
    }, TimeSpan.FromHours(1));

    [Theory, InlineData(1), InlineData(3)]
    public void A_time_after_the_first_write_of_a_group_that_has_never_uploaded_is_refused(int replicas) => _world.Run(async () =>
    {
        var shop = await StartAsync(new(), replicas);
        await shop.Visits[0].SetAsync(0, 0);
        await WaitAsync(10);
        var directory = Assert.IsType<string>(shop.Nodes[0].Groups.Context.Backup?.GetOpenGroups().Single(static group => group.Name == "orders").GroupDirectory);
        _store.IsDown = name => name == BackupNames.GetEpochRecordName(directory, 1);
        await shop.OrderAsync(1);
        var options = new NetworkOptions { RestoreFrom = $"{Url}@{Now}", RestoreReplaces = Name };
        await WaitAsync(6);
        await shop.Visits[0].SetAsync(1, 1);
        await WaitAsync(2);
        shop.Crash();
        await WaitAsync(1);
        _store.IsDown = static _ => false;

        var refusal = await AssertRefusedAsync(options, "the backup lacks writes");
        await (await StartAsync(options with { RestoreFrom = $"{Url}@{TimePattern.Match(refusal).Value}" })).AssertOrdersAsync();
    }, TimeSpan.FromHours(1));

    [Fact]
    public void The_names_of_the_frozen_records_are_unchanged()
    {
        var (names, epoch) = (File.ReadAllLines(Repository.Vectors("backup-records-1.txt")), new EpochName("000102030405060708090a0b0c0d0e0f", 1, "history"));
        Assert.Equal(names[0], BackupNames.GetMissingGroupName("000102030405060708090a0b0c0d0e0f", 1_735_689_600_000));
        Assert.Equal(names[1], BackupNames.GetIdleName(epoch, (10, 12)));
        var index = Assert.Single(BackupIndex.ParseAll([names[1]]));
        Assert.Equal((8UL, 12UL), (index.SkipIdleEntries(epoch, 8), index.SkipIdleEntries(epoch, 9)));
    }

    [Fact]
    public void A_time_in_doubt_is_refused_and_both_ends_of_the_interval_restore_exactly() => _world.Run(async () =>
    {
        var shop = await StartAsync(new(), replicas: 3);
        await shop.OrderAsync(1);
        await shop.OrderAsync(2);
        _store.IsDown = static _ => true;
        await shop.OrderAsync(3);
        var time = Now;

        // The next leader cannot date the writes of a map.
        await shop.Nodes.SelectMany(static node => node.Groups.Drivers).Single(static driver => driver is { Backup.Name: "orders", Status.Current.Core.IsLeader: true }).StepDownAsync();
        await WaitAsync(30);
        _store.IsDown = static _ => false;
        await WaitAsync(30);
        await shop.OrderAsync(4);
        shop.Crash();

        var options = new NetworkOptions { RestoreFrom = $"{Url}@{time}", RestoreReplaces = Name };
        var refusal = await AssertRefusedAsync(options, "the backup cannot prove the state of that time");
        var times = TimePattern.Matches(refusal);
        Assert.Contains($"choose {times[2].Value}", refusal, StringComparison.Ordinal);
        shop = await StartAsync(options with { RestoreFrom = $"{Url}@{times[2].Value}" });
        await shop.AssertOrdersAsync(1, 2);
        shop.Crash();
        await (await StartAsync(new() { RestoreFrom = $"{Url}@{times[1].Value}", RestoreReplaces = Name })).AssertOrdersAsync(1, 2, 3);
    }, TimeSpan.FromHours(1));

    [Theory, InlineData(1), InlineData(3)]
    public void A_restored_cluster_serves_only_when_a_second_loss_would_keep_its_writes(int replicas) => _world.Run(async () =>
    {
        var shop = await StartAsync(new(), replicas);
        await shop.OrderAsync(1);
        var source = $"{Url}@{Now}";
        await WaitAsync(1);
        await shop.OrderAsync(2);
        shop.Crash();

        _store.IsDown = static name => name.Contains("/00000002/state-", StringComparison.Ordinal);
        shop = await StartAsync(new() { RestoreFrom = source, RestoreReplaces = Name }, replicas);
        var writes = Task.WhenAll(shop.Orders.Select(static async orders => await orders.SetAsync(3, 3)));
        await WaitAsync(60);
        Assert.False(writes.IsCompleted);
        Assert.All(shop.Nodes, static node => Assert.Contains("waits until Mosaik:Backup has the restored data", $"{node.CheckReadiness()}", StringComparison.Ordinal));

        _store.IsDown = static _ => false;
        await writes;
        await WaitAsync(2); // the normal lag of a backup
        shop.Crash();
        await WaitAsync(1);
        await (await StartAsync(new() { RestoreFrom = source, RestoreReplaces = Name }, replicas)).AssertOrdersAsync(1, 3);
    });

    [Fact]
    public void A_new_table_that_waits_for_a_restored_database_does_not_delay_the_commit() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 1, Backup = new Uri(_folder.CreateSubdirectory("production").FullName).AbsoluteUri };
        await using (var production = await _world.StartAsync("shop", options))
            await production.Collections.Database("main", static schema => new Main(schema)).Rows.SetAsync(1, 1);

        var node = await _world.StartAsync("staging", options with { RestoreFrom = options.Backup, Backup = new Uri(_folder.CreateSubdirectory("staging").FullName).AbsoluteUri });
        var database = node.Collections.Database("main", static schema => new Main(schema));
        node.Collections.Table<int, int>("added");
        await WaitAsync(10);
        Assert.True(node.CheckReadiness().IsReady, $"{node.CheckReadiness()}");
        Assert.Single(database.Rows);
    });

    [Fact]
    public void The_sample_with_a_retired_name_a_released_hold_and_missing_writes_is_read() => _world.Run(async () =>
    {
        ZipFile.ExtractToDirectory(Repository.Vectors("backup-format-1-replaced.zip"), _folder.FullName);
        var stored = new Shop(_world);
        await stored.AddAsync(new() { Replicas = 1, DataDirectory = Path.Combine(_folder.FullName, "data"), SecretKey = SecretKey.FromText("the stored node") });
        await stored.AssertOrdersAsync(1, 3, 4);
        await stored.Nodes[0].DisposeAsync();

        var backup = Path.Combine(_folder.FullName, "backup");
        foreach (var file in Directory.GetFiles(backup, "*", SearchOption.AllDirectories))
            _store.Objects[Path.GetRelativePath(backup, file).Replace('\\', '/')] = File.ReadAllBytes(file);
        await AssertRefusedAsync(new() { RestoreFrom = Url, RestoreReplaces = "3c27b4f0-1" }, "set Mosaik:RestoreReplaces to 3c27b4f0-2");
        await AssertRefusedAsync(new() { RestoreFrom = $"{Url}@2025-01-01T00:01:10.027Z", RestoreReplaces = "3c27b4f0-2" }, "the backup lacks writes");
        await (await StartAsync(new() { RestoreFrom = Url, RestoreReplaces = "3c27b4f0-2" })).AssertOrdersAsync(1, 3);
    });

    [GeneratedRegex(@"\d{4}-\d\d-\d\dT[\d:.]+Z")]
    private static partial Regex TimePattern { get; }

    private static NetworkOptions Complete(NetworkOptions options, int replicas, SimulatedStore store) =>
        options with { Replicas = replicas, Backup = Url, AdjustBackup = settings => settings with { StoreFactory = _ => store } };

    // One site's access to the store, which can fail while the other site's access works.
    private SimulatedStore CreateAccess() => new(_world.Time, new SimulationRandom(2)) { Objects = _store.Objects, MaxLatencyMs = 20 };

    private async Task<Shop> StartAsync(NetworkOptions options, int replicas = 1, SimulatedStore? store = null)
    {
        var shop = new Shop(_world);
        while (shop.Nodes.Count < replicas)
            await shop.AddAsync(Complete(options, replicas, store ?? _store));
        return shop;
    }

    private async Task<string> AssertRefusedAsync(NetworkOptions options, string cause, int replicas = 1)
    {
        var (epochs, shop) = (CountEpochs(), await StartAsync(options, replicas));
        await WaitAsync(90);
        var reasons = shop.Nodes.ConvertAll(static node => $"{node.CheckReadiness()}");
        Assert.True(reasons.TrueForAll(reason => reason.Contains(cause, StringComparison.Ordinal)), reasons[0]);
        Assert.Equal(epochs, CountEpochs());
        shop.Crash();
        return reasons[0];

        int CountEpochs() => _store.Objects.Keys.Count(static name => name.EndsWith("/history", StringComparison.Ordinal));
    }

    private static async Task LoseAsync(Shop shop)
    {
        await shop.OrderAsync(1);
        shop.Crash();
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private sealed class Main(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");
    }

    private sealed class Shop(SimulatedWorld world)
    {
        public List<Network> Nodes { get; } = [];

        public List<Map<int, int>> Orders { get; } = [];

        public List<Map<int, int>> Visits { get; } = [];

        public async Task AddAsync(NetworkOptions options)
        {
            Nodes.Add(await world.StartAsync("shop", options));
            Orders.Add(Nodes[^1].Collections.Map<int, int>("orders", new() { WriteTimeout = TimeSpan.FromMinutes(5) }));
            Visits.Add(Nodes[^1].Collections.Map<int, int>("visits"));
        }

        /// <summary>Writes an order, and gives a working backup the time to upload it.</summary>
        public async Task OrderAsync(int number)
        {
            await Orders[0].SetAsync(number, number);
            await world.DelayAsync(TimeSpan.FromSeconds(6));
        }

        public async Task AssertOrdersAsync(params int[] expected)
        {
            await world.DelayAsync(TimeSpan.FromSeconds(40));
            Assert.All(Nodes, static node => Assert.True(node.CheckReadiness().IsReady, $"{node.CheckReadiness()}"));
            Assert.All(Orders, orders => Assert.Equal(expected, orders.Keys.Order()));
        }

        public void Crash() => Nodes.ForEach(world.Crash);
    }
}
