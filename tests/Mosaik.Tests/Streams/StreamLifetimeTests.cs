using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Streams;

/// <summary>Tests shutdown, retries and scale, which Rust's tests do not cover.</summary>
public sealed class StreamLifetimeTests : IDisposable
{
    private readonly StreamWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact, Slow]
    public void A_disposed_network_always_closes_with_204() => _world.Run(async () =>
    {
        var consumerNode = await _world.StartAsync();
        for (var i = 0; i < 1000; i++)
        {
            var node = await _world.StartAsync();
            StreamId stream = $"run {i}"; // without gossip, departed nodes stay in the catalog, so each run needs a new stream id
            await using var consumer = consumerNode.Streams.Consume(new ConsumerOptions<long> { StreamId = stream });
            var producer = node.Streams.Produce(new ProducerOptions<long> { StreamId = stream });
            await consumerNode.Discovery.FeedAsync(node.Discovery.Me);
            await node.Discovery.FeedAsync(consumerNode.Discovery.Me);
            await _world.WithinAsync(producer.When.Online().WaitAsync());
            var channel = Assert.Single(consumer.Producers, c => c.ProducerId == node.Local.Id);
            Assert.Equal(SendResult.Accepted, producer.TrySend(i));
            if (i % 3 == 0)
                await _world.DelayAsync(i % 7 * 0.0005);
            await node.DisposeAsync();
            await _world.WithinAsync(new ValueTask(channel.Disconnected));
            Assert.Equal(CloseCode.GracefulShutdown, channel.CloseReason);
            Assert.Equal([i], await _world.TakeAsync(consumer, 1)); // what was accepted is delivered
            await _world.DelayAsync(0.05); // a node dials at most fifty new peers per second
        }
    });

    [Theory]
    [InlineData(0), InlineData(1)]
    public void Messages_of_a_withdrawn_producer_arrive_before_its_204(int breaks) => _world.Run(async () =>
    {
        var raw = new RawStreamPeer(_world);
        var (node, consumer, connection, stream) = await SubscribeToAsync(raw);
        for (var i = 0; i < breaks; i++)
        {
            await connection.CloseAsync(CloseCode.UnexpectedClose, "");
            (connection, stream) = await AcceptAsync(raw, consumer);
        }

        var channel = Assert.Single(consumer.Producers);
        await _world.DelayAsync(0.1);
        await raw.IntroduceAsync(node); // the withdrawal overtakes messages in flight
        await _world.DelayAsync(0.2);
        await stream.WriteAsync(RawPeer.Frame("\x04last"u8));
        Assert.Equal("last", await _world.WithinAsync(consumer.ReadAsync()));
        await connection.CloseAsync(CloseCode.GracefulShutdown, "");
        await _world.WithinAsync(new ValueTask(channel.Disconnected));
        Assert.Equal(CloseCode.GracefulShutdown, channel.CloseReason);
    });

    [Fact]
    public void A_withdrawn_producer_that_never_closes_is_left_after_the_drain_time() => _world.Run(async () =>
    {
        var raw = new RawStreamPeer(_world);
        var (node, consumer, connection, _) = await SubscribeToAsync(raw);
        await _world.DelayAsync(0.1);
        await raw.IntroduceAsync(node);
        Assert.Equal(CloseCode.Cancelled, (await _world.WithinAsync(connection.WaitClosedAsync(), 1)).RemoteCode);
        Assert.Empty(consumer.Producers);
    });

    [Fact]
    public void A_stream_listed_again_is_subscribed_to_when_the_old_connection_has_ended() => _world.Run(async () =>
    {
        var raw = new RawStreamPeer(_world);
        var (node, _, connection, _) = await SubscribeToAsync(raw);
        await _world.DelayAsync(0.1);
        await raw.IntroduceAsync(node);
        await _world.DelayAsync(0.1);
        await raw.IntroduceAsync(node, "test");
        var next = raw.AcceptAsync();
        await _world.DelayAsync(0.2);
        Assert.False(next.IsCompleted);
        await connection.CloseAsync(CloseCode.GracefulShutdown, "");
        await next.WaitAsync(TimeSpan.FromSeconds(1), _world.Time);
    });

    [Fact]
    public void A_consumer_does_not_wait_for_a_withdrawn_producer_when_it_is_disposed() => _world.Run(async () =>
    {
        var raw = new RawStreamPeer(_world);
        var (node, consumer, _, _) = await SubscribeToAsync(raw, new StreamsOptions { DrainTimeout = TimeSpan.FromMinutes(1) });
        await _world.DelayAsync(0.1);
        await raw.IntroduceAsync(node);
        await _world.DelayAsync(1);
        Assert.Single(consumer.Producers); // accepted messages may still arrive
        await _world.WithinAsync(consumer.DisposeAsync(), 0.5);
    });

    [Fact]
    public void A_disposed_consumer_is_gone_for_the_producer_within_100_ms_with_102() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<long>();
        var channel = pair.Producer.Consumers[0];
        await pair.Consumer.DisposeAsync();
        await _world.WithinAsync(pair.Producer.When.Offline().WaitAsync(), 0.1);
        Assert.Equal(CloseCode.Cancelled, channel.CloseReason);
    });

    [Fact]
    public void A_send_that_waits_offline_is_served_within_100_ms_of_online() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<long>();
        var waiting = producer.WriteAsync(7).AsTask();
        await _world.DelayAsync(10);
        Assert.False(waiting.IsCompleted);
        var consumer = nodes[1].Streams.Consume<long>();
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        await _world.WithinAsync(new ValueTask(waiting), 0.1);
        Assert.Equal([7], await _world.TakeAsync(consumer, 1));
    });

    [Fact]
    public void Concurrent_senders_keep_the_order_of_each_handle_on_all_consumers() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(4);
        var first = nodes[0].Streams.Produce(new ProducerOptions<(int Who, int Number)> { BufferSize = 16 });
        Producer<(int Who, int Number)>[] handles = [first, first.Clone(), first.Clone(), first.Clone()];
        var consumers = nodes[1..].Select(n => n.Streams.Consume<(int Who, int Number)>()).ToArray();
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(first.When.Subscribed().AtLeast(3).WaitAsync());
        var reading = consumers.Select(c => _world.TakeAsync(c, 400)).ToArray();
        await Task.WhenAll(handles.Select(async (handle, who) =>
        {
            for (var i = 0; i < 100; i++)
            {
                await handle.WriteAsync((who, i));
                if ((who + i) % 7 == 0)
                    await _world.DelayAsync(0.0001);
            }
        }));
        var taken = await Task.WhenAll(reading);
        for (var who = 0; who < handles.Length; who++)
            Assert.Equal(Enumerable.Range(0, 100), taken[0].Where(d => d.Who == who).Select(d => d.Number));
        Assert.Equal(taken[0], taken[1]); // and the order between handles is the same for all
        Assert.Equal(taken[0], taken[2]);
    });

    [Fact]
    public void Racing_consumers_cannot_exceed_MaxConsumers() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(6);
        var producer = nodes[0].Streams.Produce(new ProducerOptions<long> { MaxConsumers = 1, AcceptIf = _ => true });
        await _world.SyncAsync(nodes);
        var consumers = nodes[1..].Select(n => n.Streams.Consume<long>()).ToArray(); // all at the same moment
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        await _world.DelayAsync(5);
        Assert.Single(producer.Consumers);
        Assert.Single(consumers, c => c.IsOnline);
    });

    [Fact]
    public void A_sync_that_fails_after_401_is_tried_again() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node, "unknown");
        node.Streams.Consume(new ConsumerOptions<long> { StreamId = "unknown" });
        for (var i = 0; i < 5; i++) // the raw peer speaks no catalog sync
            await (await raw.AcceptAsync()).Connection.CloseAsync(CloseCode.UnknownPeer, "");
        var (_, bytes) = await raw.AcceptAsync();
        await bytes.WriteAsync(RawStreamPeer.Handshake(_world.Id, "unknown"));
    });

    [Fact]
    public void An_exhausted_backoff_closes_the_channel_and_switches_to_the_slow_schedule() => _world.Run(async () =>
    {
        List<ThreeRetryBackoff> made = [];
        var node = await _world.StartAsync();
        Func<IBackoff> backoff = () =>
        {
            made.Add(new ThreeRetryBackoff());
            return made[^1];
        };
        var consumer = node.Streams.Consume(new ConsumerOptions<long> { StreamId = "lost", Backoff = backoff });
        RawStreamPeer[] raws = [new(_world, "a"), new(_world, "b")];
        foreach (var raw in raws)
            await raw.IntroduceAsync(node, "lost");
        var channel = consumer.Producers is { Count: > 0 } early ? early[0] : null;
        for (var i = 0; i < 4; i++)
            await (await raws[0].AcceptAsync()).Connection.CloseAsync(CloseCode.TooSlow, "");
        var before = _world.Now;
        channel ??= consumer.Producers.First(c => c.ProducerId == raws[0].Id);
        await (await raws[0].AcceptAsync()).Connection.CloseAsync(CloseCode.TooSlow, "");
        Assert.InRange((_world.Now - before).TotalSeconds, 4, 6); // the slow schedule, after the backoff's three delays
        Assert.Equal(2, made.Count); // one for each receiver
        Assert.DoesNotContain(consumer.Producers, c => c.ProducerId == raws[0].Id);
    });

    [Fact]
    public void One_consumer_receives_from_fifty_producers() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(51);
        var producers = nodes[1..].Select(n => n.Streams.Produce<string>()).ToArray();
        var consumer = nodes[0].Streams.Consume<string>();
        foreach (var node in nodes[1..])
            await _world.SyncAsync(nodes[0], node);
        await _world.WithinAsync(consumer.When.Subscribed().AtLeast(50).WaitAsync());
        foreach (var producer in producers)
            await producer.WriteAsync("x");
        Assert.Equal(50, (await _world.TakeAsync(consumer, 50)).Count);
        Assert.All(consumer.Producers, c => Assert.Equal(1, c.Datums));
    });

    [Fact]
    public void Idle_streams_and_ten_thousand_conditions_do_nothing() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<long>();
        var waits = Enumerable.Range(0, 10_000)
            .Select(i => pair.Producer.When.Subscribed().AtLeast(2 + (i % 100)).WithTags("nobody").WaitAsync().AsTask()).ToArray();
        await _world.DelayAsync(1);
        var before = _world.Discovery.Scheduler.Steps;
        await _world.DelayAsync(20);
        var idle = _world.Discovery.Scheduler.Steps - before;
        Assert.InRange(idle, 1, 200); // only the connection's keep-alives
        await pair.Producer.DisposeAsync();
        foreach (var wait in waits)
            await Assert.ThrowsAsync<System.Threading.Channels.ChannelClosedException>(() => wait);
    });

    /// <summary>A node whose consumer has subscribed to the peer.</summary>
    private async Task<(Network Node, Consumer<string> Consumer, ITransportConnection Connection, ITransportStream Stream)>
        SubscribeToAsync(RawStreamPeer raw, StreamsOptions? options = null)
    {
        var node = await _world.StartAsync(options);
        var consumer = node.Streams.Consume(new ConsumerOptions<string> { StreamId = "test" });
        await raw.IntroduceAsync(node, "test");
        var (connection, stream) = await AcceptAsync(raw, consumer);
        return (node, consumer, connection, stream);
    }

    private async Task<(ITransportConnection Connection, ITransportStream Stream)> AcceptAsync(
        RawStreamPeer raw, Consumer<string> consumer)
    {
        var (connection, stream) = await raw.AcceptAsync();
        await stream.WriteAsync(RawStreamPeer.Handshake(_world.Id, "test"));
        await _world.UntilAsync(() => consumer.IsOnline, 3, "the subscription");
        return (connection, stream);
    }

    /// <summary>Grants three delays of a millisecond.</summary>
    private sealed class ThreeRetryBackoff : IBackoff
    {
        private int _left = 3;

        public TimeSpan? NextDelay(TimeSpan now, Quic.RandomSource random) => _left-- > 0 ? TimeSpan.FromMilliseconds(1) : null;

        public void Reset() => _left = 3;
    }
}
