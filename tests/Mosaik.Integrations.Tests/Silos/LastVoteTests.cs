using System.Net;
using Mosaik.Groups;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Mosaik.Testing;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Mosaik.Integrations.Tests.Silos;

/// <summary>Three silos that stop at about the same time, under simulated time: each writes that it is dead, and its node leaves.</summary>
public sealed class LastVoteTests
{
    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 20)];

    [Theory, MemberData(nameof(Seeds))]
    public void Whoever_is_first_none_waits_for_its_time_out(int seed) => Run(seed, (world, silos) =>
    {
        var random = new Random(seed);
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

    [Fact]
    public void One_that_stops_during_an_election_stays_for_the_last() => Run(1, static async (world, silos) =>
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
    public void One_that_is_left_alone_stays_no_longer() => Run(1, static async (world, silos) =>
    {
        await silos[0].WriteAsync(SiloStatus.Dead);
        await silos[0].LeaveAsync();
        await silos[1].WriteAsync(SiloStatus.Dead);
        var leaving = silos[1].LeaveAsync();
        await world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.False(leaving.IsCompleted);
        await silos[2].Node.DisposeAsync();
        await leaving;
    });

    /// <summary>With three active silos, of which the first leads. A call that runs into its time-out throws.</summary>
    private static void Run(int seed, Func<SimulatedWorld, Silo[], Task> test)
    {
        using var world = new SimulatedWorld((ulong)seed);
        world.Run(async () =>
        {
            List<Silo> silos = [];
            while (silos.Count < 3)
            {
                var node = await world.StartAsync("shop", new NetworkOptions { Replicas = 3 });
                var cluster = new ClusterOptions { ServiceId = "shop", ClusterId = "blue" };
                silos.Add(new Silo(node, new TableGroup(node, cluster, new MosaikClusteringOptions(), GroupRole.Voter), silos.Count));
            }

            await Task.WhenAll(silos.Select(static silo => silo.WriteAsync(SiloStatus.Active)));
            await world.DelayAsync(TimeSpan.FromSeconds(2));
            await test(world, [.. silos.OrderByDescending(static silo => silo.Group.When.IsLeader().IsMet)]);
        });
    }

    private sealed record Silo(Network Node, TableGroup Group, int Port)
    {
        public async Task WriteAsync(SiloStatus status)
        {
            var table = new MembershipTable(Group);
            var entry = new MembershipEntry { SiloAddress = SiloAddress.New(IPAddress.Loopback, Port, 77), Status = status, HostName = "host", SiloName = "silo" };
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
            await Group.WaitWhileNeededAsync(default);
            await Node.DisposeAsync();
        }
    }
}
