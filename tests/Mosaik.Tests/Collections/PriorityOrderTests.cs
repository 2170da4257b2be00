using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Networking;
using PolyType;

namespace Mosaik.Tests.Collections;

/// <summary>The comparer of a priority type is used, or a write that contradicts it is refused.</summary>
public sealed partial class PriorityOrderTests
{
    private static readonly CollectionOptions ByComparer = new() { PriorityOrder = PriorityOrder.ByComparer };

    [Fact]
    public void The_comparer_orders_evicts_and_bounds_ranges_also_on_a_late_member()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var node = await world.JoinAsync();
            await using var queue = node.Collections.PriorityQueue<Cheapest, int, int>("q", capacity: 200, ByComparer);
            await world.OnlineAsync(queue);
            await queue.SetManyAsync(Enumerable.Range(0, 300).Select(i => new PriorityEntry<Cheapest, int, int>(new(i * 7 % 300), i, 0)));
            await queue.RemoveRangeAsync(PriorityRange.Between(new Cheapest(49), new Cheapest(9)));
            await using var late = (await world.JoinAsync(node)).Collections.PriorityQueueReader<Cheapest, int, int>("q", 200, ByComparer);
            await world.ReachAsync(queue.Revision, late);
            Assert.All([queue, late], q => Assert.Equal(
                Enumerable.Range(0, 200).Where(p => p is < 10 or > 49), q.Descending().Select(e => e.Priority.Price)));
        });
    }

    [Fact]
    public void Equal_priorities_are_in_the_hash_order_of_their_keys_unless_the_priority_breaks_the_tie()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var collections = (await world.JoinAsync()).Collections;
            var keys = Enumerable.Range(0, 20).Select(static price => new Cheapest(price)).ToArray();
            var (set, queue) = (collections.Set<Cheapest>("set"), collections.PriorityQueue<int, Cheapest, int>("ties"));
            var ordered = collections.PriorityQueue<(int, int), Cheapest, int>("ordered");
            await set.AddManyAsync(keys);
            await queue.SetManyAsync(keys.Select(static key => new PriorityEntry<int, Cheapest, int>(1, key, 0)));
            await ordered.SetManyAsync(keys.Select(static key => new PriorityEntry<(int, int), Cheapest, int>((1, key.Price), key, 0)));
            Assert.Equal(set.ToList(), queue.Ascending().Select(static entry => entry.Key));
            Assert.Equal(keys, ordered.Ascending().Select(static entry => entry.Key));
        });
    }

    [Fact]
    public void A_priority_that_its_comparer_orders_differently_is_refused_unless_the_order_is_set()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var collections = (await world.JoinAsync()).Collections;
            var queue = collections.PriorityQueue<Cheapest, int, int>("q", capacity: 2);
            await AssertRefusedAsync(queue.SetManyAsync([new(new(1), 1, 0), new(new(2), 2, 0)]), "ByMembers");
            Assert.True(queue.IsEmpty);
            await queue.SetAsync(new(5), 1, 0);
            await queue.SetAsync(new(5), 2, 0);
            await AssertRefusedAsync(queue.SetAsync(new(9), 3, 0), "Cheapest gives this priority another place");
            await AssertRefusedAsync(queue.UpdatePriorityAsync(1, new(4)), "ByComparer");
            await AssertRefusedAsync(queue.RemoveRangeAsync(PriorityRange.Below(new Cheapest(7))), "ByComparer");

            // The remedy keeps the queue. A handle without it still reads the stored order, and removes entries.
            await collections.PriorityQueue<Cheapest, int, int>("q", 2, new() { PriorityOrder = PriorityOrder.ByMembers }).SetAsync(new(9), 1, 0);
            await queue.UpdateValueAsync(1, 7);
            Assert.Equal([5, 9], queue.Ascending().Select(static entry => entry.Priority.Price));
            Assert.True(await queue.TryRemoveAsync(1));

            var nested = collections.PriorityQueue<(int, Cheapest), int, int>("nested");
            await nested.SetManyAsync([new((1, new(1)), 1, 0), new((2, new(2)), 2, 0)]);
            await AssertRefusedAsync(nested.SetAsync((2, new(1)), 3, 0), "Cheapest");
        });
    }

    [Fact]
    public void A_comparer_that_agrees_with_the_members_refuses_nothing()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var queue = (await world.JoinAsync()).Collections.PriorityQueue<(string, Rank), Cheapest, int>("q");
            var entries = Enumerable.Range(0, 100).Select(static i => (Name: i % 3 == 0 ? "B" : "a", Number: (i * 37 % 100) - 50)).ToList();
            await Task.WhenAll(entries.Select(entry => queue.SetAsync((entry.Name, new(entry.Number)), new(entry.Number), 0).AsTask()));
            Assert.Equal(
                entries.OrderBy(static entry => entry.Name, StringComparer.Ordinal).ThenBy(static entry => entry.Number),
                queue.Ascending().Select(static entry => (entry.Priority.Item1, entry.Priority.Item2.Number)));
        });
    }

    [Fact]
    public void A_null_member_is_refused_only_if_other_data_follows_it()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var collections = (await world.JoinAsync()).Collections;
            await AssertNullIsFirstAsync(collections.PriorityQueue<(int, int?), int, int>("last"), (1, null), (1, -1));
            await AssertNullIsFirstAsync(collections.PriorityQueue<int?[], int, int>("elements"), [null, 1], [-1, 1]);
            await AssertNullIsFirstAsync(collections.PriorityQueue<(int?, int), int, int>("comparer", options: ByComparer), (null, 1), (-1, 1));

            await AssertRefusedAsync(collections.PriorityQueue<((int, int?), int), int, int>("nested").SetAsync(((1, null), 1), 1, 0), "Item2 is null");
            await AssertRefusedAsync(collections.PriorityQueue<(int, int?)[], int, int>("repeated").SetAsync([(1, null)], 1, 0), "Item2 is null");

            // The null that an earlier release has stored keeps its place.
            var queue = collections.PriorityQueue<(int?, int, int?), int, int>("first", options: new() { PriorityOrder = PriorityOrder.ByMembers });
            await queue.SetAsync((5, 1, null), 1, 0);
            await queue.SharedInstance.Group.ExecuteAsync(QueueCommands<(int?, int, int?), int, int>.EncodeSet(new((null, 1, 1), 2, 0)));
            await queue.SetAsync((6, 1, 1), 3, 0);
            await AssertRefusedAsync(queue.SetAsync((null, 1, 1), 4, 0), "Item1 is null");
            await AssertRefusedAsync(queue.UpdatePriorityAsync(1, (null, 1, 1)), "Item1 is null");
            Assert.Equal([1, 3, 2], queue.Ascending().Select(static entry => entry.Key));
        });

        static async Task AssertNullIsFirstAsync<T>(PriorityQueue<T, int, int> queue, T withNull, T withValue)
            where T : notnull
        {
            await queue.SetManyAsync([new(withValue, 2, 0), new(withNull, 1, 0)]);
            Assert.Equal([1, 2], queue.Ascending().Select(static entry => entry.Key));
        }
    }

    [Fact]
    public void A_migration_copies_no_null_that_would_be_misordered()
    {
        var createCheck = CommandCheck.CreateFactory(
            static () => new QueueCore(PriorityOrdering<(int?, int)>.Instance, Mosaik.Codecs.Protocol.CanonicalCodec<int>.Instance, null, ulong.MaxValue),
            (uint)QueueCore.Command.Remove, keys: null, PriorityCheck<(int?, int)>.CreateFactory(obeysComparers: true));
        var plan = Mosaik.Collections.Protocol.Migrating.MigrationPlan.Create<int?>(static due => QueueCommands<(int?, int), int, int>.EncodeSet(new((due, 1), 1, 0)), null)
            .WithCheck(Assert.IsType<Func<CollectionState, CommandCheck>>(createCheck));

        Assert.Single(plan.EncodeItems(new (int?, DateTimeOffset?)[] { (1, null) }));
        Assert.Throws<InvalidOperationException>(() => plan.EncodeItems(new (int?, DateTimeOffset?)[] { (null, null) }).ToList());
    }

    [Fact]
    public void A_comparer_that_is_missing_or_depends_on_the_culture_is_refused()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            var collections = (await world.JoinAsync()).Collections;
            Assert.Contains("IComparable", Refusal(() => collections.PriorityQueue<int[], int, int>("q", options: ByComparer)), StringComparison.Ordinal);
            Assert.Contains("culture", Refusal(() => collections.PriorityQueue<(int, string), int, int>("q", options: ByComparer)), StringComparison.Ordinal);
        });

        static string Refusal(Func<object> open) => Assert.Throws<MosaikConfigurationException>(open).Message;
    }

    private static async Task AssertRefusedAsync(ValueTask<Revision> write, string text)
    {
        var error = await Assert.ThrowsAsync<InvalidOperationException>(write.AsTask);
        Assert.Contains("was refused", error.Message, StringComparison.Ordinal);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }

    internal readonly record struct Rank(int Number) : IComparable<Rank>
    {
        public int CompareTo(Rank other) => Number.CompareTo(other.Number);
    }

    [GenerateShape]
    internal sealed partial record Cheapest(int Price) : IComparable<Cheapest>
    {
        public int CompareTo(Cheapest? other) => other!.Price.CompareTo(Price);
    }
}
