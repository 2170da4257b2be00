using System.Buffers;
using System.Threading.Channels;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests broadcasts between complete nodes: each message is either delivered or reported as a gap.</summary>
public sealed class BroadcastTests : IDisposable
{
    private const int Gap = -1;

    private SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void All_peers_receive_messages_in_order_with_the_sender_id() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(3);
        foreach (var member in all)
            await member.SendAsync(100);
        await WaitAsync(1);
        foreach (var member in all)
        {
            Assert.Equal(all.Where(m => m != member).Select(m => m.Id).Order(), member.Channel.Listeners.Order());
            Assert.All(all, from => Assert.Equal(from == member ? [] : Enumerable.Range(0, 100), member.ReceivedFrom(from)));
        }
    });

    [Fact]
    public void A_lone_sender_never_blocks_and_messages_before_a_join_are_not_a_gap() => _world.Run(async () =>
    {
        var first = await JoinAsync(new BroadcastOptions { BufferSize = 4 });
        for (var i = 0; i < 5000; i++)
            Assert.True(first.Channel.SendAsync(i).AsTask().IsCompletedSuccessfully);
        await WaitAsync(5);
        var second = await JoinAsync();
        await first.Channel.WaitForListenersAsync(1);
        await first.SendAsync(1);
        await WaitAsync(1);
        Assert.Equal([0], second.ReceivedFrom(first));
    });

    [Theory]
    [InlineData(10, 0), InlineData(5000, 0), InlineData(17_000, 17_000 - 16_384)]
    public void Messages_sent_before_discovery_are_replayed_or_reported_as_a_gap(int count, int lost) => _world.Run(async () =>
    {
        var first = await JoinAsync();
        var second = await JoinAsync();
        Assert.Empty(second.Channel.Listeners);
        await second.SendAsync(count);
        await WaitAsync(5);
        Assert.Equal([.. lost > 0 ? [Gap] : Array.Empty<int>(), .. Enumerable.Range(lost, count - lost)], first.ReceivedFrom(second));
    });

    [Fact]
    public void A_partition_of_twelve_seconds_loses_nothing() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(3);
        _world.Isolate(all[2].Node);
        for (var i = 0; i < 12; i++)
        {
            await all[0].SendAsync(1000);
            await all[2].SendAsync(1000);
            await WaitAsync(1);
        }

        Assert.Equal(12_000, all[1].ReceivedFrom(all[0]).Count);
        _world.Heal();
        await WaitAsync(10);
        Assert.Equal(Enumerable.Range(0, 12_000), all[2].ReceivedFrom(all[0]));
        Assert.Equal(Enumerable.Range(0, 12_000), all[0].ReceivedFrom(all[2]));
    });

    [Fact]
    public void A_long_partition_reports_a_gap_on_disconnect_and_another_on_reconnect() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(2);
        await all[0].SendAsync(1);
        await WaitAsync(1);
        _world.Isolate(all[1].Node);
        await WaitAsync(40);
        Assert.Equal([0, Gap], all[1].ReceivedFrom(all[0]));
        await all[0].SendAsync(1);
        await WaitAsync(40);
        _world.Heal();
        await WaitAsync(20);
        Assert.Equal([0, Gap, Gap], all[1].ReceivedFrom(all[0]));
        Assert.Equal([Gap], all[0].ReceivedFrom(all[1])); // no second gap: the new connection shows that nothing was sent
        await all[0].SendAsync(1);
        await WaitAsync(1);
        Assert.Equal([0, Gap, Gap, 2], all[1].ReceivedFrom(all[0]));
    });

    [Theory]
    [InlineData("dispose"), InlineData("leave"), InlineData("crash")]
    public void Only_a_crash_causes_a_final_gap(string end) => _world.Run(async () =>
    {
        var all = await StartMembersAsync(2);
        await all[0].SendAsync(3);
        if (end == "crash")
        {
            await WaitAsync(1);
            _world.Crash(all[0].Node);
        }
        else
        {
            await (end == "leave" ? all[0].Node.DisposeAsync() : all[0].Channel.DisposeAsync());
            await all[0].Reading;
            Assert.Empty(all[0].ReceivedFrom(all[1]));
            await Assert.ThrowsAnyAsync<ChannelClosedException>(async () => await all[0].Channel.SendAsync(7));
        }

        await WaitAsync(60);
        Assert.Equal(end == "crash" ? [0, 1, 2, Gap] : [0, 1, 2], all[1].ReceivedFrom(all[0]));
    });

    [Fact]
    public void A_reopened_broadcast_delivers_from_its_first_message() => _world.Run(async () =>
    {
        var all = await StartMembersAsync(2);
        await all[0].SendAsync(2);
        Assert.Contains("already", Assert.Throws<InvalidOperationException>(() => all[0].Node.Streams.Broadcast<int>("talk")).Message);
        await all[0].Channel.DisposeAsync();
        await all[0].Node.Streams.Broadcast<int>("talk").SendAsync(7);
        await WaitAsync(10);
        Assert.Equal([0, 1, 7], all[1].ReceivedFrom(all[0]));
    });

    [Theory]
    [InlineData(2), InlineData(3)]
    public void A_stalled_listener_blocks_senders_only_briefly_and_gets_a_gap(int nodes) => _world.Run(async () =>
    {
        const int Count = 3000;
        var options = new BroadcastOptions { BufferSize = 64 };
        var talks = new List<Broadcast<byte[]>>();
        for (var i = 0; i < nodes; i++)
            talks.Add((await _world.StartAsync("net")).Streams.Broadcast<byte[]>("talk", options));
        await talks[0].WaitForListenersAsync(nodes - 1);
        var quick = nodes == 3 ? ReadAsync(talks[2]) : null;
        var start = _world.Time.GetTimestamp();
        for (var i = 0; i < Count; i++)
            await talks[0].SendAsync([.. BitConverter.GetBytes(i), .. new byte[16_000]]);
        Assert.InRange(_world.Time.GetElapsedTime(start).TotalSeconds, 0, nodes == 2 ? 7 : 4);
        if (quick is not null)
            Assert.Equal(Enumerable.Range(0, Count), await quick);
        var received = await ReadAsync(talks[1]);
        Assert.Contains(Gap, received);
        AssertLossesAreReported(received, Count);

        static async Task<List<int>> ReadAsync(Broadcast<byte[]> talk)
        {
            List<int> received = [];
            await foreach (var message in talk)
            {
                received.Add(message.IsGap ? Gap : BitConverter.ToInt32(message.Datum));
                if (received[^1] == Count - 1)
                    break;
            }

            return received;
        }
    });

    [Fact]
    public void An_undecodable_message_becomes_a_gap_and_is_logged() => _world.Run(async () =>
    {
        var log = new ListLogger();
        var sender = (await _world.StartAsync("net")).Streams.Broadcast("talk", new WithoutLayout(), new BroadcastOptions());
        var node = await _world.StartAsync("net", new NetworkOptions { LoggerFactory = log, Streams = new() { MaxDatumBytes = 1000 } });
        var listener = node.Streams.Broadcast<string>("talk");
        await sender.WaitForListenersAsync(1);
        byte[][] datums = [[(byte)'a'], [0xff], [(byte)'b'], new byte[2000]];
        foreach (var datum in datums)
            await sender.SendAsync(datum);
        Assert.Equal(["a", "gap", "b", "gap"], await listener.Take(4).Select(static m => m.IsGap ? "gap" : m.Datum).ToListAsync());
        Assert.Contains("not a valid string", Assert.Single(log.Lines, static line => line.Id == 3040).Text);
        await Assert.ThrowsAsync<DatumTooLargeException>(async () => await listener.SendAsync(new string('x', 1000)));
    });

    [Fact]
    public void An_ordinary_stream_with_the_same_name_yields_gaps() => _world.Run(async () =>
    {
        var member = await JoinAsync();
        var other = await _world.StartAsync("net");
        var producer = other.Streams.Produce("broadcast/talk", new ProducerOptions<byte[]> { Codec = new WithoutLayout() });
        await producer.WriteAsync([]);
        await producer.WriteAsync(new byte[200]);
        await WaitAsync(1);
        Assert.Equal([Gap, Gap], member.ReceivedFrom(other.Local.Id));
    });

    [Fact]
    public void AcceptIf_applies_in_both_directions() => _world.Run(async () =>
    {
        var choosy = await JoinAsync(new BroadcastOptions { AcceptIf = static _ => false });
        var other = await JoinAsync();
        await choosy.SendAsync(1);
        await other.SendAsync(1);
        await WaitAsync(10);
        Assert.Empty(choosy.ReceivedFrom(other));
        Assert.Empty(other.ReceivedFrom(choosy));
        Assert.Throws<MosaikConfigurationException>(() => other.Node.Streams.Broadcast<int>("other", new BroadcastOptions { BufferSize = 0 }));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_stream_consumer_reports_disconnects_if_enabled(bool asks) => _world.Run(async () =>
    {
        var (first, second, reader) = (await _world.StartAsync("net"), await _world.StartAsync("net"), await _world.StartAsync("net"));
        List<DatumLoss> losses = [];
        Producer<int>[] producers = [first.Streams.Produce<int>("plain"), second.Streams.Produce<int>("plain")];
        var consumer = reader.Streams.Consume("plain", new ConsumerOptions<int> { OnLoss = losses.Add, ReportDisconnects = asks });
        await consumer.When.Subscribed().AtLeast(2);
        await producers[0].DisposeAsync();
        _world.Crash(second);
        await WaitAsync(60);
        Assert.Equal(asks ? [(second.Local.Id, DatumLossCause.Disconnected)] : [], losses.Select(static loss => (loss.ProducerId, loss.Cause)));
    });

    /// <summary>Set <c>MOSAIK_BROADCAST_SEEDS=500</c> to run more seeds.</summary>
    [Fact]
    public void Random_partitions_cause_no_silent_loss_and_no_duplicates()
    {
        var seeds = int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_BROADCAST_SEEDS"), out var count) ? count : 4;
        for (var seed = 1; seed <= seeds; seed++)
        {
            _world.Dispose();
            _world = new SimulatedWorld((ulong)seed);
            var random = new Random(seed);
            _world.Run(async () =>
            {
                var all = await StartMembersAsync(3, new BroadcastOptions { BufferSize = 1 << random.Next(2, 12) });
                for (var step = 0; step < 20; step++)
                {
                    _world.Heal();
                    if (random.Next(2) == 0)
                        _world.Isolate(all[random.Next(3)].Node);
                    await all[random.Next(3)].SendAsync(1 << random.Next(10));
                    await WaitAsync(Math.Pow(50, random.NextDouble()) - 1);
                }

                _world.Heal();
                await WaitAsync(90);
                foreach (var member in all)
                    Assert.All(all.Where(from => from != member), from => AssertLossesAreReported(member.ReceivedFrom(from), from.SentCount, $"seed {seed}: "));
            });
        }
    }

    /// <summary>Asserts that the numbers ascend and that every loss, including one at the end, is marked by a gap.</summary>
    private static void AssertLossesAreReported(List<int> received, int sent, string context = "")
    {
        var (next, hasGap) = (0, false);
        foreach (var number in received.Append(sent))
        {
            Assert.True(number == Gap || number == next || (hasGap && number > next), $"{context}{number} came in place of {next}");
            (next, hasGap) = number == Gap ? (next, true) : (number + 1, false);
        }
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<Member> JoinAsync(BroadcastOptions? options = null) => new(await _world.StartAsync("net"), options);

    private async Task<List<Member>> StartMembersAsync(int count, BroadcastOptions? options = null)
    {
        List<Member> all = [];
        while (all.Count < count)
            all.Add(await JoinAsync(options));
        foreach (var member in all)
            await member.Channel.WaitForListenersAsync(count - 1);
        return all;
    }

    /// <summary>A node that broadcasts consecutive numbers and records the messages it receives.</summary>
    private sealed class Member
    {
        private readonly List<BroadcastMessage<int>> _received = [];

        public Member(Network node, BroadcastOptions? options)
        {
            (Node, Channel) = (node, node.Streams.Broadcast<int>("talk", options));
            Reading = ReadAsync();
        }

        public Network Node { get; }

        public PeerId Id => Node.Local.Id;

        public Broadcast<int> Channel { get; }

        public Task Reading { get; }

        public int SentCount { get; private set; }

        public async Task SendAsync(int count)
        {
            for (var i = 0; i < count; i++)
                await Channel.SendAsync(SentCount++);
        }

        public List<int> ReceivedFrom(Member from) => ReceivedFrom(from.Id);

        public List<int> ReceivedFrom(PeerId from) => [.. _received.Where(m => m.From == from).Select(static m => m.IsGap ? Gap : m.Datum)];

        private async Task ReadAsync()
        {
            await foreach (var message in Channel)
                _received.Add(message);
        }
    }

    /// <summary>Postcard as Rust nodes send it. A sender with a layout would be refused before its first message.</summary>
    private sealed class WithoutLayout : IDatumCodec<byte[]>
    {
        public void Encode(byte[] datum, IBufferWriter<byte> writer) => DatumCodec.Postcard<byte[]>().Encode(datum, writer);

        public bool TryDecode(ReadOnlySpan<byte> payload, out byte[] datum) => throw new NotSupportedException();
    }
}
