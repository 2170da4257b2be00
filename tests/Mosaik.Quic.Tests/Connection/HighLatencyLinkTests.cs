using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>Bulk transfers over high-latency links, in simulated time.</summary>
public sealed class HighLatencyLinkTests
{
    private static readonly byte[] Seed = new byte[32];

    /// <summary>A bulk receiver sends thousands of acknowledgements, which must not consume the pacing budget of its own messages.</summary>
    [Fact]
    public void Messages_from_a_bulk_receiver_are_not_delayed()
    {
        (var world, var client, _, var receiver, var sender) = Connected(milliseconds: 300, megabitsPerSecond: 60);
        for (var i = 0; i < 6; i++)
            _ = new Flow(world.Nodes[1], sender, sender.Open(bidirectional: false));
        world.RunFor(3);
        var id = receiver.Open(bidirectional: false);
        var longest = TimeSpan.Zero;
        for (var i = 0; i < 10; i++)
        {
            var before = sender.BytesRead;
            var start = world.Now;
            receiver.Write(id, new byte[8]);
            world.RunUntil(() => sender.BytesRead == before + 8, 10, "the message");
            longest = world.Now - start > longest ? world.Now - start : longest;
            world.RunFor(0.1);
        }
        Assert.InRange(longest.TotalMilliseconds, 150, 175);
        Assert.True(client.Sent > 2000, "the receiver acknowledges much");
    }

    [Theory, Slow]
    [InlineData(CongestionControl.Cubic, 100, 100, 0, 0.9)]
    [InlineData(CongestionControl.Cubic, 300, 60, 0, 0.9)]
    [InlineData(CongestionControl.Bbr, 20, 20, 0.01, 0.88)]
    [InlineData(CongestionControl.Bbr, 100, 20, 0.03, 0.85)]
    [InlineData(CongestionControl.Bbr, 300, 40, 0.01, 0.85)]
    public void One_stream_saturates_the_link(CongestionControl control, int milliseconds, int megabitsPerSecond, double loss, double share)
    {
        (var world, _, var server, var receiver, var sender) = Connected(milliseconds, megabitsPerSecond, new() { IdentitySeed = Seed, CongestionControl = control });
        world.Profile = world.Profile with { Loss = loss };
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(0.02 * milliseconds);
        Assert.InRange(MegabitsPerSecond(world, receiver, 0.02 * Math.Max(milliseconds, 200)) / megabitsPerSecond, share, 1.1);
    }

    [Fact]
    public void A_fixed_window_reaches_seven_eighths_utilization()
    {
        (var world, _, var server, var receiver, var sender) = Connected(100, 100, new() { IdentitySeed = Seed, StreamReceiveWindow = 250_000 });
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(2);
        Assert.InRange(MegabitsPerSecond(world, receiver, 3), 17, 20);
    }

    [Fact]
    public void The_window_of_a_connection_grows_by_itself()
    {
        var options = new QuicOptions { IdentitySeed = Seed, ConnectionReceiveWindow = 20_000, MaxConnectionReceiveWindow = 200_000 };
        (var world, _, var server, var receiver, var sender) = Connected(100, 100, options);
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(3);
        Assert.InRange(MegabitsPerSecond(world, receiver, 2), 13, 16);
    }

    [Fact]
    public void An_unread_stream_stays_within_its_maximum_window_and_blocks_no_other_stream()
    {
        var options = new QuicOptions
        {
            IdentitySeed = Seed,
            StreamReceiveWindow = 20_000,
            ConnectionReceiveWindow = 40_000,
            MaxStreamReceiveWindow = 500_000,
        };
        (var world, _, var server, var receiver, var sender) = Connected(100, 100, options);
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(3);
        receiver.AutoRead = false;
        world.RunFor(2);
        Assert.InRange(receiver.Core.BufferedReceiveBytes, 430_000UL, 500_000UL);
        var other = sender.Open(bidirectional: false);
        sender.Write(other, new byte[100_000], finish: true);
        for (var i = 0; i < 20; i++)
        {
            world.RunFor(0.1);
            receiver.ReadAll(other);
        }
        Assert.Contains(other.Value, receiver.Ended);
    }

