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
    public void One_that_can_be_reset_begins_anew() => _world.Run(async () =>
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
    public void Another_one_is_refused_with_the_reason() => _world.Run(async () =>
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
    public void One_that_is_still_in_use_is_refused_even_if_it_can_be_reset() => _world.Run(async () =>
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
    public void One_that_no_command_has_reached_is_as_good_as_new() => _world.Run(async () =>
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
