using Mosaik.Groups;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups;

/// <summary>A node that is told that it leads has applied every acknowledged command.</summary>
public sealed class NewLeaderTests
{
    private const int Commands = 20;

    public enum Mode
    {
        Majority,
        Available,
        RustMembers,
    }

    public static TheoryData<Mode, ulong> Cases =>
        [.. Enum.GetValues<Mode>().SelectMany(static mode => Enumerable.Range(1, 10).Select(seed => (mode, (ulong)seed)))];

    [Theory, Slow, MemberData(nameof(Cases))]
    public void A_successor_reads_the_last_acknowledged_command_locally(Mode mode, ulong seed) => Failover(mode, seed, static async (_, group) =>
    {
        await group.When.IsLeader();
        Assert.False(group.LeadershipToken.IsCancellationRequested);
        return (await group.QueryAsync(default)).Result;
    });

    [Theory, Slow, MemberData(nameof(Cases))]
    public void Every_sign_of_leadership_appears_at_once(Mode mode, ulong seed) => Failover(mode, seed, static async (node, group) =>
    {
        // The predicate sees every published status, and runs on the group's loop.
        await group.When.Status.WaitAsync(
            status =>
            {
                var leads = status.IsLeader;
                Assert.Equal(leads, status.Leader == node.Local.Id);
                Assert.Equal(leads, status.IsOnline && status.Core.IsLeader);
                Assert.Equal(leads, !group.LeadershipToken.IsCancellationRequested);
                return leads;
            },
            CancellationToken.None);
        return (await group.QueryAsync(default)).Result;
    });

    [Theory, Slow, MemberData(nameof(Cases))]
    public void A_strong_query_right_after_the_election_sees_the_last_acknowledged_command(Mode mode, ulong seed) =>
        Failover(mode, seed, static async (_, group) =>
        {
            await group.When.Status.WaitAsync(static status => status.Core.IsLeader, CancellationToken.None);
            return (await group.QueryAsync(default, Consistency.Strong, new CallOptions { Timeout = TimeSpan.FromSeconds(30) })).Result;
        });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_restarted_sole_member_leads_with_its_stored_state_as_soon_as_it_is_online(bool isMajority)
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var hosts = await stored.StartAsync(1);
            var options = isMajority ? GroupOptions.Replicas(1) : new GroupOptions();
            var group = (await stored.JoinAsync(hosts, options))[0];
            await group.When.Online();
            await group.ExecuteAsync("one");
            await stored.World.DelayAsync(isMajority ? 0 : 1); // without a quorum, the commit does not wait for the disk
            await stored.CutPowerAsync(hosts);

            await stored.StartAsync(hosts[0]);
            group = hosts[0].Node.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: false), options);
            await group.When.Online();
            Assert.True(group.IsLeader);
            Assert.Equal("one", (await group.QueryAsync(default)).Result);
        });
    }

    [Theory]
    [InlineData(null), InlineData(3)]
    public void A_group_without_commands_fails_over(int? replicas)
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var nodes = await StartAsync(world, replicas);
            var groups = Array.ConvertAll(nodes, static node => node.Groups.Join(GroupWorld.Key));
            await world.DelayAsync(TimeSpan.FromSeconds(30));
            var first = Array.FindIndex(groups, static group => group.IsLeader);
            world.Crash(nodes[first]);
            await world.DelayAsync(TimeSpan.FromSeconds(30));
            Assert.Single(groups, group => group != groups[first] && group.IsLeader);
        });
    }

    /// <summary>Crashes the leader right after its last acknowledgement, and checks what the first follower to finish has read.</summary>
    private static void Failover(Mode mode, ulong seed, Func<Network, CounterGroup, Task<long>> readAsLeader)
    {
        using var world = new SimulatedWorld(seed);
        world.Run(async () =>
        {
            // With five members and varying latency, a vote can arrive after the election, so that Available cannot commit at once either.
            world.Links.Default = new LinkConditions { MaxLatency = TimeSpan.FromMilliseconds(20) };
            var nodes = await StartAsync(world, mode == Mode.Majority ? 3 : null, count: mode == Mode.Available ? 5 : 3);
            var options = new GroupOptions { DisablesExtensions = mode == Mode.RustMembers };
            var groups = Array.ConvertAll(nodes, node => node.Groups.Join(GroupWorld.Key, static () => new Counter(), options));
            await world.DelayAsync(TimeSpan.FromSeconds(30));
            var first = Array.FindIndex(groups, static group => group.IsLeader);
            var successor = Task.WhenAny(Enumerable.Range(0, nodes.Length).Where(i => i != first).Select(i => readAsLeader(nodes[i], groups[i])).ToList());

            for (var i = 0; i < Commands; i++)
                await groups[first].ExecuteAsync(GroupWorld.Increment(1));
            world.Crash(nodes[first]);
            Assert.Equal(Commands, await await successor);
        });
    }

    private static async Task<Network[]> StartAsync(SimulatedWorld world, int? replicas, int count = 3) =>
        await Task.WhenAll(Enumerable.Range(0, count).Select(_ => world.StartAsync("shop", new NetworkOptions { Replicas = replicas })));
}
