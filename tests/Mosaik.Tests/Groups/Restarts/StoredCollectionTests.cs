using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Collections of nodes that have a data directory.</summary>
public sealed class StoredCollectionTests : IDisposable
{
    private const int Writes = 60;

    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Every_collection_type_is_restored_from_its_snapshot(bool isMajority) => _stored.Run(async () =>
    {
        var options = new CollectionOptions { Safety = isMajority ? Safety.Majority(1) : Safety.Available };
        var host = (await _stored.StartAsync(1))[0];
        var all = await OpenAsync(host.Node.Collections, options);
        await all.Once.WriteAsync("first");
        for (var i = 0; i < Writes; i++)
        {
            await all.Map.SetAsync($"key {i}", new string('v', i * 100));
            await all.Vec.PushFrontAsync(i % 7);
            await all.Set.AddAsync(i);
            await all.Queue.SetAsync(-i, $"job {i}", i);
            await all.Register.WriteAsync($"value {i}");
            await all.Once.WriteAsync("later");
            await _stored.World.DelayAsync(0.03);
        }

        var (before, revision) = (all.ToString(), all.Map.Revision);
        await _stored.CutPowerAsync(host);
        var groups = host.Disk!.Root.OpenDirectory("groups");
        Assert.Equal(6, groups.ListDirectories().Count(name => groups.OpenDirectory(name).ListFiles().Any(static n => n.EndsWith(".state", StringComparison.Ordinal))));
        await _stored.StartAsync(host);
        all = await OpenAsync(host.Node.Collections, options);
        await _stored.World.DelayAsync(1);
        Assert.Equal(before, all.ToString());
        Assert.Equal(revision, all.Map.Revision);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_new_member_persists_the_snapshot_that_it_fetches(bool isMajority) => _stored.Run(async () =>
    {
        var options = new CollectionOptions
        {
            Safety = isMajority ? Safety.Majority(1) : Safety.Available,
            Sync = new SnapshotSyncOptions { RetainedWrites = 2 },
        };
        var hosts = await _stored.StartAsync(2);
        var map = hosts[0].Node.Collections.Map<int, int>("squares", options);
        await map.When.Online();
        for (var i = 0; i < Writes; i++)
            await map.SetAsync(i, i * i);
        var late = hosts[1].Node.Collections.MapReader<int, int>("squares", options);
        await _stored.DiscoverAllAsync();
        await late.When.Online();
        await map.SetAsync(Writes, 0);
        await _stored.World.DelayAsync(2);
        await _stored.CutPowerAsync(hosts);

        // The reader loads the map without any other member.
        await _stored.StartAsync(hosts[1]);
        late = hosts[1].Node.Collections.MapReader<int, int>("squares", options);
        await _stored.World.UntilAsync(() => late.Count == Writes + 1, 1, "the map is read");
        Assert.Equal(49, late[7]);
    });

    /// <summary>The power fails <paramref name="seconds"/> after the member has adopted the state of the others.</summary>
    [Theory]
    [InlineData(0.0), InlineData(0.5)]
    public void Writes_that_await_merging_survive_a_power_cut(double seconds) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        Map<int, int>[] maps = [.. hosts.Select(static host => host.Node.Collections.Map<int, int>("merged"))];
        await _stored.DiscoverAllAsync();
        await _stored.World.UntilAsync(() => maps.All(static map => map.When.Online().IsMet), 30, "all are online");
        await maps[0].SetAsync(0, 0);
        _stored.World.Partition([hosts[0].Node], [hosts[1].Node, hosts[2].Node]);
        await _stored.World.DelayAsync(20);
        for (var i = 1; i <= 10; i++)
        {
            await maps[0].SetAsync(i, i);
            await maps[1].SetAsync(-i, i);
        }

        // Isolate the member as soon as it has their state, so that its merged writes do not reach them.
        _stored.World.Transports.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(20), MaxLatency = TimeSpan.FromMilliseconds(20) };
        _stored.World.Transports.Links.Heal();
        await _stored.DiscoverAllAsync();
        while (!maps[0].ContainsKey(-10))
            await _stored.World.DelayAsync(0.001);
        _stored.World.Partition([hosts[0].Node], [hosts[1].Node, hosts[2].Node]);
        await _stored.World.DelayAsync(seconds);
        await _stored.CutPowerAsync(hosts[0]);
        Assert.False(maps[1].ContainsKey(10));
        await _stored.StartAsync(hosts[0]);
        maps[0] = hosts[0].Node.Collections.Map<int, int>("merged");
        await _stored.DiscoverAllAsync();
        await _stored.World.UntilAsync(() => maps.All(static map => map.Count == 21), 90, "all have everything");
    });

    private static async Task<AllKinds> OpenAsync(NetworkCollections collections, CollectionOptions options)
    {
        var all = new AllKinds(
            collections.Map<string, string>("map", options), collections.Vec<int>("vec", options), collections.Set<int>("set", options),
            collections.PriorityQueue<int, string, int>("queue", options: options), collections.Register<string>("register", options),
            collections.Once<string>("once", options));
        foreach (var when in new[] { all.Map.When, all.Vec.When, all.Set.When, all.Queue.When, all.Register.When, all.Once.When })
            await when.Online();
        return all;
    }

    private sealed record AllKinds(
        Map<string, string> Map, Vec<int> Vec, Set<int> Set, PriorityQueue<int, string, int> Queue, Register<string> Register, Once<string> Once)
    {
        public override string ToString() =>
            string.Join('|', string.Join(',', Map), string.Join(',', Vec), string.Join(',', Set), string.Join(',', Queue), Register.Value, Once.Value);
    }
}
