using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Tests.Networking;
using PolyType;

namespace Mosaik.Tests.Collections;

/// <summary>The comparer of a priority type is used, rejected with a reason, or reported in the log. It is never silently ignored.</summary>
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
    public void An_unused_comparer_is_logged_unless_the_order_is_set_explicitly()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            var collections = (await world.JoinAsync(log)).Collections;
            var chosen = collections.PriorityQueue<Cheapest, Cheapest, int>("q", options: new() { PriorityOrder = PriorityOrder.ByMembers });
            collections.PriorityQueue<(int, string), Guid, int>("plain");
            Assert.DoesNotContain(log.Lines, l => l.Id is 5011 or 5012);

            Assert.Equal(chosen.GroupId, collections.PriorityQueue<Cheapest, Cheapest, int>("q").GroupId);
            Assert.NotEqual(chosen.GroupId, collections.PriorityQueue<Cheapest, Cheapest, int>("q", options: ByComparer).GroupId);
            collections.PriorityQueue<(int, Cheapest), int, int>("nested");
            Assert.Equal([5011, 5012, 5011], log.Lines.Select(l => l.Id).Where(id => id is 5011 or 5012));
        });
    }

    [Fact]
    public void A_nullable_member_is_reported_only_if_other_data_follows_it()
    {
        using var world = new CollectionWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            var collections = (await world.JoinAsync(log)).Collections;
            collections.PriorityQueue<(int, int?), int, int>("last");
            collections.PriorityQueue<int?[], int, int>("elements");
            collections.PriorityQueue<(int?, int), int, int>("comparer", options: ByComparer);
            Assert.DoesNotContain(log.Lines, l => l.Id == 5015);

            collections.PriorityQueue<(int?, int), int, int>("first");
            collections.PriorityQueue<((int, int?), int), int, int>("nested");
            collections.PriorityQueue<(int, int?)[], int, int>("repeated");
            Assert.Equal(3, log.Lines.Count(l => l.Id == 5015));
        });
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

    [GenerateShape]
    internal sealed partial record Cheapest(int Price) : IComparable<Cheapest>
    {
        public int CompareTo(Cheapest? other) => other!.Price.CompareTo(Price);
    }
}
