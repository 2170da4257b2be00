using System.Net.Sockets;
using Mosaik.Backups.Driver;
using Mosaik.Groups;
using Mosaik.Testing;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Testing;

/// <summary>Tests the public simulation API as its documentation uses it.</summary>
public sealed class SimulatedWorldTests
{
    [Theory, Slow]
    [InlineData(1UL), InlineData(2UL), InlineData(3UL), InlineData(4UL), InlineData(5UL), InlineData(6UL), InlineData(7UL)]
    public void Replicas_survive_a_partition_and_a_crash_deterministically(ulong seed)
    {
        Assert.Equal(RunScenario(seed), RunScenario(seed));
    }

    [Fact]
    public void A_node_started_right_after_a_crash_finds_a_live_peer()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var (first, second) = (await world.StartAsync("bank"), await world.StartAsync("bank"));
            await world.DelayAsync(TimeSpan.FromSeconds(1));
            world.Crash(first);
            var third = await world.StartAsync("bank");
            await world.DelayAsync(TimeSpan.FromSeconds(1));
            Assert.NotNull(third.Discovery.Catalog.Get(second.Local.Id));
        });
    }

    [Fact]
    public void Condition_timeouts_use_virtual_time()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync("bank");
            var (limit, start) = (TimeSpan.FromMinutes(1), world.Time.GetTimestamp());
            var few = node.Groups.Join(GroupKey.FromSecret("few"), new Counter(), GroupOptions.Replicas(3));
            var map = node.Collections.Map<int, int>("map");
            await Assert.ThrowsAsync<TimeoutException>(async () => await few.When.Online().WaitAsync(limit));
            await Assert.ThrowsAsync<TimeoutException>(async () => await few.When.LeaderElected().WaitAsync(limit));
            await map.When.Online().WaitAsync(limit);
            await Assert.ThrowsAsync<TimeoutException>(async () => await map.When.Online().Not().WaitAsync(limit));
            Assert.Equal(3 * limit, world.Time.GetElapsedTime(start));
            Assert.Equal(node.Local.Id, await node.Groups.Join(GroupKey.FromSecret("one")).When.LeaderElected().WaitAsync(limit));
        });
    }

    [Fact]
    public void A_test_that_waits_for_what_cannot_happen_fails()
    {
        using var world = new SimulatedWorld();
        Assert.Throws<SimulationException>(() => world.Run(
            async () =>
            {
                var node = await world.StartAsync("bank");
                await node.Groups.Join(GroupKey.FromSecret("alone"), new Counter(), GroupOptions.Replicas(3)).When.Online();
            },
            TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public void Concurrently_started_nodes_have_distinct_ids_and_find_each_other()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var nodes = await Task.WhenAll(world.StartAsync("bank"), world.StartAsync("bank"), world.StartAsync("bank"));
            Assert.Equal(3, nodes.Select(static node => node.Local.Id).Distinct().Count());
            var groups = nodes.Select(static node => node.Groups.Join(GroupKey.FromSecret("all"), new Counter(), GroupOptions.Replicas(3))).ToArray();
            foreach (var group in groups)
                await group.When.Online();
        });
    }

    [Fact]
    public void Programs_that_each_await_their_own_start_stay_on_the_simulation_thread()
    {
        using var world = new SimulatedWorld();
        var thread = Environment.CurrentManagedThreadId;
        world.Run(() => Task.WhenAll(Enumerable.Range(0, 3).Select(async _ =>
        {
            var node = await world.StartAsync("bank");
            Assert.Equal(thread, Environment.CurrentManagedThreadId);
            await node.Groups.Join(GroupKey.FromSecret("all"), new Counter(), GroupOptions.Replicas(3)).When.Online();
        })));
    }

    [Fact]
    public void A_crashed_node_restarts_with_the_identity_and_data_of_its_directory()
    {
        var directory = Directory.CreateTempSubdirectory();
        try
        {
            using var world = new SimulatedWorld();
            world.Run(async () =>
            {
                var options = new NetworkOptions { Replicas = 1, DataDirectory = directory.FullName };
                var crashed = await world.StartAsync("bank", options);
                await crashed.Collections.Table<string, int>("balances").SetAsync("ann", 7);
                world.Crash(crashed);

                var restarted = await world.StartAsync("bank", options);
                Assert.Equal(crashed.Local.Id, restarted.Local.Id);
                Assert.Equal(7, (await restarted.Collections.Table<string, int>("balances").GetAsync("ann"))?.Value);
            });
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    public void Production_options_open_no_real_sockets()
    {
        var opened = 0;
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            await world.StartAsync("bank", new NetworkOptions
            {
                DhtNodes = ["127.0.0.1:9"],
                SocketFactory = _ =>
                {
                    opened++;
                    throw new SocketException((int)SocketError.AccessDenied);
                },
            });
            await world.DelayAsync(TimeSpan.FromMinutes(1));
        });
        Assert.Equal(0, opened);
    }

    [Fact]
    public void A_node_does_not_open_a_cloud_backup()
    {
        const string Url = "s3://bucket/bank";
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync("bank", new NetworkOptions
            {
                Backup = Url,
                RestoreFrom = Url,
                AdjustBackup = static _ => throw new InvalidOperationException("The node is about to open the store."),
            });
            Assert.Null(node.Groups.Context.Backup);
        });
    }

    [Fact]
    public void A_node_that_starts_while_others_are_cut_off_does_not_reach_them()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var first = await world.StartAsync("bank");
            var second = await world.StartAsync("bank");
            world.Isolate(first);
            var third = await world.StartAsync("bank");
            await world.DelayAsync(TimeSpan.FromMinutes(2));
            Assert.Equal([second.Local.Id], third.Discovery.Catalog.Peers.Select(static peer => peer.Id));
        });
    }

    /// <summary>Runs a partition and crash scenario, and returns the virtual time at which it finished.</summary>
    private static DateTimeOffset RunScenario(ulong seed)
    {
        using var world = new SimulatedWorld(seed);
        world.Run(async () =>
        {
            var key = GroupKey.FromSecret("bank");
            var replicas = new List<(Network Node, Group<CounterCommand, Unit, long> Account)>();
            for (var i = 0; i < 3; i++)
            {
                var node = await world.StartAsync("bank");
                replicas.Add((node, node.Groups.Join(key, new Counter(), GroupOptions.Replicas(3))));
            }

            foreach (var (_, account) in replicas)
                await account.When.Online();
            await replicas[0].Account.ExecuteAsync(new CounterCommand.Increment(100));

            var leader = replicas.Find(r => r.Account.IsLeader);
            var others = replicas.FindAll(r => r != leader);
            world.Isolate(leader.Node);
            await others[0].Account.When.LeaderChanged();
            await others[0].Account.When.Online();
            await others[0].Account.ExecuteAsync(new CounterCommand.Decrement(30));

            world.Heal();
            await leader.Account.When.Committed().Reaches(others[0].Account.Committed);
            Assert.Equal(70, (await leader.Account.QueryAsync(default)).Result);

            world.Crash(leader.Node);
            await others[0].Account.ExecuteAsync(new CounterCommand.Increment(5));
            Assert.Equal(75, (await others[0].Account.QueryAsync(default)).Result);
        });
        return world.Time.GetUtcNow();
    }
}
