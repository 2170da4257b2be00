using System.Buffers.Binary;
using System.Net;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>A client migrates to another address of its server.</summary>
public sealed class MigrationTests
{
    private static readonly IPEndPoint Other = IPEndPoint.Parse("10.0.5.2:2500");
    private static readonly IPEndPoint Unreachable = IPEndPoint.Parse("10.0.6.6:6");

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 0)]       // the client also has a different address on the new path
    [InlineData(false, 0.1)]
    [InlineData(true, 0.1)]
    [Slow]
    public void Migration_succeeds_while_data_flows_in_both_directions(bool changesBoth, double loss)
    {
        for (ulong seed = 1; seed <= 5; seed++)
        {
            (var world, var clientNode, var server, var client, var peer) = Connected(seed, new NetworkProfile { Loss = loss });
            var clientThere = changesBoth ? IPEndPoint.Parse("10.0.7.1:700") : clientNode.Address;
            clientNode.Aliases.Add(clientThere);
            Dictionary<ulong, IPEndPoint> addressOfId = [];
            world.Filter = d =>
            {
                if (d.To.Equals(Other))
                    d.From = clientThere;
                // No connection id is used for more than one address (RFC 9000 §9.5).
                if ((d.Bytes[0] & PacketHeader.LongHeaderBit) == 0 && (d.To.Equals(Other) || d.To.Equals(server.Address)))
                {
                    var id = BinaryPrimitives.ReadUInt64BigEndian(d.Bytes.AsSpan(1));
                    addressOfId.TryAdd(id, d.To);
                    Assert.Equal(addressOfId[id], d.To);
                }
                return true;
            };
            StreamId up = client.Open(), down = peer.Open();
            client.Write(up, Scenarios.Bytes(250_000), finish: true);
            peer.Write(down, Scenarios.Bytes(250_000, salt: 3), finish: true);
            world.RunFor(0.02);
            var before = client.Core.Recovery.Congestion;
            client.Core.BeginMigration(world.Now, new PathAddress(Other));
            world.RunUntil(() => client.MigrationsEnded == 1, 15, "the end of the attempt");
            Assert.Equal(Other, client.Core.Path.Remote);
            Assert.NotSame(before, client.Core.Recovery.Congestion);
            world.RunUntil(() => peer.Ended.Contains(up) && client.Ended.Contains(down), 30, "the data of both");
            Scenarios.AssertSameBytes(Scenarios.Bytes(250_000), peer.Received[up]);
            Scenarios.AssertSameBytes(Scenarios.Bytes(250_000, salt: 3), client.Received[down]);
            world.RunFor(6);    // time for a keep-alive and the retransmissions that it triggers
            Assert.Equal(clientThere, peer.Core.Path.Remote);
            Assert.Equal(Other.Address, peer.Core.Path.Local);
            Assert.Equal((5, 5), (client.Core.RemoteIds.Count, peer.Core.RemoteIds.Count));
        }
    }

    [Fact]
    public void Migration_to_an_unresponsive_address_changes_nothing()
    {
        (var world, _, var server, var client, var peer) = Connected();
        (var congestion, var events) = (client.Core.Recovery.Congestion, client.Core.Recovery.Congestion.CongestionEvents);
        List<TimeSpan> challenges = [];
        var start = world.Now;
        world.Filter = d =>
        {
            if (!d.To.Equals(Unreachable))
                return true;
            Assert.Equal(1200, d.Bytes.Length);
            challenges.Add(world.Now - start);
            return false;
        };
        client.Core.BeginMigration(world.Now, new PathAddress(Unreachable));
        for (var i = 0; i < 69; i++)
        {
            var id = client.Open();
            client.Write(id, Scenarios.Bytes(3000), finish: true);
            peer.Core.Finish(id);
            world.RunFor(0.1);
            Assert.Equal(0, client.Core.ProbeTimeoutCount);
        }
        Assert.True(client.Core.IsMigrating);
        world.RunFor(0.2);
        Assert.False(client.Core.IsMigrating);
        Assert.Equal([0, 999, 2997], challenges.Select(static at => at.TotalMilliseconds));
        Assert.Equal(server.Address, client.Core.Path.Remote);
        Assert.Equal((congestion, events), (client.Core.Recovery.Congestion, client.Core.Recovery.Congestion.CongestionEvents));
        world.RunFor(1);
        Assert.Equal(5, client.Core.RemoteIds.Count);
    }

    [Fact]
    public void Returning_to_a_recent_path_restores_its_congestion_state()
    {
        (var world, _, var server, var client, var peer) = Connected();
        var first = client.Core.Recovery.Congestion;
        Migrate(world, client, Other);
        var second = client.Core.Recovery.Congestion;
        Migrate(world, client, server.Address);
        Assert.Same(first, client.Core.Recovery.Congestion);
        world.RunFor(61);
        Migrate(world, client, Other);
        Assert.NotSame(second, client.Core.Recovery.Congestion);
        world.RunFor(1);
        Assert.Equal(Other.Address, peer.Core.Path.Local);
    }

    [Fact]
    public void An_unresponsive_path_is_detected_and_migration_recovers()
    {
        (var world, _, var server, var client, var peer) = Connected();
        var id = client.Open();
        world.Filter = d => !d.To.Equals(server.Address) && !d.From.Equals(server.Address);
        client.Write(id, Scenarios.Bytes(100_000), finish: true);
        world.RunUntil(() => client.Core.ProbeTimeoutCount == 3, 1, "three probe timeouts");
        client.Core.BeginMigration(world.Now, new PathAddress(Other));
        world.RunUntil(() => peer.Ended.Contains(id), 1, "the data on the other way");
        Assert.Equal(0, client.Core.ProbeTimeoutCount);
        Scenarios.AssertSameBytes(Scenarios.Bytes(100_000), peer.Received[id]);
    }

    [Fact]
    public void Late_packets_from_the_previous_path_are_not_rate_limited()
    {
        (var world, var clientNode, var server, var client, var peer) = Connected();
        clientNode.Aliases.Add(IPEndPoint.Parse("10.0.7.1:700"));
        world.Filter = d =>
        {
            if (d.To.Equals(Other))
                d.From = clientNode.Aliases[0];
            return true;
        };
        Migrate(world, client, Other);
        world.RunFor(0.1);
        Assert.Equal(clientNode.Aliases[0], peer.Core.Path.Remote);
        var late = Forge.Packet(client, [0x01]);
        late[^1] ^= 1;
        var before = peer.Core.Statistics.DecryptionFailures;
        for (var i = 0; i < 300; i++)
            server.Receive(new Datagram(clientNode.Address, server.Address, [.. late]));
        Assert.Equal(before + 300, peer.Core.Statistics.DecryptionFailures);
    }

    [Fact]
    public void An_attempt_before_the_handshake_is_confirmed_waits_for_it()
    {
        var world = new World();
        Node clientNode = world.Add("10.0.0.1:1000"), server = world.Add("10.0.0.2:2000");
        server.Aliases.Add(Other);
        var client = clientNode.Connect(server);
        client.Core.BeginMigration(world.Now, new PathAddress(Other));
        world.Filter = d =>
        {
            Assert.True(client.Core.IsHandshakeConfirmed || !d.To.Equals(Other));
            return true;
        };
        world.RunUntil(() => client.MigrationsEnded == 1, 1);
        Assert.Equal(Other, client.Core.Path.Remote);
    }

    [Fact]
    public void No_challenge_is_sent_if_the_peer_disables_migration()
    {
        (var world, _, var server, var client, _) = Scenarios.Connected(server: static s => s with
        {
            TestOptions = new() { RewriteTransportParameters = static encoded => [.. encoded, 0x0c, 0] },
        });
        world.RunFor(0.5);
        world.Filter = d => d.To.Equals(Other) ? throw new InvalidOperationException("a challenge") : true;
        client.Core.BeginMigration(world.Now, new PathAddress(Other));
        Assert.False(client.Core.IsMigrating);
        world.RunFor(0.1);
        Assert.Equal(1, client.MigrationsEnded);
        Assert.Equal(server.Address, client.Core.Path.Remote);
    }

    [Fact]
    public void The_path_response_must_arrive_on_the_new_path()
    {
        (var world, _, var server, var client, _) = Connected();
        // Drop everything that the server sends from its other address.
        world.Filter = d => !d.From.Equals(Other);
        client.Core.BeginMigration(world.Now, new PathAddress(Other));
        world.RunFor(8);
        Assert.False(client.Core.IsMigrating);
        Assert.Equal(server.Address, client.Core.Path.Remote);
    }

    private static (World World, Node Client, Node Server, Peer ClientPeer, Peer ServerPeer) Connected(
        ulong seed = 1, NetworkProfile? profile = null)
    {
        var connected = Scenarios.Connected(seed);
        connected.Server.Aliases.Add(Other);
        connected.World.RunFor(0.5);
        connected.World.Profile = profile ?? connected.World.Profile;
        return connected;
    }

    private static void Migrate(World world, Peer client, IPEndPoint to)
    {
        client.Core.BeginMigration(world.Now, new PathAddress(to));
        world.RunUntil(() => !client.Core.IsMigrating, 1, "a move to " + to);
        Assert.Equal(to, client.Core.Path.Remote);
    }
}
