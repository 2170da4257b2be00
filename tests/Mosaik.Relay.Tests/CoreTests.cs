using Mosaik.Quic;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

/// <summary>Tests the relay's client and server cores in virtual time.</summary>
public sealed class CoreTests
{
    [Fact]
    public void Idle_nodes_stay_connected()
    {
        var relay = new VirtualRelay(1);
        VirtualNode one = relay.Add(1), other = relay.Add(2);
        relay.Run(TimeSpan.FromHours(1));
        Assert.Single(one.Attempts);
        Assert.Single(other.Attempts);
        Assert.Equal(2, relay.Core.NodeCount);
        // The node pings every 15 s. The relay treats that as a heartbeat and sends no pings itself.
        Assert.Equal(Enumerable.Repeat(RelayFrameType.Pong, 1 + (3600 / 15)), one.Received.Select(static r => r.Type));
    }

    [Fact]
    public void Datagrams_name_their_source()
    {
        var relay = new VirtualRelay(2);
        VirtualNode one = relay.Add(1), other = relay.Add(2);
        Assert.True(one.Send(other, 7));
        Assert.True(other.Send(one, 8));
        Assert.True(one.Send(new VirtualRelay(3).Add(9), 1)); // a node that is not connected to this relay
        relay.Run(TimeSpan.Zero);
        Assert.Contains((RelayFrameType.RelayToClientDatagram, 7), other.Received);
        Assert.Contains((RelayFrameType.RelayToClientDatagram, 8), one.Received);
        Assert.Equal(one.Id, other.Source);
        Assert.Equal(other.Id, one.Source);
        Assert.Equal((2, 1), (relay.Core.Counters.ForwardedFrames, relay.Core.Counters.UnknownDestinationDrops));
    }

    [Fact]
    public void Recipients_of_a_node_are_notified_when_it_disconnects()
    {
        var relay = new VirtualRelay(20);
        VirtualNode one = relay.Add(1), recipient = relay.Add(2), sender = relay.Add(3);
        one.Send(recipient, 7);
        sender.Send(one, 8); // sending to a node does not subscribe to its departure
        relay.Run(TimeSpan.Zero);
        var twin = relay.Add(1);
        relay.Run(TimeSpan.Zero);
        twin.Core.Close(relay.Now);
        relay.Run(TimeSpan.FromSeconds(2));
        Assert.DoesNotContain(recipient.Received, static r => r.Type == RelayFrameType.EndpointGone); // another connection has the id
        one.Core.Close(relay.Now);
        relay.Run(TimeSpan.FromSeconds(2));
        Assert.Single(recipient.Received, static r => r.Type == RelayFrameType.EndpointGone);
        Assert.DoesNotContain(sender.Received, static r => r.Type == RelayFrameType.EndpointGone);
    }

    [Fact]
    public void A_node_reconnects_when_the_relay_stops_responding()
    {
        var relay = new VirtualRelay(4);
        var node = relay.Add(1);
        node.Reads = false;
        relay.Run(TimeSpan.FromSeconds(19.9));
        Assert.Single(node.Attempts);
        relay.Run(TimeSpan.FromSeconds(0.2)); // no answer to a ping after 15 s
        Assert.Equal(2, node.Attempts.Count);
        node.Reads = true;
        relay.Run(TimeSpan.FromMinutes(10));
        Assert.IsType<RelayClientState.Connected>(node.Core.State);
        Assert.InRange(node.Attempts.Count, 2, 3);
    }

    [Fact]
    public void A_network_change_detects_a_dead_connection_quickly()
    {
        var relay = new VirtualRelay(16);
        VirtualNode alive = relay.Add(1), cut = relay.Add(2);
        relay.Run(TimeSpan.FromSeconds(1));
        cut.Reads = false;
        relay.Nodes.ForEach(n => n.Core.OnNetworkChanged(relay.Now));
        relay.Run(TimeSpan.FromSeconds(2));
        relay.Nodes.ForEach(n => n.Core.OnNetworkChanged(relay.Now)); // does not extend the pong deadline
        relay.Run(TimeSpan.FromSeconds(2.9));
        Assert.Single(cut.Attempts);
        relay.Run(TimeSpan.FromSeconds(0.2));
        Assert.Equal(2, cut.Attempts.Count);
        Assert.Single(alive.Attempts);
    }

