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
    public void All_others_hear_a_node_in_order_and_know_who_it_is() => _world.Run(async () =>
    {
        var all = await MeetAsync(3);
        foreach (var member in all)
            await member.SayAsync(100);
        await WaitAsync(1);
        foreach (var member in all)
        {
            Assert.Equal(all.Where(m => m != member).Select(m => m.Id).Order(), member.Talk.Listeners.Order());
            Assert.All(all, from => Assert.Equal(from == member ? [] : Enumerable.Range(0, 100), member.Heard(from)));
        }
    });

    [Fact]
    public void A_lone_node_never_waits_and_what_it_said_before_another_began_is_no_gap() => _world.Run(async () =>
    {
        var first = await JoinAsync(new BroadcastOptions { BufferSize = 4 });
        for (var i = 0; i < 5000; i++)
            Assert.True(first.Talk.SendAsync(i).AsTask().IsCompletedSuccessfully);
        await WaitAsync(5);
        var second = await JoinAsync();
        await first.Talk.WaitForListenersAsync(1);
        await first.SayAsync(1);
        await WaitAsync(1);
        Assert.Equal([0], second.Heard(first));
    });

    [Theory]
    [InlineData(10, 0), InlineData(5000, 0), InlineData(17_000, 17_000 - 16_384)]
    public void What_a_newcomer_says_before_it_is_found_is_repeated_or_a_gap(int count, int lost) => _world.Run(async () =>
    {
        var first = await JoinAsync();
        var second = await JoinAsync();
        Assert.Empty(second.Talk.Listeners);
        await second.SayAsync(count);
        await WaitAsync(5);
        Assert.Equal([.. lost > 0 ? [Gap] : Array.Empty<int>(), .. Enumerable.Range(lost, count - lost)], first.Heard(second));
    });

    [Fact]
    public void A_cut_of_twelve_seconds_loses_nothing() => _world.Run(async () =>
    {
        var all = await MeetAsync(3);
        _world.Isolate(all[2].Node);
        for (var i = 0; i < 12; i++)
        {
            await all[0].SayAsync(1000);
            await all[2].SayAsync(1000);
            await WaitAsync(1);
        }

        Assert.Equal(12_000, all[1].Heard(all[0]).Count);
        _world.Heal();
        await WaitAsync(10);
        Assert.Equal(Enumerable.Range(0, 12_000), all[2].Heard(all[0]));
        Assert.Equal(Enumerable.Range(0, 12_000), all[0].Heard(all[2]));
    });

    [Fact]
    public void A_long_cut_is_a_gap_while_it_lasts_and_another_at_its_end_although_nothing_more_is_said() => _world.Run(async () =>
    {
        var all = await MeetAsync(2);
        await all[0].SayAsync(1);
        await WaitAsync(1);
        _world.Isolate(all[1].Node);
        await WaitAsync(40);
        Assert.Equal([0, Gap], all[1].Heard(all[0]));
        await all[0].SayAsync(1);
        await WaitAsync(40);
        _world.Heal();
        await WaitAsync(20);
        Assert.Equal([0, Gap, Gap], all[1].Heard(all[0]));
        Assert.Equal([Gap], all[0].Heard(all[1])); // no second gap: the new connection shows that nothing was sent
        await all[0].SayAsync(1);
        await WaitAsync(1);
        Assert.Equal([0, Gap, Gap, 2], all[1].Heard(all[0]));
    });

    [Theory]
    [InlineData("dispose"), InlineData("leave"), InlineData("crash")]
    public void Only_an_end_without_farewell_is_a_gap(string end) => _world.Run(async () =>
    {
        var all = await MeetAsync(2);
        await all[0].SayAsync(3);
        if (end == "crash")
        {
            await WaitAsync(1);
            _world.Crash(all[0].Node);
        }
        else
        {
            await (end == "leave" ? all[0].Node.DisposeAsync() : all[0].Talk.DisposeAsync());
            await all[0].Reading;
            Assert.Empty(all[0].Heard(all[1]));
            await Assert.ThrowsAnyAsync<ChannelClosedException>(async () => await all[0].Talk.SendAsync(7));
        }

        await WaitAsync(60);
        Assert.Equal(end == "crash" ? [0, 1, 2, Gap] : [0, 1, 2], all[1].Heard(all[0]));
    });

    [Fact]
    public void A_node_that_opens_it_again_is_heard_from_its_first_word() => _world.Run(async () =>
    {
        var all = await MeetAsync(2);
        await all[0].SayAsync(2);
        Assert.Contains("already", Assert.Throws<InvalidOperationException>(() => all[0].Node.Streams.Broadcast<int>("talk")).Message);
        await all[0].Talk.DisposeAsync();
        await all[0].Node.Streams.Broadcast<int>("talk").SendAsync(7);
        await WaitAsync(10);
        Assert.Equal([0, 1, 7], all[1].Heard(all[0]));
    });

    [Theory]
    [InlineData(2), InlineData(3)]
    public void A_node_that_does_not_read_holds_up_nobody_for_long_and_finds_a_gap(int nodes) => _world.Run(async () =>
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
        var heard = await ReadAsync(talks[1]);
        Assert.Contains(Gap, heard);
        AssertHonest(heard, Count);

        static async Task<List<int>> ReadAsync(Broadcast<byte[]> talk)
        {
            List<int> heard = [];
            await foreach (var message in talk)
            {
                heard.Add(message.IsGap ? Gap : BitConverter.ToInt32(message.Datum));
                if (heard[^1] == Count - 1)
                    break;
            }

            return heard;
        }
    });

    [Fact]
    public void What_cannot_be_read_is_a_gap_in_its_place_and_the_log_says_why() => _world.Run(async () =>
    {
        var log = new ListLogger();
        var speaker = (await _world.StartAsync("net")).Streams.Broadcast("talk", new WithoutLayout(), new BroadcastOptions());
        var node = await _world.StartAsync("net", new NetworkOptions { LoggerFactory = log, Streams = new() { MaxDatumBytes = 1000 } });
        var listener = node.Streams.Broadcast<string>("talk");
        await speaker.WaitForListenersAsync(1);
        byte[][] datums = [[(byte)'a'], [0xff], [(byte)'b'], new byte[2000]];
        foreach (var datum in datums)
            await speaker.SendAsync(datum);
        Assert.Equal(["a", "gap", "b", "gap"], await listener.Take(4).Select(static m => m.IsGap ? "gap" : m.Datum).ToListAsync());
        Assert.Contains("not a valid String", Assert.Single(log.Lines, static line => line.Id == 3040).Text);
        await Assert.ThrowsAsync<DatumTooLargeException>(async () => await listener.SendAsync(new string('x', 1000)));
    });

    [Fact]
    public void A_plain_stream_of_that_name_is_heard_as_gaps() => _world.Run(async () =>
    {
        var member = await JoinAsync();
        var other = await _world.StartAsync("net");
        var producer = other.Streams.Produce("broadcast/talk", new ProducerOptions<byte[]> { Codec = new WithoutLayout() });
        await producer.WriteAsync([]);
        await producer.WriteAsync(new byte[200]);
        await WaitAsync(1);
        Assert.Equal([Gap, Gap], member.Heard(other.Local.Id));
    });

    [Fact]
    public void Rules_hold_both_ways() => _world.Run(async () =>
    {
        var choosy = await JoinAsync(new BroadcastOptions { AcceptIf = static _ => false });
        var other = await JoinAsync();
        await choosy.SayAsync(1);
        await other.SayAsync(1);
        await WaitAsync(10);
        Assert.Empty(choosy.Heard(other));
        Assert.Empty(other.Heard(choosy));
        Assert.Throws<MosaikConfigurationException>(() => other.Node.Streams.Broadcast<int>("other", new BroadcastOptions { BufferSize = 0 }));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_plain_consumer_hears_of_a_lost_connection_if_it_asks(bool asks) => _world.Run(async () =>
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
    public void Whatever_is_cut_for_however_long_no_loss_is_silent_and_nothing_comes_twice()
    {
        var seeds = int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_BROADCAST_SEEDS"), out var count) ? count : 4;
        for (var seed = 1; seed <= seeds; seed++)
        {
            _world.Dispose();
            _world = new SimulatedWorld((ulong)seed);
            var random = new Random(seed);
            _world.Run(async () =>
            {
                var all = await MeetAsync(3, new BroadcastOptions { BufferSize = 1 << random.Next(2, 12) });
                for (var step = 0; step < 20; step++)
                {
                    _world.Heal();
                    if (random.Next(2) == 0)
                        _world.Isolate(all[random.Next(3)].Node);
                    await all[random.Next(3)].SayAsync(1 << random.Next(10));
                    await WaitAsync(Math.Pow(50, random.NextDouble()) - 1);
                }

                _world.Heal();
                await WaitAsync(90);
                foreach (var member in all)
                    Assert.All(all.Where(from => from != member), from => AssertHonest(member.Heard(from), from.Said, $"seed {seed}: "));
            });
        }
    }

    /// <summary>Asserts that the numbers ascend and that every loss, including one at the end, is marked by a gap.</summary>
    private static void AssertHonest(List<int> heard, int said, string context = "")
    {
        var (next, hasGap) = (0, false);
        foreach (var number in heard.Append(said))
        {
            Assert.True(number == Gap || number == next || (hasGap && number > next), $"{context}{number} came in place of {next}");
            (next, hasGap) = number == Gap ? (next, true) : (number + 1, false);
        }
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<Member> JoinAsync(BroadcastOptions? options = null) => new(await _world.StartAsync("net"), options);

    private async Task<List<Member>> MeetAsync(int count, BroadcastOptions? options = null)
    {
        List<Member> all = [];
        while (all.Count < count)
            all.Add(await JoinAsync(options));
        foreach (var member in all)
            await member.Talk.WaitForListenersAsync(count - 1);
        return all;
    }

    /// <summary>A node that broadcasts consecutive numbers and records the messages it receives.</summary>
    private sealed class Member
    {
        private readonly List<BroadcastMessage<int>> _heard = [];

        public Member(Network node, BroadcastOptions? options)
        {
            (Node, Talk) = (node, node.Streams.Broadcast<int>("talk", options));
            Reading = ReadAsync();
        }

        public Network Node { get; }

        public PeerId Id => Node.Local.Id;

        public Broadcast<int> Talk { get; }

        public Task Reading { get; }

        public int Said { get; private set; }

        public async Task SayAsync(int count)
        {
            for (var i = 0; i < count; i++)
                await Talk.SendAsync(Said++);
        }

        public List<int> Heard(Member from) => Heard(from.Id);

        public List<int> Heard(PeerId from) => [.. _heard.Where(m => m.From == from).Select(static m => m.IsGap ? Gap : m.Datum)];

        private async Task ReadAsync()
        {
            await foreach (var message in Talk)
                _heard.Add(message);
        }
    }

    /// <summary>Postcard as Rust nodes and earlier versions send it. A sender with a layout would be refused before its first message.</summary>
    private sealed class WithoutLayout : IDatumCodec<byte[]>
    {
        public void Encode(byte[] datum, IBufferWriter<byte> writer) => DatumCodec.Postcard<byte[]>().Encode(datum, writer);

        public bool TryDecode(ReadOnlySpan<byte> payload, out byte[] datum) => throw new NotSupportedException();
    }
}
