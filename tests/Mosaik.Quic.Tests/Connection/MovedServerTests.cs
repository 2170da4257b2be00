using System.Net;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>The server's address changes during a connection.</summary>
public sealed class MovedServerTests
{
    private static readonly IPEndPoint NewAddress = IPEndPoint.Parse("10.0.5.2:2000");

    [Theory]
    [InlineData(0, 0.2)]
    [InlineData(0.1, 5)]
    public void A_receive_only_client_follows_the_server(double loss, double seconds)
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            (var world, _, var server, var client, var peer) = Scenarios.Connected(seed);
            world.RunFor(1);
            world.Profile = new NetworkProfile { Loss = loss };
            server.Address = NewAddress;
            peer.Core.OnNetworkChanged(world.Now);
            var id = peer.Open();
            peer.Write(id, Scenarios.Bytes(20_000), finish: true);
            world.RunUntil(() => client.Ended.Contains(id), seconds, $"the data, with seed {seed}");
            Scenarios.AssertSameBytes(Scenarios.Bytes(20_000), client.Received[id]);
            Assert.Equal((NewAddress, 0), (client.Core.Path.Remote, client.MigrationsEnded));
        }
    }

    /// <summary>When the public address of a NAT changes, neither side is notified. The next keep-alive reveals the change.</summary>
    [Fact]
    public void An_idle_connection_follows_repeated_address_changes()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        foreach (var address in (IPEndPoint[])[NewAddress, server.Address, NewAddress])
        {
            world.RunFor(4);
            server.Address = address;
            world.RunUntil(() => client.Core.Path.Remote.Equals(address), 5.2, "the move");
        }
        world.RunFor(40);
        Assert.Equal((null, null, 5), (client.CloseInfo, peer.CloseInfo, client.Core.RemoteIds.Count));
    }

    /// <summary>
    /// The server replaces connection ids when it learns that they are retired, but it no longer receives packets at its old address.
    /// </summary>
    [Fact]
    public void A_client_that_has_no_spare_connection_id_follows()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        server.Address = NewAddress;
        while (client.Core.RemoteIds.Count > 1)
            client.Core.OnNetworkChanged(world.Now);
        world.RunUntil(() => client.Core.Path.Remote.Equals(NewAddress), 10, "the move");
        world.RunFor(40);
        Assert.Equal((null, null, 5), (client.CloseInfo, peer.CloseInfo, client.Core.RemoteIds.Count));
    }

    [Fact]
    public void An_unresponsive_address_is_subject_to_the_amplification_limit()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        var sent = 0;
        world.Filter = d =>
        {
            sent += d.To.Equals(NewAddress) ? d.Bytes.Length : 0;
            return false;
        };
        clientNode.Receive(new Datagram(NewAddress, clientNode.Address, Forge.Packet(peer, [0x01], padTo: 50)));
        world.RunFor(10);
        Assert.Equal((150, server.Address), (sent, client.Core.Path.Remote));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Copies_from_another_address_do_not_cause_migration(bool areCorrupted)
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        world.Filter = d =>
        {
            Assert.NotEqual(NewAddress, d.To);
            if (!d.From.Equals(server.Address))
                return true;
            byte[] copy = [.. d.Bytes];
            copy[^1] ^= areCorrupted ? (byte)1 : (byte)0;
            clientNode.Receive(new Datagram(NewAddress, d.To, copy));    // before the original
            return !areCorrupted;                                     // a corrupted copy must not cause migration even if the original is lost
        };
        peer.Write(peer.Open(), Scenarios.Bytes(20_000), finish: true);
        world.RunFor(10);
        Assert.Equal(server.Address, client.Core.Path.Remote);
    }
}
