using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Tests.Connection;

public sealed class StreamScenarioTests
{
    [Fact]
    public void Finished_streams_are_released_and_their_credit_is_returned()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        Scenarios.EchoAtEnd(server);
        for (var i = 0; i < 350; i++)
        {
            var id = client.Open();
            client.Write(id, [1, 2, 3], finish: true);
            world.RunUntil(() => client.Ended.Contains(id), 5);
        }
        world.RunFor(0.1);
        Assert.Equal(350, peer.StreamEvents.Count(e => e.Kind == StreamEventKind.Finished));
    }

    [Fact]
    public void Reset_reaches_the_reader_with_its_code()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(10));
        world.RunFor(0.1);
        client.Core.Reset(id, 77);
        world.RunUntil(() => peer.StreamEvents.Contains(new StreamEvent(StreamEventKind.ResetReceived, id, 77)), 1);
        Assert.Equal(new StreamResult(StreamStatus.Aborted, Code: 77), peer.Core.Read(id, new byte[10]));
    }

    [Fact]
    public void Stop_sending_resets_the_stream_with_the_same_code()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(10));
        world.RunFor(0.1);
        peer.Core.StopSending(id, 55);
        world.RunUntil(() => client.StreamEvents.Contains(new StreamEvent(StreamEventKind.SendStopped, id, 55)), 1);
        Assert.Equal(new StreamResult(StreamStatus.Aborted, Code: 55), client.Core.Write(id, [1]));
    }

    [Fact]
    public void Both_directions_both_kinds()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        foreach ((var from, var to) in new[] { (client, peer), (peer, client) })
        {
            foreach (var bidirectional in new[] { true, false })
            {
                var id = from.Open(bidirectional);
                from.Write(id, Scenarios.Bytes(3000, (int)id.Value), finish: true);
                world.RunUntil(() => to.Ended.Contains(id), 1);
                Scenarios.AssertSameBytes(Scenarios.Bytes(3000, (int)id.Value), to.Received[id]);
            }
        }
    }

    [Fact]
    public void Stream_limit_blocks_and_is_raised_as_streams_end()
    {
        (var world, _, _, var client, var peer) =
            Scenarios.Connected(server: s => s with { MaxUnidirectionalStreams = 2 });
        var first = client.Open(bidirectional: false);
        client.Open(bidirectional: false);
        Assert.False(client.Core.TryOpenStream(bidirectional: false, out _));
        client.Write(first, [1], finish: true);
        world.RunUntil(() => client.StreamEvents.Any(e => e.Kind == StreamEventKind.StreamsAvailable), 2);
        client.Open(bidirectional: false);
        _ = peer;
    }

    [Fact]
    public void Lower_streams_are_opened_implicitly()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        StreamId a = client.Open(), b = client.Open(), c = client.Open();
        client.Write(c, [1]);
        world.RunUntil(() => peer.StreamEvents.Count(e => e.Kind == StreamEventKind.Opened) == 3, 1);
        Assert.Equal([a, b, c], peer.StreamEvents.Where(e => e.Kind == StreamEventKind.Opened).Select(e => e.Id));
    }

    [Fact]
    public void Stream_window_stops_a_sender_until_the_reader_reads()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(server: s => s with { StreamReceiveWindow = 10_000 });
        peer.AutoRead = false;
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(30_000), finish: true);
        world.RunFor(1);
        Assert.Equal(10_000UL, peer.Core.BufferedReceiveBytes);
        peer.AutoRead = true;
        peer.ReadAll(id);
        world.RunUntil(() => peer.Ended.Contains(id), 2);
        Scenarios.AssertSameBytes(Scenarios.Bytes(30_000), peer.Received[id]);
    }

    [Fact]
    public void Connection_window_stops_all_streams_together()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(
            server: s => s with { ConnectionReceiveWindow = 15_000, StreamReceiveWindow = 10_000 });
        peer.AutoRead = false;
        StreamId[] ids = [client.Open(), client.Open(), client.Open()];
        foreach (var id in ids)
            client.Write(id, Scenarios.Bytes(9000), finish: true);
        world.RunFor(1);
        Assert.Equal(15_000UL, peer.Core.BufferedReceiveBytes);
        peer.AutoRead = true;
        foreach (var id in ids)
            peer.ReadAll(id);
        world.RunUntil(() => ids.All(id => peer.Ended.Contains(id)), 2);
    }

    [Fact]
    public void Blocked_writer_is_notified_when_it_can_continue()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        var id = client.Open();
        var data = Scenarios.Bytes(3_000_000);
        var written = client.Core.Write(id, data).Count;
        Assert.InRange(written, 1, 256 * 1024);
        var seen = 0;
        while (written < data.Length)
        {
            var wanted = seen;
            world.RunUntil(() => client.StreamEvents.Count(e => e.Kind == StreamEventKind.Writable) > wanted, 5);
            seen = client.StreamEvents.Count(e => e.Kind == StreamEventKind.Writable);
            written += client.Core.Write(id, data.AsSpan(written)).Count;
        }
        client.Core.Finish(id);
        world.RunUntil(() => peer.Ended.Contains(id), 5);
        Scenarios.AssertSameBytes(data, peer.Received[id]);
    }

    [Fact]
    public void All_acknowledged_is_reported_without_fin()
    {
        (var world, _, _, var client, _) = Scenarios.Connected();
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(5000));
        Assert.False(client.Core.NotifyWhenAcknowledged(id));
        world.RunUntil(() => client.StreamEvents.Any(e => e.Kind == StreamEventKind.AllAcknowledged), 1);
        Assert.True(client.Core.NotifyWhenAcknowledged(id));
    }

    [Theory]
    [InlineData(1, 0.0, 0)]
    [InlineData(2, 0.02, 5)]
    [InlineData(3, 0.1, 20)]
    [InlineData(4, 0.2, 50)]
    public void Bulk_data_survives_loss_reordering_and_duplication(ulong seed, double loss, int jitter)
    {
        (var world, _, var server, var client, _) = Scenarios.Connected(seed);
        Scenarios.EchoAtEnd(server);
        world.Profile = new NetworkProfile
        {
            Loss = loss,
            Jitter = TimeSpan.FromMilliseconds(jitter),
            Duplication = loss,
            CongestionMarks = loss,
        };
        StreamId[] ids = [.. Enumerable.Range(0, 4).Select(_ => client.Open())];
        foreach (var id in ids)
            client.Write(id, Scenarios.Bytes(150_000, (int)id.Value), finish: true);
        world.RunUntil(() => ids.All(id => client.Ended.Contains(id)), 300);
        foreach (var id in ids)
            Scenarios.AssertSameBytes(Scenarios.Bytes(150_000, (int)id.Value), client.Received[id]);
    }

    [Fact]
    public void Lost_tail_is_repaired_by_a_probe()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        _ = server;
        world.RunFor(0.3);
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(100), finish: true);
        world.Filter = _ => false;
        world.Settle();
        world.Filter = null;
        var start = world.Now;
        world.RunUntil(() => peer.Ended.Contains(id), 2);
        // The probe timeout with an RTT of 10 ms, plus max_ack_delay.
        Assert.InRange(world.Now - start, TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(150));
    }

    [Fact]
    public void Congestion_window_follows_a_bottleneck()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        world.Profile = new NetworkProfile
        {
            Latency = TimeSpan.FromMilliseconds(20),
            BytesPerSecond = 1_000_000,
            QueueBytes = 40_000,
        };
        var id = client.Open();
        var written = 0;
        var data = Scenarios.Bytes(5_000_000);
        var start = world.Now;
        while (written < data.Length)
        {
            written += client.Core.Write(id, data.AsSpan(written)).Count;
            world.RunFor(0.02);
        }
        client.Core.Finish(id);
        world.RunUntil(() => peer.Ended.Contains(id), 60);
        var seconds = (world.Now - start).TotalSeconds;
        // 5 MB at 1 MB/s: link utilization is at least 70 %, and the queue is never full for long.
        Assert.InRange(seconds, 5, 7.2);
        Assert.True(client.Core.Recovery.Congestion.CongestionEvents > 0);
        Scenarios.AssertSameBytes(data, peer.Received[id]);
    }

    [Fact]
    public void Small_writes_share_packets()
    {
        (var world, var clientNode, _, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        var before = clientNode.Sent;
        StreamId[] ids = [.. Enumerable.Range(0, 20).Select(_ => client.Open())];
        foreach (var id in ids)
            client.Write(id, Scenarios.Bytes(40), finish: true);
        world.Settle();
        Assert.Equal(1, clientNode.Sent - before);
        world.RunUntil(() => ids.All(id => peer.Ended.Contains(id)), 1);
    }

    [Fact]
    public void Acknowledgement_is_delayed_for_one_packet_and_immediate_for_two_or_after_silence()
    {
        (var world, _, var server, var client, _) = Scenarios.Connected();
        world.RunFor(1);
        var before = server.Sent;
        var id = client.Open();
        client.Write(id, [1]);
        var start = world.Now;
        world.RunUntil(() => server.Sent > before, 1);
        Assert.Equal(TimeSpan.FromMilliseconds(5), world.Now - start);
        world.RunFor(0.1);
        (before, start) = (server.Sent, world.Now);
        client.Write(id, [2]);
        world.RunUntil(() => server.Sent > before, 1);
        Assert.Equal(TimeSpan.FromMilliseconds(30), world.Now - start);      // 5 ms of latency plus 25 ms of ACK delay
        world.RunFor(0.1);
        before = server.Sent;
        client.Write(id, Scenarios.Bytes(2000));
        start = world.Now;
        world.RunUntil(() => server.Sent > before, 1);
        Assert.Equal(TimeSpan.FromMilliseconds(5), world.Now - start);
        Assert.Equal(before + 1, server.Sent);
    }

    [Fact]
    public void A_coalesced_batch_causes_one_acknowledgement()
    {
        (var world, var clientNode, var server, var client, _) = Scenarios.Connected();
        world.RunFor(1);
        int before = server.Sent, sentBefore = clientNode.Sent;
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(11_000));
        world.RunFor(0.0055);
        Assert.InRange(clientNode.Sent - sentBefore, 9, 12);
        Assert.Equal(before + 1, server.Sent);
    }

    [Fact]
    public void Endpoint_budget_for_unread_data_freezes_windows_and_thaws_them()
    {
        var world = new World();
        var clientNode = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", s => s with { ReceiveBudget = 5000 },
            s => s with { ConnectionReceiveWindow = 20_000, StreamReceiveWindow = 20_000 });
        var client = clientNode.Connect(server);
        world.RunUntil(() => client.Confirmed);
        world.RunFor(0.1);
        var peer = server.Peers[0];
        peer.AutoRead = false;
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(60_000), finish: true);
        world.RunFor(1);
        Assert.Equal(20_000UL, peer.Core.BufferedReceiveBytes);
        Assert.Equal(20_000, server.Core.BufferedReceiveBytes);
        peer.AutoRead = true;
        peer.ReadAll(id);
        world.RunUntil(() => peer.Ended.Contains(id), 5);
        Scenarios.AssertSameBytes(Scenarios.Bytes(60_000), peer.Received[id]);
        world.RunFor(0.1);
        Assert.Equal(0, server.Core.BufferedReceiveBytes);
    }

    [Fact]
    public void Packet_numbers_skip_one_per_interval()
    {
        (var world, _, var server, var client, _) = Scenarios.Connected();
        Scenarios.EchoAtEnd(server);
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(200_000), finish: true);
        world.RunUntil(() => client.Ended.Contains(id), 10);
        var next = client.Core.GetLevelState(EncryptionLevel.OneRtt).Space.NextPacketNumber;
        var sent = client.Core.Statistics.PacketsSent - 3;    // Initial ×2, Handshake
        Assert.InRange(next - sent, 1UL, 4UL);
    }
}
