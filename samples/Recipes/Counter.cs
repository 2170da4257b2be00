using Mosaik.Collections;
using Mosaik.Testing;

namespace Recipes;

/// <summary>Named counters that never return the same number twice.</summary>
internal sealed class Counter(Table<string, long> counters)
{
    // If another replica increments the counter first, the function runs again with the new value.
    public ValueTask<long> NextAsync(string name) => counters.TransactAsync(t =>
    {
        var next = (t.Find(name)?.Value ?? 0) + 1;
        t.Set(name, next);
        return next;
    });
}

internal static class CounterDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<Counter>(world, node => new(node.Collections.Table<string, long>("counters"))).StartAsync();
        List<long> numbers = [];
        for (var crash = 0; crash < 3; crash++)
            await Task.WhenAll(DrawAsync(cluster[1]), DrawAsync(cluster[2]), cluster.CrashOldestAsync());
        Check.That(numbers.Order().SequenceEqual(Enumerable.Sequence(1L, 120L, 1L)), "120 calls drew the numbers 1 to 120 during three crashes.");

        async Task DrawAsync(Counter counter)
        {
            for (var i = 0; i < 20; i++)
                numbers.Add(await counter.NextAsync("tickets"));
        }
    }
}