    [Fact]
    public void The_window_grows_for_each_consecutive_stream()
    {
        var options = new QuicOptions
        {
            IdentitySeed = Seed,
            StreamReceiveWindow = 20_000,
            ConnectionReceiveWindow = 40_000,
            MaxStreamReceiveWindow = 200_000,
        };
        (var world, _, var server, var receiver, var sender) = Connected(100, 100, options);
        for (var i = 0; i < 5; i++)
        {
            var id = sender.Open(bidirectional: false);
            _ = new Flow(server, sender, id);
            world.RunFor(2);
            Assert.InRange(MegabitsPerSecond(world, receiver, 1), 12, 17);
            receiver.Core.StopSending(id, 0);
            world.RunFor(0.5);
        }
    }

    [Fact]
    public void A_window_does_not_grow_on_a_low_latency_link()
    {
        (var world, _, var server, var receiver, var sender) = Connected(2, 100);
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(0.5);
        receiver.AutoRead = false;
        world.RunFor(0.5);
        Assert.InRange(receiver.Core.BufferedReceiveBytes, 1_000_000UL, 1_250_000UL);
    }

    /// <summary>A queue overflow in a large window leaves more gaps than are permitted in a small window.</summary>
    [Fact, Slow]
    public void A_grown_window_survives_the_loss_of_every_other_packet()
    {
        (var world, _, var server, var receiver, var sender) = Connected(300, 120);
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunUntil(() => sender.Core.Recovery.Congestion.BytesInFlight > 4_000_000, 10, "a large window");
        var count = 0;
        world.Filter = d => d.Bytes.Length < 1000 || ++count > 2600 || count % 2 == 0;
        world.RunFor(2);
        Assert.True(count > 2600);
        Assert.Null(receiver.CloseInfo);
    }

    [Fact]
    public void Bbr_avoids_bufferbloat_and_adapts_to_bandwidth_changes()
    {
        (var world, _, var server, var receiver, var sender) = Connected(50, 10, new() { IdentitySeed = Seed, CongestionControl = CongestionControl.Bbr });
        world.Profile = world.Profile with { QueueBytes = 2_000_000 };
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        foreach (var megabits in (int[])[10, 2, 15])
        {
            world.Profile = world.Profile with { BytesPerSecond = megabits * 125_000 };
            world.RunFor(11);
            Assert.InRange(MegabitsPerSecond(world, receiver, 3) / megabits, 0.85, 1);
            Assert.InRange(sender.Core.SmoothedRtt.TotalMilliseconds, 50, 100);
        }
        Assert.Equal(0UL, sender.Core.Recovery.LostPacketCount);
    }

    [Fact]
    public void Bbr_does_not_flood_a_short_queue()
    {
        (var world, _, var server, var receiver, var sender) = Connected(100, 20, new() { IdentitySeed = Seed, CongestionControl = CongestionControl.Bbr });
        world.Profile = world.Profile with { QueueBytes = 20_000 };
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(4);
        var (lost, sent) = (sender.Core.Recovery.LostPacketCount, sender.Core.Statistics.PacketsSent);
        Assert.InRange(MegabitsPerSecond(world, receiver, 5), 17, 20);
        Assert.InRange((double)(sender.Core.Recovery.LostPacketCount - lost) / (sender.Core.Statistics.PacketsSent - sent), 0, 0.04);
    }

    [Fact]
    public void Bbr_keeps_its_bandwidth_estimate_while_application_limited()
    {
        (var world, _, _, var receiver, var sender) = Connected(50, 20, new() { IdentitySeed = Seed, CongestionControl = CongestionControl.Bbr });
        var id = sender.Open(bidirectional: false);
        for (var i = 0; i < 320; i++)
        {
            sender.Core.Write(id, new byte[i < 20 ? 250_000 : 100]);
            world.RunFor(0.1);
        }
        var expected = receiver.BytesRead + 250_000;
        sender.Write(id, new byte[250_000]);
        world.RunUntil(() => receiver.BytesRead == expected, 0.2, "a burst at the rate of the line");
    }

