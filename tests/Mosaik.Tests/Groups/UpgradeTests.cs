using Mosaik.Groups;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Tests.Groups;

/// <summary>
/// Adds a command to a state machine without losing its state: all members are upgraded before the command is first used
/// (docs/guides/groups.md#upgrading-a-state-machine).
/// </summary>
public sealed partial class UpgradeTests : IDisposable
{
    private static readonly GroupKey Key = GroupKey.FromSecret("tariffs");

    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_rolling_upgrade_keeps_the_state() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(nodes);
        var old = nodes.Select(n => n.Groups.Join(Key, new OldTariff(), GroupOptions.Replicas(3))).ToArray();
        foreach (var group in old)
            await _world.WithinAsync(group.When.RosterComplete().WaitAsync(), 30);
        await old[0].ExecuteAsync(new OldCommand.Raise(100));

        // Upgrade one member at a time. Old and new members work together meanwhile.
        var upgraded = new List<Group<NewCommand, Unit, long>>();
        for (var i = 0; i < 3; i++)
        {
            await old[i].DisposeAsync();
            var group = nodes[i].Groups.Join(Key, new NewTariff(), GroupOptions.Replicas(3));
            upgraded.Add(group);
            await _world.WithinAsync(group.When.RosterComplete().WaitAsync(), 60);
            await group.ExecuteAsync(new NewCommand.Raise(1));
            if (i < 2)
                await old[2].ExecuteAsync(new OldCommand.Raise(10));
        }

        Assert.Equal(old[0].Id, upgraded[0].Id);
        await upgraded[1].ExecuteAsync(new NewCommand.Halve());
        foreach (var group in upgraded)
            Assert.Equal((100 + 3 + 20) / 2, (await group.QueryAsync(default, Consistency.Strong)).Result);
    });

    [GenerateShape]
    [DerivedTypeShape(typeof(Raise), Tag = 0)]
    internal abstract partial record OldCommand
    {
        internal sealed record Raise(uint By) : OldCommand;
    }

    [GenerateShape]
    [DerivedTypeShape(typeof(Raise), Tag = 0)]
    [DerivedTypeShape(typeof(Halve), Tag = 1)]
    internal abstract partial record NewCommand
    {
        internal sealed record Raise(uint By) : NewCommand;

        internal sealed record Halve : NewCommand;
    }

    [WireName("tariff")]
    private sealed class OldTariff : IStateMachine<OldCommand, Unit, long>
    {
        private long _value;

        public UniqueId Signature { get; } = UniqueId.From("tariff v1");

        public void Apply(OldCommand command, in ApplyContext context) => _value += ((OldCommand.Raise)command).By;

        public long Query(Unit query) => _value;
    }

    [WireName("tariff")]
    private sealed class NewTariff : IStateMachine<NewCommand, Unit, long>
    {
        private long _value;

        public UniqueId Signature { get; } = UniqueId.From("tariff v1");

        public void Apply(NewCommand command, in ApplyContext context) =>
            _value = command is NewCommand.Raise(var by) ? _value + by : _value / 2;

        public long Query(Unit query) => _value;
    }
}
