using Mosaik.Collections;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>Merges by members that did not see the start of the partition, or no longer have the log from that time.</summary>
public sealed class MergeRetentionTests
{
    private const int IncompleteEvent = 5009;

    private static readonly CollectionOptions ShortLog = new() { Sync = new() { RetainedWrites = 40 } };

    [Fact]
    public void A_map_is_merged_after_its_losing_side_was_replaced() => ReplaceLosingSide(
        n => n.Collections.Map<int, int>("m", ShortLog), (map, i) => map.SetAsync(i % 4, i),
        async (small, large) =>
        {
            await small.SetManyAsync([new(0, -1), new(4, -1)]);
            await small.RemoveAsync(1);
            await large.RemoveAsync(2);
        },
        map => Assert.Equal("0=-1 3=99 4=-1", Text(map)));

    [Fact]
    public void A_set_is_merged_after_its_losing_side_was_replaced() => ReplaceLosingSide(
        n => n.Collections.Set<int>("s", ShortLog), (set, i) => set.AddAsync(i),
        async (small, large) =>
        {
            await small.RemoveManyAsync(Enumerable.Range(2, 98));
            await small.AddAsync(-1);
            await large.RemoveAsync(0);
        },
        set => Assert.Equal([-1, 1], set.Order()));

    [Fact]
    public void A_full_queue_is_merged_after_its_losing_side_was_replaced() => ReplaceLosingSide(
        n => n.Collections.PriorityQueue<int, int, int>("q", capacity: 8, ShortLog), (queue, i) => queue.SetAsync(100 - i, i, 0),
        async (small, large) =>
        {
            await small.SetManyAsync([.. Enumerable.Range(200, 8).Select(i => new PriorityEntry<int, int, int>(i, i, 0))]);
            await large.SetAsync(300, 300, 0);
        },
        queue => Assert.Equal([.. Enumerable.Range(201, 7), 300], queue.Select(e => e.Key)));

    [Fact]
    public void A_vec_is_merged_after_its_losing_side_was_replaced() => ReplaceLosingSide(
        n => n.Collections.Vec<int>("v", ShortLog), (vec, i) => vec.PushBackAsync(i),
        async (small, large) =>
        {
            await small.PopFrontAsync();
            await small.PushBackAsync(101);
            await large.PushBackAsync(100);
        },
        vec => Assert.Equal(Enumerable.Range(0, 102), vec));

    [Theory]
    [InlineData(0), InlineData(200)]
    public void A_second_merge_is_reported_as_incomplete_only_without_the_winning_log(int furtherWrites)
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            Network[] nodes = [await world.JoinAsync(log), .. await world.StartAsync(4)];
            await world.Nodes.DiscoverAsync(nodes);
            var maps = nodes.Select(n => n.Collections.Map<int, int>("m", ShortLog)).ToArray();
            await world.OnlineAsync(maps);
            await world.ReachAsync(await maps[0].SetAsync(0, 0), maps);
            await world.PartitionAsync(nodes, 0, 0, 0, 0, 0);
            await world.PartitionAsync(nodes, 0, 0, 1, 1, 1);
            await world.ReachAsync(await maps[0].SetAsync(1, 1), maps[1]);
            await maps[2].SetAsync(2, 2);
            await world.PartitionAsync(nodes, 0, 1, 1, 1, 1);
            Assert.True(await maps[2].TryRemoveAsync(1));
            for (var i = 0; i < furtherWrites; i++)
                await maps[2].SetAsync(2, 2);
            await maps[0].SetAsync(3, 3);
            var divergence = maps[0].DivergencesAsync().FirstAsync().AsTask();
            await world.PartitionAsync(nodes, 0, 0, 0, 0, 0);

            Assert.All(maps, map => Assert.Equal("0=0 2=2 3=3", Text(map)));
            Assert.Equal(furtherWrites == 0, (await divergence).IsComplete);
            Assert.Equal(furtherWrites > 0, log.Lines.Any(line => line.Id == IncompleteEvent));
        });
    }

    private static string Text(Map<int, int> map) => string.Join(' ', map.Select(e => $"{e.Key}={e.Value}").Order());

    /// <summary>Isolates one of three members, and replaces it twice, as two rolling updates would, before the partition heals.</summary>
    private static void ReplaceLosingSide<T>(Func<Network, T> open, Func<T, int, ValueTask<Revision>> fill, Func<T, T, Task> diverge, Action<T> check)
        where T : CollectionReader
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            var nodes = await world.StartAsync(3);
            var members = nodes.Select(open).ToArray();
            await world.OnlineAsync(members);
            for (var i = 0; i < 100; i++)
                await fill(members[0], i);
            await world.PartitionAsync(nodes, 0, 0, 0);
            await world.PartitionAsync(nodes, 0, 1, 1);
            await diverge(members[0], members[1]);
            for (var round = 0; round < 2; round++)
            {
                var successor = await world.Nodes.StartAsync(log: log);
                world.Nodes.Partition([successor], nodes[1..]);
                await world.Nodes.DiscoverAsync(nodes[0], successor);
                await world.ReachAsync(members[0].Revision, members[0] = open(successor));
                await nodes[0].DisposeAsync();
                nodes[0] = successor;
                await world.DelayAsync(90);
            }

            world.Nodes.Transports.Links.Heal();
            await world.Nodes.DiscoverAsync(nodes);
            await world.DelayAsync(60);
            Assert.All(members, check);
            Assert.Equal([5007], log.Lines.Select(line => line.Id).Where(id => id is 5007 or IncompleteEvent));
        });
    }
}
