using Mosaik.Collections;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>After a network partition heals, changes made on only one side are kept. In a conflict, the larger side wins.</summary>
public sealed class MergeTests
{
    [Theory]
    [InlineData(0), InlineData(1), InlineData(2)]
    public void A_map_merges_both_sides_and_reports_conflicts_to_the_smaller_side(int isolated) => Split(
        n => n.Collections.Map<string, int>("m"), isolated,
        before: map => map.SetManyAsync(Enumerable.Range(0, 9).Select(i => KeyValuePair.Create($"{i}", i))).AsTask(),
        async (small, large, heal) =>
        {
            var (reported, neverReported) = (FirstAsync(small.DivergencesAsync()), FirstAsync(large.DivergencesAsync()));
            await small.SetManyAsync([new("small", 1), new("0", 10), new("4", 14), new("5", 15), new("7", 77), new("8", 8)]);
            await small.RemoveManyAsync(["1", "6"]);
            await large.SetManyAsync([new("large", 2), new("2", 22), new("4", 24), new("6", 26), new("7", 77), new("8", 28)]);
            await large.RemoveManyAsync(["3", "5"]);
            await heal();

            Assert.All([small, large], map => Assert.Equal(
                "0=10 2=22 4=24 5=15 6=26 7=77 8=28 large=2 small=1", string.Join(' ', map.Select(e => $"{e.Key}={e.Value}").Order())));
            var divergence = await reported;
            Assert.Equal((5, true), (divergence.Merged, divergence.IsComplete));
            Assert.Equal([new("4", 14, 24), new EntryChange<string, int>("6", default, 26)], divergence.Contested.OrderBy(c => c.Key));
            Assert.False(neverReported.IsCompleted);
        });

    [Fact]
    public void A_set_merges_the_additions_and_removals_of_both_sides() => Split(
        n => n.Collections.Set<int>("s"), 0, before: set => set.AddManyAsync([1, 2, 3]).AsTask(),
        async (small, large, heal) =>
        {
            var reported = FirstAsync(small.DivergencesAsync());
            await small.AddManyAsync([4, 6]);
            await small.RemoveAsync(1);
            await large.AddManyAsync([5, 6]);
            await large.RemoveAsync(2);
            await heal();
            Assert.All([small, large], set => Assert.Equal([3, 4, 5, 6], set.Order()));
            Assert.Equal(3, (await reported).Merged);
        });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_register_keeps_the_smaller_sides_value_unless_the_larger_side_changed_it(bool isContested) => Split(
        n => n.Collections.Register<string>("r"), 1, before: register => register.WriteAsync("before").AsTask(),
        async (small, large, heal) =>
        {
            var reported = FirstAsync(small.DivergencesAsync());
            await small.WriteAsync("small");
            await large.WriteAsync(isContested ? "large" : "before");
            await heal();
            Assert.All([small, large], register => Assert.Equal(isContested ? "large" : "small", register.Value.Value));
            var divergence = await reported;
            Assert.Equal(isContested ? (true, "small", "large") : (false, null, null), (divergence.IsContested, divergence.Old.Value, divergence.New.Value));
        });

    [Fact]
    public void A_once_written_on_both_sides_keeps_the_larger_sides_value() => Split(
        n => n.Collections.Once<string>("o"), 2, before: _ => Task.CompletedTask,
        async (small, large, heal) =>
        {
            var reported = FirstAsync(small.DivergencesAsync());
            Assert.True(await small.TryWriteAsync("small") && await large.TryWriteAsync("large"));
            await heal();
            Assert.All([small, large], once => Assert.Equal("large", once.Value.Value));
            Assert.Equal("small", (await reported).Old.Value);
        });

    [Fact]
    public void A_key_with_a_pending_merge_cannot_be_added_again() => Split(
        n => n.Collections.Map<string, int>("m"), 0, before: _ => Task.CompletedTask,
        async (small, large, heal) =>
        {
            await small.SetAsync("lock", 1);
            await large.SetAsync("theirs", 1);
            var healing = heal();
            while (!small.ContainsKey("theirs"))
                await small.When.Updated();
            Assert.False(large.ContainsKey("lock"));
            Assert.False(await small.TryCompareExchangeAsync("lock", default, 2));
            await healing;
            Assert.All([small, large], map => Assert.Equal(1, map["lock"]));
        });

