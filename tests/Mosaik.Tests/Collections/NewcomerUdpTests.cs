using System.Diagnostics;
using Mosaik.Collections;

namespace Mosaik.Tests.Collections;

/// <summary>A node that has bootstrapped alone joins a large collection, over QUIC and in real time.</summary>
public sealed class NewcomerUdpTests
{
    private const int BatchSize = 50_000;

    [Fact]
    public async Task All_members_converge_and_no_reader_sees_the_count_drop()
    {
        Assert.SkipUnless(
            int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_NEWCOMER_ENTRIES"), out var count),
            "Takes 20 s. Set MOSAIK_NEWCOMER_ENTRIES, for example to 1000000.");
        await using var nodes = new LoopbackNodes();
        Network[] old = [await nodes.StartAsync(), await nodes.StartAsync()];
        await LoopbackNodes.DiscoverAllAsync(old);
        var maps = old.Select(n => n.Collections.Map<int, int>("prices")).ToList();
        await maps[0].When.Online();
        foreach (var keys in Enumerable.Range(0, count).Chunk(BatchSize))
            await maps[1].When.Reaches(await maps[0].SetManyAsync(keys.Select(k => KeyValuePair.Create(k, k))));

        // Members count toward the size of their side after 10 s of knowing each other. The new node's bootstrap adds 5 s to this delay.
        await Task.Delay(TimeSpan.FromSeconds(6));
        var newcomer = await nodes.StartAsync();
        maps.Add(newcomer.Collections.Map<int, int>("prices"));
        for (var i = 1; i <= 6; i++)
            await maps[2].SetAsync(-i, 0);
        Assert.Equal([count, count, 6], maps.Select(m => m.Count));

        var watching = maps.Select(m => GrowsToAsync(m, count + 6)).ToArray();
        var clock = Stopwatch.StartNew();
        await newcomer.SyncWithAsync(old[0].Local.Address);
        await Task.WhenAll(watching).WaitAsync(TimeSpan.FromMinutes(2));
        TestContext.Current.TestOutputHelper?.WriteLine($"{count + 6} entries on all three after {clock.Elapsed.TotalSeconds:0.00} s");
    }

    private static async Task GrowsToAsync(Map<int, int> map, int count)
    {
        var (seen, hasOwn) = (map.Count, map.ContainsKey(-1));
        await foreach (var update in map.WatchAsync())
        {
            Assert.True(update.Snapshot.Count >= seen && (!hasOwn || update.Snapshot.ContainsKey(-1)));
            if ((seen = update.Snapshot.Count) == count)
                return;
        }
    }
}
