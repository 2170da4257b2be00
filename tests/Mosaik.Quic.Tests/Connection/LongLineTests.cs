using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>Bulk data over lines with long round trips, by the clock of the world.</summary>
public sealed class LongLineTests
{
    /// <summary>A receiver of much sends thousands of acknowledgements. They do not use up the pace of its own messages.</summary>
    [Fact]
    public void Who_receives_much_is_heard_at_once()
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

    private static (World World, Node Client, Node Server, Peer ClientPeer, Peer ServerPeer) Connected(
        double milliseconds, double megabitsPerSecond, Func<ConnectionSettings, ConnectionSettings>? both = null)
    {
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

    /// <summary>Keeps a stream full.</summary>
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
