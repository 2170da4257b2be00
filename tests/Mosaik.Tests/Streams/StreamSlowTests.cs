using System.Buffers.Binary;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Streams;

/// <summary>Tests slow but steady consumers with realistic window sizes, at which flow control reveals their progress only late.</summary>
public sealed class StreamSlowTests : IDisposable
{
    private const int Size = 1000;
    private static readonly StreamId Stream = "slow";

    private readonly StreamWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(LagPolicy.Disconnect), InlineData(LagPolicy.Skip), InlineData(LagPolicy.SlowProducer)]
    public void A_consumer_reading_twenty_messages_a_second_stays_connected_and_loses_nothing(LagPolicy policy) => _world.Run(async () =>
    {
        const int Count = 2500; // more than all intermediate buffers hold
        var pair = await _world.PairAsync(
            new ProducerOptions<byte[]> { BufferSize = 16, Lagging = policy }, new ConsumerOptions<byte[]> { QueueSize = 16 });
        var (atConsumer, atProducer) = (pair.Consumer.Producers[0], pair.Producer.Consumers[0]);
        var writing = WriteAsync(pair.Producer, Count);
        List<int> taken = [];
        while (taken.Count < 600)
        {
            taken.Add(Number((await _world.TakeAsync(pair.Consumer, 1))[0]));
            await _world.DelayAsync(0.05);
        }

        Assert.False(writing.IsCompleted);
        taken.AddRange((await _world.TakeAsync(pair.Consumer, Count - taken.Count)).Select(Number));
        await writing;
        Assert.Equal(Enumerable.Range(0, Count), taken);
        Assert.Same(atConsumer, Assert.Single(pair.Consumer.Producers));
        Assert.Same(atProducer, Assert.Single(pair.Producer.Consumers));
    });

    [Fact]
    public void A_consumer_that_stops_reading_is_dropped_after_the_stall_timeout() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync(
            new ProducerOptions<byte[]> { BufferSize = 16, Lagging = LagPolicy.SlowProducer, StallTimeout = TimeSpan.FromSeconds(5) },
            new ConsumerOptions<byte[]> { QueueSize = 16 });
        var atProducer = pair.Producer.Consumers[0];
        var writing = WriteAsync(pair.Producer, 2500);
        for (var i = 0; i < 100; i++)
        {
            await _world.TakeAsync(pair.Consumer, 1);
            await _world.DelayAsync(0.1);
        }

        await _world.DelayAsync(4.8); // 0.1 s have passed
        var stillThere = atProducer.State;
        await _world.DelayAsync(1); // the last progress report may be a second late
        Assert.Equal((ChannelState.Connected, CloseCode.TooSlow), (stillThere, atProducer.CloseReason));
        Assert.False(writing.IsCompleted);
    });

    [Fact]
    public void Large_datums_on_a_slow_path_are_no_stall() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<byte[]>(new ProducerOptions<byte[]> { BufferSize = 1, Lagging = LagPolicy.SlowProducer });
        var channel = Assert.Single(pair.Consumer.Producers);
        var links = _world.Transports.Links;
        links.Default = links.Default with { Bandwidth = 500_000 };
        var writing = WriteAsync(pair.Producer, 4, 5_000_000); // ten seconds each
        Assert.Equal([0, 1, 2, 3], (await _world.TakeAsync(pair.Consumer, 4, 30)).Select(Number));
        await writing;
        Assert.Same(channel, Assert.Single(pair.Consumer.Producers));
    });

    [Fact]
    public void Rarely_read_producers_do_not_drop_a_progressing_consumer() => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 50_000;
        var nodes = await _world.StartManyAsync(11);
        var producers = nodes[1..].Select(n => n.Streams.Produce(
            new ProducerOptions<byte[]> { BufferSize = 1, Lagging = LagPolicy.SlowProducer })).ToArray();
        var consumer = nodes[0].Streams.Consume(new ConsumerOptions<byte[]> { QueueSize = 1 });
        foreach (var node in nodes[1..])
            await _world.SyncAsync(nodes[0], node);
        await _world.WithinAsync(consumer.When.Subscribed().AtLeast(10).WaitAsync());
        await _world.UntilAsync(() => producers.All(p => p.IsOnline), 1, "all are online");
        var channels = producers.Select(p => Assert.Single(p.Consumers)).ToArray(); // a new one for each subscription
        var writing = producers.Select(p => WriteAsync(p, 30, 200_000)).ToArray();
        for (var i = 0; i < 60; i++)
        {
            await _world.TakeAsync(consumer, 1); // each producer has its turn every ten seconds
            await _world.DelayAsync(1);
        }

        Assert.DoesNotContain(writing, w => w.IsCompleted);
        Assert.Equal(channels, producers.Select(p => Assert.Single(p.Consumers)));
        Assert.All(channels, c => Assert.Equal(ChannelState.Connected, c.State));
    });

    [Theory]
    [InlineData("keep\x01", 0), InlineData("", 0), InlineData("keep\x01took\x01", 5)]
    public void Progress_is_reported_only_to_a_producer_that_requests_it(string marks, int atLeast) => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node, Stream);
        var consumer = node.Streams.Consume(
            new ConsumerOptions<byte> { StreamId = Stream, QueueSize = 4, MaxReadAheadBytes = 1000 });
        var (connection, bytes) = await raw.AcceptAsync();
        byte[] start = [.. RawStreamPeer.Handshake(_world.Id, Stream), .. marks.Select(c => (byte)c)];
        BinaryPrimitives.WriteInt32BigEndian(start, start.Length - 4);
        await bytes.WriteAsync(start);
        var reports = 0;
        var counting = CountReportsAsync();

        // No progress is reported while the application keeps up.
        for (var i = 0; i < 30; i++)
        {
            await bytes.WriteAsync(RawPeer.Frame([1]));
            await _world.TakeAsync(consumer, 1);
            await _world.DelayAsync(0.1);
        }

        Assert.Equal(0, reports);
        for (var i = 0; i < 200; i++)
            await bytes.WriteAsync(RawPeer.Frame([1]));
        await _world.DelayAsync(10);
        Assert.Equal(0, reports); // nothing was taken
        for (var i = 0; i < 60; i++)
        {
            await _world.TakeAsync(consumer, 1);
            await _world.DelayAsync(0.1);
        }

        Assert.InRange(reports, atLeast, atLeast + (atLeast > 0 ? 1 : 0)); // one a second
        await connection.CloseAsync(CloseCode.GracefulShutdown, "");
        await counting;

        async Task CountReportsAsync()
        {
            try
            {
                while (true)
                {
                    Assert.Empty(await RawPeer.ReadFrameAsync(bytes));
                    reports++;
                }
            }
            catch (TransportException)
            {
                // The connection closed.
            }
        }
    });

    [Fact]
    public void Unknown_frames_from_a_consumer_are_ignored_up_to_the_size_limit() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var producer = node.Streams.Produce<string>();
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        var (connection, bytes) = await raw.SubscribeAsync(node, producer.StreamId);
        await bytes.WriteAsync(RawPeer.Frame("later"u8));
        await bytes.WriteAsync(RawPeer.Frame([]));
        await producer.WriteAsync("x");
        Assert.Equal([1, (byte)'x'], await RawPeer.ReadFrameAsync(bytes));
        Assert.Null(connection.CloseInfo);
        await bytes.WriteAsync(new byte[] { 0, 0, 0x10, 1 }); // above 4096 bytes
        Assert.Equal(CloseCode.ProtocolViolation, (await _world.WithinAsync(connection.WaitClosedAsync())).RemoteCode);
    });

    private static async Task WriteAsync(Producer<byte[]> producer, int count, int size = Size)
    {
        for (var i = 0; i < count; i++)
        {
            var datum = new byte[size];
            BinaryPrimitives.WriteInt32LittleEndian(datum, i);
            await producer.WriteAsync(datum);
        }
    }

    private static int Number(byte[] datum) => BinaryPrimitives.ReadInt32LittleEndian(datum);
}
