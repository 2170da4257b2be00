using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Calls;

/// <summary>
/// Commands that were rolled back after a partition are re-executed once each and in order. The state machine may change or drop them.
/// </summary>
public sealed class ReexecutionTests
{
    private static readonly GroupOptions Options = new() { RepeatableCalls = true, ReexecuteLostCommands = true };

    [Theory]
    [InlineData(1UL, 5), InlineData(2UL, 5), InlineData(3UL, 12_000)]
    public void A_lost_command_is_reexecuted_once_although_several_members_had_it(ulong seed, int count) => Run(seed, () => new Notes(), async (world, nodes, groups) =>
    {
        await PartitionAsync(world, groups, nodes[..2], nodes[2..]);
        await groups[0].ExecuteManyAsync(Enumerable.Range(1, count));
        await groups[1].ExecuteOnceAsync(-2, UniqueId.From("in both parts"));
        await groups[2].ExecuteAsync(-1);
        await groups[2].ExecuteOnceAsync(-2, UniqueId.From("in both parts"));
        await HealAsync(world);
        await AllHaveAsync(groups, [-1, -2, .. Enumerable.Range(1, count)]);
    });

    [Fact]
    public void The_state_machine_reconsiders_each_command_after_applying_the_previous_ones() => Run(1, () => new Budget(), async (world, nodes, groups) =>
    {
        await PartitionAsync(world, groups, nodes[..2], nodes[2..]);
        await groups[0].ExecuteManyAsync([30, 40, 20]);
        await groups[2].ExecuteAsync(50);
        await HealAsync(world);
        await AllHaveAsync(groups, [50, 30, 20]);
    });

    [Fact]
    public void A_command_is_not_reexecuted_if_its_original_log_wins_after_all() => Run(1, () => new Notes(), async (world, nodes, groups) =>
    {
        await PartitionAsync(world, groups, nodes[..3], nodes[3..]);
        await groups[0].ExecuteAsync(1);
        await groups[3].ExecuteAsync(2);

        // Node 2 is isolated, then joins nodes 3 and 4, which re-execute its command. These three then rejoin nodes 0 and 1 separately.
        await PartitionAsync(world, groups, nodes[..2], nodes[2..3], nodes[3..]);
        await PartitionAsync(world, groups, nodes[..2], nodes[2..]);
        await AllHaveAsync(groups[2..], [2, 1]);
        await PartitionAsync(world, groups, nodes[..2], nodes[2..3], nodes[3..4], nodes[4..]);
        await HealAsync(world);
        await AllHaveAsync(groups, [1, 2]);
    });

    [Fact]
    public void Reexecution_requires_RepeatableCalls() => Assert.Equal(
        nameof(GroupOptions.ReexecuteLostCommands),
        Assert.Throws<MosaikConfigurationException>(new GroupOptions { ReexecuteLostCommands = true }.Validate).Property);

    private static void Run(ulong seed, Func<Notes> machine, Func<GroupWorld, Network[], Group<int, Unit, int[]>[], Task> scenario)
    {
        using var world = new GroupWorld(seed);
        world.Run(async () =>
        {
            var nodes = await world.StartManyAsync(5);
            await world.DiscoverAsync(nodes);
            var groups = nodes.Select(n => n.Groups.Join<int, Unit, int[]>(GroupWorld.Key, machine(), Options)).ToArray();
            await world.DelayAsync(12);
            await scenario(world, nodes, groups);
        });
    }

    private static async Task PartitionAsync(GroupWorld world, Group<int, Unit, int[]>[] groups, params Network[][] sides)
    {
        await world.DelayAsync(1);
        world.Transports.Links.Heal();
        foreach (var side in sides)
            world.Partition(side, sides.Where(p => p != side).SelectMany(p => p));
        await world.DelayAsync(40);
        Assert.All(groups, group => Assert.True(group.IsOnline));
    }

    private static async Task AllHaveAsync(Group<int, Unit, int[]>[] groups, int[] notes)
    {
        foreach (var group in groups)
            Assert.Equal(notes, (await group.QueryAsync(default)).Result);
    }

    private static async Task HealAsync(GroupWorld world)
    {
        await world.DelayAsync(1);
        world.Transports.Links.Heal();
        await world.DelayAsync(60);
    }

    [WireName("tests::Notes")]
    private class Notes : IStateMachine<int, Unit, int[]>, IResettable
    {
        public UniqueId Signature => UniqueId.From("notes");

        protected List<int> All { get; } = [];

        public void Apply(int command, in ApplyContext context) => All.Add(command);

        public int[] Query(Unit query) => [.. All];

        public void Reset() => All.Clear();
    }

    /// <summary>Reduces or drops re-executed commands, so that they do not raise the sum above 100.</summary>
    [WireName("tests::Budget")]
    private sealed class Budget : Notes, IReconsidering<int>
    {
        public Optional<int> Reconsider(int lost) => All.Sum() < 100 ? Math.Min(lost, 100 - All.Sum()) : default(Optional<int>);
    }
}
