using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Quotas;

/// <summary>The memory and disk quotas of complete nodes, in virtual time.</summary>
public sealed class QuotaTests : IDisposable
{
    private const long MiB = 1 << 20;

    private static readonly string Value = new('v', 20_000);

    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_full_node_refuses_growth_of_every_type_and_serves_everything_else() => _world.Run(async () =>
    {
        var node = await StartAsync("2MiB");
        var (table, map, vec) = (TableOf(node), node.Collections.Map<int, string>("map"), node.Collections.Vec<string>("vec"));
        var (set, register) = (node.Collections.Set<string>("set"), node.Collections.Register<string>("register"));
        var (ranked, jobs) = (node.Collections.PriorityQueue<int, int, string>("ranked"), node.Jobs.WorkQueue<string>("jobs"));
        await WaitAsync(20);
        await map.SetManyAsync([new(1, Value), new(2, Value)]);
        await register.WriteAsync(Value);
        await jobs.EnqueueAsync(Value);
        var error = await FillAsync(table);
        Assert.InRange(table.Count, 90, 100);
        Assert.True(error.IsSafeToRepeat);
        Assert.Contains("memory quota of this node (2 MiB of 2 MiB in use)", error.Message, StringComparison.Ordinal);

        var large = Value + Value + Value;
        Task[] growing =
        [
            map.SetAsync(1, large).AsTask(), map.TryCompareExchangeAsync(3, default, new(large)).AsTask(), vec.PushBackAsync(large).AsTask(), set.AddAsync(large).AsTask(),
            register.WriteAsync(large).AsTask(), ranked.SetAsync(1, 1, large).AsTask(), jobs.EnqueueAsync(large).AsTask(),
            vec.PushBackManyAsync(Enumerable.Repeat("", 1000)).AsTask(),
        ];
        foreach (var write in growing)
            await Assert.ThrowsAsync<QuotaExceededException>(() => write);
        await table.SetAsync(0, Value);
        await map.SetAsync(1, Value);
        await register.WriteAsync(Value);
        await WaitAsync(1);
        Assert.Single(_log.Lines, static line => line.Id == 4480);

        _ = jobs.ProcessAsync(static (_, _) => Task.CompletedTask);
        await map.ClearAsync();
        await RemoveAsync(table, 50);
        await vec.PushBackAsync(large);
        await WaitAsync(1);
        Assert.Equal((0, 3 * MiB / 2), (jobs.GetStatistics().Bytes, jobs.GetStatistics().MaxBytes));
        Assert.Single(_log.Lines, static line => line.Id == 4481);
        Assert.Equal(0, node.Groups.Context.Budget.AddInFlight(0));
    });

    [Fact]
    public void The_smallest_voter_decides_and_the_status_names_it() => _world.Run(async () =>
    {
        var tables = await ClusterAsync("off", "64MiB", "2MiB");
        Assert.Contains("memory quota of the voter node-2MiB", (await FillAsync(tables[0])).Message, StringComparison.Ordinal);
        Assert.InRange(tables[0].Count, 90, 104);
        await using var watcher = (await StartAsync("off")).Monitor.CreateWatcher(new WatchSettings());
        var problem = Assert.Single((await watcher.WaitUntilSettledAsync(TimeSpan.FromSeconds(30), default)).Health.Problems);
        Assert.Equal("The memory quota of node-2MiB is full or nearly full.", problem.Summary);
        Assert.Contains("Its largest group is 'rows'", problem.Cause, StringComparison.Ordinal);
        await RemoveAsync(tables[0], 20);
        await WaitAsync(2);
        await tables[0].SetAsync(0, Value);
    });

    [Fact]
    public void Simultaneous_bursts_on_all_voters_stay_within_the_quota() => _world.Run(async () =>
    {
        var tables = await ClusterAsync("2MiB", "2MiB", "2MiB");
        await Assert.ThrowsAsync<QuotaExceededException>(() => Task.WhenAll(Enumerable.Range(0, 600).Select(key => tables[key % 3].SetAsync(key, Value).AsTask())));
        await tables[0].CatchUpAsync();
        Assert.InRange(tables[0].Count, 90, 104 + tables.Length);
    });

    [Fact]
    public void A_replica_that_is_too_small_fetches_nothing_until_the_data_fits() => _world.Run(async () =>
    {
        var table = (await ClusterAsync("4MiB"))[0];
        await FillAsync(table);
        await WaitAsync(2);
        var (small, equal) = (TableOf(await StartAsync("2MiB")), TableOf(await StartAsync("4MiB")));
        await WaitAsync(30);
        Assert.Equal(table.Count, equal.Count);
        Assert.Matches(@"the data needs [34][.\d]* MiB, and its memory quota is 2 MiB", Assert.ThrowsAny<CollectionOfflineException>(() => small.Count).Message);
        Assert.Equal(default, small.Revision);
        await RemoveAsync(table, 150);
        await small.When.Online();
        Assert.Equal(table.Count, small.Count);
    });

