using System.Net;
using Mosaik.Quic.Congestion;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

public sealed class PathTests
{
    [Theory]
    [InlineData("10.0.0.1:4444")]       // another port: a NAT
    [InlineData("10.9.9.9:4444")]       // another host
    public void Server_follows_a_client_that_moved(string address)
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        Scenarios.EchoAtEnd(server);
        world.RunFor(0.5);
        clientNode.Address = IPEndPoint.Parse(address);
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(50_000), finish: true);
        world.RunUntil(() => client.Ended.Contains(id), 20);
        Scenarios.AssertSameBytes(Scenarios.Bytes(50_000), client.Received[id]);
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
        Assert.Equal(1UL, peer.Core.Statistics.Migrations);
    }

    [Fact]
    public void New_address_is_challenged_within_the_amplification_limit()
    {
        (var world, var clientNode, _, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var moved = IPEndPoint.Parse("10.9.9.9:4444");
        long toMoved = 0, fromMoved = 0;
        world.Filter = d =>
        {
            if (d.From.Equals(moved))
                fromMoved += d.Bytes.Length;
            if (!d.To.Equals(moved))
                return true;
            toMoved += d.Bytes.Length;
            Assert.Equal(moved, peer.Core.Path.Remote);
            return false;   // the challenge is lost, so the address stays unvalidated
        };
        clientNode.Address = moved;
        client.Write(client.Open(), Scenarios.Bytes(100), finish: true);
        world.RunUntil(() => peer.Core.Path.Remote.Equals(moved), 1);
        var id = peer.Open();
        peer.Write(id, Scenarios.Bytes(200_000), finish: true);
        world.RunFor(0.1);
        Assert.InRange(toMoved, 1, 3 * fromMoved);

        world.Filter = _ => true;
        world.RunUntil(() => client.Ended.Contains(id), 20);
    }

    [Fact]
    public void Server_returns_to_the_old_address_when_the_new_one_does_not_answer()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var old = clientNode.Address;
        var spoofed = IPEndPoint.Parse("6.6.6.6:666");
        server.Receive(new Datagram(spoofed, server.Address, Forge.Packet(client, [0x01])));
        world.Settle();
        Assert.Equal(spoofed, peer.Core.Path.Remote);
        world.Filter = d => !d.From.Equals(old);        // the real client is silent, too
        world.RunFor(10);
        Assert.Equal(old, peer.Core.Path.Remote);
        Assert.False(peer.Closed);
    }

    [Fact]
    public void Newer_packet_from_the_old_address_brings_the_path_back_at_once()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        server.Receive(new Datagram(IPEndPoint.Parse("6.6.6.6:666"), server.Address, Forge.Packet(client, [0x01])));
        world.Settle();
        server.Receive(new Datagram(clientNode.Address, server.Address, Forge.Packet(client, [0x01])));
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
    }

    [Fact]
    public void Probing_packets_and_old_packets_do_not_cause_migration()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var other = IPEndPoint.Parse("10.9.9.9:4444");
        var challenge = Forge.Frames((ref FrameWriter w) => w.TryWritePathChallenge(42));
        var next = client.Core.GetLevelState(EncryptionLevel.OneRtt).Space.NextPacketNumber;
        var newer = Forge.Packet(client, [0x01], number: next + 20);
        var older = Forge.Packet(client, [0x01], number: next + 10);
        server.Receive(new Datagram(clientNode.Address, server.Address, newer));
        server.Receive(new Datagram(other, server.Address, older));
        server.Receive(new Datagram(other, server.Address, Forge.Packet(client, challenge)));
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
        Assert.Equal(0UL, peer.Core.Statistics.Migrations);
    }

    [Fact]
    public void Challenge_is_answered_where_it_came_from_in_a_full_datagram()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var other = IPEndPoint.Parse("10.9.9.9:4444");
        List<(IPEndPoint To, int Length)> sent = [];
        world.Filter = d =>
        {
            if (d.From.Equals(server.Address))
                sent.Add((d.To, d.Bytes.Length));
            return false;
        };
        var challenge = Forge.Frames((ref FrameWriter w) => w.TryWritePathChallenge(42));
        server.Receive(new Datagram(clientNode.Address, server.Address, Forge.Packet(client, challenge, padTo: 1200)));
        world.Settle();
        Assert.Equal([(clientNode.Address, 1200)], sent);
        sent.Clear();
        server.Receive(new Datagram(other, server.Address, Forge.Packet(client, challenge, padTo: 1200)));
        world.Settle();
        Assert.Contains((other, 1200), sent);
        sent.Clear();
        // An unvalidated address is sent at most three times the bytes received from it.
        server.Receive(new Datagram(other, server.Address, Forge.Packet(client, challenge, padTo: 100)));
        world.Settle();
        Assert.Contains((other, 300), sent);
        _ = peer;
    }

    [Fact]
    public void A_datagram_that_migrates_and_challenges_earns_amplification_credit_once()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var other = IPEndPoint.Parse("10.9.9.9:4444");
        var sent = 0;
        world.Filter = d =>
        {
            sent += d.To.Equals(other) ? d.Bytes.Length : 0;
            return false;
        };
        var frames = Forge.Frames((ref FrameWriter w) =>
        {
            w.TryWritePathChallenge(42);
            w.TryWritePing();
        });
        server.Receive(new Datagram(other, server.Address, Forge.Packet(client, frames, padTo: 100)));
        world.RunFor(2);
        Assert.Equal(1UL, peer.Core.Statistics.Migrations);
        Assert.InRange(sent, 1, 300);
    }

    /// <summary>The packet that would have validated the client's first address came from another address.</summary>
    [Fact]
    public void A_previous_address_that_was_never_validated_is_not_challenged()
    {
        var first = new PathState(new PathAddress(IPEndPoint.Parse("10.0.0.1:1")), isValidated: false, RandomSource.Cryptographic, new(), new Cubic());
        var migration = new PathMigration(first, RandomSource.Cryptographic, static size => new Cubic(size));
        Assert.True(migration.TryFollowPeer(TimeSpan.Zero, new PathAddress(IPEndPoint.Parse("10.0.0.2:1")), TimeSpan.FromSeconds(1)));
        Assert.False(migration.TryTakeFallbackChallenge(out _, out _));
    }

    [Fact]
    public void Lost_challenge_is_repeated()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var challenges = 0;
        world.Filter = d => !d.From.Equals(server.Address) || d.Bytes.Length < 1000 || ++challenges > 1;
        clientNode.Address = IPEndPoint.Parse("10.9.9.9:4444");
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(1100));
        world.RunFor(3);
        Assert.True(challenges > 1);
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
        var big = peer.Open();
        peer.Write(big, Scenarios.Bytes(100_000), finish: true);
        world.RunUntil(() => client.Ended.Contains(big), 10);
    }

    [Fact]
    public void A_client_that_moves_twice_is_followed_without_a_pause()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var id = client.Open();
        // Nothing reaches the first new address, so it is never validated.
        var dead = IPEndPoint.Parse("10.9.9.9:1");
        world.Filter = d => !d.To.Equals(dead);
        clientNode.Address = dead;
        client.Write(id, Scenarios.Bytes(100));
        world.RunFor(0.1);
        Assert.Equal(dead, peer.Core.Path.Remote);
        clientNode.Address = IPEndPoint.Parse("10.9.9.9:2");
        client.Write(id, Scenarios.Bytes(100));
        var answer = peer.Open();
        peer.Write(answer, Scenarios.Bytes(50_000), finish: true);
        world.RunUntil(() => client.Ended.Contains(answer), 0.9, "data at the second new address");
        _ = server;
    }

    [Fact]
    public void A_network_change_immediately_sends_a_packet_with_a_new_connection_id()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        var before = (client.Core.RemoteIds.Current, client.Core.RemoteIds.CurrentSequence);
        clientNode.Address = IPEndPoint.Parse("10.9.9.9:4444");
        client.Core.OnNetworkChanged(world.Now);
        world.RunFor(0.1);      // the next keep-alive is seconds away
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
        Assert.NotEqual(before.Current, client.Core.RemoteIds.Current);
        Assert.Equal(before.CurrentSequence + 1, client.Core.RemoteIds.CurrentSequence);
        _ = server;
    }

    [Fact]
    public void A_client_whose_packets_were_forwarded_from_elsewhere_is_found_again()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        // An on-path attacker intercepts one client packet and forwards it from the attacker's own address.
        var other = IPEndPoint.Parse("6.6.6.6:666");
        var isTaken = false;
        world.Filter = d =>
        {
            if (d.From.Equals(clientNode.Address) && !isTaken)
            {
                isTaken = true;
                d.From = other;
            }
            return true;
        };
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(100));
        world.RunFor(0.007);
        Assert.Equal(other, peer.Core.Path.Remote);
        world.RunFor(0.05);
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
        _ = server;
    }

    [Fact]
    public void A_small_packet_from_a_new_address_leads_to_two_challenges()
    {
        (var world, var clientNode, _, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        List<int> toClient = [];
        clientNode.Address = IPEndPoint.Parse("10.9.9.9:4444");
        world.Filter = d =>
        {
            if (d.To.Equals(clientNode.Address))
                toClient.Add(d.Bytes.Length);
            return true;
        };
        client.Core.OnNetworkChanged(world.Now);        // one PING
        world.RunFor(0.1);
        Assert.InRange(toClient[0], 1, 200);    // at most three times as much
        Assert.Contains(1200, toClient);
        Assert.Equal(clientNode.Address, peer.Core.Path.Remote);
    }

    [Fact]
    public void A_restarted_client_ends_the_old_connection_at_its_server()
    {
        (var world, var clientNode, _, _, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        Assert.NotNull(peer.Core.RemoteIds.CurrentResetToken);
        clientNode.Restart();
        var id = peer.Open();
        peer.Write(id, Scenarios.Bytes(1000));
        world.RunFor(0.1);
        Assert.Equal(QuicCloseKind.StatelessReset, peer.CloseInfo?.Kind);
    }

    [Fact]
    public void Migration_storm_is_ignored_beyond_four_changes_per_second()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        for (var i = 1; i < 200; i++)
        {
            server.Receive(new Datagram(new IPEndPoint(IPAddress.Parse("6.6.6.6"), i), server.Address, Forge.Packet(client, [0x01])));
            world.Settle();
        }
        Assert.InRange(peer.Core.Statistics.Migrations, 1UL, 4UL);
        Assert.False(peer.Closed);
    }

    [Fact]
    public void Decryption_attempts_for_unknown_addresses_are_limited_to_100_per_second()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var forged = Forge.Packet(client, [0x01]);
        forged[^1] ^= 1;
        var before = peer.Core.Statistics.DecryptionFailures;
        for (var i = 0; i < 500; i++)
            server.Receive(new Datagram(IPEndPoint.Parse("6.6.6.6:1"), server.Address, [.. forged]));
        Assert.Equal(before + 100, peer.Core.Statistics.DecryptionFailures);
        world.RunFor(1.1);
        before = peer.Core.Statistics.DecryptionFailures;
        server.Receive(new Datagram(IPEndPoint.Parse("6.6.6.6:1"), server.Address, [.. forged]));
        Assert.Equal(before + 1, peer.Core.Statistics.DecryptionFailures);
    }

    [Fact]
    public void Client_ignores_datagrams_from_elsewhere()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var before = client.Core.Statistics.PacketsReceived;
        clientNode.Receive(new Datagram(IPEndPoint.Parse("6.6.6.6:1"), clientNode.Address, Forge.Packet(peer, [0x01])));
        Assert.Equal(before, client.Core.Statistics.PacketsReceived);
        Assert.Equal(server.Address, client.Core.Path.Remote);
    }

    [Fact]
    public void Each_side_issues_ids_up_to_the_limit_and_replaces_retired_ones()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        Assert.Equal(5, peer.Core.LocalIds.Count);
        Assert.Equal(5, client.Core.RemoteIds.Count);
        var routed = peer.Core.LocalIds[3];
        world.Filter = d => d.From.Port == 1000;    // the real client must not see acknowledgements of forged packets
        for (ulong n = 1; n <= 3; n++)
        {
            var retired = n;
            server.Receive(new Datagram(world.Nodes[0].Address, server.Address,
                Forge.Packet(client, Forge.Frames((ref FrameWriter w) => w.TryWriteRetireConnectionId(retired)))));
        }
        world.RunFor(0.1);
        Assert.Equal(5, peer.Core.LocalIds.Count);
        Assert.False(peer.Core.LocalIds.Contains(routed));
        Assert.False(peer.Closed || client.Closed);
    }

    [Fact]
    public void Every_issued_id_routes_at_once()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        Assert.Equal(5, peer.Core.LocalIds.Count);
        for (var i = 0; i < 5; i++)
        {
            var packet = Forge.Packet(client, [0x01]);
            // The authentication tag covers the connection id, so each id needs a newly encrypted packet.
            var number = 9000 + (ulong)i;
            var fresh = new byte[64];
            var layout = PacketHeaderWriter.WriteShort(fresh, peer.Core.LocalIds[i], false, number, 4);
            fresh[layout.HeaderLength] = 1;
            PacketProtection.Seal(client.Core.OneRttKeys.WriteKeys, fresh.AsSpan(0, layout.HeaderLength + 17),
                layout.PacketNumberOffset, 4, number);
            var before = peer.Core.Statistics.PacketsReceived;
            server.Receive(new Datagram(world.Nodes[0].Address, server.Address, fresh[..(layout.HeaderLength + 17)]));
            Assert.Equal(before + 1, peer.Core.Statistics.PacketsReceived);
            _ = packet;
        }
    }

    [Fact]
    public void Retire_prior_to_moves_us_to_the_next_id_at_once()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.5);
        var issued = peer.Core.RemoteIds.CurrentSequence;
        var frames = Forge.Frames((ref FrameWriter w) =>
            w.TryWriteNewConnectionId(6, 3, ConnectionId.FromUInt64(0x1122334455667788), new byte[StatelessResetToken.Length]));
        server.Receive(new Datagram(world.Nodes[0].Address, server.Address, Forge.Packet(client, frames)));
        Assert.Equal(1UL, issued);
        Assert.Equal(3UL, peer.Core.RemoteIds.CurrentSequence);
        world.RunFor(0.1);
        Assert.False(peer.Closed);
    }
}