    [Fact]
    public void A_removal_that_is_made_while_the_state_is_fetched_is_not_undone() => Split(
        n => n.Collections.Set<int>("s"), 0, before: _ => Task.CompletedTask,
        async (small, large, heal) =>
        {
            await small.AddManyAsync([1, 2]);
            await large.AddAsync(3);
            var healing = heal();
            await small.When.Offline();
            Assert.True(await small.TryRemoveAsync(1));
            await healing;
            Assert.All([small, large], set => Assert.Equal([2, 3], set.Order()));
        });

    [Fact]
    public void Clearing_in_the_middle_of_a_large_merge_leaves_nothing() => Split(
        n => n.Collections.Set<int>("s"), 0, before: _ => Task.CompletedTask,
        async (small, large, heal) =>
        {
            await small.AddManyAsync(Enumerable.Range(0, 5000));
            await large.AddAsync(-1);
            var healing = heal();
            while (!small.Contains(-1))
                await small.When.Updated();
            await small.ClearAsync();
            await healing;
            Assert.All([small, large], Assert.Empty);
        });

    [Fact]
    public void A_queue_merges_both_sides_up_to_its_capacity() => Split(
        n => n.Collections.PriorityQueue<int, string, string>("q", capacity: 5), 0,
        before: queue => queue.SetManyAsync([new(10, "gone", ""), new(20, "moved", ""), new(30, "changed", ""), new(40, "both", "")]).AsTask(),
        async (small, large, heal) =>
        {
            var reported = FirstAsync(small.DivergencesAsync());
            await small.RemoveAsync("gone");
            await small.UpdatePriorityAsync("moved", 25);
            await small.UpdateValueAsync("changed", "small");
            await small.UpdateValueAsync("both", "small");
            await small.SetManyAsync([new(1, "low", ""), new(50, "high", "")]);
            await large.UpdateValueAsync("both", "large");
            await large.SetAsync(5, "other", "");
            await heal();
            Assert.All([small, large], queue => Assert.Equal(
                "5:other: 25:moved: 30:changed:small 40:both:large 50:high:", string.Join(' ', queue.Select(e => $"{e.Priority}:{e.Key}:{e.Value}"))));
            Assert.Equal("both", Assert.Single((await reported).Contested).Key);
        });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Rolled_back_appends_are_repeated_even_if_the_other_side_has_equal_elements(bool isRearranged) => Split(
        n => n.Collections.Vec<string>("v"), 1, before: vec => vec.PushBackManyAsync(["a", "b"]).AsTask(),
        async (small, large, heal) =>
        {
            var reported = FirstAsync(small.DivergencesAsync());
            if (isRearranged)
                await small.PopFrontAsync();
            await small.PushBackManyAsync(["x", "ok", "ok", "y"]);
            await large.PushBackManyAsync(["ok", "z"]);
            await heal();
            Assert.All([small, large], vec => Assert.Equal("a b ok z x ok ok y", string.Join(' ', vec)));
            Assert.Equal(isRearranged ? "b x ok ok y" : null, (await reported).Contested is { } lost ? string.Join(' ', lost) : null);
        });

    [Theory]
    [InlineData(0), InlineData(1), InlineData(2)]
    public void A_split_with_more_writes_than_the_log_retains_is_merged(int isolated) => Split(
        n => n.Collections.Map<int, int>("m", new CollectionOptions { Sync = new() { RetainedWrites = 40 } }), isolated,
        before: async map =>
        {
            for (var i = 0; i < 100; i++)
                await map.SetAsync(i, 0);
        },
        async (small, large, heal) =>
        {
            var reported = FirstAsync(small.DivergencesAsync());
            await small.RemoveAsync(0);
            await large.RemoveAsync(1);
            for (var i = 0; i < 200; i++)
            {
                await small.SetAsync(2 + (i % 20), i);
                if (i < 20)
                    await large.SetAsync(50 + i, 1);
            }

            await heal();
            Assert.Equal((21, true, 0), await reported is var d ? (d.Merged, d.IsComplete, d.Contested.Count) : default);
            Assert.All([small, large], map => Assert.Equal((98, Enumerable.Range(180, 20).Sum() + 20), (map.Count, map.Values.Sum())));
        });

