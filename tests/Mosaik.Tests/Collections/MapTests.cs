namespace Mosaik.Tests.Collections;

public sealed class MapTests : IDisposable
{
    private readonly CollectionWorld _world = new();

    [Fact]
    public void A_reader_sees_what_a_writer_writes() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var prices = nodes[0].Collections.Map<string, double>("prices");
        await using var view = nodes[1].Collections.MapReader<string, double>("prices");
        Assert.Equal(prices.GroupId, view.GroupId);
        await _world.OnlineAsync(prices, view);
        var revision = await prices.SetAsync("ETH", 3812.5);
        Assert.Equal(3812.5, prices["ETH"]);
        await _world.ReachAsync(revision, view);
        Assert.Equal(3812.5, view["ETH"]);
        revision = await prices.SetManyAsync([new("BTC", 1), new("SOL", 2)]);
        await _world.ReachAsync(revision, view);
        Assert.Equal(prices.ToArray(), view.ToArray());
        Assert.Equal(3, view.Count);
    });

    [Fact]
    public void A_joining_member_receives_all_entries() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var first = nodes[0].Collections.Map<ulong, ulong>("m");
        await using var second = nodes[1].Collections.Map<ulong, ulong>("m");
        await _world.OnlineAsync(first, second);
        var revision = await first.SetManyAsync(Enumerable.Range(0, 10_000).Select(i => KeyValuePair.Create((ulong)i, (ulong)i)));
        var late = await _world.JoinAsync(nodes);
        await using var third = late.Collections.MapReader<ulong, ulong>("m");
        await _world.OnlineAsync(third);
        await _world.ReachAsync(revision, third);
        Assert.Equal(first.ToArray(), third.ToArray());
        revision = await second.RemoveAsync(7);
        await _world.ReachAsync(revision, first, third);
        Assert.False(third.ContainsKey(7));
    });

    public void Dispose() => _world.Dispose();
}
