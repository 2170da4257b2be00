namespace Mosaik.Quic.Tests.Connection;

/// <summary>Connections on paths that set ECN marks, clear them, or drop marked packets.</summary>
public sealed class EcnTests
{
    [Fact]
    public void Congestion_marks_slow_the_sender_without_loss()
    {
        var profile = new NetworkProfile { CongestionMarks = 0.02, BytesPerSecond = 5_000_000, QueueBytes = 10_000_000 };
        (var client, _, var marked, var plain) = Transfer(profile, null);
        Assert.True(client.Core.Recovery.Congestion.CongestionEvents > 3);
        Assert.Equal(0ul, client.Core.Recovery.LostPacketCount);
        Assert.False(client.Core.Recovery.Congestion.Ecn.HasFailed);
        Assert.True(marked > 50 * (plain + 1), $"{marked} marked, {plain} not");
    }

    [Fact]
    public void Ecn_is_disabled_when_the_path_clears_marks()
    {
        (var client, var peer, var marked, _) = Transfer(new NetworkProfile(), static d =>
        {
            d.Ecn = Ecn.NotEct;
            return true;
        });
        Assert.True(client.Core.Recovery.Congestion.Ecn.HasFailed);
        Assert.InRange(marked, 1, 40);
        Assert.Equal(0ul, client.Core.Recovery.Congestion.CongestionEvents);
        _ = peer;
    }

    [Fact]
    public void A_path_that_drops_marked_packets_is_used_without_marks()
    {
        (var client, _, var marked, _) = Transfer(new NetworkProfile(), static d => d.Ecn == Ecn.NotEct, seconds: 3);
        Assert.True(client.Core.Recovery.Congestion.Ecn.HasFailed);
        Assert.InRange(marked, 3, 60);
        Assert.True(client.Core.Recovery.Congestion.IsSlowStart, "the window stays reduced");
    }

    /// <summary>Simulates a receiver whose buffer is full or whose thread was not scheduled.</summary>
    [Fact]
    public void A_burst_of_losses_does_not_disable_ecn()
    {
        var seen = 0;
        (var client, _, _, _) = Transfer(new NetworkProfile(), d => d.Ecn == Ecn.NotEct || ++seen is < 400 or >= 440);
        Assert.True(client.Core.Recovery.LostPacketCount >= 30);
        Assert.False(client.Core.Recovery.Congestion.Ecn.HasFailed);
    }

    /// <summary>Packets that are handled by two CPUs can be reordered.</summary>
    [Fact]
    public void Reordering_of_the_first_marked_packets_does_not_disable_ecn()
    {
        var late = new List<Datagram>();
        var isOver = false;
        var world = new World(7);
        Node clientNode = world.Add("10.0.0.1:1000"), server = world.Add("10.0.0.2:2000");
        var client = clientNode.Connect(server);
        world.Filter = d =>
        {
            if (isOver || d.Ecn == Ecn.NotEct || !d.From.Equals(clientNode.Address))
                return true;
            late.Add(d);
            return false;
        };
        world.RunUntil(() => client.Confirmed, 5);
        var id = client.Open();
        client.Write(id, Scenarios.Bytes(250_000), finish: true);
        world.RunUntil(() => client.Core.Recovery.Congestion.Ecn.HasFailed, 5, "the test to fail");
        isOver = true;
        late.ForEach(world.Send);
        world.RunUntil(() => server.Peers[0].Ended.Contains(id), 5, "the data");
        Assert.False(client.Core.Recovery.Congestion.Ecn.HasFailed);
        Assert.False(client.Core.Recovery.Congestion.Ecn.IsTesting);
    }

    private static (Peer Client, Peer Server, int Marked, int Plain) Transfer(
        NetworkProfile profile, Func<Datagram, bool>? path, double seconds = 20)
    {
        var world = new World(7) { Profile = profile };
        Node clientNode = world.Add("10.0.0.1:1000"), server = world.Add("10.0.0.2:2000");
        int marked = 0, plain = 0;
        var client = clientNode.Connect(server);
        world.Filter = d =>
        {
            if (client.Core.IsHandshakeConfirmed && d.From.Equals(clientNode.Address))
                _ = d.Ecn == Ecn.NotEct ? plain++ : marked++;
            return path?.Invoke(d) ?? true;
        };
        world.RunUntil(() => client.Confirmed, 5);
        for (var i = 0; i < 8; i++)
        {
            var id = client.Open();
            client.Write(id, Scenarios.Bytes(250_000), finish: true);
            world.RunUntil(() => server.Peers[0].Ended.Contains(id), seconds, "the data");
        }
        return (client, server.Peers[0], marked, plain);
    }
}
