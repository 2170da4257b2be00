using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Conformance;

/// <summary>Rust mosaik's leader election tests.</summary>
public abstract class LeaderTests : GroupConformanceTests
{
    [Fact]
    public Task Is_elected() => RunAsync(async env =>
    {
        var nodes = await env.StartManyAsync(4);
        var g0 = env.JoinElection(nodes[0]);
        Assert.Null(g0.Leader);
        Assert.False(g0.IsLeader);
        await env.WithinAsync(g0.When.LeaderElected().WaitAsync(), GroupWorld.ElectionWait);
        Assert.True(g0.IsLeader);
        var token = g0.LeadershipToken;
        Assert.False(token.IsCancellationRequested);

        var g1 = env.JoinElection(nodes[1]);
        await env.DiscoverAsync(nodes[..2]);
        Assert.Equal(nodes[0].Local.Id, await env.WithinAsync(g1.When.LeaderElected().WaitAsync(), GroupWorld.ElectionWait));
        var g2 = env.JoinElection(nodes[2]);
        await env.DiscoverAsync(nodes[..3]);
        Assert.Equal(nodes[0].Local.Id, await env.WithinAsync(g2.When.LeaderElected().WaitAsync(), GroupWorld.ElectionWait));
        Assert.True(g0.IsLeader);

        await env.WithinAsync(g1.Bonds.WhenAny(b => b.Count == 2).WaitAsync(), 5);
        var changes = new[] { g1.When.LeaderChanged(), g2.When.LeaderChanged() };
        await nodes[0].DisposeAsync();
        var first = await env.WithinAsync(changes[0].WaitAsync(), GroupWorld.ElectionWait);
        var second = await env.WithinAsync(changes[1].WaitAsync(), GroupWorld.ElectionWait);
        Assert.Equal(first, second);
        Assert.True(g1.IsLeader ^ g2.IsLeader);
        Assert.True(token.IsCancellationRequested);

        var g3 = env.JoinElection(nodes[3]);
        await env.DiscoverAsync(nodes[1..]);
        Assert.Equal(first, await env.WithinAsync(g3.When.LeaderElected().WaitAsync(), GroupWorld.ElectionWait));
    });

    [Fact, Slow]
    public Task Rivals_with_same_log_pos() => RunAsync(async env =>
    {
        var nodes = await env.StartManyAsync(3);
        var groups = nodes.Select(n => env.JoinElection(n)).ToArray();
        foreach (var group in groups)
            await env.WithinAsync(group.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        await env.DiscoverAsync(nodes);

        // Until all members are bonded, even a leader that all follow may step down.
        PeerId? leader = null;
        await env.UntilAsync(
            () =>
            {
                leader = groups.FirstOrDefault(g => g.IsLeader)?.Leader;
                return leader is not null && groups.All(g => g.Leader == leader && g.Bonds.Count == 2);
            },
            10,
            "one leader");
        foreach (var group in groups)
            await env.WithinAsync(group.When.LeaderIs(leader!.Value).WaitAsync(), 2); // set by the wait above
    });

    [Fact, Slow]
    public Task Rivals_with_different_log_pos() => RunAsync(async env =>
    {
        var nodes = await env.StartManyAsync(3);
        var groups = nodes.Select(n => env.Join(n)).ToArray();
        foreach (var group in groups)
            await env.WithinAsync(group.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        await groups[0].ExecuteManyAsync([GroupWorld.Increment(1), GroupWorld.Increment(2), GroupWorld.Increment(3)]);
        await groups[1].ExecuteAsync(GroupWorld.Increment(10));

        var reverted = groups[1].When.Committed().Reverted();
        await using var divergences = groups[1].DivergencesAsync().GetAsyncEnumerator(TestContext.Current.CancellationToken);

        // In real time, any two nodes may connect first. Their newly elected leader would then beat the node that is still alone.
        if (!env.IsTimeExact)
        {
            await env.DiscoverAsync(nodes[..2]);
            await env.WithinAsync(groups[1].When.LeaderIs(nodes[0].Local.Id).WaitAsync(), 10);
        }

        await env.DiscoverAsync(nodes);
        foreach (var group in groups)
        {
            await env.WithinAsync(group.When.LeaderIs(nodes[0].Local.Id).WaitAsync(), 10);
            await env.WithinAsync(group.When.Committed().Reaches(new LogIndex(3)).WaitAsync(), 10);
            Assert.Equal(6L, (await group.QueryAsync(default)).Result);
        }

        Assert.True(await env.WithinAsync(divergences.MoveNextAsync(), 1));
        var divergence = divergences.Current;
        Assert.Equal((1UL, 0UL), (divergence.From.Index.Value, divergence.To.Index.Value));
        Assert.Equal([GroupWorld.Increment(10)], divergence.Lost);
        Assert.Equal(nodes[0].Local.Id, divergence.Leader);
        Assert.True(reverted.IsMet);
    });
}

/// <inheritdoc cref="LeaderTests"/>
public sealed class LeaderVirtualTests : LeaderTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunVirtuallyAsync(test);
}

/// <inheritdoc cref="LeaderTests"/>
public sealed class LeaderUdpTests : LeaderTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunOnUdpAsync(test);
}
