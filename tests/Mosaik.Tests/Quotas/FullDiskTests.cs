using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;

namespace Mosaik.Tests.Quotas;

/// <summary>A full disk takes its own replica out of service, and stops the others only if no quorum has room.</summary>
public sealed class FullDiskTests : IDisposable
{
    private const long MiB = 1 << 20;

    private static readonly string Value = new('v', 20_000);

    private readonly SimulatedWorld _world = new();
    private readonly FakeDisk[] _disks = [.. Enumerable.Range(0, 3).Select(static _ => new FakeDisk(new SimulationRandom(1)) { Capacity = 1024 * MiB })];
    private readonly List<Network> _nodes = [];
    private readonly List<Table<int, string>> _tables = [];

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_quorum_with_room_continues_and_the_full_replica_returns_when_it_has_room(bool isLeaderFull) => _world.Run(async () =>
    {
        await StartAsync(null, null, null);
        var full = _nodes.FindIndex(node => node.Groups.Drivers[0].Status.Current.IsLeader == isLeaderFull);
        var writer = _tables[(full + 1) % 3];
        _disks[full].Capacity = _disks[full].Used;
        await writer.SetAsync(-1, "the nodes measure their disks after a write");
        await DelayAsync(6);
        Assert.Equal(Enumerable.Range(0, 3).Select(index => index != full), GetReadiness());
        await using var watcher = _nodes[(full + 1) % 3].Monitor.CreateWatcher(new WatchSettings());
        var problems = (await watcher.WaitUntilSettledAsync(TimeSpan.FromSeconds(30), default)).Health.Problems;
        Assert.Equal([_nodes[full].Local.Id], Assert.Single(problems, static problem => problem.Code == "disk-quota").Nodes);

        Assert.Equal(30, await InsertAsync(writer, 30));
        Assert.False(_nodes[full].CheckReadiness().IsReady);
        _disks[full].Capacity = 1024 * MiB;
        await DelayAsync(20);
        Assert.Equal([true, true, true], GetReadiness());
        Assert.Equal(writer.Count, _tables[full].Count);
    });

    [Theory]
    [InlineData("2MiB", "2MiB", "2MiB"), InlineData("off", "2MiB", "2MiB"), InlineData("memory", "off", "2MiB")]
    public void Without_a_quorum_of_disks_with_room_inserts_are_refused_and_all_replicas_stay_ready(string first, string second, string third) => _world.Run(async () =>
    {
        await StartAsync(first, second, third);
        Assert.InRange(await InsertAsync(_tables[0], 40), 10, 20);
        await DelayAsync(6);
        Assert.Equal([true, true, true], GetReadiness());
        Assert.True(await _tables[2].RemoveAsync(0));
    });

    [Theory, Slow]
    [InlineData(true), InlineData(false)]
    public void A_voter_above_its_configured_quota_is_unready_but_applies_removals_and_keeps_the_quorum(bool removesData) => _world.Run(async () =>
    {
        await StartAsync("64MiB", "64MiB", "1MiB");
        Assert.Equal(60, await InsertAsync(_tables[0], 60));
        await DelayAsync(6);
        Assert.Equal([true, true, false], GetReadiness());
        Assert.Equal(60, _tables[2].Count);
        Assert.Equal(0, await InsertAsync(_tables[2], 1));
        if (removesData)
        {
            await _tables[0].ClearAsync();
            await DelayAsync(70);
            Assert.Equal([true, true, true], GetReadiness());
            Assert.Empty(_tables[2]);
            return;
        }

        _world.Crash(_nodes[1]);
        await DelayAsync(20);
        Assert.True(await _tables[0].RemoveAsync(0));
    });

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private List<bool> GetReadiness() => _nodes.ConvertAll(static node => node.CheckReadiness().IsReady);

    // Returns how many rows the quotas have admitted.
    private async Task<int> InsertAsync(Table<int, string> table, int count)
    {
        for (var inserted = 0; inserted < count; inserted++)
        {
            var error = await Record.ExceptionAsync(() => table.SetAsync(table.Count, Value).AsTask());
            if (error is QuotaExceededException)
                return inserted;
            Assert.Null(error);
            await DelayAsync(1);
        }

        return count;
    }

    // The quota "memory" stands for a node without a data directory.
    private async Task StartAsync(params string?[] quotas)
    {
        foreach (var (index, quota) in quotas.Index())
        {
            var options = new NetworkOptions { Replicas = 3, MemoryQuota = "16MiB", SecretKey = SecretKey.FromText($"node {index}") };
            var disk = new DiskOverrides { Disk = _disks[index].Root, Limits = new() { SnapshotAfterBytes = 128 << 10, Segments = new(64 << 10, 128 << 10) } };
            _nodes.Add(await _world.StartAsync(
                "shop", quota == "memory" ? options : options with { DiskQuota = quota, Disk = disk, ResourceProbe = new VolumeProbe(_disks[index]) }));
            _tables.Add(_nodes[^1].Collections.Table<int, string>("rows"));
        }

        await DelayAsync(20);
    }

    private sealed class VolumeProbe(FakeDisk disk) : IResourceProbe
    {
        public long HeapLimit => 1024 * MiB;

        public HeapSample ReadHeap() => new(0, 0, 0);

        public void CollectGarbage()
        {
            // This heap has no garbage.
        }

        public (long Free, long Files) ReadDisk(string directory) => (disk.Capacity - disk.Used, disk.Used);
    }
}
