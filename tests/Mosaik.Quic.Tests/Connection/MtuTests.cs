namespace Mosaik.Quic.Tests.Connection;

/// <summary>Path MTU discovery and black hole detection on complete connections.</summary>
public sealed class MtuTests
{
    [Theory]
    [InlineData(1500, 1452)]
    [InlineData(1400, 1390)]
    [InlineData(1200, 1200)]
    [Slow]
    public void A_bulk_transfer_discovers_the_path_mtu(int mtu, int expected)
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(profile: new NetworkProfile { Mtu = mtu });
        Send(world, client, peer, 5_000_000);
        Assert.InRange(client.Core.DatagramSize, expected - 20, expected);
        // Lost MTU probes are not a congestion signal.
        Assert.Equal(0UL, client.Core.Recovery.Congestion.CongestionEvents);
    }

    [Fact]
    public void Large_datagrams_are_used_where_both_sides_allow_them()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(
            client: s => s with { MaxDatagramSize = 60_000 },
            server: s => s with { MaxUdpPayloadSize = 60_000 },
            profile: new NetworkProfile { Mtu = 65_000 });
        Send(world, client, peer, 3_000_000);
        Assert.Equal(60_000, client.Core.DatagramSize);
        Assert.Equal(1200, peer.Core.DatagramSize);     // the server has sent too little to start probing
    }

    [Fact]
    public void Small_exchanges_send_no_probes()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        var largest = 0;
        world.Filter = d =>
        {
            largest = Math.Max(largest, d.Bytes.Length);
            return true;
        };
        Send(world, client, peer, 50_000);
        Assert.Equal(1200, largest);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]      // small packets still pass, so acknowledgements continue
    public void A_transfer_continues_after_the_path_mtu_shrinks(bool hasSmallTraffic)
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected();
        Send(world, client, peer, 1_000_000);
        Assert.Equal(1452, client.Core.DatagramSize);
        world.Profile = world.Profile with { Mtu = 1300 };
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(200_000), finish: true);
        var small = client.Open();
        for (var i = 0; i < 200 && !peer.Ended.Contains(id); i++)
        {
            if (hasSmallTraffic)
                client.Write(small, [1]);
            world.RunFor(0.01);
        }
        Assert.Contains(id.Value, peer.Ended);
        Assert.Equal(1200, client.Core.DatagramSize);
    }

    private static void Send(World world, Peer from, Peer to, int length)
    {
        var id = from.Open();
        var data = Scenarios.Bytes(length);
        var at = 0;
        world.RunUntil(() =>
        {
            if (at < length)
                at += from.Core.Write(id, data.AsSpan(at)).Count;
            if (at == length)
                from.Core.Finish(id);
            return to.Ended.Contains(id);
        }, 30, "all data");
        Scenarios.AssertSameBytes(data, to.Received[id]);
    }
}