    [Fact]
    public void Readers_on_the_losing_side_never_miss_a_write_during_a_large_merge()
    {
        const int Count = 20_000;
        Split(n => n.Collections.Set<int>("s"), 0, before: set => set.AddAsync(-1).AsTask(), async (small, large, heal) =>
        {
            await small.AddManyAsync(Enumerable.Range(0, Count));
            await large.AddAsync(-2);
            var healing = heal();
            await foreach (var update in small.WatchAsync())
            {
                Assert.True(update.Snapshot.Count > Count);
                if (large.Count == Count + 2)
                    break;
            }

            await healing;
            Assert.Equal(Count + 2, small.Count);
        });
    }

    [Fact]
    public void A_key_removed_while_its_merge_is_pending_stays_removed() => Split(
        n => n.Collections.Map<string, int>("m"), 0, before: _ => Task.CompletedTask,
        async (small, large, heal) =>
        {
            await small.SetManyAsync([new("job", 1), new("other", 1)]);
            await large.SetAsync("theirs", 1);
            var healing = heal();
            while (!small.ContainsKey("theirs"))
                await small.When.Updated();
            Assert.False(large.ContainsKey("job"));
            Assert.True(await small.TryRemoveAsync("job"));
            await healing;
            Assert.All([small, large], map => Assert.Equal(["other", "theirs"], map.Keys.Order()));
        });

