using System.Net;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Tests.Connection;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Endpoint;

public sealed class EndpointTests
{
    [Fact]
    public void Unknown_version_is_answered_with_version_negotiation()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000", configureConnections: s => s with { InitialVersion = 0x1a2a3a4a });
        var server = world.Add("10.0.0.2:2000");
        byte[]? answer = null;
        world.Filter = d =>
        {
            if (d.From.Port == 2000)
                answer = d.Bytes;
            return true;
        };
        var peer = client.Connect(server);
        world.RunUntil(() => peer.Drained, 5);
        Assert.Equal(QuicCloseKind.VersionNegotiation, peer.CloseInfo!.Kind);
        Assert.NotNull(answer);
        Assert.True(PacketHeader.TryParse(answer, 0, out var header));
        Assert.Equal(PacketType.VersionNegotiation, header.Type);
        Assert.Equal("00000001", Convert.ToHexStringLower(answer.AsSpan(header.VersionsRange.Offset, header.VersionsRange.Length)));
        Assert.Equal(0, server.Core.ConnectionCount);
    }

    [Theory]
    [InlineData(1199, 0)]
    [InlineData(1200, 1)]
    public void Version_negotiation_only_for_full_datagrams(int length, int answers)
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        var datagram = new byte[length];
        datagram[0] = 0xc0;
        datagram[1] = 0xba;
        datagram[5] = 255;      // ids of any length are echoed for versions we do not know
        datagram[261] = 8;
        server.Receive(new Datagram(IPEndPoint.Parse("10.0.0.1:1"), server.Address, datagram));
        world.Settle();
        Assert.Equal(answers, server.Sent);
    }

    [Fact]
    public void Garbage_is_rarely_answered_and_takes_no_memory()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        var datagram = new byte[1200];
        var random = new Random(1);
        var path = new PathAddress(IPEndPoint.Parse("10.0.0.1:1"));
        const int WarmUp = 1000, Count = 20_000;
        long before = 0;
        for (var i = 0; i < Count; i++)
        {
            if (i == WarmUp) // warm-up is complete
                before = GC.GetAllocatedBytesForCurrentThread();
            random.NextBytes(datagram);
            server.Core.HandleDatagram(TimeSpan.Zero, path, Ecn.NotEct, datagram, out _);
        }
        // Allow up to one byte per datagram, because a shared pool may have been trimmed and must allocate new arrays.
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Count - WarmUp);
        Assert.Equal(32UL, server.Core.Statistics.VersionNegotiationsSent);
        datagram[0] = 0xc0;
        for (var i = 1; i <= 100; i++) // the burst of 32 has refilled, then one more is allowed every 10 ms
            server.Core.HandleDatagram(TimeSpan.FromMilliseconds(320 + i), path, Ecn.NotEct, datagram, out _);
        Assert.Equal(32UL + 32 + 10, server.Core.Statistics.VersionNegotiationsSent);
    }

    [Fact]
    public void Version_negotiation_that_lists_our_version_or_comes_late_is_ignored()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        var peer = client.Connect(server);
        world.Settle();
        client.Receive(new Datagram(server.Address, client.Address, Negotiation(peer, [1, 0x0a1a2a3a])));
        Assert.False(peer.Core.State == ConnectionState.Draining);
        world.RunUntil(() => peer.Connected);
        client.Receive(new Datagram(server.Address, client.Address, Negotiation(peer, [0x0a1a2a3a])));
        Assert.Equal(ConnectionState.Open, peer.Core.State);
    }

    [Fact]
    public void Restarted_server_resets_the_connections_of_its_predecessor()
    {
        (var world, _, var server, var client, _) = Scenarios.Connected();
        world.RunFor(0.5);
        server.Restart();
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(1000));
        world.RunUntil(() => client.Closed, 2);
        Assert.Equal(QuicCloseKind.StatelessReset, client.CloseInfo!.Kind);
        Assert.Equal(1UL, server.Core.Statistics.ResetsSent);
        world.RunUntil(() => client.Drained, 5);
    }

    [Fact]
    public void Reset_tokens_of_later_ids_work_too()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        // The server retires its first connection ids, the client switches to a later id, and the server restarts.
        var frames = Forge.Frames((ref FrameWriter w) =>
            w.TryWriteNewConnectionId(5, 2, ConnectionId.FromUInt64(77), new byte[StatelessResetToken.Length]));
        clientNode.Receive(new Datagram(server.Address, clientNode.Address, Forge.Packet(peer, frames)));
        Assert.Equal(2UL, client.Core.RemoteIds.CurrentSequence);
        server.Restart();
        world.Settle();
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(1000));
        world.RunUntil(() => client.Closed, 2);
        Assert.Equal(QuicCloseKind.StatelessReset, client.CloseInfo!.Kind);
    }

    [Theory]
    [InlineData(21, 0)]
    [InlineData(22, 21)]
    [InlineData(30, 29)]
    [InlineData(500, 42)]
    public void Reset_is_shorter_than_its_trigger(int trigger, int expected)
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        var length = 0;
        world.Filter = d =>
        {
            length = d.Bytes.Length;
            Assert.Equal(0x40, d.Bytes[0] & 0xc0);
            return false;
        };
        var datagram = new byte[trigger];
        datagram[0] = 0x40;
        server.Receive(new Datagram(IPEndPoint.Parse("10.0.0.1:1"), server.Address, datagram));
        world.Settle();
        Assert.Equal(expected, length);
    }

    [Fact]
    public void At_most_one_reset_in_twenty_milliseconds()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        for (var i = 0; i < 100; i++)
        {
            var datagram = new byte[100];
            datagram[0] = 0x40;
            datagram[3] = (byte)i;
            server.Receive(new Datagram(IPEndPoint.Parse("10.0.0.1:1"), server.Address, datagram));
            world.RunFor(0.001);
        }
        Assert.InRange(server.Sent, 4, 6);
    }

    [Fact]
    public void Two_endpoints_do_not_reset_each_other_indefinitely()
    {
        var world = new World();
        var a = world.Add("10.0.0.1:1000");
        var b = world.Add("10.0.0.2:2000");
        var datagram = new byte[1000];
        datagram[0] = 0x40;
        a.Receive(new Datagram(b.Address, a.Address, datagram));
        world.RunFor(100);
        Assert.InRange(a.Sent + b.Sent, 1, 30);
    }

    [Theory]
    [InlineData(1199, 20)]
    [InlineData(1200, 7)]
    public void Small_initials_and_short_ids_create_no_connection(int length, int idLength)
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000", configureConnections: s => s with
        {
            TestOptions = new ConnectionTestOptions { OriginalDestination = new byte[idLength] },
        });
        var server = world.Add("10.0.0.2:2000");
        world.Filter = d =>
        {
            // Truncate the client's datagrams to the given length.
            d.Bytes = d.From.Port == 1000 ? d.Bytes[..Math.Min(length, d.Bytes.Length)] : d.Bytes;
            return true;
        };
        client.Connect(server);
        world.RunFor(0.5);
        Assert.Equal(0, server.Core.ConnectionCount);
        Assert.Equal(0, server.Sent);
    }

    [Fact]
    public void Garbage_initials_leave_no_state()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        world.Filter = d =>
        {
            d.Bytes[^1] ^= 1;
            return true;
        };
        client.Connect(server);
        world.RunFor(5);
        Assert.Equal(0, server.Core.ConnectionCount);
        Assert.Equal(0, server.Core.UnfinishedHandshakeCount);
        Assert.Equal(0, server.Sent);
        Assert.Null(server.Core.NextTimeout);
        Assert.Empty(server.Peers);
    }

    [Fact]
    public void Empty_datagrams_are_counted_and_ignored()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        server.Receive(new Datagram(IPEndPoint.Parse("10.0.0.1:1"), server.Address, []));
        Assert.Equal(1UL, server.Core.Statistics.EmptyDatagrams);
    }

    [Fact]
    public void Without_protocols_nothing_is_accepted_until_they_are_set()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", s => s with { AcceptedAlpn = [] });
        var peer = client.Connect(server);
        world.RunFor(0.5);
        Assert.Equal(0, server.Core.ConnectionCount);
        server.Core.AcceptedAlpn = [Node.Alpn];
        world.RunUntil(() => peer.Connected, 5);
    }

    [Fact]
    public void Under_pressure_handshakes_require_address_validation()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000", s => s with
        {
            MaxUnfinishedHandshakes = 40,
            HandshakePressureThreshold = 20,
            MaxUnfinishedHandshakesPerSource = 10,
        });
        var client = world.Add("10.0.0.1:1000");
        List<byte[]> initials = [];
        world.Filter = d =>
        {
            if (d.From.Port == 1000)
                initials.Add(d.Bytes);
            return false;
        };
        for (var i = 0; i < 80; i++)
            client.Connect(server);
        world.Settle();
        Assert.Equal(80, initials.Count);
        var one = IPEndPoint.Parse("1.1.1.1:1");
        for (var i = 0; i < 25; i++)
            server.Receive(new Datagram(one, server.Address, initials[i]));
        // Below the threshold, the per-source limit does not apply. Above it, every client is sent a Retry.
        Assert.Equal(20, server.Core.UnfinishedHandshakeCount);
        for (var i = 25; i < 30; i++)
            server.Receive(new Datagram(IPEndPoint.Parse($"2.2.2.{i}:1"), server.Address, initials[i]));
        Assert.Equal(20, server.Core.UnfinishedHandshakeCount);
        Assert.Equal(10UL, server.Core.Statistics.RetriesSent);
        world.RunFor(11);
        Assert.Equal(0, server.Core.UnfinishedHandshakeCount);
        Assert.Equal(0, server.Core.ConnectionCount);
    }

    [Fact]
    public void A_validated_client_connects_during_a_flood_of_unvalidated_handshakes()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        var careless = world.Add("10.0.0.1:1000");
        world.Filter = d => !d.To.Equals(careless.Address);
        for (var i = 0; i < 800; i++)
            careless.Connect(server);
        world.RunFor(0.1);
        Assert.Equal(256, server.Core.UnfinishedHandshakeCount);
        var newcomer = world.Add("10.0.0.1:1001").Connect(server);
        world.RunUntil(() => newcomer.Confirmed, 0.04, "a Retry and a handshake");
    }

    [Fact]
    public void Under_pressure_handshakes_are_limited_per_validated_address()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000", s => s with { HandshakePressureThreshold = 0, MaxUnfinishedHandshakesPerSource = 10 });
        var greedy = world.Add("10.0.0.1:1000");
        world.Filter = d => !d.To.Equals(greedy.Address) || HandshakeTests.PacketTypes(d.Bytes) == "Retry";
        for (var i = 0; i < 15; i++)
            greedy.Connect(server);
        world.RunFor(0.1);
        Assert.Equal((10, 5UL), (server.Core.UnfinishedHandshakeCount, server.Core.Statistics.HandshakesDropped));
        var other = world.Add("10.0.0.3:1000").Connect(server);
        world.RunUntil(() => other.Confirmed, 0.04, "a client from elsewhere");
    }

    [Fact]
    public void Retry_validates_the_address_and_the_handshake_continues()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", s => s with { HandshakePressureThreshold = 0 });
        List<string> log = [];
        world.Filter = d =>
        {
            log.Add(HandshakeTests.PacketTypes(d.Bytes));
            return true;
        };
        Scenarios.EchoAtEnd(server);
        var peer = client.Connect(server);
        world.RunUntil(() => peer.Confirmed, 5);
        Assert.Equal(["Initial", "Retry", "Initial"], log[..3]);
        var id = peer.Open();
        peer.Write(id, [1, 2, 3], finish: true);
        world.RunUntil(() => peer.Ended.Contains(id), 5);
    }

    [Fact]
    public void Retry_token_is_invalid_after_a_restart_and_ignored_from_another_address()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", s => s with { HandshakePressureThreshold = 0 });
        byte[]? second = null;
        var fromClient = 0;
        world.Filter = d =>
        {
            if (d.From.Port != 1000 || ++fromClient != 2)
                return true;
            second = d.Bytes;
            return false;
        };
        var peer = client.Connect(server);
        world.RunFor(0.05);
        Assert.NotNull(second);
        // A copy from another address is ignored, because the valid original may still arrive.
        server.Receive(new Datagram(IPEndPoint.Parse("10.0.0.9:1000"), server.Address, [.. second]));
        Assert.Equal(0, server.Core.ConnectionCount);
        Assert.Equal(0UL, server.Core.Statistics.ConnectionsRefused);
        // A restarted server has a new token key and responds with INVALID_TOKEN, whether or not it is under pressure.
        server.Restart();
        server.Receive(new Datagram(client.Address, server.Address, [.. second]));
        Assert.Equal(0, server.Core.ConnectionCount);
        world.RunFor(0.05);
        Assert.Equal(new QuicCloseInfo(QuicCloseKind.Transport, true, (ulong)QuicError.InvalidToken, ""), peer.CloseInfo);
    }

    [Fact]
    public void Forged_retry_and_second_retry_are_ignored()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        var peer = client.Connect(server);
        world.Settle();
        client.Receive(new Datagram(server.Address, client.Address, Retry(peer, goodTag: false)));
        Assert.Equal(peer.Core.OriginalDestination, peer.Core.RemoteIds.Current);
        client.Receive(new Datagram(server.Address, client.Address, Retry(peer, goodTag: true)));
        var after = peer.Core.RemoteIds.Current;
        Assert.NotEqual(peer.Core.OriginalDestination, after);
        client.Receive(new Datagram(server.Address, client.Address, Retry(peer, goodTag: true, source: 99)));
        Assert.Equal(after, peer.Core.RemoteIds.Current);
    }

    [Fact]
    public void Retry_that_the_server_does_not_confirm_fails_the_handshake()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        var peer = client.Connect(server);
        world.Filter = _ => false;
        world.Settle();
        client.Receive(new Datagram(server.Address, client.Address, Retry(peer, goodTag: true)));
        world.Filter = null;
        // The server ignores the unknown token and does not send retry_source_connection_id.
        world.RunUntil(() => peer.Closed, 5);
        Assert.Equal((QuicCloseKind.Transport, false, (ulong)QuicError.TransportParameterError),
            (peer.CloseInfo!.Kind, peer.CloseInfo.IsRemote, peer.CloseInfo.Code));
    }

    [Fact]
    public void Busy_connections_do_not_starve_handshakes()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        var other = world.Add("10.0.0.3:3000");
        Peer[] peers = [.. Enumerable.Range(0, 4).Select(_ => client.Connect(server))];
        world.RunUntil(() => peers.All(static p => p.Confirmed));
        foreach (var peer in peers)
            peer.Write(peer.Open(), Scenarios.Bytes(100_000));
        client.Connect(other);
        var buffer = new byte[65_536];
        List<IPEndPoint> served = [];
        while (client.Core.PollTransmit(world.Now, buffer, out var transmit))
            served.Add(transmit.Path.Remote);
        Assert.True(served.Count > 4);
        Assert.InRange(served.IndexOf(other.Address), 0, 1);
    }

    [Fact]
    public void Only_connections_above_their_share_of_the_budget_are_denied_credit()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", s => s with { ReceiveBudget = 600_000 },
            c => c with { ConnectionReceiveWindow = 400_000, StreamReceiveWindow = 400_000 });
        Peer[] peers = [.. Enumerable.Range(0, 4).Select(_ => client.Connect(server))];
        world.RunUntil(() => peers.All(static p => p.Confirmed) && server.Peers.Count == 4);
        // The server does not read from two of the connections.
        Peer[] unread = [.. server.Peers.Take(2)];
        foreach (var peer in unread)
            peer.AutoRead = false;
        foreach (var peer in peers)
            peer.Write(peer.Open(), Scenarios.Bytes(250_000));
        world.RunFor(5);
        foreach (var peer in peers)
            Assert.InRange(peer.Core.Write(0, Scenarios.Bytes(200_000)).Count, 1, 200_000);
        world.RunFor(5);
        Assert.True(server.Core.BufferedReceiveBytes > 600_000);
        // The other two connections continue far beyond their initial window.
        Peer[] read = [.. server.Peers.Skip(2)];
        for (var i = 0; i < 20; i++)
        {
            foreach (var peer in peers)
                peer.Core.Write(0, Scenarios.Bytes(100_000));
            world.RunFor(1);
        }
        Assert.All(read, static peer => Assert.InRange(peer.Received[0].Count, 1_500_000, int.MaxValue));
        Assert.All(unread, static peer => Assert.InRange(peer.Core.BufferedReceiveBytes, 0UL, 400_000UL));
        // Reading restores the credit of the stalled connections.
        foreach (var peer in unread)
        {
            peer.AutoRead = true;
            peer.ReadAll(0);
        }
        world.RunFor(5);
        Assert.Equal(0, server.Core.BufferedReceiveBytes);
        Assert.All(unread, static peer => Assert.True(peer.Received[0].Count > 400_000));
    }

    [Fact]
    public void An_undecryptable_first_packet_allocates_no_connection()
    {
        var world = new World();
        var server = world.Add("10.0.0.2:2000");
        var client = world.Add("10.0.0.1:1000");
        byte[]? initial = null;
        world.Filter = d =>
        {
            initial ??= d.Bytes;
            return false;
        };
        client.Connect(server);
        world.Settle();
        Assert.NotNull(initial);
        initial[^1] ^= 1;
        var path = new PathAddress(client.Address);
        var garbage = new byte[initial.Length];
        long Allocated(int count)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            for (var i = 0; i < count; i++)
            {
                initial.CopyTo(garbage, 0);
                server.Core.HandleDatagram(world.Now, path, Ecn.NotEct, garbage, out _);
            }
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }

        Allocated(10);
        // The limit covers the keys and the BCL's exception for a wrong tag. A connection would allocate 12 KB.
        Assert.InRange(Allocated(100) / 100, 0, 6_000);
        Assert.Equal(0, server.Core.ConnectionCount);
        Assert.Equal(0UL, server.Core.Statistics.IncomingHandshakesStarted);
    }

    [Fact]
    public void Full_accept_queue_refuses()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", s => s with { AcceptQueueCapacity = 1 });
        var first = client.Connect(server);
        world.RunUntil(() => first.Confirmed);
        Assert.Equal(1, server.Core.AwaitingAcceptCount);
        var second = client.Connect(server);
        world.RunUntil(() => second.Closed, 5);
        Assert.Equal(new QuicCloseInfo(QuicCloseKind.Transport, true, (ulong)QuicError.ConnectionRefused, ""), second.CloseInfo);
        server.Core.ReleaseAcceptSlot(server.Peers[0].Core);
        var third = client.Connect(server);
        world.RunUntil(() => third.Confirmed, 5);
    }

    [Fact]
    public void Connection_limit_holds_in_both_directions()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000", s => s with { MaxConnections = 2 });
        var server = world.Add("10.0.0.2:2000", s => s with { MaxConnections = 1 });
        var first = client.Connect(server);
        world.RunUntil(() => first.Confirmed);
        var second = client.Connect(server);
        Assert.Null(client.Core.Connect(world.Now, new PathAddress(server.Address), server.Identity.PublicKey, null, [Node.Alpn]));
        world.RunUntil(() => second.Closed, 5);
        Assert.Equal((ulong)QuicError.ConnectionRefused, second.CloseInfo!.Code);
    }

    [Fact]
    public void Many_connections_share_an_endpoint_and_are_all_removed_after_close()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        Scenarios.EchoAtEnd(server);
        Peer[] peers = [.. Enumerable.Range(0, 50).Select(_ => client.Connect(server))];
        world.RunUntil(() => peers.All(p => p.Connected), 20);
        foreach (var peer in peers)
            peer.Write(peer.Open(), Scenarios.Bytes(2000, (int)peer.Core.Id), finish: true);
        world.RunUntil(() => peers.All(p => p.Ended.Count == 1), 20);
        foreach (var peer in peers)
            Scenarios.AssertSameBytes(Scenarios.Bytes(2000, (int)peer.Core.Id), peer.Received[0]);
        foreach (var peer in peers)
            peer.Close(1, "");
        world.RunUntil(() => server.Core.ConnectionCount == 0 && client.Core.ConnectionCount == 0, 10);
        Assert.Null(server.Core.NextTimeout);
    }

    [Fact]
    public void Idle_connections_do_not_take_part_in_polling()
    {
        (var world, var clientNode, _, var client, _) = Scenarios.Connected();
        world.RunFor(0.5);
        Assert.False(client.Core.Bookkeeping.IsQueued);
        Assert.False(client.Core.Bookkeeping.IsEventQueued);
        Assert.NotNull(clientNode.Core.NextTimeout);
        var id = client.Open();
        client.Write(id, [1]);
        Assert.True(client.Core.Bookkeeping.IsQueued);
    }

    [Fact]
    public void Established_connections_are_served_before_handshakes()
    {
        (var world, var clientNode, var server, var client, _) = Scenarios.Connected();
        world.RunFor(0.5);
        var second = clientNode.Connect(server);
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(100));
        var buffer = new byte[Transmit.MaxBytes];
        Assert.True(clientNode.Core.PollTransmit(world.Now, buffer, out var first));
        Assert.Equal("OneRtt", HandshakeTests.PacketTypes(buffer.AsSpan(0, first.SegmentSize)));
        Assert.True(clientNode.Core.PollTransmit(world.Now, buffer, out var then));
        Assert.Equal("Initial", HandshakeTests.PacketTypes(buffer.AsSpan(0, then.SegmentSize)));
        Assert.False(second.Connected);
    }

    [Fact]
    public void Batches_are_full_segments_but_the_last()
    {
        (var world, var clientNode, var server, var client, _) = Scenarios.Connected();
        _ = server;
        world.RunFor(0.5);
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(9000));
        var buffer = new byte[Transmit.MaxBytes];
        Assert.True(clientNode.Core.PollTransmit(world.Now, buffer, out var transmit));
        Assert.Equal(1200, transmit.SegmentSize);
        Assert.Equal(8, transmit.DatagramCount);
        Assert.False(clientNode.Core.PollTransmit(world.Now, buffer, out _));
    }

    [Fact]
    public void Timer_heap_keeps_its_order_under_random_moves()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        QuicConnectionCore[] cores = [.. Enumerable.Range(0, 40).Select(_ => client.Connect(server).Core)];
        foreach (var core in cores)
            core.Bookkeeping = default;
        var heap = new TimerHeap();
        for (var i = 0; i < 5000; i++)
        {
            var core = cores[(int)world.Random.NextBelow(40)];
            heap.SetDeadline(core, world.Random.NextBelow(4) == 0 ? null : TimeSpan.FromTicks((long)world.Random.NextBelow(50)));
            QuicConnectionCore[] set = [.. cores.Where(c => c.Bookkeeping.Deadline is not null)];
            Assert.Equal(set.Length, heap.Count);
            Assert.Equal(set.Length == 0 ? null : set.Min(c => c.Bookkeeping.Deadline), heap.EarliestDeadline);
            if (set.Length > 0)
                Assert.Equal(set.OrderBy(c => c.Bookkeeping.Deadline).ThenBy(c => c.Id).First(), heap.EarliestConnection);
        }
    }

    private static byte[] Negotiation(Peer peer, ReadOnlySpan<uint> versions)
    {
        var packet = new byte[200];
        var length = PacketHeaderWriter.WriteVersionNegotiation(packet, 0, peer.Core.InitialLocalId.ToArray(),
            peer.Core.OriginalDestination.ToArray(), versions);
        return packet[..length];
    }

    private static byte[] Retry(Peer peer, bool goodTag, ulong source = 42)
    {
        var packet = new byte[200];
        var length = PacketHeaderWriter.WriteRetry(
            packet, peer.Core.InitialLocalId, ConnectionId.FromUInt64(source), "token"u8);
        RetryIntegrityTag.Compute(
            peer.Core.OriginalDestination.ToArray(), packet.AsSpan(0, length), packet.AsSpan(length, RetryIntegrityTag.Length));
        if (!goodTag)
            packet[length] ^= 1;
        return packet[..(length + RetryIntegrityTag.Length)];
    }
}
