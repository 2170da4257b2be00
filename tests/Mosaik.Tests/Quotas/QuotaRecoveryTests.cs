using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;

namespace Mosaik.Tests.Quotas;

/// <summary>Stale members, stale announcements and old files must not refuse writes for which there is room.</summary>
public sealed class QuotaRecoveryTests : IDisposable
{
    private static readonly string Value = new('v', 20_000);

    private readonly SimulatedWorld _world = new();
    private readonly FakeDisk[] _disks = [.. Enumerable.Range(0, 3).Select(static _ => new FakeDisk(new SimulationRandom(1)) { Capacity = 1 << 30 })];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_stale_member_with_removed_data_does_not_suspend_the_current_members() => _world.Run(async () =>
    {
        var nodes = await StartAllAsync(new() { Replicas = 3 });
        var table = Array.ConvertAll(nodes, TableOf)[2];
        await FillAsync(table);
        await nodes[0].DisposeAsync();
        await table.ClearAsync();
        await WaitAsync(5);
        await Task.WhenAll(nodes[1].DisposeAsync().AsTask(), nodes[2].DisposeAsync().AsTask());

        nodes = await StartAllAsync(new() { Replicas = 3, MemoryQuota = "1MiB" });
        var stale = TableOf(nodes[0]);
        await WaitAsync(5);
        table = Array.ConvertAll(nodes, TableOf)[2];
        await WaitAsync(30);
        await table.SetAsync(0, Value);
        await stale.CatchUpAsync();
        Assert.Single(stale);
    });

    [Fact, Slow]
    public void A_voter_that_unloads_a_state_above_its_quota_fetches_it_again() => _world.Run(async () =>
    {
        var nodes = await StartAllAsync(new() { Replicas = 3, MemoryQuota = "3MiB" });
        var table = Array.ConvertAll(nodes, TableOf)[2];
        await FillAsync(table);
        await nodes[0].DisposeAsync();
        await FillAsync(table);

        var node = await StartAsync(0, new() { Replicas = 3, MemoryQuota = "1MiB" });
        node.Groups.Context.Memory.HeapLimit = 1 << 20;
        var stale = TableOf(node);
        await WaitAsync(30);
        Assert.Equal((table.Count, table.Revision), (stale.Count, stale.Revision));
    });

    [Fact]
    public void Items_that_are_much_smaller_on_disk_than_in_memory_are_announced_before_writers_stop() => _world.Run(async () =>
    {
        var sets = Array.ConvertAll(await StartAllAsync(new() { Replicas = 3, DiskQuota = "4MiB" }), static node => node.Collections.Set<int>("set"));
        await WaitAsync(20);
        for (var batch = 0; batch < 12; batch++)
        {
            await sets[0].AddManyAsync(Enumerable.Range(batch * 1000, 1000));
            await WaitAsync(0.5);
        }

        Assert.Equal(12_000, sets[1].Count);
    });

    [Fact]
    public void Writes_resume_after_a_removal_although_the_files_exceed_the_disk_quota() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 1, ResourceProbe = new VolumeProbe(_disks[0]) };
        var node = await StartAsync(0, options);
        await FillAsync(TableOf(node));
        await node.DisposeAsync();

        var table = TableOf(node = await StartAsync(0, options with { DiskQuota = "1MiB" }));
        await WaitAsync(20);
        await Assert.ThrowsAsync<QuotaExceededException>(() => table.SetAsync(-1, Value).AsTask());
        await Task.WhenAll(Enumerable.Range(1, 99).Select(key => table.RemoveAsync(key).AsTask()));
        await WaitAsync(45);
        await table.SetAsync(-1, Value);
        await node.DisposeAsync();

        table = TableOf(await StartAsync(0, options));
        await table.When.Online();
        Assert.Equal([-1, 0], table.Select(static row => row.Key));
    });

    [Theory, Slow]
    [InlineData("memory", 5000 << 10, 1 << 30), InlineData("disk", 1 << 30, 10 << 20)]
    public void Data_above_a_default_quota_at_the_start_is_reported_and_grows_until_the_resource_is_short(string resource, long heap, long volume) =>
        _world.Run(async () =>
        {
            var node = await StartAsync(0, new() { Replicas = 1, MemoryQuota = "off", DiskQuota = "off" });
            await FillAsync(TableOf(node));
            await node.DisposeAsync();

            _disks[0].Capacity = volume;
            var table = await RestartAsync();
            Assert.Contains(resource, Assert.Single(GetFindings()), StringComparison.Ordinal);
            Assert.InRange(await GrowAsync(), 110, 220);

            // Once the data fits, the quota applies, and a restart at the quota does not relax it.
            await table.ClearAsync();
            await WaitAsync(70);
            var count = await GrowAsync();
            Assert.InRange(count, 50, 99);
            await node.DisposeAsync();
            table = await RestartAsync();
            Assert.Empty(GetFindings());

            async Task<Table<int, string>> RestartAsync()
            {
                var rows = TableOf(node = await StartAsync(0, new() { Replicas = 1, ResourceProbe = new VolumeProbe(_disks[0], heap) }));
                await WaitAsync(20);
                return rows;
            }

            async Task<int> GrowAsync()
            {
                await Assert.ThrowsAsync<QuotaExceededException>(async () =>
                {
                    for (; table.Count < 300; await WaitAsync(1))
                        await table.SetAsync(table.Count, Value);
                });
                return table.Count;
            }

            IEnumerable<string> GetFindings() =>
                node.Local.Findings.GetFindings().Where(static finding => finding.Code == "quota-relaxed").Select(static finding => finding.Summary);
        }, TimeSpan.FromMinutes(20));

    private static Table<int, string> TableOf(Network node) => node.Collections.Table<int, string>("rows");

    private async Task FillAsync(Table<int, string> table)
    {
        await WaitAsync(20);
        for (var key = 0; key < 100; key++)
            await table.SetAsync(key, Value);
        await WaitAsync(5);
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task<Network[]> StartAllAsync(NetworkOptions options) => Task.WhenAll(_disks.Select((_, index) => StartAsync(index, options)));

    private Task<Network> StartAsync(int index, NetworkOptions options) => _world.StartAsync("quotas", options with
    {
        SecretKey = SecretKey.FromText($"node {index}"),
        Disk = new DiskOverrides { Disk = _disks[index].Root, Limits = new() { SnapshotAfterBytes = 512 << 10, Segments = new(64 << 10, 128 << 10) } },
    });

    private sealed class VolumeProbe(FakeDisk disk, long heapLimit = 1 << 30) : IResourceProbe
    {
        public long HeapLimit => heapLimit;

        public HeapSample ReadHeap() => new(0, 0, 0);

        public void CollectGarbage()
        {
            // This heap has no garbage.
        }

        public (long Free, long Files) ReadDisk(string directory) => (disk.Capacity - disk.Used, disk.Used);
    }
}