    [Theory]
    [InlineData(CongestionControl.Auto, 140, 0.005, true, 0.85, 1.1)]
    [InlineData(CongestionControl.Cubic, 140, 0.005, false, 0, 0.6)]
    [InlineData(CongestionControl.Auto, 140, 0, false, 0.85, 1.1)]
    [InlineData(CongestionControl.Auto, 2, 0.005, false, 0.85, 1.1)]
    public void Only_a_long_and_lossy_path_switches_to_Bbr(CongestionControl control, int milliseconds, double loss, bool usesBbr, double minShare, double maxShare)
    {
        (var world, _, var server, var receiver, var sender) = Connected(milliseconds, 10, new() { IdentitySeed = Seed, CongestionControl = control });
        world.Profile = world.Profile with { Loss = loss, QueueBytes = Math.Max(world.Profile.QueueBytes, 8000) };
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        world.RunFor(8);
        Assert.InRange(MegabitsPerSecond(world, receiver, 3) / 10, minShare, maxShare);
        Assert.Equal(usesBbr, sender.Core.Recovery.Congestion.RateEstimator is not null);
    }

    [Fact]
    public void The_automatic_choice_follows_a_route_that_changes_its_length()
    {
        (var world, _, var server, var receiver, var sender) = Connected(2, 10, new() { IdentitySeed = Seed, CongestionControl = CongestionControl.Auto });
        _ = new Flow(server, sender, sender.Open(bidirectional: false));
        foreach (var (oneWay, usesBbr) in ((int, bool)[])[(1, false), (50, true), (1, false)])
        {
            world.Profile = world.Profile with { Latency = TimeSpan.FromMilliseconds(oneWay), Loss = 0.01, BytesPerSecond = 1_250_000, QueueBytes = usesBbr ? 125_000 : 3000 };
            world.RunFor(usesBbr ? 16 : 2);
            Assert.Equal(usesBbr, sender.Core.Recovery.Congestion.RateEstimator is not null);
            Assert.InRange(MegabitsPerSecond(world, receiver, 1), 5, 11);
        }
    }

    private static double MegabitsPerSecond(World world, Peer receiver, double seconds)
    {
        var before = receiver.BytesRead;
        world.RunFor(seconds);
        return (receiver.BytesRead - before) * 8 / seconds / 1_000_000;
    }

    /// <summary>Configures both endpoints from the public options, so that the production defaults apply.</summary>
    private static (World World, Node Client, Node Server, Peer ClientPeer, Peer ServerPeer) Connected(
        double milliseconds, double megabitsPerSecond, QuicOptions? options = null)
    {
        Func<ConnectionSettings, ConnectionSettings> both = settings =>
            ConnectionSettings.FromOptions((options ?? new() { IdentitySeed = Seed }) with { Random = settings.Random }, settings.Identity, null);
        var bytesPerSecond = megabitsPerSecond * 1_000_000 / 8;
        var connected = Scenarios.Connected(client: both, server: both, profile: new NetworkProfile
        {
            Latency = TimeSpan.FromMilliseconds(milliseconds / 2),
            BytesPerSecond = bytesPerSecond,
            QueueBytes = (int)(bytesPerSecond * milliseconds / 1000),
        });
        connected.ClientPeer.KeepsData = connected.ServerPeer.KeepsData = false;
        return connected;
    }

    /// <summary>Keeps the send buffer of a stream full.</summary>
    private sealed class Flow
    {
        private static readonly byte[] Chunk = new byte[65_536];

        public Flow(Node node, Peer from, StreamId id)
        {
            node.OnEvent += (peer, e) =>
            {
                if (peer == from && e.Kind == ConnectionEventKind.Stream && e.Stream == new StreamEvent(StreamEventKind.Writable, id))
                    Fill(from, id);
            };
            Fill(from, id);
        }

        private static void Fill(Peer from, StreamId id)
        {
            while (from.Core.Write(id, Chunk).Count == Chunk.Length)
            {
            }
        }
    }
}
