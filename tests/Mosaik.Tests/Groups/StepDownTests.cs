using Mosaik.Groups;

namespace Mosaik.Tests.Groups;

/// <summary>A leader transfers leadership and remains a member.</summary>
public sealed class StepDownTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Another_member_leads_at_once_and_the_old_leader_still_writes(bool isMajority) => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(nodes);
        var groups = Array.ConvertAll(nodes, node => GroupWorld.Join(node, options: isMajority ? GroupOptions.Replicas(3) : null));
        await _world.DelayAsync(30);
        for (var round = 1; round <= 5; round++)
        {
            var leader = groups.Single(static g => g.IsLeader);
            var began = _world.Now;
            Assert.True(await leader.StepDownAsync());
            Assert.InRange(_world.Now - began, TimeSpan.Zero, TimeSpan.FromMilliseconds(100));
            await _world.DelayAsync(0.1);
            Assert.NotSame(leader, groups.Single(static g => g.IsLeader));
            await leader.ExecuteAsync(GroupWorld.Increment(1));
            Assert.Equal(round, (await leader.QueryAsync(default, Consistency.Strong)).Result);
        }
    });

    [Fact]
    public void A_leader_without_a_successor_stays_leader() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await _world.DiscoverAsync(nodes);
        var leader = GroupWorld.Join(nodes[0]);
        await _world.WithinAsync(leader.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        Assert.False(await leader.StepDownAsync());

        var observer = GroupWorld.Join(nodes[1], new Counter { Preference = LeadershipPreference.Observer });
        await _world.WithinAsync(observer.When.Online().WaitAsync(), GroupWorld.ElectionWait);
        Assert.True(await observer.StepDownAsync());
        Assert.False(await leader.StepDownAsync());
        await _world.WithinAsync(leader.ExecuteAsync(GroupWorld.Increment(1)), 0.1);
    });
}