    [Fact]
    public void A_network_change_retries_an_unreachable_relay_immediately()
    {
        var relay = new VirtualRelay(17) { IsUp = false };
        var node = relay.Add(1);
        relay.Run(TimeSpan.FromMinutes(5));
        relay.IsUp = true;
        node.Core.OnNetworkChanged(relay.Now);
        relay.Run(TimeSpan.Zero);
        Assert.IsType<RelayClientState.Connected>(node.Core.State);
    }

    [Fact]
    public void A_network_change_makes_a_refused_node_retry_immediately()
    {
        var relay = new VirtualRelay(18) { IsAllowed = static _ => false }; // like a proxy that blocks all traffic
        var node = relay.Add(1);
        relay.Run(TimeSpan.FromSeconds(1));
        relay.IsAllowed = static _ => true;
        node.Core.OnNetworkChanged(relay.Now);
        relay.Run(TimeSpan.Zero);
        Assert.IsType<RelayClientState.Connected>(node.Core.State);
    }

    [Fact]
    public void An_unresponsive_node_is_removed()
    {
        var relay = new VirtualRelay(5);
        VirtualNode silent = relay.Add(1), other = relay.Add(2);
        relay.Run(TimeSpan.FromSeconds(1));
        silent.Writes = false;
        relay.IsUp = false;
        relay.Run(TimeSpan.FromSeconds(30));
        Assert.Equal(1, relay.Core.NodeCount);
        Assert.Empty(other.Aborted);
    }

    [Fact]
    public void An_unreachable_relay_is_retried_with_backoff()
    {
        var relay = new VirtualRelay(6) { IsUp = false };
        var node = relay.Add(1);
        relay.Run(TimeSpan.FromMinutes(30));
        var gaps = node.Attempts.Zip(node.Attempts.Skip(1), static (a, b) => b - a).ToList();
        Assert.All(gaps, static g => Assert.InRange(g, TimeSpan.FromMilliseconds(10), TimeSpan.FromSeconds(16.001)));
        Assert.All(gaps.Take(5), static g => Assert.True(g <= TimeSpan.FromMilliseconds(321)));
        Assert.InRange(gaps.Skip(20).Average(static g => g.TotalSeconds), 7, 9);
        relay.IsUp = true;
        relay.Run(TimeSpan.FromSeconds(17));
        Assert.IsType<RelayClientState.Connected>(node.Core.State);
        relay.Run(TimeSpan.FromSeconds(30)); // a stable connection resets the backoff
        node.Core.OnConnectionLost("reset", relay.Now);
        relay.Run(TimeSpan.FromMilliseconds(21));
        Assert.IsType<RelayClientState.Connected>(node.Core.State);
    }

