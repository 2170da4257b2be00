using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;

namespace Mosaik.Tests.Groups.Calls;

/// <summary>How soon complete nodes replace a leader, and when they keep it.</summary>
public sealed class FailoverTimeTests
{
    [Theory]
    [InlineData(2, null)]
    [InlineData(3, 3)]
    public async Task A_closed_port_starts_the_election_before_the_timeout(int count, int? replicas)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux reports closed ports.");
        var timeout = TimeSpan.FromSeconds(30);
        List<Network> nodes = [];
        try
        {
            for (var i = 0; i < count; i++)
            {
                nodes.Add(await ProtocolNode.StartAsync("failover", new NetworkOptions
                {
                    BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
                    Peers = [.. nodes.Select(static node => node.Local.Address.ToString())],
                    Replicas = replicas,
                    Groups = new GroupsOptions { ElectionTimeout = timeout },
                }));
                foreach (var other in nodes[..^1])
                    await nodes[^1].SyncWithAsync(other.Local.Address);
            }

            var options = new GroupOptions { Consensus = new ConsensusOptions { ForwardTimeout = timeout } }; // outlasts a stall
            var groups = nodes.ConvertAll(node => GroupWorld.Join(node, options: options));
            foreach (var group in groups)
            {
                await group.Bonds.WhenAny(bonds => bonds.Count == count - 1).WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout, TimeProvider.System);
                await group.When.Online().WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout, TimeProvider.System);
                await group.ExecuteAsync(GroupWorld.Increment(1));
            }

            var leader = groups.FindIndex(static group => group.IsLeader);
            var change = groups[(leader + 1) % count].When.LeaderChanged();
            nodes[leader].Local.Endpoint.Abort();
            Assert.NotEqual(nodes[leader].Local.Id, await change.WaitAsync().AsTask().WaitAsync(timeout * 0.9, TimeProvider.System));
        }
        finally
        {
            nodes.ForEach(static node => node.Abort());
            foreach (var node in nodes)
                await node.DisposeAsync();
        }
    }

    [Theory]
    [InlineData(null, null, 1)]
    [InlineData(3, null, 3)]
    [InlineData(3, 8, 8)]
    public void A_silent_leader_is_replaced_after_the_timeout_of_the_collection_or_else_of_the_node(int? ofNode, int? ofCollection, int expected)
    {
        using var world = new GroupWorld();
        world.Run(async () =>
        {
            var nodes = new Network[3];
            for (var i = 0; i < nodes.Length; i++)
                nodes[i] = await world.Discovery.StartAsync(configure: o => o with { Replicas = 3, Groups = new() { ElectionTimeout = Seconds(ofNode) } });
            await world.DiscoverAsync(nodes);
            var maps = Array.ConvertAll(nodes, node => node.Collections.Map<int, int>("map", new CollectionOptions { ElectionTimeout = Seconds(ofCollection) }));
            await world.DelayAsync(20);
            await maps[0].SetAsync(1, 1);
            var leader = Array.FindIndex(nodes, node => node.Local.Id == maps[0].SharedInstance.Group.Leader);
            var start = world.Now;
            world.Partition([nodes[leader]], nodes.Where(node => node != nodes[leader]));
            await maps[(leader + 1) % 3].SetAsync(2, 2);
            Assert.InRange((world.Now - start).TotalSeconds, expected - 0.1, expected + 0.8);
        });
    }

    [Theory]
    [InlineData(0.5)]
    [InlineData(31)]
    public void An_election_timeout_out_of_range_is_rejected(double seconds)
    {
        Assert.Throws<MosaikConfigurationException>(new GroupsOptions { ElectionTimeout = Seconds(seconds) }.Validate);
        Assert.Throws<MosaikConfigurationException>(new CollectionOptions { ElectionTimeout = Seconds(seconds) }.Validate);
    }

    private static TimeSpan? Seconds(double? count) => count * TimeSpan.FromSeconds(1);
}
