using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups;

/// <summary>Reusing a state machine instance that still holds the state of an earlier group.</summary>
public sealed class MachineReuseTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_resettable_state_machine_is_reset() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await _world.DiscoverAsync(nodes);
        await using var other = GroupWorld.Join(nodes[0]);
        await _world.WithinAsync(other.When.Online().WaitAsync(), 30);
        await other.ExecuteManyAsync([GroupWorld.Increment(1), GroupWorld.Increment(2)]);
        var machine = new Counter();
        for (var round = 1; round <= 3; round++)
        {
            await using var group = GroupWorld.Join(nodes[1], machine);
            await _world.WithinAsync(group.When.Online().WaitAsync(), 30);
            await group.ExecuteAsync(GroupWorld.Increment(10));
            Assert.Equal(3L + (round * 10), (await group.QueryAsync(default)).Result);
        }
    });

    [Fact]
    public void A_state_machine_without_reset_is_rejected_with_advice() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var machine = new Sum();
        await using (var group = node.Groups.Join(GroupWorld.Key, machine))
        {
            await _world.WithinAsync(group.When.Online().WaitAsync(), 30);
            await group.ExecuteAsync(1);
        }

        Refuses(() => node.Groups.Join(GroupWorld.Key, machine), "implement IResettable");
        Refuses(() => node.Groups.Join(GroupWorld.Key, () => machine), "implement IResettable");
        await using var other = node.Groups.Join(GroupWorld.Key, new Sum());
    });

    [Fact]
    public void A_state_machine_in_use_is_rejected_even_if_it_is_resettable() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var machine = new Counter();
        await using var group = GroupWorld.Join(node, machine);
        await _world.WithinAsync(group.When.Online().WaitAsync(), 30);
        await group.ExecuteAsync(GroupWorld.Increment(7));
        Refuses(() => node.Groups.Join(GroupKey.FromSecret("another group"), machine), "still used by another group");
        Assert.Equal(7L, (await group.QueryAsync(default)).Result);
    });

    [Fact]
    public void Two_groups_cannot_share_a_state_machine_before_its_first_command() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var (machine, stateless) = (new Sum(), new NoOp());
        await using var group = node.Groups.Join(GroupWorld.Key, machine);
        Refuses(() => node.Groups.Join(GroupKey.FromSecret("another group"), machine), "still used by another group");
        await using var sameGroup = node.Groups.Join(GroupWorld.Key, machine);
        await using var first = node.Groups.Join(GroupKey.FromSecret("first election"), stateless);
        await using var second = node.Groups.Join(GroupKey.FromSecret("second election"), stateless);
    });

    [Fact]
    public void A_state_machine_that_applied_no_command_can_be_reused() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var machine = new Sum();
        for (var round = 0; round < 2; round++)
        {
            await using var group = node.Groups.Join(GroupWorld.Key, machine);
            await _world.WithinAsync(group.When.Online().WaitAsync(), 30);
        }
    });

    private static void Refuses(Action join, string advice) =>
        Assert.Contains(advice, Assert.Throws<MosaikConfigurationException>(join).Message, StringComparison.Ordinal);

    private sealed class Sum : IStateMachine<int, Unit, int>
    {
        public int Total { get; private set; }

        public UniqueId Signature => UniqueId.From("sum");

        public void Apply(int command, in ApplyContext context) => Total += command;

        public int Query(Unit query) => Total;
    }
}
