using System.Threading.Channels;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>
/// Tests closing streams: accepted messages are delivered, even to consumers that disconnect when the peer entry changes, or the loss is
/// logged.
/// </summary>
public sealed class StreamEndTests : IDisposable
{
    private static readonly StreamId Stream = "tests.end";
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_stream_stays_listed_and_the_node_stays_until_consumers_have_everything(bool isWholeNode) => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 1000;
        var options = new StreamsOptions { DrainTimeout = TimeSpan.FromSeconds(3) };
        var (node, witness) = (await _world.StartAsync(options), await _world.StartAsync());
        var producer = node.Streams.Produce<byte[]>(Stream);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        var (connection, bytes) = await raw.SubscribeAsync(node, Stream);
        await _world.SyncAsync(node, witness);
        for (var i = 0; i < 20; i++)
            await producer.WriteAsync(new byte[1000]);

        // A Rust consumer disconnects as soon as it learns that the stream or the node is gone.
        var closing = isWholeNode ? node.DisposeAsync().AsTask() : producer.DisposeAsync().AsTask();
        await _world.DelayAsync(1);
        Assert.False(closing.IsCompleted);
        Assert.NotNull(witness.Discovery.Catalog.Get(node.Local.Id));
        if (!isWholeNode)
            Assert.Contains(Stream, node.Discovery.Me.Entry.Streams);
        for (var i = 0; i < 20; i++)
            Assert.Equal(1002, (await _world.WithinAsync(new ValueTask<byte[]>(RawPeer.ReadFrameAsync(bytes)))).Length);
        Assert.Equal(CloseCode.GracefulShutdown, (await _world.WithinAsync(connection.WaitClosedAsync())).RemoteCode);
        await closing;
        if (!isWholeNode)
            Assert.DoesNotContain(Stream, node.Discovery.Me.Entry.Streams);
    });

    [Theory]
    [InlineData(1, 1), InlineData(5, 0)]
    public void Loss_at_disposal_is_logged_and_a_longer_drain_timeout_avoids_it(double seconds, int losses) => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 1000;
        var node = await _world.StartAsync(log: _log);
        var producer = node.Streams.Produce(new ProducerOptions<byte[]>
        {
            StreamId = Stream,
            DrainTimeout = TimeSpan.FromSeconds(seconds),
        });
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        var (_, bytes) = await raw.SubscribeAsync(node, Stream);
        for (var i = 0; i < 500; i++)
            await producer.WriteAsync(new byte[1000]);
        var before = _world.Now;
        var closing = producer.DisposeAsync().AsTask();
        await _world.DelayAsync(3);
        if (losses == 0)
        {
            for (var i = 0; i < 500; i++)
                await _world.WithinAsync(new ValueTask<byte[]>(RawPeer.ReadFrameAsync(bytes)));
        }

        await closing;
        Assert.InRange((_world.Now - before).TotalSeconds, 3, 5);
        Assert.Equal(losses, _log.Lines.Count(l => l.Id == 3009));
    });

    [Fact]
    public void A_read_loop_yields_buffered_messages_and_then_throws_when_the_node_fails() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<int>();
        await pair.Producer.WriteAsync(7);
        await _world.UntilAsync(() => pair.Consumer.Count == 1, 1, "it has arrived");
        pair.ConsumerNode.Local.Fail("the socket", new IOException("The network card is on fire."));
        var taken = new List<int>();
        var error = await Assert.ThrowsAsync<ChannelClosedException>(async () =>
        {
            await foreach (var item in pair.Consumer)
                taken.Add(item);
        });
        Assert.Equal([7], taken);
        var cause = Assert.IsType<StreamClosedException>(error.InnerException);
        Assert.Contains("on fire", cause.Message, StringComparison.Ordinal);
        Assert.IsType<IOException>(cause.InnerException);
        await Assert.ThrowsAsync<ChannelClosedException>(async () => await pair.Consumer.ReadAsync());
        await Assert.ThrowsAsync<ChannelClosedException>(() => pair.Consumer.Completion);
    });

    [Fact]
    public void ReadAllAsync_closes_its_subscription_however_it_is_left() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<int>(Stream);
        await _world.SyncAsync(nodes);
        var reading = ReadOneAsync();
        await _world.WithinAsync(producer.When.Subscribed().WaitAsync());
        await producer.WriteAsync(5);
        Assert.Equal(5, await reading);
        await _world.WithinAsync(producer.When.Unsubscribed().WaitAsync(), 1);
        Assert.Empty(producer.Consumers);

        async Task<int> ReadOneAsync()
        {
            await foreach (var datum in nodes[1].Streams.ReadAllAsync<int>(Stream))
                return datum;
            return -1;
        }
    });

    [Fact]
    public void Streams_are_opened_by_name_and_by_definition() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var definition = new StreamDefinition<int>(Stream) { BufferSize = 7, ConsumerOnlineWhen = c => c.AtLeast(2) };
        var producer = nodes[0].Streams.Produce(definition);
        Assert.Equal((Stream, 7), (producer.StreamId, producer.Options.BufferSize));
        Assert.Equal(Stream, nodes[0].Streams.Produce<int>("tests.end", new ProducerOptions<int> { StreamId = "not this" }).StreamId);
        var consumer = nodes[1].Streams.Consume(definition);
        Assert.Equal(Stream, consumer.StreamId);
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(consumer.When.Subscribed().WaitAsync());
        Assert.False(consumer.IsOnline); // the definition requires two producers
        Assert.Equal(WireNames.Of<int>(), nodes[0].Streams.Produce<int>(null).StreamId); // null selects the options overload
    });

    [Fact]
    public void Online_is_a_state_and_CameOnline_an_event() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<int>();
        var (online, came) = (pair.Producer.When.Online(), pair.Producer.When.CameOnline());
        for (var i = 0; i < 3; i++)
            await _world.WithinAsync(online.WaitAsync(), 0.1);
        await _world.WithinAsync(came.WaitAsync(), 0.1);
        var again = came.WaitAsync().AsTask();
        await _world.DelayAsync(1);
        Assert.False(again.IsCompleted);

        await pair.Consumer.DisposeAsync();
        await _world.WithinAsync(pair.Producer.When.Offline().WaitAsync());
        var back = online.WaitAsync().AsTask();
        await _world.DelayAsync(1);
        Assert.False(back.IsCompleted);
        pair.ConsumerNode.Streams.Consume<int>();
        await back.WaitAsync(TimeSpan.FromSeconds(3), _world.Time);
        await again.WaitAsync(TimeSpan.FromSeconds(1), _world.Time);
    });

    [Fact]
    public void A_concurrent_read_throws_a_descriptive_error() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<int>();
        var first = pair.Consumer.ReadAsync().AsTask();
        var error = await Assert.ThrowsAsync<InvalidOperationException>(async () => await pair.Consumer.WaitToReadAsync());
        Assert.StartsWith("Another read is already pending on this consumer", error.Message, StringComparison.Ordinal);
        await pair.Producer.WriteAsync(1);
        Assert.Equal(1, await first);
    });
}
