using Mosaik.Groups;
using Mosaik.Testing;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups;

/// <summary>Whole nodes stop gracefully under load, in virtual time: no call fails, and none takes long.</summary>
public sealed class GracefulStopTests
{
    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(500);

    /// <summary>Members 0 to 2 vote, and 0 leads.</summary>
    public static MatrixTheoryData<string, int> Stops => new(["5:01", "5:12", "5:13", "5:03", "6:012", "6:210", "7:0123"], [0, 7, 30]);

    [Theory, Slow, MemberData(nameof(Stops))]
    public void The_remaining_members_keep_the_quorum(string scenario, int millisecondsApart) => Run(millisecondsApart, async (world, load) =>
    {
        var members = await StartAsync(world, scenario[0] - '0', voters: 3, load);
        List<Task> stops = [];
        var stopping = scenario[2..].Select(digit => members[digit - '0']).ToArray();
        foreach (var member in stopping)
        {
            stops.Add(load.StopAsync(member));
            await world.DelayAsync(TimeSpan.FromMilliseconds(millisecondsApart));
        }

        await Task.WhenAll(stops).WaitAsync(TimeSpan.FromSeconds(1.5), world.Time);
        await world.DelayAsync(TimeSpan.FromSeconds(0.3));
        Assert.All(members.Except(stopping), static member => Assert.True(member.Group.When.RosterComplete().IsMet));
    });

    [Theory, Slow]
    [InlineData(0, 1), InlineData(0, 2), InlineData(3, 1), InlineData(3, 2), InlineData(3, 3)]
    public void No_call_fails_during_rolling_restarts(int voters, int seed) => Run(seed, async (world, load) =>
    {
        var members = await StartAsync(world, 3, voters, load);
        for (var round = 0; round < 3; round++)
        {
            var leader = members.Single(static member => member.Group.IsLeader);
            await load.StopAsync(leader);
            members.Remove(leader);
            members.Add(await JoinAsync(world, voters));
            await members[^1].Group.When.RosterComplete();
            load.Start(members[^1]);
            await world.DelayAsync(TimeSpan.FromSeconds(0.2));
        }
    });

    [Fact]
    public void No_call_fails_when_leaders_step_down() => Run(1, static async (world, load) =>
    {
        var members = await StartAsync(world, 3, voters: 3, load);
        for (var round = 0; round < 10; round++)
            Assert.True(await members.Single(static member => member.Group.IsLeader).Group.StepDownAsync());
    });

    [Theory]
    [InlineData(3, 0), InlineData(3, 20), InlineData(5, 0), InlineData(5, 20)]
    public void A_whole_cluster_stops_without_waiting_for_a_timeout(int count, int millisecondsApart) => Run(1, async (world, _) =>
    {
        List<Task> stops = [];
        foreach (var member in await StartAsync(world, count, voters: 3, load: null))
        {
            stops.Add(member.Group.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromMilliseconds(200), world.Time));
            await world.DelayAsync(TimeSpan.FromMilliseconds(millisecondsApart));
        }

        await Task.WhenAll(stops);
    });

    [Fact]
    public void A_voter_whose_handover_cannot_complete_leaves_within_the_shutdown_timeout() => Run(1, static async (world, _) =>
    {
        var members = await StartAsync(world, 4, voters: 3, load: null);
        world.Crash(members[0].Node);
        world.Crash(members[2].Node);
        var began = world.Time.GetTimestamp();
        await members[1].Node.DisposeAsync();
        Assert.InRange(world.Time.GetElapsedTime(began), TimeSpan.FromSeconds(2.5), TimeSpan.FromSeconds(4));
    });

    private static void Run(int seed, Func<SimulatedWorld, Load, Task> scenario)
    {
        using var world = new SimulatedWorld((ulong)seed + 1);
        world.Run(async () =>
        {
            world.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(1), MaxLatency = TimeSpan.FromMilliseconds(6) };
            var load = new Load(world.Time);
            await scenario(world, load);
            await load.VerifyAsync();
        });
    }

    private static async Task<Member> JoinAsync(SimulatedWorld world, int voters)
    {
        var node = await world.StartAsync("shop", new NetworkOptions { Replicas = voters > 0 ? voters : null });
        return new Member(node, GroupWorld.Join(node));
    }

    /// <summary>Returns the leader first, then the other voters. The group has been idle long enough to become quiescent.</summary>
    private static async Task<List<Member>> StartAsync(SimulatedWorld world, int count, int voters, Load? load)
    {
        List<Member> members = [];
        while (members.Count < count)
        {
            members.Add(await JoinAsync(world, voters));
            if (members.Count >= voters)
                await members[^1].Group.When.RosterComplete();
        }

        await world.DelayAsync(TimeSpan.FromSeconds(3));
        members.ForEach(member => load?.Start(member));
        await world.DelayAsync(TimeSpan.FromSeconds(0.1));
        return [.. members.OrderByDescending(static member => member.Group.IsLeader)];
    }

    private sealed record Member(Network Node, CounterGroup Group);

    /// <summary>Three callers per member, which call until their member begins to stop.</summary>
    private sealed class Load(TimeProvider time)
    {
        private readonly List<Member> _running = [];
        private readonly List<Task> _callers = [];
        private long _acknowledged;

        public void Start(Member member)
        {
            _running.Add(member);
            _callers.Add(CallAsync(member, async () => await member.Group.ExecuteAsync(GroupWorld.Increment(1)), adds: 1));
            _callers.Add(CallAsync(member, async () => await member.Group.ExecuteManyAsync([GroupWorld.Increment(1), GroupWorld.Increment(2)]), adds: 3));
            _callers.Add(CallAsync(member, async () => await member.Group.QueryAsync(default, Consistency.Strong), adds: 0));
        }

        public Task StopAsync(Member member)
        {
            _running.Remove(member);
            return member.Node.DisposeAsync().AsTask();
        }

        /// <summary>Every call has succeeded, and has taken effect once.</summary>
        public async Task VerifyAsync()
        {
            Member[] remaining = [.. _running];
            _running.Clear();
            await Task.WhenAll(_callers);
            foreach (var member in remaining)
                Assert.Equal(_acknowledged, (await member.Group.QueryAsync(default, Consistency.Strong)).Result);
        }

        private async Task CallAsync(Member member, Func<Task> call, int adds)
        {
            while (_running.Contains(member))
            {
                var began = time.GetTimestamp();
                await call();
                _acknowledged += adds;
                Assert.InRange(time.GetElapsedTime(began), TimeSpan.Zero, LongestPause);
                await Task.Delay(TimeSpan.FromMilliseconds(1), time);
            }
        }
    }
}
