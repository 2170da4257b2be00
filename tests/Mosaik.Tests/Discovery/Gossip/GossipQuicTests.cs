using System.Net;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>The driver on real QUIC: on datagrams in memory under virtual time, and on UDP.</summary>
public sealed class GossipQuicTests
{
    private static TopicId Topic => GossipWorld.Topic;

    [Fact]
    public void Nodes_exchange_broadcasts_over_lossy_links() => GossipWorld.Run(
        async world =>
        {
            var nodes = await world.StartAsync(6);
            var readers = new TopicReader[6];
            for (var i = 0; i < 6; i++)
                readers[i] = new TopicReader(world, await nodes[i].Driver.SubscribeAsync(Topic, i == 0 ? [] : [nodes[0].Id]));
            await world.UntilAsync(() => readers.All(static r => r.Topic.Neighbors.Count > 0), "everybody has a neighbor", 30);
            await world.DelayAsync(3);
            for (var i = 0; i < 6; i++)
                await readers[i].Topic.BroadcastAsync(Content(i), GossipScope.Swarm);
            await world.DelayAsync(20);
            Assert.All(readers, static r => Assert.Equal(5, r.Drain().OfType<GossipEvent.Received>().Count()));
        },
        seed: 3,
        new LinkConditions
        {
            MinLatency = TimeSpan.FromMilliseconds(5),
            MaxLatency = TimeSpan.FromMilliseconds(30),
            Loss = 0.03,
            Reordering = 0.03,
            Duplication = 0.01,
        });

    [Fact]
    public void Departed_and_aborted_nodes_are_removed_from_the_neighbors() => GossipWorld.Run(
        async world =>
        {
            var nodes = await world.StartAsync(3);
            var topics = new IGossipTopic[3];
            for (var i = 0; i < 3; i++)
                topics[i] = await nodes[i].Driver.SubscribeAsync(Topic, i == 0 ? [] : [nodes[0].Id]);
            await world.UntilAsync(() => topics.All(static t => t.Neighbors.Count == 2), "a triangle");
            var start = world.Scheduler.Now;
            await nodes[1].Driver.LeaveAsync(CancellationToken.None);
            Assert.InRange((world.Scheduler.Now - start).TotalSeconds, 0, 1); // acknowledged, not timed out
            await world.UntilAsync(() => topics[0].Neighbors.Count == 1 && topics[2].Neighbors.Count == 1, "who has left is gone");
            nodes[2].Network.Abort();
            await world.UntilAsync(() => topics[0].Neighbors.Count == 0, "who was aborted is gone", 60);
        },
        seed: 4,
        new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(5), MaxLatency = TimeSpan.FromMilliseconds(10) });

    [Fact]
    public async Task Three_nodes_exchange_broadcasts_over_udp()
    {
        using var limit = new CancellationTokenSource(BusyMachine.Timeout);
        var settings = new NetworkOptions { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
        var nodes = new GossipNode[3];
        var topics = new IGossipTopic[3];
        try
        {
            for (var i = 0; i < 3; i++)
            {
                var n = i;
                await ProtocolNode.StartAsync(
                    GossipWorld.App, settings, network => [nodes[n] = new GossipNode(network, new GossipOptions(), settings)], limit.Token);
                if (i > 0)
                    nodes[i].AddAddresses(nodes[0]);
                topics[i] = await nodes[i].Driver.SubscribeAsync(Topic, i == 0 ? [] : [nodes[0].Id], limit.Token);
            }

            // The second and the third find each other through the first.
            foreach (var topic in topics)
            {
                while (topic.Neighbors.Count < 2)
                    await NextAsync(topic, "two neighbors", limit.Token);
            }

            await topics[1].BroadcastAsync(Content(7), GossipScope.Swarm, limit.Token);
            foreach (var topic in (IGossipTopic[])[topics[0], topics[2]])
            {
                GossipEvent found;
                do
                    found = await NextAsync(topic, "the broadcast", limit.Token);
                while (found is not GossipEvent.Received);
                Assert.Equal(Content(7), ((GossipEvent.Received)found).Content.ToArray());
            }
        }
        finally
        {
            foreach (var node in nodes.Where(static n => n is not null))
                await node.Network.DisposeAsync();
        }
    }

    private static byte[] Content(int i) => [1, 2, 3, (byte)i];

    private static async Task<GossipEvent> NextAsync(IGossipTopic topic, string what, CancellationToken limit)
    {
        try
        {
            Assert.True(await topic.Events.WaitToReadAsync(limit), "the events have ended");
            Assert.True(topic.Events.TryRead(out var item));
            return item;
        }
        catch (OperationCanceledException e)
        {
            throw new TimeoutException($"not in time: {what}", e);
        }
    }
}