    [Fact]
    public void A_separately_bootstrapped_node_merges_into_the_state_of_a_Rust_member()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            Network[] nodes = [await world.JoinAsync(), await world.JoinAsync()];
            await using var plain = nodes[0].Collections.Set<int>("s", new CollectionOptions { DisablesExtensions = true });
            await using var newcomer = nodes[1].Collections.Set<int>("s");
            await world.OnlineAsync(plain, newcomer);
            await newcomer.AddAsync(-1);
            for (var i = 0; i < 5; i++)
                await plain.AddAsync(i);
            await world.Nodes.DiscoverAsync(nodes);
            await world.DelayAsync(30);
            Assert.All([plain, newcomer], set => Assert.Equal([-1, 0, 1, 2, 3, 4], set.Order()));
        });
    }

    [Fact]
    public void A_member_that_reconnects_late_does_not_undo_writes_made_after_its_side_merged()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var nodes = await world.StartAsync(5);
            var jobs = nodes.Select(n => n.Collections.Map<string, int>("jobs")).ToArray();
            await world.OnlineAsync(jobs);
            await world.ReachAsync(await jobs[0].SetAsync("switch", 0), jobs);
            await world.DelayAsync(10);
            world.Nodes.Partition(nodes[..2], nodes[2..]);
            await world.DelayAsync(20);
            await world.ReachAsync(await jobs[0].SetManyAsync([new("job", 1), new("switch", 1), new("again", 1)]), jobs[1]);
            await jobs[2].SetAsync("other", 1);
            world.Nodes.Transports.Links.Heal();
            world.Nodes.Partition([nodes[0]], nodes[1..]);
            await world.DelayAsync(40);

            Assert.True(await jobs[2].TryRemoveAsync("job") && await jobs[2].TryCompareExchangeAsync("switch", 1, 0));
            await jobs[0].SetAsync("again", 2);
            world.Nodes.Transports.Links.Heal();
            await world.DelayAsync(60);
            Assert.All(jobs, map => Assert.Equal("again=2 other=1 switch=0", string.Join(' ', map.Select(e => $"{e.Key}={e.Value}").Order())));
        });
    }

    [Theory, Slow]
    [InlineData(0), InlineData(1)]
    public void The_later_of_two_values_merged_into_different_sides_wins(int heir)
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            // Members 0 and 1 form one side, and are then separated. Each merges into a different side, and finally those sides reconnect.
            var nodes = await world.StartAsync(7);
            var maps = nodes.Select(n => n.Collections.Map<string, int>("m")).ToArray();
            await world.OnlineAsync(maps);
            await world.ReachAsync(await maps[0].SetAsync("back", 0), maps);
            await world.PartitionAsync(nodes, 0, 0, 0, 0, 0, 0, 0);
            await world.PartitionAsync(nodes, 0, 0, 1, 1, 2, 2, 2);
            await world.ReachAsync(await maps[0].SetManyAsync([new("changed", 1), new("removed", 1), new("back", 1)]), maps[..2]);
            await maps[2].SetAsync("two", 2);
            await maps[4].SetAsync("three", 3);
            await world.PartitionAsync(nodes, 0, 3, 1, 1, 2, 2, 2);
            await maps[heir].SetManyAsync([new("changed", 2), new("back", 0)]);
            await maps[heir].RemoveAsync("removed");
            await world.PartitionAsync(nodes, 1, 2, 1, 1, 2, 2, 2);
            Assert.Equal([2, 1], [maps[heir == 0 ? 2 : 4]["changed"], maps[heir == 0 ? 4 : 2]["changed"]]);
            var reported = FirstAsync(maps[2].DivergencesAsync());
            await world.PartitionAsync(nodes, 0, 0, 0, 0, 0, 0, 0);

            Assert.All(maps, map => Assert.Equal("back=0 changed=2 three=3 two=2", string.Join(' ', map.Select(e => $"{e.Key}={e.Value}").Order())));
            Assert.Empty((await reported).Contested);
        });
    }

    [Fact]
    public void A_leader_that_loses_to_a_side_of_Rust_members_logs_the_rollback_and_merges()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            Network[] nodes = [await world.JoinAsync(log), await world.JoinAsync(), await world.JoinAsync()];
            await world.Nodes.DiscoverAsync(nodes);
            await using var leader = nodes[0].Collections.Set<int>("s");
            await leader.AddManyAsync([1, 2]);
            await using var follower = nodes[1].Collections.Set<int>("s");
            await using var plain = nodes[2].Collections.Set<int>("s", new CollectionOptions { DisablesExtensions = true });
            await world.OnlineAsync(follower, plain);
            await world.ReachAsync(await leader.AddAsync(3), plain);
            await world.DelayAsync(1);
            world.Nodes.Partition(nodes[..2], nodes[2..]);
            await follower.AddAsync(4);
            await world.DelayAsync(20);
            await leader.RemoveAsync(1);
            for (var i = 10; i < 15; i++)
                await plain.AddAsync(i);
            await plain.RemoveAsync(3);
            world.Nodes.Transports.Links.Heal();
            await world.DelayAsync(60);

            Assert.All([leader, follower, plain], set => Assert.Equal([2, 4, 10, 11, 12, 13, 14], set.Order()));
            Assert.Contains(log.Lines, l => l.Id == 4038);
        });
    }

    [Fact]
    public void A_separately_bootstrapped_node_logs_its_merge_and_removes_nothing()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var nodes = await world.StartAsync(2);
            await using var many = nodes[0].Collections.Map<int, int>("m");
            await using var view = nodes[1].Collections.MapReader<int, int>("m");
            await world.OnlineAsync(many, view);
            await many.SetManyAsync(Enumerable.Range(0, 5000).Select(i => KeyValuePair.Create(i, i)));
            await world.DelayAsync(10);
            var neverReported = FirstAsync(many.DivergencesAsync());

            using var log = new ListLogger();
            var newcomer = await world.JoinAsync(log);
            await using var few = newcomer.Collections.Map<int, int>("m");
            await world.OnlineAsync(few);
            for (var i = 1; i <= 6; i++)
                await few.SetAsync(-i, 0);
            await world.Nodes.DiscoverAsync([.. nodes, newcomer]);
            await world.DelayAsync(5);

            Assert.All([many, view, few], map => Assert.Equal(5006, map.Count));
            Assert.False(neverReported.IsCompleted);
            Assert.Equal([5008, 4038, 5007], log.Lines.Select(l => l.Id).Where(id => id is 4038 or (>= 5007 and <= 5010)));
        });
    }

    /// <summary>
    /// Isolates one of three members. The scenario receives that member, one of the others, and a function that heals the partition.
    /// </summary>
    private static void Split<T>(Func<Network, T> open, int isolated, Func<T, Task> before, Func<T, T, Func<Task>, Task> scenario)
        where T : CollectionReader
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var nodes = await world.StartAsync(3);
            var members = nodes.Select(open).ToArray();
            await world.OnlineAsync(members);
            await before(members[0]);
            await world.DelayAsync(10);
            world.Nodes.Partition([nodes[isolated]], nodes.Where((_, i) => i != isolated));
            await world.DelayAsync(20);
            await world.OnlineAsync(members);
            await scenario(members[isolated], members[(isolated + 1) % 3], async () =>
            {
                world.Nodes.Transports.Links.Heal();
                await world.DelayAsync(60);
            });
        });
    }

    private static async Task<T> FirstAsync<T>(IAsyncEnumerable<T> divergences) => (await divergences.FirstOrDefaultAsync())!;
}
