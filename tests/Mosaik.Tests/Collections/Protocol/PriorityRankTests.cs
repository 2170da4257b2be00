using Mosaik.Collections.Protocol;

namespace Mosaik.Tests.Collections.Protocol;

public sealed class PriorityRankTests
{
    [Fact]
    public void Ranks_are_in_the_order_of_priorities_and_then_of_keys()
    {
        var random = new Random(3);
        ulong[] corners = [0, 1UL << 40, (1UL << 63) - (1UL << 39), 1UL << 63, (1UL << 63) + (1UL << 39), ulong.MaxValue];
        var entries = new List<(ulong Priority, ulong Key)>();
        for (var i = 0; i < 20_000; i++)
        {
            var priority = unchecked(corners[random.Next(corners.Length)] + (ulong)(long)random.Next(-5, 6));
            entries.Add((random.Next(8) == 0 ? (ulong)random.NextInt64() << random.Next(2) : priority, (ulong)random.NextInt64() << 1));
        }

        entries.Sort();
        var ranks = entries.ConvertAll(static e => PriorityRank.Compute(e.Priority, e.Key));
        Assert.True(ranks.Zip(ranks.Skip(1)).All(static pair => pair.First <= pair.Second));
    }

    [Theory]
    [InlineData(0), InlineData(1000), InlineData(1UL << 63), InlineData((1UL << 63) - 3)]
    public void Keys_tell_entries_of_a_small_priority_apart(ulong priority) =>
        Assert.NotEqual(PriorityRank.Compute(priority, 0), PriorityRank.Compute(priority, 1UL << 42));
}
