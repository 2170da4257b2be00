using Mosaik.Quic.Connection;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>DATAGRAM frames (RFC 9221).</summary>
public sealed class DatagramTests
{
    private static ConnectionSettings EnableDatagrams(ConnectionSettings settings) => settings with { DatagramQueueLength = 10 };

    [Fact]
    public void Datagrams_arrive_once_or_not_at_all()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(client: EnableDatagrams, server: EnableDatagrams);
        world.Profile = new NetworkProfile { Loss = 0.2 };
        List<int> arrived = [];
        for (var i = 0; i < 200; i++)
        {
            Assert.True(client.Core.TrySendDatagram(BitConverter.GetBytes(i)));
            world.RunFor(0.02);
            while (peer.Core.TryReadDatagram(out var datagram))
                arrived.Add(BitConverter.ToInt32(datagram));
        }
        world.RunFor(3);
        Assert.False(peer.Core.TryReadDatagram(out _));
        Assert.InRange(arrived.Count, 120, 190);
        Assert.Equal(arrived.Distinct(), arrived);
        Assert.Equal(0, client.Core.DroppedDatagrams + peer.Core.DroppedDatagrams);
    }

    [Fact]
    public void The_largest_datagram_fills_a_packet_and_a_longer_one_is_rejected()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(client: EnableDatagrams, server: EnableDatagrams);
        world.RunFor(0.5);
        var most = client.Core.MaxDatagramLength;
        Assert.InRange(most, 1414, 1452);
        Assert.False(client.Core.TrySendDatagram(new byte[most + 1]));
        Assert.True(client.Core.TrySendDatagram(new byte[most]));
        Assert.True(client.Core.TrySendDatagram([]));
        world.RunFor(0.1);
        Assert.True(peer.Core.TryReadDatagram(out var first));
        Assert.True(peer.Core.TryReadDatagram(out var second));
        Assert.Equal((most, 0), (first.Length, second.Length));
    }

    [Fact]
    public void A_full_queue_drops_and_counts_the_oldest_datagram()
    {
        (var world, _, _, var client, var peer) = Scenarios.Connected(client: EnableDatagrams, server: EnableDatagrams);
        world.RunFor(0.5);
        for (byte i = 0; i < 13; i++)
            Assert.True(client.Core.TrySendDatagram([i]));
        Assert.Equal(3, client.Core.DroppedDatagrams);
        world.RunFor(0.1);
        Assert.True(client.Core.TrySendDatagram([13]));
        world.RunFor(0.1);
        Assert.Equal(1, peer.Core.DroppedDatagrams);
        Assert.True(peer.Core.TryReadDatagram(out var oldest));
        Assert.Equal([4], oldest);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Both_sides_must_enable_datagrams(bool enableOnClient)
    {
        (var world, _, _, var client, _) = Scenarios.Connected(client: enableOnClient ? EnableDatagrams : null, server: enableOnClient ? null : EnableDatagrams);
        world.RunFor(0.5);
        Assert.Equal(0, client.Core.MaxDatagramLength);
        Assert.False(client.Core.TrySendDatagram([1]));
    }
}
