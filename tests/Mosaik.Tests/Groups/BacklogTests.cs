using Microsoft.Extensions.Time.Testing;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Simulation.Groups;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups;

/// <summary>Three members whose commands and queries take virtual time. A command or a query is the number of milliseconds that it computes.</summary>
public sealed class BacklogTests : IDisposable
{
    private readonly GroupWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(true, 0, 2), InlineData(true, 1, 2), InlineData(false, 0, 2), InlineData(true, 0, 200)]
    public void A_backlog_of_commands_only_delays_the_calls(bool hasQuorum, int caller, int cost) => _world.Run(async () =>
    {
        var groups = await StartAsync(hasQuorum);
        var (leadership, count) = (groups[0].LeadershipToken, 6000 / cost);

        var import = Task.WhenAll(Enumerable.Range(0, count).Select(_ => groups[caller].ExecuteAsync(cost).AsTask()));
        await _world.DelayAsync(0.5);
        var queries = Task.WhenAll(groups.Select(static group => group.QueryAsync(0, Consistency.Strong).AsTask()));
        await groups[2].ExecuteAsync(0);

        Assert.Equal(Enumerable.Range(1, count), (await import).Select(static reply => reply.Reply));
        Assert.All(await queries, answer => Assert.InRange(answer.Result, count, count + 1));
        Assert.False(leadership.IsCancellationRequested);
        Assert.DoesNotContain(_log.Lines, static line => line.Id == 4050);
    });

    [Theory, InlineData(0, Consistency.Weak), InlineData(0, Consistency.Strong), InlineData(1, Consistency.Strong)]
    public void A_backlog_of_queries_only_delays_the_calls(int caller, Consistency consistency) => _world.Run(async () =>
    {
        var groups = await StartAsync(hasQuorum: true);
        var leadership = groups[0].LeadershipToken;

        var queries = Task.WhenAll(Enumerable.Range(0, 3000).Select(_ => groups[caller].QueryAsync(2, consistency).AsTask()));
        await _world.DelayAsync(0.5);
        await groups[2].ExecuteAsync(0);
        await queries;

        Assert.False(leadership.IsCancellationRequested);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void Slow_followers_slow_the_leader_down(bool hasQuorum) => _world.Run(async () =>
    {
        var groups = await StartAsync(hasQuorum);
        var leadership = groups[0].LeadershipToken;
        var writers = Task.WhenAll(Enumerable.Range(0, 20).Select(async _ =>
        {
            for (var i = 0; i < 100; i++)
                await groups[0].ExecuteAsync(Planner.SlowsFollowers);
        }));
        await _world.DelayAsync(10);

        var query = groups[1].QueryAsync(0).AsTask();
        await _world.UntilAsync(() => query.IsCompleted, 2, "a follower answers a weak query");
        await writers;
        Assert.False(leadership.IsCancellationRequested);
    });

    [Fact]
    public void A_query_never_sees_a_part_of_a_batch() => _world.Run(async () =>
    {
        var groups = await StartAsync(hasQuorum: true);
        var leadership = groups[0].LeadershipToken;
        var batch = groups[1].ExecuteManyAsync(Enumerable.Repeat(2, 2000)).AsTask();
        List<Task<QueryResultAt<int>>> queries = [];
        while (!batch.IsCompleted)
        {
            queries.AddRange(groups.Select(static group => group.QueryAsync(0).AsTask()));
            queries.Add(groups[0].QueryAsync(0, Consistency.Strong).AsTask());
            await _world.DelayAsync(0.1);
        }

        Assert.Equal([0, 2000], (await Task.WhenAll(queries)).Select(static answer => answer.Result).Distinct().Order());
        Assert.Equal(Enumerable.Range(1, 2000), (await batch).Select(static reply => reply.Reply));
        Assert.False(leadership.IsCancellationRequested);
    });

    [Fact]
    public void A_leader_that_leaves_completes_its_backlog() => _world.Run(async () =>
    {
        var groups = await StartAsync(hasQuorum: true);
        var import = Task.WhenAll(Enumerable.Range(0, 2000).Select(_ => groups[0].ExecuteAsync(2).AsTask()));
        await _world.DelayAsync(0.5);
        var query = groups[0].QueryAsync(0).AsTask();

        await groups[0].DisposeAsync();

        Assert.Equal((2000, 2000), ((await import).Length, (await query).Result));
        Assert.Equal(2001, (await groups[1].ExecuteAsync(0, new CallOptions())).Reply);
    });

    [Fact]
    public void A_leader_whose_Apply_blocks_is_replaced() => _world.Run(async () =>
    {
        var groups = await StartAsync(hasQuorum: true);
        var call = groups[0].ExecuteAsync(Planner.BlocksLeader).AsTask();

        await _world.UntilAsync(() => groups[1].IsLeader || groups[2].IsLeader, 2.5, "a follower takes over");

        await call;
    });

    [Fact]
    public void A_state_machine_with_its_own_ApplyBatch_gets_whole_batches() => _world.Run(async () =>
    {
        var machine = new Batcher();
        var group = (await _world.StartAsync()).Groups.Join(GroupWorld.Key, machine, GroupOptions.Replicas(1));

        await group.ExecuteManyAsync(Enumerable.Range(0, 500), new CallOptions());

        Assert.Equal([500], machine.Batches);
    });

    [Theory, InlineData("Apply"), InlineData("Query")]
    public async Task A_call_that_outlasts_the_election_timeout_is_named(string method)
    {
        await using var node = await ProtocolNode.StartAsync(
            "slow calls", new NetworkOptions { BindAddresses = [new(System.Net.IPAddress.Loopback, 0)], LoggerFactory = _log });
        var consensus = new ConsensusOptions { ElectionTimeout = TimeSpan.FromMilliseconds(800), BootstrapDelay = TimeSpan.FromMilliseconds(1) };
        var machine = new Batcher { Wait = name => Assert.True(name != method || SpinWait.SpinUntil(IsLogged, BusyMachine.Timeout)) };
        await using var group = node.Groups.Join(GroupWorld.Key, machine, GroupOptions.Replicas(1) with { Consensus = consensus });

        await group.ExecuteAsync(1, new CallOptions { Timeout = BusyMachine.Timeout });
        await group.QueryAsync(1);

        Assert.True(IsLogged());

        bool IsLogged()
        {
            lock (_log.Lines)
                return _log.Lines.Exists(line => line.Id == 4050 && line.Text.Contains($"{method} has been running on a Int32", StringComparison.Ordinal));
        }
    }

    [Fact]
    public void Each_slow_call_is_logged_once_and_only_a_command_counts_as_blocked_after_five_seconds()
    {
        var time = new FakeTimeProvider();
        using var watch = new ApplyWatchdog(time, _log.CreateLogger("groups"), default) { ElectionTimeout = TimeSpan.FromSeconds(1) };
        watch.Begin(typeof(int), 1);
        Pass(0.9);
        watch.End();
        watch.BeginQuery(typeof(string), time.GetTimestamp());
        Pass(0.9);
        Assert.Empty(_log.Lines);
        Pass(6);
        Assert.Null(watch.BlockedCommandType);
        watch.End();
        watch.Begin(typeof(long), 1);
        Pass(4.9);
        Assert.Null(watch.BlockedCommandType);
        Assert.Equal([4050, 4050], _log.Lines.Select(static line => line.Id));
        Pass(7);
        Assert.Equal(typeof(long), watch.BlockedCommandType);
        Assert.Equal([4050, 4050, 4044], _log.Lines.Select(static line => line.Id));

        void Pass(double seconds)
        {
            for (var i = 0; i < Math.Round(seconds * 10); i++)
                time.Advance(TimeSpan.FromMilliseconds(100));
        }
    }

    /// <summary>Returns the members, of which the first is the leader.</summary>
    private async Task<Group<int, int, int, int>[]> StartAsync(bool hasQuorum)
    {
        List<(Network Node, Group<int, int, int, int> Group)> members = [];
        for (var i = 0; i < 3; i++)
        {
            var processor = new NodeProcessor(_world.Discovery.Scheduler, _world.Discovery.Scheduler.CreateClock(1, TimeSpan.Zero));
            var node = await _world.Discovery.StartAsync(clock: processor.Clock, configure: options => options with { Scheduler = processor, LoggerFactory = _log });
            var planner = new Planner(processor);
            var group = node.Groups.Join(GroupWorld.Key, planner, hasQuorum ? GroupOptions.Replicas(3) : new GroupOptions { Safety = Safety.Available });
            planner.IsLeader = () => group.IsLeader;
            members.Add((node, group));
        }

        await _world.DiscoverAsync([.. members.Select(static member => member.Node)]);
        await _world.DelayAsync(20);
        Group<int, int, int, int>[] groups = [.. members.Select(static member => member.Group).OrderBy(static group => !group.IsLeader)];
        Assert.True(groups[0].IsLeader && Array.TrueForAll(groups, static group => group.IsOnline));
        return groups;
    }

    private sealed class Planner(NodeProcessor processor) : IStateMachine<int, int, int, int>
    {
        public const int BlocksLeader = -1, SlowsFollowers = -2;

        private int _count;

        public Func<bool> IsLeader { get; set; } = static () => false;

        public UniqueId Signature { get; } = UniqueId.From("planner");

        public int Apply(int command, in ApplyContext context)
        {
            if (command > 0 || (command == BlocksLeader && IsLeader()))
                processor.Compute(TimeSpan.FromMilliseconds(command > 0 ? command : 10_000));
            if (command == SlowsFollowers)
                processor.Compute(TimeSpan.FromMilliseconds(IsLeader() ? 2 : 15));
            return ++_count;
        }

        public int Query(int query)
        {
            if (query > 0)
                processor.Compute(TimeSpan.FromMilliseconds(query));
            return _count;
        }
    }

    private sealed class Batcher : IStateMachine<int, int, int>
    {
        public List<int> Batches { get; } = [];

        public Action<string>? Wait { get; init; }

        public UniqueId Signature { get; } = UniqueId.From("batcher");

        public void Apply(int command, in ApplyContext context) => throw new NotSupportedException();

        public void ApplyBatch(ReadOnlySpan<int> commands, in ApplyContext context)
        {
            Wait?.Invoke("Apply");
            Batches.Add(commands.Length);
        }

        public int Query(int query)
        {
            Wait?.Invoke("Query");
            return Batches.Count;
        }
    }
}