    [Fact]
    public void A_refused_node_retries_once_a_minute()
    {
        var relay = new VirtualRelay(7) { IsAllowed = static _ => false };
        var node = relay.Add(1);
        Assert.Equal(new RelayClientState.Refused("not authorized"), node.Core.State);
        Assert.False(node.Send(node, 1));
        relay.Run(TimeSpan.FromSeconds(301));
        Assert.Equal(6, node.Attempts.Count);
        relay.IsAllowed = static _ => true;
        relay.Run(TimeSpan.FromMinutes(1));
        Assert.IsType<RelayClientState.Connected>(node.Core.State);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void The_newest_connection_of_an_id_gets_its_datagrams(bool supportsStatus)
    {
        var expectedFrame = supportsStatus ? RelayFrameType.Status : RelayFrameType.Health;
        var relay = new VirtualRelay(8);
        VirtualNode other = relay.Add(2), first = relay.Add(1, supportsStatus), second = relay.Add(1), third = relay.Add(1);
        Assert.Equal((4, 2), (relay.Core.ConnectionCount, relay.Core.NodeCount));
        Assert.Contains(first.Received, r => r.Type == expectedFrame);
        AssertReceives(third);
        second.Core.Close(relay.Now); // neither the oldest nor the newest
        relay.Run(TimeSpan.FromSeconds(2));
        third.Core.Close(relay.Now);
        relay.Run(TimeSpan.FromSeconds(2));
        AssertReceives(first);
        Assert.True(first.Send(other, 5));
        relay.Run(TimeSpan.Zero);
        Assert.Contains((RelayFrameType.RelayToClientDatagram, 5), other.Received);
        first.Core.Close(relay.Now);
        relay.Run(TimeSpan.FromSeconds(2));
        Assert.Equal((1, 1), (relay.Core.ConnectionCount, relay.Core.NodeCount));

        void AssertReceives(VirtualNode expected)
        {
            relay.Nodes.ForEach(static n => n.Received.Clear());
            Assert.True(other.Send(expected, 9));
            relay.Run(TimeSpan.Zero);
            Assert.Equal([expected], relay.Nodes.Where(static n => n.Received.Contains((RelayFrameType.RelayToClientDatagram, 9))));
        }
    }

    [Fact]
    public void The_queue_of_a_slow_reader_keeps_the_oldest_datagrams()
    {
        var relay = new VirtualRelay(9);
        VirtualNode fast = relay.Add(1), slow = relay.Add(2);
        relay.Run(TimeSpan.Zero);
        slow.Reads = false;
        for (var i = 0; i < 1000; i++)
        {
            Assert.True(fast.Send(slow, (byte)(i % 100)));
            relay.Run(TimeSpan.Zero);
        }

        Assert.Equal(1000 - 512, relay.Core.Counters.QueueFullDrops);
        slow.Reads = true;
        slow.Received.Clear();
        relay.Run(TimeSpan.Zero);
        Assert.Equal(Enumerable.Range(0, 512).Select(static i => i % 100), slow.Received.Select(static r => r.Value));
    }

    [Fact]
    public void A_node_that_stops_reading_is_disconnected()
    {
        var relay = new VirtualRelay(10);
        VirtualNode one = relay.Add(1), stuck = relay.Add(2);
        stuck.Reads = false;
        Assert.True(one.Send(stuck, 1));
        relay.Run(TimeSpan.Zero);
        Assert.True(stuck.Client!.Link.TryDequeue(relay.Now, out var message)); // starts a write that never completes
        message.Release();
        relay.Run(TimeSpan.FromSeconds(4));
        Assert.Equal(["it has not accepted any data for 2 s"], stuck.Aborted);
    }

    [Fact]
    public void Datagrams_wait_three_seconds_for_a_connection()
    {
        var relay = new VirtualRelay(11) { IsUp = false };
        var node = relay.Add(1);
        relay.Run(TimeSpan.FromSeconds(10));
        Assert.True(node.Send(node, 1));
        relay.Run(TimeSpan.FromSeconds(2));
        for (var i = 0; i < 300; i++)
            Assert.Equal(i < RelayClientCore.MaxQueuedDatagrams - 1, node.Send(node, 2));
        relay.Run(TimeSpan.FromSeconds(1.5));
        Assert.True(node.Send(node, 3)); // the first datagram has expired
        node.Core.OnConnectionLost("", relay.Now);
        relay.IsUp = true;
        while (node.Core.State is not RelayClientState.Connected)
            relay.Run(TimeSpan.FromMilliseconds(100));
        Assert.DoesNotContain(node.Received, static r => r is (RelayFrameType.RelayToClientDatagram, 1));
        Assert.True(node.Core.DroppedCount >= 46);
    }

    [Fact]
    public void Nodes_reconnect_with_jitter_after_a_relay_restart()
    {
        var relay = new VirtualRelay(12);
        for (byte i = 1; i <= 50; i++)
            relay.Add(i);
        relay.Run(TimeSpan.FromSeconds(10));
        relay.Restart();
        Assert.True(relay.Nodes[0].Core.IsRestarting(relay.Now));
        var start = relay.Now;
        relay.Run(TimeSpan.FromSeconds(2.1));
        Assert.Equal(50, relay.Core.NodeCount);
        var returns = relay.Nodes.Select(n => (n.Attempts[^1] - start).TotalSeconds).ToList();
        Assert.All(returns, static r => Assert.InRange(r, 1, 2));
        Assert.True(returns.Max() - returns.Min() > 0.5);
    }

    [Fact, Slow]
    public void Total_queued_bytes_are_bounded()
    {
        const int Max = 1 << 20;
        var relay = new VirtualRelay(13, Max);
        var flood = relay.Add(200);
        for (byte i = 0; i < 100; i++)
            relay.Add(i).Reads = false;
        var batch = new byte[60_000];
        for (var i = 0; i < 1000; i++)
        {
            foreach (var node in relay.Nodes.Skip(1).Take(20))
                Assert.True(flood.Core.TrySend(RelayMessage.FromDatagrams(node.Id, Ecn.NotEct, 1200, batch), 1, relay.Now));
            relay.Run(TimeSpan.Zero);
        }

        Assert.InRange(relay.Core.QueuedBytes, Max / 2, Max);
        relay.Nodes.ForEach(n => n.Core.Close(relay.Now));
        relay.Run(TimeSpan.FromSeconds(2));
        Assert.Equal((0, 0), (relay.Core.QueuedBytes, relay.Core.ConnectionCount));
    }

    [Fact]
    public void Malformed_frames_are_counted_and_eventually_close_the_connection()
    {
        var relay = new VirtualRelay(14);
        var node = relay.Add(1);
        for (var i = 0; i < 17; i++)
        {
            Assert.Empty(node.Aborted);
            relay.Core.Receive(node.Client!, RelayMessage.CopyFrom([4, 1, 2]), relay.Now); // connected
            relay.Core.Receive(node.Client!, RelayMessage.CopyFrom([63]), relay.Now); // ignored: newer nodes may know it
        }

        Assert.Single(node.Aborted);
        Assert.Equal(17, relay.Core.Counters.MalformedFrames);
    }

    [Fact]
    public void A_fast_sender_is_throttled()
    {
        var relay = new VirtualRelay(15, bytesPerSecond: 100_000);
        var node = relay.Add(1, supportsStatus: true);
        var pause = TimeSpan.Zero;
        for (var i = 0; i < 15; i++)
            pause = relay.Core.Receive(node.Client!, RelayMessage.FromDatagrams(node.Id, Ecn.NotEct, 0, new byte[10_000]), relay.Now); // connected
        Assert.InRange(pause, TimeSpan.FromSeconds(0.5), TimeSpan.FromSeconds(0.51));
        relay.Run(TimeSpan.Zero);
        Assert.Single(node.Received, static r => r == (RelayFrameType.Status, (int)RelayStatus.RateLimited));
        relay.Run(TimeSpan.FromSeconds(10));
        Assert.Equal(TimeSpan.Zero, relay.Core.Receive(node.Client!, RelayMessage.CopyFrom(RelayFrameWriter.EncodePing(new byte[8])), relay.Now));
    }

    [Fact]
    public void One_address_cannot_take_all_connections()
    {
        var admission = new RelayAdmission(maxConnections: 6, maxPerAddress: 2);
        System.Net.IPAddress one = new([10, 0, 0, 1]), v6 = System.Net.IPAddress.Parse("fd00::1"), neighbor = System.Net.IPAddress.Parse("fd00::2");
        Assert.Equal([true, true, false], [admission.TryAdmit(one), admission.TryAdmit(one), admission.TryAdmit(one)]);
        Assert.Equal([true, true, false], [admission.TryAdmit(v6), admission.TryAdmit(neighbor), admission.TryAdmit(v6)]);
        admission.Release(neighbor);
        Assert.True(admission.TryAdmit(v6));
        Assert.Equal([true, true, false], Enumerable.Range(0, 3).Select(_ => admission.TryAdmit(System.Net.IPAddress.Loopback)));
        Assert.Equal(6, admission.ConnectionCount);
    }
}
