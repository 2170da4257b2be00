using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>The driver between whole nodes.</summary>
public sealed class GossipDriverTests
{
    private static TopicId Topic => GossipWorld.Topic;

    [Fact]
    public void Three_nodes_exchange_broadcasts() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(3);
        var readers = await SubscribeAsync(world, nodes);
        for (var i = 0; i < 3; i++)
        {
            await readers[i].Topic.BroadcastAsync(Bytes($"hello {i}"), GossipScope.Swarm);
            for (var j = 0; j < 3; j++)
            {
                if (i != j)
                    Assert.Equal($"hello {i}", await readers[j].NextTextAsync());
            }
        }

        Assert.All(readers, r => Assert.DoesNotContain(r.Drain(), static e => e is GossipEvent.Received));
        await readers[0].Topic.BroadcastAsync(Bytes("near"), GossipScope.Neighbors);
        GossipEvent.Received[] near =
        [
            await readers[1].NextAsync<GossipEvent.Received>(), await readers[2].NextAsync<GossipEvent.Received>(),
        ];
        Assert.All(near, r => Assert.Equal((GossipScope.Neighbors, nodes[0].Id), (r.Scope, r.DeliveredFrom)));
    });

    [Fact]
    public void Twenty_nodes_with_one_bootstrap_peer_receive_all_broadcasts() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(20);
        var readers = await SubscribeAsync(world, nodes);
        await world.DelayAsync(3);
        foreach (var reader in readers)
            reader.Drain();
        for (var i = 0; i < 20; i++)
            await readers[i].Topic.BroadcastAsync(Bytes($"{i}"), GossipScope.Swarm);
        await world.DelayAsync(5);
        foreach (var reader in readers)
            Assert.Equal(19, reader.Drain().OfType<GossipEvent.Received>().Select(r => Text(r)).Distinct().Count());
        Assert.All(readers, r => Assert.InRange(r.Topic.Neighbors.Count, 1, 5));
    });

    [Fact]
    public void A_node_joins_leaves_and_joins_again() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(2);
        using var first = await nodes[0].Driver.SubscribeAsync(Topic, []);
        var reader = new TopicReader(world, first);
        for (var round = 0; round < 3; round++)
        {
            var second = await nodes[1].Driver.SubscribeAsync(Topic, [nodes[0].Id]);
            var other = new TopicReader(world, second);
            Assert.Equal(new GossipEvent.NeighborUp(nodes[1].Id), await reader.NextAsync());
            Assert.Equal(new GossipEvent.NeighborUp(nodes[0].Id), await other.NextAsync());
            Assert.Equal([nodes[1].Id], first.Neighbors);
            await first.BroadcastAsync(Bytes($"round {round}"), GossipScope.Swarm);
            Assert.Equal($"round {round}", await other.NextTextAsync());
            second.Dispose();
            second.Events.Dispose();
            Assert.Equal(new GossipEvent.NeighborDown(nodes[1].Id), await reader.NextAsync());
            Assert.Empty(first.Neighbors);
        }
    });

    [Fact]
    public void A_node_that_was_killed_returns_with_the_same_key() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(2);
        var readers = await SubscribeAsync(world, nodes);
        await readers[0].NextAsync<GossipEvent.NeighborUp>();
        nodes[1].Network.Abort();
        await readers[0].NextAsync<GossipEvent.NeighborDown>(40);

        var again = await world.StartAsync(key: nodes[1].Local.SecretKey);
        again.AddAddresses(nodes[0]);
        var reader = new TopicReader(world, await again.Driver.SubscribeAsync(Topic, [nodes[0].Id]));
        Assert.Equal(new GossipEvent.NeighborUp(again.Id), await readers[0].NextAsync());
        await readers[0].Topic.BroadcastAsync(Bytes("welcome"), GossipScope.Swarm);
        Assert.Equal("welcome", await reader.NextTextAsync());
    });

    [Fact]
    public void The_alias_ALPN_is_accepted() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        var reader = new TopicReader(world, await node.Driver.SubscribeAsync(Topic, []));
        var peer = world.Raw("peer");
        var connection = await peer.ConnectAsync(node, "/mosaik/announce");
        await RawGossipPeer.OpenAsync(connection, Topic, new JoinMessage(null));
        Assert.Equal(new GossipEvent.NeighborUp(peer.Id), await reader.NextAsync());
        Assert.Equal("/mosaik/discovery/announce/1.0", WireProtocol.Announce.Alpn);
    });

    [Fact]
    public void A_third_node_is_found_through_forwarded_peer_data() => GossipWorld.Run(async world =>
    {
        GossipNode a = await world.StartAsync(), b = await world.StartAsync(), c = await world.StartAsync();
        b.AddAddresses(a);
        c.AddAddresses(a);
        Assert.Empty(b.Local.GetKnownAddresses(c.Id));
        var ta = await a.Driver.SubscribeAsync(Topic, []);
        var tb = await b.Driver.SubscribeAsync(Topic, [a.Id]);
        await world.UntilAsync(() => tb.Neighbors.Count == 1, "the first neighbor");
        var tc = await c.Driver.SubscribeAsync(Topic, [a.Id]);
        await world.UntilAsync(() => tb.Neighbors.Contains(c.Id) && tc.Neighbors.Contains(b.Id), "neighbors by hearsay");
        Assert.Equal(2, ta.Neighbors.Count);
    });

    [Fact]
    public void Without_any_address_a_dial_fails_at_once() => GossipWorld.Run(async world =>
    {
        var a = await world.StartAsync();
        await a.Driver.SubscribeAsync(Topic, [SecretKey.FromText("nobody").PeerId]);
        await world.UntilAsync(() => a.Logger.Lines.Exists(static l => l.Id == 2103), "the failure", 0.1);
    });

    [Fact]
    public void A_topic_lives_while_somebody_sends_or_reads() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(2);
        var readers = await SubscribeAsync(world, nodes);
        await readers[1].NextAsync<GossipEvent.NeighborUp>();
        readers[1].Topic.Dispose();
        await readers[0].Topic.BroadcastAsync(Bytes("still there"), GossipScope.Swarm);
        Assert.Equal("still there", await readers[1].NextTextAsync());
        await Assert.ThrowsAsync<ObjectDisposedException>(
            async () => await readers[1].Topic.BroadcastAsync(Bytes("x"), GossipScope.Swarm));

        // A late subscriber receives NeighborUp for the existing neighbors.
        var late = await nodes[1].Driver.SubscribeAsync(Topic, []);
        Assert.Equal(new GossipEvent.NeighborUp(nodes[0].Id), await new TopicReader(world, late).NextAsync());
        readers[1].Topic.Events.Dispose();
        late.Events.Dispose();
        Assert.Equal([nodes[0].Id], late.Neighbors);
        late.Dispose();
        await readers[0].NextAsync<GossipEvent.NeighborDown>();
        Assert.Empty(late.Neighbors);
    });

    [Fact]
    public void Two_nodes_that_dial_each_other_at_once_become_neighbors_once() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(2);
        var one = nodes[0].Driver.SubscribeAsync(Topic, [nodes[1].Id]).AsTask();
        var two = nodes[1].Driver.SubscribeAsync(Topic, [nodes[0].Id]).AsTask();
        TopicReader[] readers = [new(world, await one), new(world, await two)];
        await world.UntilAsync(() => readers.All(static r => r.Topic.Neighbors.Count == 1), "neighbors");
        await world.DelayAsync(1);
        for (var i = 0; i < 2; i++)
            Assert.Equal([new GossipEvent.NeighborUp(nodes[1 - i].Id)], readers[i].Drain());
        for (var i = 0; i < 2; i++)
        {
            await readers[i].Topic.BroadcastAsync(Bytes($"{i}"), GossipScope.Swarm);
            Assert.Equal($"{i}", await readers[1 - i].NextTextAsync());
        }

        // The unused duplicate connection is eventually closed without a NeighborDown event.
        await world.DelayAsync(300);
        await readers[0].Topic.BroadcastAsync(Bytes("later"), GossipScope.Swarm);
        Assert.Equal("later", await readers[1].NextTextAsync());
        Assert.All(readers, r => Assert.DoesNotContain(r.Drain(), static e => e is GossipEvent.NeighborDown));
    });

    [Fact]
    public void A_peer_may_open_many_streams_for_one_topic() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        var reader = new TopicReader(world, await node.Driver.SubscribeAsync(Topic, []));
        var peer = world.Raw("peer");
        (var connection, var first) = await peer.JoinAsync(node);
        var second = await RawGossipPeer.OpenAsync(connection, Topic, Payload("two"));
        Assert.Equal("two", await reader.NextTextAsync());
        await RawGossipPeer.SendAsync(first, Payload("one"));
        Assert.Equal("one", await reader.NextTextAsync());
        first.CompleteWrites();
        await RawGossipPeer.SendAsync(second, Payload("three"));
        Assert.Equal("three", await reader.NextTextAsync());
        await RawGossipPeer.OpenAsync(connection, Topic, Payload("four"));
        Assert.Equal("four", await reader.NextTextAsync());
        Assert.Null(connection.CloseInfo);
    });

    [Fact]
    public void A_message_for_an_unknown_topic_is_ignored() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        var peer = world.Raw("peer");
        var connection = await peer.ConnectAsync(node);
        var early = await RawGossipPeer.OpenAsync(connection, Topic, new JoinMessage(null));
        await RawGossipPeer.OpenAsync(connection, TopicId.FromNetworkId("elsewhere"), new JoinMessage(null), Payload("x"));
        await world.DelayAsync(2);
        Assert.Empty(peer.Received);
        Assert.Null(connection.CloseInfo);

        // The stream stayed open, so it works as soon as the topic is subscribed.
        var topic = await node.Driver.SubscribeAsync(Topic, []);
        await RawGossipPeer.SendAsync(early, new JoinMessage(null));
        await world.UntilAsync(() => topic.Neighbors.Contains(peer.Id), "the neighbor");
        Assert.All(peer.Received, h => Assert.Equal(Topic, h.Topic));
    });

    [Fact]
    public void The_header_comes_with_the_first_message_in_one_write() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        var peer = world.Raw("peer");
        await node.Driver.SubscribeAsync(Topic, []);
        var connection = await peer.Transport.ConnectAsync(
            node.Id, node.Local.Address.Addresses, WireProtocol.Announce.Alpn);
        await RawGossipPeer.OpenAsync(connection, Topic, new JoinMessage(null));
        var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Unidirectional);
        var bytes = new byte[4096];
        var read = await stream.ReadAsync(bytes);
        Assert.True(read > 36, $"{read} bytes");
        Assert.Equal(GossipCodec.EncodeHeader(Topic), bytes[..36]);
    });

    [Fact]
    public void Leaving_sends_Disconnect_and_closes_without_an_error() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        var topic = await node.Driver.SubscribeAsync(Topic, []);
        var peer = world.Raw("peer");
        (var connection, _) = await peer.JoinAsync(node);
        await world.UntilAsync(() => topic.Neighbors.Count == 1, "the neighbor");
        await node.Network.DisposeAsync();
        var end = await connection.WaitClosedAsync();
        Assert.Equal(CloseCode.None, end.RemoteCode);
        Assert.Equal(
            [GossipMessageKind.ShuffleReply, GossipMessageKind.Disconnect], peer.Received.TakeLast(2).Select(static h => h.Message.Kind));
        Assert.Equal(new DisconnectMessage(false), peer.Received[^1].Message);
        Assert.Equal(peer.Streams, peer.Finished);
        while (topic.Events.TryRead(out _))
        {
        }

        Assert.False(await topic.Events.WaitToReadAsync());
        Assert.Empty(topic.Neighbors);
        await Assert.ThrowsAsync<NetworkClosedException>(async () => await topic.BroadcastAsync(Bytes("x"), GossipScope.Swarm));
        await Assert.ThrowsAsync<NetworkClosedException>(async () => await node.Driver.SubscribeAsync(Topic, []));
    });

    [Fact]
    public void Leaving_does_not_wait_for_unreachable_peers() => GossipWorld.Run(async world =>
    {
        var nodes = await world.StartAsync(2);
        var first = await nodes[0].Driver.SubscribeAsync(Topic, []);
        await nodes[1].Driver.SubscribeAsync(Topic, [nodes[0].Id]);
        var living = world.Raw("living");
        await living.JoinAsync(nodes[0]);
        await world.UntilAsync(() => first.Neighbors.Count == 2, "both neighbors");
        world.Transports.Links.Block(Address(nodes[0]), Address(nodes[1]));
        world.Transports.Links.Block(Address(nodes[1]), Address(nodes[0]));
        var start = world.Scheduler.Now;
        await nodes[0].Driver.LeaveAsync(CancellationToken.None);
        Assert.Equal(0.5, (world.Scheduler.Now - start).TotalSeconds, 1);
        Assert.Equal(new DisconnectMessage(false), living.Received[^1].Message);
        Assert.Single(nodes[0].Logger.Lines, static l => l.Id == 2109);
        world.Transports.Links.Heal();
    });

    [Fact]
    public void Later_messages_carry_a_changed_address() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        await node.Driver.SubscribeAsync(Topic, []);
        RawGossipPeer first = world.Raw("first"), second = world.Raw("second");
        await first.JoinAsync(node);
        var moved = new EndpointAddress(node.Id, TransportAddress.Parse("203.0.113.9:4433"));
        node.Driver.OnAddressChanged(moved);
        await second.JoinAsync(node);
        var before = first.Received.Select(static h => h.Message).OfType<NeighborMessage>().First().Data;
        Assert.Equal(PeerDataCodec.Encode(node.Local.Address), before);
        var after = second.Received.Select(static h => h.Message).OfType<NeighborMessage>().First().Data;
        Assert.Equal(PeerDataCodec.Encode(moved), after);
    });

    [Fact]
    public void A_slow_reader_loses_the_oldest_events_and_is_told() => GossipWorld.Run(async world =>
    {
        var options = new GossipOptions { SubscriberQueueCapacity = 10 };
        GossipNode a = await world.StartAsync(), b = await world.StartAsync(options);
        b.AddAddresses(a);
        var sender = await a.Driver.SubscribeAsync(Topic, []);
        var reader = new TopicReader(world, await b.Driver.SubscribeAsync(Topic, [a.Id]));
        await reader.NextAsync<GossipEvent.NeighborUp>();
        for (var i = 0; i < 25; i++)
            await sender.BroadcastAsync(Bytes($"{i}"), GossipScope.Swarm);
        await world.DelayAsync(2);
        Assert.Equal(new GossipEvent.Lagged(15), await reader.NextAsync());
        Assert.Equal(Enumerable.Range(15, 10).Select(static i => $"{i}"), reader.Drain().Select(Text));
        await sender.BroadcastAsync(Bytes("next"), GossipScope.Swarm);
        Assert.Equal("next", await reader.NextTextAsync());
    });

    [Fact]
    public void The_same_seed_gives_the_same_history()
    {
        string[] Play()
        {
            string[] log = [];
            GossipWorld.Run(
                async world =>
                {
                    var nodes = await world.StartAsync(8);
                    var readers = await SubscribeAsync(world, nodes);
                    for (var i = 0; i < 20; i++)
                        await readers[i % 8].Topic.BroadcastAsync(Bytes($"{i}"), GossipScope.Swarm);
                    await world.DelayAsync(100);
                    log = [.. readers.SelectMany(static r => r.Drain()).Select(static e => e.ToString() + (e is GossipEvent.Received r ? Text(r) : ""))];
                },
                seed: 77);
            return log;
        }

        var first = Play();
        Assert.NotEmpty(first);
        Assert.Equal(first, Play());
    }

    private static System.Net.IPAddress Address(GossipNode node) => node.Local.Endpoint.LocalEndPoints[0].Address;

    private static async Task<TopicReader[]> SubscribeAsync(GossipWorld world, GossipNode[] nodes)
    {
        var readers = new TopicReader[nodes.Length];
        for (var i = 0; i < nodes.Length; i++)
            readers[i] = new TopicReader(world, await nodes[i].Driver.SubscribeAsync(Topic, i == 0 ? [] : [nodes[0].Id]));
        await world.UntilAsync(() => readers.All(static r => r.Topic.Neighbors.Count > 0), "everybody has a neighbor");
        return readers;
    }

    private static byte[] Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    private static string Text(GossipEvent item) =>
        System.Text.Encoding.UTF8.GetString(Assert.IsType<GossipEvent.Received>(item).Content.Span);

    private static BroadcastMessage Payload(string text) => new(MessageId.FromContent(Bytes(text)), Bytes(text), GossipScope.Swarm);
}
