using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Scripts;

/// <summary>Scripts for the first moments of a group, and of a member that joins it.</summary>
internal static class GroupScripts
{
    private static readonly GroupKey Key = GroupKey.FromSecret("counter");

    public static IWorld Compaction { get; } = new ScriptWorld.Kind(
        "groups/compaction", "three voters compact each entry when it commits, and a late member repeats a call", CompactAtOnceAsync);

    public static IWorld SlowBond { get; } = new ScriptWorld.Kind("groups/slow-bond", "a node joins a known group whose member answers nothing for a second", JoinSlowlyAsync);

    /// <summary>
    /// The first leader is cut off before its first commit, so its successor commits and compacts the bootstrap entry in one step. A late
    /// member then receives the call ids only in a snapshot.
    /// </summary>
    private static async Task CompactAtOnceAsync(ScriptWorld world)
    {
        var (options, id) = (GroupOptions.Replicas(3) with { RepeatableCalls = true }, UniqueId.From("call"));
        List<Network> nodes = [await world.StartAsync(), await world.StartAsync(), await world.StartAsync()];
        var groups = nodes.ConvertAll(node => Join(node, options));
        var introduction = world.IntroduceAsync();
        await world.UntilAsync(() => groups.Exists(IsLeading), 30, "progress", "a voter is elected", TimeSpan.FromMilliseconds(1));
        var leader = nodes[groups.FindIndex(IsLeading)];
        nodes.Remove(leader);
        nodes.ForEach(node => world.Block(node, leader));
        await world.DelayAsync(TimeSpan.FromMilliseconds(50));
        nodes.ForEach(node => world.Block(leader, node));
        await world.DelayAsync(TimeSpan.FromSeconds(10));
        world.Transports.Links.Heal();
        await introduction;
        await world.ExpectAsync(groups[0].ExecuteOnceAsync(1, id).AsTask(), 30, "progress", "the first call completes");
        groups.Add(Join(await world.StartAsync(), options with { Role = GroupRole.Learner }));
        await world.IntroduceAsync();
        await world.UntilAsync(HaveSameLog, 30, "progress", "the late member catches up");
        var histories = groups.ConvertAll(static group => group.Driver.Status.Current.Core.History);
        if (histories.Exists(history => history is not { CreatedAt: not 0 } || history.Id != histories[0]?.Id))
            world.Fail("one bootstrap has one id", "a member's history does not have the id of the bootstrap entry");

        try
        {
            await groups[^1].ExecuteOnceAsync(1, id);
        }
        catch (GroupOfflineException<uint> error) when (error.Reason == OfflineReason.ReplyLost)
        {
            world.Log("the late member knows that the call was applied");
        }

        await world.UntilAsync(HaveSameLog, 30, "progress", "all members have the repeated call");
        foreach (var group in groups)
        {
            if ((await group.QueryAsync(default)).Result != 1)
                world.Fail("call-outcome", "a member has applied the call twice");
        }

        static bool IsLeading(Group<uint, Unit, int> group) => group.Driver.Status.Current.Core.IsLeader;

        bool HaveSameLog() => groups.TrueForAll(group => group.IsOnline && group.Committed == groups[0].Committed);
    }

    /// <summary>A third node confirms the catalog at once, so only the missing bond keeps the newcomer from an early bootstrap.</summary>
    private static async Task JoinSlowlyAsync(ScriptWorld world)
    {
        Network[] nodes = [await world.StartAsync(), await world.StartAsync(), await world.StartAsync()];
        await world.IntroduceAsync();
        await world.ExpectAsync(Join(nodes[0], new()).When.Online().WaitAsync().AsTask(), 30, "progress", "the first member leads");
        await world.DelayAsync(TimeSpan.FromSeconds(10));
        world.Block(nodes[0], nodes[1]);
        var newcomer = Join(nodes[1], new());
        await world.DelayAsync(TimeSpan.FromSeconds(1));
        if (newcomer.IsLeader)
            world.Fail("new-group", "the newcomer has bootstrapped the group again");
        world.Transports.Links.Heal();
        await world.ExpectAsync(newcomer.When.Online().WaitAsync().AsTask(), 30, "progress", "the newcomer joins");
    }

    private static Group<uint, Unit, int> Join(Network node, GroupOptions options) => node.Groups.Join(Key, static () => new Counter(), options);

    private sealed class Counter : IStateMachine<uint, Unit, int>, ISnapshotable
    {
        private int _count;

        public UniqueId Signature { get; } = UniqueId.From("counter");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Unit)) { RetainedBytes = 1 };

        public void Apply(uint command, in ApplyContext context) => _count++;

        public int Query(Unit query) => _count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_count)];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _count = BitConverter.ToInt32(pieces[0].Span);
    }
}
