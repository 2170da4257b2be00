using System.Net;
using Mosaik.Groups;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Mosaik.Testing;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Mosaik.Integrations.Tests.Silos;

/// <summary>Silos that stop at about the same time, under simulated time: each writes that it is dead, and its node leaves.</summary>
public sealed class SiloShutdownTests
{
    public static MatrixTheoryData<int, int> Clusters => new([3, 5], Enumerable.Range(1, 20));

    [Theory, Slow, MemberData(nameof(Clusters))]
    public void No_silo_waits_for_its_timeout_in_any_shutdown_order(int count, int seed) => Run(count, seed, (world, silos) =>
    {
        var random = new Random(seed);
        world.Links.Default = new LinkConditions { MaxLatency = TimeSpan.FromMilliseconds(1 << random.Next(6)) };
        return Task.WhenAll(silos.Select(async silo =>
        {
            await PauseAsync();
            await silo.WriteAsync(SiloStatus.ShuttingDown);
            await PauseAsync();
            await silo.WriteAsync(SiloStatus.Dead);
            await PauseAsync();
            await silo.LeaveAsync();
        }));

        Task PauseAsync() => world.DelayAsync(TimeSpan.FromMilliseconds(random.Next(1 << random.Next(10))));
    });

    /// <summary>
    /// The new leader's vote request would arrive first, and the silo would then ignore the old leader's commit notification from the
    /// earlier term.
    /// </summary>
    [Fact]
    public void The_last_silo_gets_its_write_acknowledged_over_a_slow_link_from_the_leader() => Run(3, 1, static async (world, silos) =>
    {
        await silos[1].WriteAsync(SiloStatus.Dead);
        await silos[0].WriteAsync(SiloStatus.Dead);
        var slow = TimeSpan.FromMilliseconds(400);
        SlowDown(world, silos[0], silos[2], slow);
        SlowDown(world, silos[2], silos[1], slow);
        var last = silos[2].WriteAsync(SiloStatus.Dead);
        await silos[0].Group.When.Committed().Advanced();
        var first = silos[0].LeaveAsync();
        await world.DelayAsync(slow / 4);
        var second = silos[1].LeaveAsync();
        await last;
        await Task.WhenAll(first, second, silos[2].LeaveAsync());
    });

    [Fact]
    public void The_table_stays_available_when_two_voters_stop_together() => Run(5, 1, static async (world, silos) =>
    {
        await silos[1].WriteAsync(SiloStatus.Dead);
        await silos[2].WriteAsync(SiloStatus.Dead);
        await Task.WhenAll(silos[1].LeaveAsync(), silos[2].LeaveAsync());
        await world.DelayAsync(TimeSpan.FromSeconds(5));
        await silos[4].WriteAsync(SiloStatus.ShuttingDown);
    });

    [Fact]
    public void The_leader_does_not_promote_a_silo_that_has_just_left() => Run(4, 1, static async (world, silos) =>
    {
        await silos[3].WriteAsync(SiloStatus.Dead);
        await silos[1].WriteAsync(SiloStatus.Dead);
        SlowDown(world, silos[3], silos[0], TimeSpan.FromMilliseconds(140));
        await Task.WhenAll(silos[3].LeaveAsync(), silos[1].LeaveAsync());
        await world.DelayAsync(TimeSpan.FromSeconds(5));
        await silos[2].WriteAsync(SiloStatus.ShuttingDown);
    });

    [Fact]
    public void A_silo_that_the_quorum_does_not_need_leaves_immediately() => Run(3, 1, static async (world, silos) =>
    {
        await silos[1].WriteAsync(SiloStatus.Dead);
        var start = world.Time.GetTimestamp();
        await silos[1].Group.DisposeAsync();
        Assert.InRange(world.Time.GetElapsedTime(start), TimeSpan.Zero, TimeSpan.FromMilliseconds(200));
    });

    [Fact]
    public void A_silo_that_stops_during_an_election_waits_for_the_last_silo() => Run(3, 1, static async (world, silos) =>
    {
        await silos[0].WriteAsync(SiloStatus.Dead);
        await silos[1].WriteAsync(SiloStatus.Dead);
        world.Crash(silos[0].Node);
        await silos[1].Group.When.Offline();
        var leaving = silos[1].LeaveAsync();
        await world.DelayAsync(TimeSpan.FromSeconds(5));
        await silos[2].WriteAsync(SiloStatus.Dead);
        await Task.WhenAll(leaving, silos[2].LeaveAsync());
    });

    [Fact]
    public void A_stopping_silo_leaves_when_it_is_the_only_one_left() => Run(3, 1, static async (world, silos) =>
    {
        await silos[0].WriteAsync(SiloStatus.Dead);
        await silos[0].LeaveAsync();
        await silos[1].WriteAsync(SiloStatus.Dead);
        var leaving = silos[1].LeaveAsync();
        await world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.False(leaving.IsCompleted);
        await silos[2].LeaveAsync();
        await leaving;
    });

    private static void SlowDown(SimulatedWorld world, Silo from, Silo to, TimeSpan latency) =>
        world.Links.Set(from.Host, to.Host, new LinkConditions { MinLatency = latency, MaxLatency = latency });

    /// <summary>Runs a test with active silos. The first three are voters, and the first is the leader. A call that times out throws.</summary>
    private static void Run(int count, int seed, Func<SimulatedWorld, Silo[], Task> test)
    {
        using var world = new SimulatedWorld((ulong)seed);
        world.Run(async () =>
        {
            List<Silo> silos = [];
            while (silos.Count < count)
            {
                if (silos.Count == 3)
                    await silos[0].Group.When.RosterComplete();
                var node = await world.StartAsync("shop", new NetworkOptions { Replicas = 3, ShutdownTimeout = TimeSpan.FromSeconds(30) });
                var cluster = new ClusterOptions { ServiceId = "shop", ClusterId = "blue" };
                silos.Add(new Silo(node, new MembershipGroup(node, cluster, new MosaikClusteringOptions(), GroupRole.Voter), silos.Count, world.Time));
            }

            await Task.WhenAll(silos.Select(static silo => silo.WriteAsync(SiloStatus.Active)));
            await world.DelayAsync(TimeSpan.FromSeconds(2));
            await test(world, [.. silos.OrderByDescending(static silo => silo.Group.When.IsLeader().IsMet)]);
        });
    }

    private sealed record Silo(Network Node, MembershipGroup Group, int Port, TimeProvider Time)
    {
        public SiloAddress Address => SiloAddress.New(IPAddress.Loopback, Port, 77);

        public IPAddress Host => Node.Local.Address.EndPoints.First().Address;

        public async Task WriteAsync(SiloStatus status)
        {
            var table = new MembershipTable(Group);
            var entry = new MembershipEntry { SiloAddress = Address, Status = status, HostName = "host", SiloName = "silo" };
            while (true)
            {
                var read = await table.ReadRowAsync(entry.SiloAddress);
                var next = read.Version.Next();
                if (await (read.Members is [var row] ? table.UpdateRowAsync(entry, row.Item2, next) : table.InsertRowAsync(entry, next)))
                    return;
            }
        }

        public async Task LeaveAsync()
        {
            var start = Time.GetTimestamp();
            await Node.DisposeAsync();
            Assert.True(Time.GetElapsedTime(start) < new MosaikClusteringOptions().Timeout, "The silo has waited for its timeout.");
        }
    }
}
