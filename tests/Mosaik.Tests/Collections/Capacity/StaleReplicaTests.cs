using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Collections.Capacity;

/// <summary>A replica that needs a snapshot does not need room for two states.</summary>
public sealed class StaleReplicaTests : IDisposable
{
    private const int Rows = 40, UnloadedEvent = 4460;

    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_full_heap_releases_the_old_state_and_never_shows_it_as_empty(bool isFull) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var all = Array.ConvertAll(hosts, Open);
        await _stored.DiscoverAllAsync();
        await WriteAsync('a');
        await _stored.StopAsync(hosts[2]);
        await WriteAsync('b');
        await _stored.StartAsync(hosts[2]);
        hosts[2].Node.Groups.Context.Memory.HeapLimit = isFull ? 1 << 20 : long.MaxValue;
        var (table, map, queue) = Open(hosts[2]);
        var (tableCounts, mapCounts) = (CountsAsync(table, () => table.Count), CountsAsync(map, () => map.Count));
        await _stored.DiscoverAllAsync();
        Assert.Equal(isFull ? [Rows, null, Rows] : [Rows], await tableCounts);
        Assert.Equal(isFull ? [Rows, null, Rows] : [Rows], await mapCounts);
        await _stored.World.UntilAsync(() => queue.GetStatistics().Bytes == all[0].Queue.GetStatistics().Bytes, 60, "the queue has caught up");
        Assert.Equal(isFull ? 3 : 0, hosts[2].Log.Lines.Count(static line => line.Id == UnloadedEvent));
        Assert.All(map.Values.Concat(table.Select(static row => row.Value)), static value => Assert.Equal('b', value[0]));

        async Task WriteAsync(char letter)
        {
            await _stored.World.DelayAsync(15);
            for (var (i, value) = (0, new string(letter, 10_000)); i < Rows; i++)
                await Task.WhenAll(all[0].Table.SetAsync(i, value).AsTask(), all[0].Map.SetAsync(i, value).AsTask(), all[0].Queue.EnqueueAsync(value).AsTask());
            await _stored.World.DelayAsync(2);
        }
    });

    private static (Table<int, string> Table, Map<int, string> Map, WorkQueue<string> Queue) Open(StoredWorld.Host host)
    {
        host.Node.Groups.Context.Memory.TailLimit = 0;
        var options = new CollectionOptions { Safety = Safety.Majority(3) };
        return (host.Node.Collections.Table<int, string>("table", options),
            host.Node.Collections.Map<int, string>("map", options with { Sync = new SnapshotSyncOptions { FetchBatchSize = 1 } }),
            host.Node.Jobs.WorkQueue<string>("queue", new() { Safety = options.Safety }));
    }

    /// <summary>The distinct results of local reads from the end of the replay until the replica is online. Null is a refusal.</summary>
    private static async Task<List<int?>> CountsAsync(CollectionReader reader, Func<int> count)
    {
        List<int?> counts = [];
        var online = reader.When.Online().WaitAsync().AsTask();
        while (!online.IsCompleted)
        {
            await Task.WhenAny(online, reader.When.Updated().WaitAsync().AsTask());
            int? result = Record.Exception(() => count()) is CollectionOfflineException ? null : count();
            if (counts.Count == 0 || counts[^1] != result)
                counts.Add(result);
        }

        return counts;
    }
}
