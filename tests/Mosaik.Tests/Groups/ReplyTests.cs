using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups;

/// <summary>State machines with replies: each caller receives the result of its own command.</summary>
public sealed class ReplyTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Every_caller_gets_the_reply_to_its_own_command() => _world.Run(async () =>
    {
        var groups = await ClusterAsync(3);
        Receipt paid = await groups[1].ExecuteAsync(GroupWorld.Increment(100));
        Assert.Equal(new Receipt(true, 100), paid);

        // All members withdraw concurrently, so the log order decides which withdrawals succeed.
        var calls = new List<(uint Amount, Task<ReplyAt<Receipt>> Call)>();
        for (uint i = 0; i < 60; i++)
            calls.Add((1 + (i % 7), groups[(int)i % 3].ExecuteAsync(GroupWorld.Decrement(1 + (i % 7))).AsTask()));
        await Task.WhenAll(calls.Select(c => c.Call));
        var left = 100L;
        foreach (var (amount, call) in calls.OrderBy(c => c.Call.Result.Index))
        {
            var isPaid = left >= amount;
            left -= isPaid ? amount : 0;
            Assert.Equal(new Receipt(isPaid, left), call.Result.Reply);
        }

        Assert.Contains(calls, c => !c.Call.Result.Reply.IsPaid);
        Assert.Equal(Enumerable.Range(2, 60).Select(i => (ulong)i), calls.Select(c => c.Call.Result.Index.Value).Order());
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_call_of_many_commands_gets_a_reply_to_each(int caller) => _world.Run(async () =>
    {
        // More commands than fit in one apply batch.
        const int Count = 10_000;
        var groups = await ClusterAsync(2);
        await groups[1 - caller].FeedAsync(GroupWorld.Increment(5));
        var replies = await groups[caller].ExecuteManyAsync(Enumerable.Repeat(GroupWorld.Increment(1), Count));
        Assert.Equal(Enumerable.Range(0, Count).Select(i => new ReplyAt<Receipt>(new Receipt(true, 6 + i), new LogIndex(2 + (ulong)i))), replies);
    });

    [Fact]
    public void Members_without_replies_are_in_the_same_group() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await using var with = nodes[0].Groups.Join(GroupWorld.Key, () => new Vault());
        IStateMachine<CounterCommand, Unit, long> machine = new Vault();
        await using var without = nodes[1].Groups.Join(GroupWorld.Key, machine);
        Assert.Equal(with.Id, without.Id);
        await _world.DiscoverAsync(nodes);
        await _world.WithinAsync(with.When.Online().WaitAsync(), 30);
        await _world.WithinAsync(without.When.Online().WaitAsync(), 30);
        var first = await without.ExecuteAsync(GroupWorld.Increment(3));
        var second = await with.ExecuteAsync(GroupWorld.Decrement(4));
        Assert.Equal((1UL, 2UL, new Receipt(false, 3)), (first.Value, second.Index.Value, second.Reply));

        // All handles on a node share one state machine, which was joined without replies here.
        var error = Assert.Throws<MosaikConfigurationException>(() => nodes[1].Groups.Join(GroupWorld.Key, new Vault()));
        Assert.Contains("replies to commands", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_call_that_fails_has_no_reply() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        await using var group = node.Groups.Join(GroupWorld.Key, new Vault());
        var one = await Assert.ThrowsAsync<GroupOfflineException<CounterCommand>>(
            async () => await group.ExecuteAsync(GroupWorld.Increment(1)));
        var many = await Assert.ThrowsAsync<GroupOfflineException<CounterCommand>>(
            async () => await group.ExecuteManyAsync([GroupWorld.Increment(1), GroupWorld.Increment(2)]));
        Assert.Equal((OfflineReason.NoLeader, 1, 2), (one.Reason, one.Commands.Count, many.Commands.Count));
    });

    private async Task<Group<CounterCommand, Unit, long, Receipt>[]> ClusterAsync(int count)
    {
        var nodes = await _world.StartManyAsync(count);
        await _world.DiscoverAsync(nodes);
        var groups = nodes.Select(n => n.Groups.Join(GroupWorld.Key, new Vault())).ToArray();
        foreach (var group in groups)
            await _world.WithinAsync(group.When.Online().WaitAsync(), 30);
        return groups;
    }

    /// <summary>The result of a payment.</summary>
    internal sealed record Receipt(bool IsPaid, long Left);

    /// <summary>An account that rejects overdrafts.</summary>
    private sealed class Vault : IStateMachine<CounterCommand, Unit, long, Receipt>
    {
        private long _value;

        public UniqueId Signature { get; } = UniqueId.From("vault");

        public Receipt Apply(CounterCommand command, in ApplyContext context)
        {
            var change = command is CounterCommand.Decrement(var by) ? -(long)by : ((CounterCommand.Increment)command).By;
            var isPaid = _value + change >= 0;
            _value += isPaid ? change : 0;
            return new Receipt(isPaid, _value);
        }

        public long Query(Unit query) => _value;
    }
}
