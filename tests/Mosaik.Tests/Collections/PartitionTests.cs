using Mosaik.Collections;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>All members converge after random concurrent writes during repeated network partitions.</summary>
public sealed class PartitionTests
{
    [Theory, Slow]
    [InlineData(1UL, "Map"), InlineData(2UL, "Set"), InlineData(3UL, "Vec"), InlineData(4UL, "PriorityQueue")]
    [InlineData(5UL, "Map"), InlineData(6UL, "Vec"), InlineData(7UL, "PriorityQueue"), InlineData(8UL, "Set")]
    public void Members_are_equal_after_healing(ulong seed, string kind)
    {
        using var world = new CollectionWorld(seed);
        world.Run(async () =>
        {
            var random = new Random((int)seed);
            var nodes = await world.StartAsync(4);
            var bags = nodes.Select((n, i) => i < 3 ? Bag.Write(kind, n) : Bag.Read(kind, n)).ToArray();
            await world.OnlineAsync([.. bags.Select(b => b.Reader)]);
            var writes = new List<Task>();
            for (var round = 0; round < 6; round++)
            {
                var cut = random.Next(4);
                world.Nodes.Partition([nodes[cut]], nodes.Where((_, i) => i != cut));
                for (var i = 0; i < 40; i++)
                {
                    writes.Add(WriteAsync(bags[random.Next(3)], random));
                    await world.DelayAsync(random.NextDouble());
                }

                world.Nodes.Transports.Links.Heal();
                await world.DelayAsync(random.Next(20));
            }

            await world.DelayAsync(60);
            await Task.WhenAll(writes);
            await world.OnlineAsync([.. bags.Select(b => b.Reader)]);
            await world.ReachAsync(await bags[0].Add(999), [.. bags.Select(b => b.Reader)]);
            Assert.All(bags, b => Assert.Equal(bags[0].Content(), b.Content()));
            Assert.All(bags, b => Assert.Equal(bags[0].Reader.Revision, b.Reader.Revision));
            Assert.True(bags[0].Reader.Count > 1);
        });
    }

    [Fact]
    public void Watchers_are_notified_of_a_different_state_with_the_same_revision()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var alone = await world.JoinAsync();
            await using var lost = alone.Collections.Register<string>("r");
            await world.OnlineAsync(lost);
            Network[] others = [await world.JoinAsync(alone), await world.JoinAsync(alone)];
            await using var kept = others[0].Collections.Register<string>("r");
            await using var view = others[1].Collections.RegisterReader<string>("r");
            await world.OnlineAsync(kept, view);
            await world.ReachAsync(await lost.WriteAsync("common"), kept, view);
            world.Nodes.Partition([alone], others);
            await world.DelayAsync(20);
            await lost.WriteAsync("lost");
            var revision = await lost.WriteAsync("lost, too");
            await world.OnlineAsync(kept);
            await kept.WriteAsync("kept");

            await using var updates = lost.WatchAsync().GetAsyncEnumerator();
            Assert.True(await updates.MoveNextAsync());
            var (next, updated) = (updates.MoveNextAsync().AsTask(), lost.When.Updated());
            world.Nodes.Transports.Links.Heal();
            await world.DelayAsync(60);
            Assert.True(next.IsCompleted && updated.IsMet);
            Assert.Equal(("lost, too", "kept"), (updates.Current.Old.Value, updates.Current.Value.Value));
            Assert.Equal(revision, updates.Current.Revision); // the fetched snapshot has one write followed by the snapshot request
        });
    }

    [Fact]
    public void A_rollback_after_separate_bootstraps_is_logged()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            var (first, second) = (await world.JoinAsync(log), await world.JoinAsync());
            await using var few = first.Collections.Vec<string>("jobs");
            await using var many = second.Collections.Vec<string>("jobs");
            await world.OnlineAsync(few, many);
            await few.PushBackAsync("lost");
            for (var i = 0; i < 10; i++)
                await many.PushBackAsync($"{i}");

            await world.Nodes.DiscoverAsync(first, second);
            await world.DelayAsync(60);
            await world.OnlineAsync(few);
            Assert.Equal("lost", few[^1]); // appended again
            Assert.Single(log.Lines, l => l.Id == 4038);
        });
    }

    [Fact]
    public void A_rollback_after_a_partition_is_logged_with_its_range()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            var alone = await world.JoinAsync(log);
            await using var few = alone.Collections.Vec<string>("jobs");
            await world.OnlineAsync(few);
            Network[] others = [await world.JoinAsync(alone), await world.JoinAsync(alone)];
            await using var many = others[0].Collections.Vec<string>("jobs");
            await using var view = others[1].Collections.VecReader<string>("jobs");
            await world.OnlineAsync(many, view);
            var common = await few.PushBackAsync("common");
            await world.ReachAsync(common, many, view);

            world.Nodes.Partition([alone], others);
            await world.DelayAsync(20);
            await few.PushBackAsync("lost");
            await few.PushBackAsync("lost, too");
            await world.OnlineAsync(many);
            for (var i = 0; i < 10; i++)
                await many.PushBackAsync($"{i}");
            world.Nodes.Transports.Links.Heal();
            await world.DelayAsync(60);
            await world.OnlineAsync(few);
            Assert.Equal(["lost", "lost, too"], few.TakeLast(2)); // appended again
            var (_, _, text) = Assert.Single(log.Lines, l => l.Id == 4038);
            Assert.Matches($@"from \(\d+,{common.Value + 2}\) back to \(\d+,{common.Value}\)\) that conflict", text);
        });
    }

    private static async Task WriteAsync(Bag bag, Random random)
    {
        var numbers = Enumerable.Range(0, random.Next(1, 5)).Select(_ => (ulong)random.Next(200)).ToArray();
        try
        {
            await (random.Next(4) == 0 ? bag.RemoveMany(numbers) : bag.AddMany(numbers));
        }
        catch (CollectionOfflineException)
        {
            // Writes may fail during a partition, and this test does not retry them.
        }
    }
}
