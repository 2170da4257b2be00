using Mosaik.Groups;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups.Quiescence;

/// <summary>A member without a vote keeps resting while the voters commit the writes of other members.</summary>
public sealed class RestingLearnerTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_write_costs_a_resting_learner_one_message_and_its_response() => _world.Run(async () =>
    {
        var (nodes, leader, learner) = await StartAsync();
        var withLearner = await CountMessagesOfWriteAsync(leader);
        Assert.Equal(leader.Committed, learner.Committed);
        await nodes[3].DisposeAsync();
        await _world.DelayAsync(5);
        Assert.Equal(2, withLearner - await CountMessagesOfWriteAsync(leader));
    });

    [Fact]
    public void A_resting_learner_goes_offline_when_its_leader_steps_down() => _world.Run(async () =>
    {
        var (nodes, leader, learner) = await StartAsync();
        Network[] minority = [nodes.Single(node => node.Local.Id == leader.Leader), nodes[3]];
        _world.Partition(minority, nodes.Except(minority));
        await _world.UntilAsync(() => !learner.IsOnline, 10, "the learner is offline, although it still receives pulses");
    });

    [Fact]
    public void A_learner_that_has_woken_stays_online_while_the_leader_only_reads() => _world.Run(async () =>
    {
        var (_, leader, learner) = await StartAsync();
        await learner.ExecuteAsync(GroupWorld.Increment(1));
        for (var i = 0; i < 100; i++)
        {
            await leader.QueryAsync(default, Consistency.Strong);
            await _world.DelayAsync(0.05);
            Assert.True(learner.IsOnline);
        }
    });

    // Pulses and gossip are periodic, so the smallest difference between a second with a write and one without is the cost of the write.
    private async Task<long> CountMessagesOfWriteAsync(CounterGroup leader)
    {
        var (idle, busy) = (long.MaxValue, long.MaxValue);
        for (var i = 0; i < 5; i++)
        {
            idle = Math.Min(idle, await CountMessagesAsync(static () => Task.CompletedTask));
            busy = Math.Min(busy, await CountMessagesAsync(async () => await leader.ExecuteAsync(GroupWorld.Increment(1))));
        }

        return busy - idle;
    }

    private async Task<long> CountMessagesAsync(Func<Task> action)
    {
        var before = _world.Transports.SentMessages;
        await Task.WhenAll(action(), _world.DelayAsync(1));
        return _world.Transports.SentMessages - before;
    }

    private async Task<(Network[] Nodes, CounterGroup Leader, CounterGroup Learner)> StartAsync()
    {
        var nodes = await _world.StartManyAsync(4);
        await _world.DiscoverAsync(nodes);
        var voters = nodes[..3].Select(static node => GroupWorld.Join(node, options: GroupOptions.Replicas(3))).ToArray();
        var learner = GroupWorld.Join(nodes[3], options: GroupOptions.Replicas(3) with { Role = GroupRole.Learner });
        await _world.DelayAsync(5);
        var leader = voters.Single(static group => group.IsLeader);
        await leader.ExecuteAsync(GroupWorld.Increment(1));
        await _world.DelayAsync(5);
        return (nodes, leader, learner);
    }
}
