using Mosaik.Quic.Tests.Connection;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Endpoint;

/// <summary>Tests address tokens of clients that reconnect to a server under handshake pressure.</summary>
public sealed class AddressTokenScenarios
{
    [Fact]
    public void A_returning_client_skips_the_Retry_with_its_previous_token()
    {
        (var world, var clientNode, var server, var replies) = UnderPressure();
        Connect(world, clientNode, server);
        Assert.Contains(PacketType.Retry, replies);
        for (var i = 0; i < 3; i++)
        {
            replies.Clear();
            Connect(world, clientNode, server);     // each connection obtains the token for the next
            Assert.DoesNotContain(PacketType.Retry, replies);
        }
    }

    [Fact]
    public void A_token_is_accepted_once_from_its_address_alone()
    {
        (var world, var clientNode, var server, var replies) = UnderPressure();
        Connect(world, clientNode, server);
        replies.Clear();
        byte[]? first = null;
        world.Filter = d =>
        {
            RecordReply(d, replies);
            if (d.To.Equals(server.Address))
                first ??= [.. d.Bytes];
            return false;
        };
        clientNode.Connect(server);
        world.Settle();
        Assert.NotNull(first);
        server.Receive(new Datagram(new(System.Net.IPAddress.Parse("6.6.6.6"), 1), server.Address, [.. first]));
        world.Settle();
        Assert.Equal(PacketType.Retry, replies[^1]);
        server.Receive(new Datagram(clientNode.Address, server.Address, [.. first]));
        world.Settle();
        Assert.Equal(PacketType.Initial, replies[^1]);
        first[6] ^= 1;      // reuses the token with another connection id, whose derived keys cannot decrypt the packet
        server.Receive(new Datagram(clientNode.Address, server.Address, [.. first]));
        world.Settle();
        Assert.Equal(PacketType.Retry, replies[^1]);
    }

    [Fact]
    public void A_restarted_server_does_not_know_its_tokens()
    {
        (var world, var clientNode, var server, var replies) = UnderPressure();
        Connect(world, clientNode, server);
        server.Restart();
        replies.Clear();
        Connect(world, clientNode, server);
        Assert.Contains(PacketType.Retry, replies);
    }

    private static (World World, Node Client, Node Server, List<PacketType> Replies) UnderPressure()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", static s => s with { HandshakePressureThreshold = 0 });
        List<PacketType> replies = [];
        world.Filter = d =>
        {
            RecordReply(d, replies);
            return true;
        };
        return (world, client, server, replies);
    }

    private static void RecordReply(Datagram datagram, List<PacketType> replies)
    {
        if (datagram.From.Port == 2000 && PacketHeader.TryParse(datagram.Bytes, 0, out var header))
            replies.Add(header.Type);
    }

    private static void Connect(World world, Node client, Node server)
    {
        var peer = client.Connect(server);
        world.RunUntil(() => peer.Confirmed, 5);
        world.RunFor(0.1);
        peer.Close();
        world.RunFor(1);
    }
}