    [Fact]
    public void A_learner_does_not_limit_the_writers_and_stops_when_it_is_outgrown() => _world.Run(async () =>
    {
        var map = (await StartAsync("4MiB")).Collections.Map<int, string>("map");
        var learner = (await StartAsync("1MiB")).Collections.MapReader<int, string>("map");
        await learner.When.Online();
        for (var key = 0; key < 150; key++)
            await map.SetAsync(key, Value);
        await WaitAsync(2);
        Assert.Contains("too small", Assert.ThrowsAny<CollectionOfflineException>(() => learner.Count).Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Caches_yield_to_data_and_closed_handles_return_their_memory() => _world.Run(async () =>
    {
        var node = await StartAsync("4MiB");
        var (cache, table) = (node.Collections.Cache<int, string>("cache"), TableOf(node));
        for (var key = 0; key < 300; key++)
            cache.Set(key, Value);
        Assert.InRange(cache.Bytes, 2 * MiB, 4 * MiB);
        await FillAsync(table);
        await WaitAsync(1);
        Assert.InRange(table.Count, 190, 210);
        Assert.InRange(cache.Bytes, 1, MiB / 4);
        Assert.InRange(node.Groups.Context.Memory.TailLimit + node.Collections.DecodedCache.MaxBytes, 1, MiB / 4);
        await cache.DisposeAsync();
        await table.DisposeAsync();
        await WaitAsync(1);
        Assert.Equal(0, node.Groups.Context.Budget.Memory.UsedBytes);
    });

    [Fact]
    public void The_applications_own_allocations_reduce_the_quota_until_they_are_released() => _world.Run(async () =>
    {
        var probe = new Probe(8 * MiB) { Live = 5 * MiB };
        probe.CollectGarbage();
        var table = TableOf(await StartAsync("70%", options => options with { ResourceProbe = probe }));
        Assert.Matches("application's own allocations.* 5 MiB", (await FillAsync(table)).Message);
        Assert.InRange(table.Count, 80, 95);
        probe.Live = 2 * MiB;
        await WaitAsync(30);
        Assert.DoesNotContain("application", (await FillAsync(table)).Message, StringComparison.Ordinal);
        Assert.InRange(table.Count, 260, 295);
    });

    [Fact]
    public void A_volume_at_its_quota_has_room_for_overwrites_snapshots_and_a_restart_above_the_quota() => _world.Run(async () =>
    {
        var disk = new FakeDisk(new SimulationRandom(1)) { Capacity = 8 * MiB };
        var setup = new DiskOverrides { Disk = disk.Root, Limits = new() { SnapshotAfterBytes = 128 << 10, Segments = new(64 << 10, 128 << 10) } };
        var node = await StartAsync(null, options => options with { Disk = setup, SecretKey = SecretKey.FromText("volume"), ResourceProbe = new Probe(1024 * MiB, disk) });
        var table = TableOf(node);
        Assert.Contains("disk quota", (await FillAsync(table)).Message, StringComparison.Ordinal);
        var count = table.Count;
        Assert.InRange(count, 65, 75);
        for (var i = 0; i < 5 * count; i++)
            await table.SetAsync(i % count, Value);
        Assert.All(_log.Lines.Where(static line => line.Level >= Microsoft.Extensions.Logging.LogLevel.Warning && line.Id >= 4000), static line => Assert.InRange(line.Id, 4480, 4482));
        await node.DisposeAsync();

        table = TableOf(await StartAsync("1MiB", options => options with { Disk = setup, SecretKey = SecretKey.FromText("volume") }));
        await FillAsync(table);
        Assert.Equal(count, table.Count);
        await RemoveAsync(table, 40);
        await table.SetAsync(0, Value);
    });

    [Fact]
    public void A_node_far_below_its_default_quota_announces_nothing() => _world.Run(async () =>
    {
        var node = await StartAsync(null, static options => options with { ResourceProbe = new Probe(384 * MiB) });
        var table = TableOf(node);
        await table.When.Online();
        await table.SetAsync(0, Value);
        await WaitAsync(10);
        Assert.Null(MemberUsage.FromPeerEntry(node.Discovery.Me, table.GroupId).Report);
    });

    [Theory]
    [InlineData("512")]
    [InlineData("0%")]
    [InlineData("101%")]
    [InlineData("1,5GiB")]
    [InlineData("99999999999GiB")]
    public void An_invalid_quota_is_rejected(string quota) => _world.Run(() => Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync(quota)));

    private static Table<int, string> TableOf(Network node) => node.Collections.Table<int, string>("rows");

    private static async Task<QuotaExceededException> FillAsync(Table<int, string> table)
    {
        await table.When.Online();
        return await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            while (table.Count < 500)
                await table.SetAsync(table.Count, Value);
        });
    }

    private static async Task RemoveAsync(Table<int, string> table, int count) =>
        Assert.DoesNotContain(false, await Task.WhenAll(Enumerable.Range(0, count).Select(key => table.RemoveAsync(key).AsTask())));

    private Task WaitAsync(int seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task<Network> StartAsync(string? quota, Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        var options = new NetworkOptions { Replicas = 1, MemoryQuota = quota, Name = $"node-{quota}", LoggerFactory = _log };
        return _world.StartAsync("quotas", configure?.Invoke(options) ?? options);
    }

    private async Task<Table<int, string>[]> ClusterAsync(params string[] quotas)
    {
        List<Table<int, string>> tables = [];
        foreach (var quota in quotas)
            tables.Add(TableOf(await StartAsync(quota, options => options with { Replicas = quotas.Length })));
        await WaitAsync(20);
        return [.. tables];
    }

    private sealed class Probe(long heapLimit, FakeDisk? disk = null) : IResourceProbe
    {
        private HeapSample _heap = new(0, 0, heapLimit);

        public long Live { get; set; }

        public long HeapLimit => heapLimit;

        public HeapSample ReadHeap() => _heap;

        public void CollectGarbage() => _heap = new(_heap.CollectionIndex + 1, Live, heapLimit);

        public (long Free, long Files) ReadDisk(string directory) => disk is null ? default : (disk.Capacity - disk.Used, disk.Used);
    }
}
