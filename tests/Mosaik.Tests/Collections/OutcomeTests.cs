using Mosaik.Collections;

namespace Mosaik.Tests.Collections;

/// <summary>A conditional write reports its own outcome, regardless of concurrent writes.</summary>
public sealed class OutcomeTests : IDisposable
{
    private readonly CollectionWorld _world = new();

    [Fact]
    public void Of_two_equal_exchanges_one_succeeds() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var first = nodes[0].Collections.Map<string, int>("counters");
        await using var second = nodes[1].Collections.Map<string, int>("counters");
        await _world.OnlineAsync(first, second);
        Assert.True(await first.TryCompareExchangeAsync("visits", default, 5));
        await _world.ReachAsync(first.Revision, second);

        // Both read 6 afterwards, but only one of them has incremented the counter.
        var answers = await Task.WhenAll(
            first.TryCompareExchangeAsync("visits", 5, 6).AsTask(), second.TryCompareExchangeAsync("visits", 5, 6).AsTask());
        Assert.Single(answers, isDone => isDone);
        Assert.Equal((6, 6), (first["visits"], second["visits"]));
    });

    [Fact]
    public void An_entry_of_a_queue_is_taken_once() => _world.Run(async () =>
    {
        const int Jobs = 50;
        var nodes = await _world.StartAsync(3);
        var workers = Array.ConvertAll(nodes, n => n.Collections.PriorityQueue<int, int, string>("jobs"));
        await _world.OnlineAsync(workers);
        var revision = await workers[0].SetManyAsync(
            Enumerable.Range(0, Jobs).Select(i => new PriorityEntry<int, int, string>(i, i, "to do")));
        await _world.ReachAsync(revision, workers);
        var taken = await Task.WhenAll(workers.SelectMany(w => Enumerable.Range(0, Jobs).Select(i => w.TryRemoveAsync(i).AsTask())));
        Assert.Equal(Jobs, taken.Count(isTaken => isTaken));
        foreach (var worker in workers)
            await worker.DisposeAsync();
    });

    [Fact]
    public void Every_kind_reports_the_outcome_of_conditional_writes() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var map = nodes[0].Collections.Map<string, int>("m");
        await using var set = nodes[0].Collections.Set<string>("s");
        await using var register = nodes[0].Collections.Register<string>("r");
        await using var once = nodes[0].Collections.Once<string>("o");
        await using var queue = nodes[0].Collections.PriorityQueue<int, string, string>("q");
        await _world.OnlineAsync(map, set, register, once, queue);
        await queue.SetAsync(1, "a", "free");

        Assert.False(await map.TryRemoveAsync("a"));
        Assert.True(await map.TryCompareExchangeAsync("a", default, default)); // it is not there, as expected
        Assert.True(await map.TryCompareExchangeAsync("a", default, 1));
        Assert.False(await map.TryCompareExchangeAsync("a", default, 2));
        Assert.True(await map.TryRemoveAsync("a"));

        Assert.True(await set.TryAddAsync("a"));
        Assert.False(await set.TryAddAsync("a"));
        Assert.True(await set.TryRemoveAsync("a"));
        Assert.False(await set.TryRemoveAsync("a"));

        Assert.True(await register.TryCompareExchangeAsync(default, "a"));
        Assert.False(await register.TryCompareExchangeAsync(default, "b"));
        Assert.True(await register.TryCompareExchangeAsync("a", default));

        Assert.True(await once.TryWriteAsync("a"));
        Assert.False(await once.TryWriteAsync("a"));

        Assert.True(await queue.TryCompareExchangeValueAsync("a", "free", "mine"));
        Assert.False(await queue.TryCompareExchangeValueAsync("a", "free", "mine"));
        Assert.True(await queue.TryRemoveAsync("a"));
        Assert.False(await queue.TryRemoveAsync("a"));
        Assert.False(await queue.TryCompareExchangeValueAsync("a", "mine", default));
    });

    [Fact]
    public void A_null_reference_is_no_value() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var map = nodes[0].Collections.Map<string, string>("m");
        await _world.OnlineAsync(map);
        map.TryGetValue("a", out var before);
        Assert.True(await map.TryCompareExchangeAsync("a", before!, "first"));
        Assert.False(await map.TryCompareExchangeAsync("a", before!, "second"));
        Assert.True(await map.TryCompareExchangeAsync("a", "first", null!));
        Assert.Empty(map);
    });

    public void Dispose() => _world.Dispose();
}
