using Mosaik.Collections;

namespace Mosaik.Tests.Collections;

/// <summary>Read-modify-write operations on a map.</summary>
public sealed class UpdateTests : IDisposable
{
    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void No_addition_is_lost_and_each_has_its_own_sum(bool hasRustMembers) => _world.Run(async () =>
    {
        var maps = await OpenAsync<long>(3, hasRustMembers);
        var before = maps[0].Revision;
        var sums = await Task.WhenAll(Enumerable.Range(0, 900).Select(i => maps[i % 3].AddAsync("visits", 1).AsTask()));
        await _world.DelayAsync(1);

        Assert.Equal(Enumerable.Range(1, 900).Select(static i => (long)i), sums.Order());
        Assert.All(maps, static map => Assert.Equal(900, map["visits"]));
        Assert.InRange(maps[0].Revision.Value - before.Value, 3UL, 20UL);
    });

    [Theory]
    [InlineData(0), InlineData(1), InlineData(2)]
    public void A_continuously_updating_node_does_not_starve_the_others(int busy) => _world.Run(async () =>
    {
        var (maps, isOver) = (await OpenAsync<int>(3), false);
        var counting = CountAsync();
        await _world.DelayAsync(0.05);
        await _world.Nodes.WithinAsync(maps[(busy + 1) % 3].AddAsync("n", 1), 1);
        await _world.Nodes.WithinAsync(maps[(busy + 2) % 3].AddAsync("n", 1), 1);
        isOver = true;
        await counting;

        async Task CountAsync()
        {
            while (!isOver)
                await maps[busy].AddAsync("n", 1);
        }
    });

    [Fact]
    public void An_update_may_change_its_copy_remove_the_key_or_fail_alone() => _world.Run(async () =>
    {
        var map = (await OpenAsync<List<int>>(1))[0];
        await map.SetAsync("cart", [1]);
        var shared = map["cart"];
        Task<List<int>>[] updates = [Append(2), map.UpdateAsync("cart", static _ => throw new InvalidDataException()).AsTask(), Append(3)];

        await Assert.ThrowsAsync<InvalidDataException>(() => updates[1]);
        Assert.Equal([1, 2], await updates[0]);
        Assert.Equal([1, 2, 3], await updates[2]);
        Assert.Equal([1], shared);
        Assert.Null(await map.UpdateAsync("cart", static _ => null));
        Assert.Empty(map);

        Task<List<int>> Append(int item) => map.UpdateAsync("cart", cart =>
        {
            cart?.Add(item);
            return cart;
        }).AsTask();
    });

    [Fact]
    public void An_addition_that_overflows_is_cancelled_or_has_no_leader_adds_nothing() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var map = nodes[0].Collections.Map<string, int>("m");
        await map.AddAsync("n", int.MaxValue);
        await Assert.ThrowsAsync<OverflowException>(() => map.AddAsync("n", 1).AsTask());
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => map.AddAsync("n", -5, new CancellationToken(true)).AsTask());
        Assert.Equal(int.MaxValue - 1, await map.AddAsync("n", -1));

        await using var leaderless = nodes[0].Collections.Map<string, int>("other", new() { Safety = Mosaik.Groups.Safety.Majority(3) });
        Assert.Equal("n", (await Assert.ThrowsAsync<CollectionOfflineException<string>>(() => leaderless.AddAsync("n", 1).AsTask())).Arguments);
    });

    [Fact]
    public void Concurrent_GetOrAdd_calls_return_the_same_value() => _world.Run(async () =>
    {
        var maps = await OpenAsync<int>(3);
        var values = await Task.WhenAll(maps.Select((map, i) => map.GetOrAddAsync("k", _ => i).AsTask()));
        Assert.Single(values.Distinct());
        Assert.Equal(values[0], await maps[0].GetOrAddAsync("k", static (_, _) => throw new InvalidOperationException()));
        Assert.Equal(7, await maps[0].GetOrAddAsync("other", static (_, _) => new(7)));
    });

    [Fact]
    public void A_conditional_bulk_removal_skips_changed_entries() => _world.Run(async () =>
    {
        var maps = await OpenAsync<int>(3, hasRustMembers: true);
        await maps[0].SetManyAsync(Enumerable.Range(0, 5000).Select(static i => KeyValuePair.Create($"{i}", i)));
        var old = maps[0].Snapshot();
        await maps[1].SetAsync("7", -1);
        await maps[1].RemoveAsync("8");

        Assert.Equal(4998, await maps[0].RemoveManyAsync(old));
        Assert.Equal([KeyValuePair.Create("7", -1)], maps[0]);
        Assert.Equal(maps[0].Revision, await maps[0].RemoveManyAsync([])); // an empty literal still selects the overload for keys
    });

    private async Task<Map<string, T>[]> OpenAsync<T>(int count, bool hasRustMembers = false)
    {
        var nodes = await _world.StartAsync(count);
        var maps = nodes.Select((node, i) => node.Collections.Map<string, T>("m", new() { DisablesExtensions = hasRustMembers && i > 0 })).ToArray();
        await _world.OnlineAsync(maps);
        await _world.DelayAsync(2); // until all follow one leader
        return maps;
    }
}
