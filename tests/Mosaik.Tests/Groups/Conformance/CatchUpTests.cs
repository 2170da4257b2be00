

namespace Mosaik.Tests.Groups.Conformance;

/// <summary>Rust mosaik's tests of catch-up by members that join late.</summary>
public abstract class CatchUpTests : GroupConformanceTests
{
    [Fact]
    public Task One_leader_one_follower_small() => RunAsync(async env =>
    {
        var nodes = await env.StartManyAsync(2);
        var g0 = env.Join(nodes[0]);
        await env.WithinAsync(g0.When.Online().WaitAsync(), GroupWorld.ElectionWait);
        Assert.Equal(nodes[0].Local.Id, g0.Leader);
        Assert.Equal(0UL, g0.Committed.Value);
        await env.WithinAsync(g0.ExecuteAsync(GroupWorld.Increment(3)), 2);
        await env.WithinAsync(
            g0.ExecuteManyAsync([GroupWorld.Increment(2), GroupWorld.Increment(2), GroupWorld.Decrement(1)]), 2);
        Assert.Equal(4UL, g0.Committed.Value);
        Assert.Equal(6L, (await g0.QueryAsync(default)).Result);

        var g1 = env.Join(nodes[1]);
        await env.DiscoverAsync(nodes);
        await env.WithinAsync(g1.When.LeaderIs(nodes[0].Local.Id).WaitAsync(), GroupWorld.ElectionWait);
        await env.WithinAsync(g1.When.Log().Reaches(g0.LogPosition.Index).WaitAsync(), 10);
        await env.WithinAsync(g1.When.Committed().Reaches(g0.Committed).WaitAsync(), 2);
        Assert.Equal(6L, (await g1.QueryAsync(default)).Result);

        await env.WithinAsync(g0.ExecuteManyAsync([GroupWorld.Increment(1), GroupWorld.Increment(1)]), 2);
        await env.WithinAsync(g1.When.Committed().Reaches(g0.Committed).WaitAsync(), 2);
        Assert.Equal(6UL, g1.Committed.Value);
        Assert.Equal(8L, (await g1.QueryAsync(default)).Result);
    });

    [Theory, Slow, InlineData(7), InlineData(20), InlineData(100), InlineData(1000)]
    public Task One_leader_one_follower_large(int batchSize) => RunAsync(async env =>
    {
        var nodes = await env.StartManyAsync(3);
        var g0 = env.Join(nodes[0], new Counter(batchSize));
        await env.WithinAsync(g0.When.Online().WaitAsync(), GroupWorld.ElectionWait);
        var range = await env.WithinAsync(g0.ExecuteManyAsync(Numbers(0)), 5);
        Assert.Equal((1UL, 200UL), (range.Start.Value, range.End.Value));
        Assert.Equal(200UL, g0.Committed.Value);

        var g1 = env.Join(nodes[1], new Counter(batchSize));
        await env.DiscoverAsync(nodes);
        await env.WithinAsync(g1.When.Committed().Reaches(g0.Committed).WaitAsync(), 20);
        Assert.Equal(19900L, (await g1.QueryAsync(default)).Result);
        await env.WithinAsync(g1.When.Online().WaitAsync(), 5);
        range = await env.WithinAsync(g1.ExecuteManyAsync(Numbers(0)), 5);
        Assert.Equal((201UL, 400UL), (range.Start.Value, range.End.Value));
        Assert.Equal(400UL, g1.Committed.Value);
        await env.WithinAsync(g0.When.Committed().Reaches(range).WaitAsync(), 20);

        var g2 = env.Join(nodes[2], new Counter(batchSize));
        await env.DiscoverAsync(nodes);
        await env.WithinAsync(g2.When.Committed().Reaches(range).WaitAsync(), 20);
        foreach (var group in new[] { g0, g1, g2 })
            Assert.Equal(39800L, (await group.QueryAsync(default)).Result);
    });

    private static IEnumerable<CounterCommand> Numbers(uint from) =>
        Enumerable.Range(0, 200).Select(i => GroupWorld.Increment(from + (uint)i));
}

/// <inheritdoc cref="CatchUpTests"/>
public sealed class CatchUpVirtualTests : CatchUpTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunVirtuallyAsync(test);
}

/// <inheritdoc cref="CatchUpTests"/>
public sealed class CatchUpUdpTests : CatchUpTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunOnUdpAsync(test);
}
