using System.Buffers;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol.Broadcasting;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests addressed messages, topics, the failure detector, and processes that exit right after sending.</summary>
public sealed class BroadcastAddressingTests : IDisposable
{
    private const int Gap = -1;

    private static readonly Topic Room = Topic.FromName(1, "room");

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Addressed_messages_keep_their_order_with_broadcasts_and_leave_no_gap() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(3);
        await all[0].Channel.SendAsync(Bytes(1));
        await all[0].Channel.SendToAsync(all[1].Id, Bytes(2));
        await all[0].Channel.SendAsync(Bytes(3));
        await all[0].Channel.SendToAsync([all[1].Id, all[2].Id], Bytes(4));
        await all[0].Channel.SendToAsync(all[2].Id, Bytes(5));
        await all[0].Channel.DisposeAsync();
        await WaitAsync(1);
        Assert.Equal([1, 2, 3, 4], all[1].Received);
        Assert.Equal([1, 3, 4, 5], all[2].Received);
    });

    [Theory, Slow]
    [InlineData(3), InlineData(12), InlineData(30)]
    public void A_message_for_a_topic_reaches_only_its_subscriber_whatever_the_number_of_nodes(int nodes) => _world.Run(async () =>
    {
        var all = await StartMembersAsync(nodes);
        await all[0].Channel.PublishAsync([Room], Bytes(0)); // starts the leases
        await WaitAsync(1);
        all.ForEach(static member => member.Received.Clear());
        await all[1].Channel.SubscribeAsync(Room);
        for (var i = 0; i < 100; i++)
        {
            await all[0].Channel.PublishAsync([Room], Bytes(i));
            await WaitAsync(0.05);
        }

        Assert.Equal(Enumerable.Range(0, 100), all[1].Received);
        Assert.Equal(100, all.Sum(static member => member.Received.Count));
        all[1].Channel.Unsubscribe(Room);
        await WaitAsync(1);
        await all[0].Channel.PublishAsync([Room], Bytes(100));
        await WaitAsync(1);
        Assert.Equal(100, all.Sum(static member => member.Received.Count));
    });

    [Fact]
    public void A_subscription_during_a_partition_waits_for_the_lease_and_then_misses_nothing() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(2);
        await all[0].Channel.PublishAsync([Room], Bytes(0));
        await WaitAsync(1.1);
        _world.Isolate(all[1].Node);
        var start = _world.Time.GetTimestamp();
        await all[1].Channel.SubscribeAsync(Room);
        Assert.InRange(_world.Time.GetElapsedTime(start).TotalSeconds, 1, 2.5);
        await all[0].Channel.PublishAsync([Room], Bytes(1));
        _world.Heal();
        await WaitAsync(10);
        Assert.Equal([0, 1], all[1].Received);
    });

    [Fact]
    public void A_full_buffer_blocks_only_the_messages_for_that_peer() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(3, new BroadcastOptions { BufferSize = 4 });
        _world.Isolate(all[1].Node);
        var large = Enumerable.Range(0, 50).Select(i => all[0].Channel.SendToAsync(all[1].Id, Bytes(i, 500_000)).AsTask()).ToList();
        await all[0].Channel.SendToAsync(all[2].Id, Bytes(7));
        await WaitAsync(1);
        Assert.Equal([7], all[2].Received);
        Assert.False(large[^1].IsCompleted);
        _world.Heal();
        await Task.WhenAll(large);
        await WaitAsync(5);
        Assert.Equal(Enumerable.Range(0, 50), all[1].Received);
    });

    [Fact]
    public void The_failure_detector_tells_idle_busy_silent_and_disconnected_peers_apart() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(2);
        async Task<List<(PeerState? State, bool IsTransferring)>> WatchAsync(int seconds)
        {
            List<(PeerState?, bool)> seen = [];
            for (var i = 0; i < 4 * seconds; i++)
            {
                seen.Add(all[0].Node.Streams.BroadcastPeers.Check(all[1].Id));
                await WaitAsync(0.25);
            }

            return seen;
        }

        Assert.Equal([(PeerState.Answering, false)], (await WatchAsync(10)).Distinct());
        _world.Links.Default = new LinkConditions { Bandwidth = 1_000_000 };
        await all[0].Channel.SendAsync(Bytes(1, 8_000_000));
        Assert.Equal([(PeerState.Answering, true)], (await WatchAsync(5)).Skip(4).Distinct());
        await WaitAsync(100);
        _world.Crash(all[1].Node);
        Assert.Equal([(PeerState.Answering, false), (PeerState.Silent, false)], (await WatchAsync(3)).Distinct());
        await WaitAsync(40);
        Assert.Equal([(null, false)], (await WatchAsync(1)).Distinct());
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_process_that_sends_and_exits_at_once_loses_nothing(bool stopsNode) => _world.Run(async () =>
    {
        var all = await StartMembersAsync(2);
        var log = new ListLogger();
        var job = new Member(await _world.StartAsync("net", new NetworkOptions { LoggerFactory = log }), null);
        await job.Channel.SendAsync(Bytes(7));
        await (stopsNode ? job.Node.DisposeAsync() : job.Channel.DisposeAsync());
        await WaitAsync(1);
        Assert.All(all, static member => Assert.Equal([7], member.Received));
        Assert.DoesNotContain(log.Lines, static line => line.Id is 3042 or 3043);
    });

    [Theory, InlineData(true, 3042), InlineData(false, 3043)]
    public void A_process_that_cannot_deliver_before_it_exits_warns(bool hasMet, int warning) => _world.Run(async () =>
    {
        var server = (await StartMembersAsync(1))[0];
        var log = new ListLogger();
        if (!hasMet)
            _world.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromSeconds(9), MaxLatency = TimeSpan.FromSeconds(9) };
        var node = await _world.StartAsync("net", new NetworkOptions { LoggerFactory = log });
        await WaitAsync(1);
        _world.Crash(server.Node);
        await new Member(node, null).Channel.SendAsync(Bytes(7));
        await node.DisposeAsync();
        Assert.Single(log.Lines, line => line.Id == warning);
    });

    [Fact]
    public void Control_messages_and_topics_are_encoded_as_the_protocol_page_says()
    {
        var bytes = new ControlMessage(ControlKind.Update, 1, 2, (3, 4)).Encode();
        Assert.Equal("01" + "0100000000000000" + "0200000000000000" + "0300" + "0400000000000000", Convert.ToHexString(bytes));
        Assert.Equal(2314327, Room.Slot);
        var random = new Random(1);
        for (var i = 0; i < 100_000; i++)
        {
            bytes = [.. Enumerable.Range(0, random.Next(40)).Select(_ => (byte)random.Next(-2, 6))];
            Assert.Equal(bytes, ControlMessage.Decode(bytes)?.Encode() ?? bytes);
        }
    }

    private static byte[] Bytes(int number, int padding = 0) => [.. BitConverter.GetBytes(number), .. new byte[padding]];

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<List<Member>> StartMembersAsync(int count, BroadcastOptions? options = null)
    {
        List<Member> all = [];
        while (all.Count < count)
            all.Add(new Member(await _world.StartAsync("net"), options));
        foreach (var member in all)
            await member.Channel.WaitForListenersAsync(count - 1);
        await WaitAsync(1);
        return all;
    }

    private sealed class Member
    {
        public Member(Network node, BroadcastOptions? options)
        {
            (Node, Channel) = (node, node.Streams.Broadcast("talk", new Raw(), (options ?? new BroadcastOptions()) with { HasTopics = true }));
            _ = ReadAsync();
        }

        public Network Node { get; }

        public PeerId Id => Node.Local.Id;

        public Broadcast<byte[]> Channel { get; }

        public List<int> Received { get; } = [];

        private async Task ReadAsync()
        {
            await foreach (var message in Channel)
                Received.Add(message.IsGap ? Gap : BitConverter.ToInt32(message.Datum));
        }
    }

    private sealed class Raw : IDatumCodec<byte[]>
    {
        public void Encode(byte[] datum, IBufferWriter<byte> writer) => writer.Write(datum);

        public bool TryDecode(ReadOnlySpan<byte> payload, out byte[] datum)
        {
            datum = payload.ToArray();
            return true;
        }
    }
}
