using System.Net;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>The server's address changes during a connection.</summary>
public sealed class MovedServerTests
{
    private static readonly IPEndPoint There = IPEndPoint.Parse("10.0.5.2:2000");

    [Theory]
    [InlineData(0, 0.2)]
    [InlineData(0.1, 5)]
    public void A_client_that_only_listens_follows(double loss, double seconds)
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            (var world, _, var server, var client, var peer) = Scenarios.Connected(seed);
            world.RunFor(1);
            world.Profile = new NetworkProfile { Loss = loss };
            server.Address = There;
            peer.Core.OnNetworkChanged(world.Now);
            var id = peer.Open();
            peer.Write(id, Scenarios.Bytes(20_000), finish: true);
            world.RunUntil(() => client.Ended.Contains(id), seconds, $"the data, with seed {seed}");
            Assert.Equal(Scenarios.Bytes(20_000), client.Received[id]);
            Assert.Equal((There, 0), (client.Core.Path.Remote, client.MovesEnded));
        }
    }

    /// <summary>When the public address of a NAT changes, neither side is notified. The next keep-alive reveals the change.</summary>
    [Fact]
    public void A_quiet_connection_follows_there_and_back()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        foreach (var address in (IPEndPoint[])[There, server.Address, There])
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
        server.Address = There;
        while (client.Core.RemoteIds.Count > 1)
            client.Core.OnNetworkChanged(world.Now);
        world.RunUntil(() => client.Core.Path.Remote.Equals(There), 10, "the move");
        world.RunFor(40);
        Assert.Equal((null, null, 5), (client.CloseInfo, peer.CloseInfo, client.Core.RemoteIds.Count));
    }

    [Fact]
    public void An_address_that_does_not_answer_is_sent_at_most_three_times_what_came_from_there()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        var sent = 0;
        world.Filter = d =>
        {
            sent += d.To.Equals(There) ? d.Bytes.Length : 0;
            return false;
        };
        clientNode.Receive(new Datagram(There, clientNode.Address, Forge.Packet(peer, [0x01], padTo: 50)));
        world.RunFor(10);
        Assert.Equal((150, server.Address), (sent, client.Core.Path.Remote));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Copies_from_elsewhere_move_nothing_while_the_server_is_heard(bool areDamaged)
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(1);
        world.Filter = d =>
        {
            Assert.NotEqual(There, d.To);
            if (!d.From.Equals(server.Address))
                return true;
            byte[] copy = [.. d.Bytes];
            copy[^1] ^= areDamaged ? (byte)1 : (byte)0;
            clientNode.Receive(new Datagram(There, d.To, copy));    // before the original
            return !areDamaged;                                     // a corrupted copy must not cause migration even if the original is lost
        };
        peer.Write(peer.Open(), Scenarios.Bytes(20_000), finish: true);
        world.RunFor(10);
        Assert.Equal(server.Address, client.Core.Path.Remote);
    }
}
