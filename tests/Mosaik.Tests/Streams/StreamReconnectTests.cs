using System.Net;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Streams;

/// <summary>Tests that subscriptions reconnect without duplicates or reordering.</summary>
public sealed class StreamReconnectTests : IDisposable
{
    private readonly StreamWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void After_a_partition_the_stream_resumes_without_duplicates() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<long>();
        var channel = pair.Consumer.Producers[0];
        await pair.Producer.WriteAsync(1);
        Assert.Equal([1], await _world.TakeAsync(pair.Consumer, 1));
        _world.Partition(pair.ProducerNode, pair.ConsumerNode);
        await pair.Producer.WriteAsync(2); // lost when the connection times out
        await _world.UntilAsync(() => !pair.Consumer.IsOnline && !pair.Producer.IsOnline, 35, "both sides notice");
        Assert.Equal(ChannelState.Connecting, channel.State);
        Assert.Null(channel.Uptime);
        Assert.Null(pair.Consumer.Uptime);
        _world.Transports.Links.Heal();
        await _world.WithinAsync(pair.Producer.When.Online().WaitAsync(), 30);
        await pair.Producer.WriteAsync(3);
        Assert.Equal([3], await _world.TakeAsync(pair.Consumer, 1));
        Assert.Same(channel, Assert.Single(pair.Consumer.Producers));
        Assert.Equal(2, channel.Datums);
        Assert.NotNull(channel.Uptime);
        Assert.Single(pair.Producer.Consumers);
    });

    [Fact]
    public void A_short_partition_loses_nothing() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<long>();
        for (var i = 0; i < 100; i++)
        {
            await pair.Producer.WriteAsync(i);
            if (i == 50)
                _world.Partition(pair.ProducerNode, pair.ConsumerNode);
        }

        await _world.DelayAsync(20);
        _world.Transports.Links.Heal();
        Assert.Equal(Enumerable.Range(0, 100).Select(i => (long)i), await _world.TakeAsync(pair.Consumer, 100));
    });

    [Fact]
    public void A_producer_that_crashes_and_comes_back_under_its_key_is_consumed_again() => _world.Run(async () =>
    {
        var key = SecretKey.FromText("the producer");
        var first = await _world.StartAsync(key: key);
        var node = await _world.StartAsync();
        var producer = first.Streams.Produce<string>();
        var consumer = node.Streams.Consume<string>();
        await _world.SyncAsync(first, node);
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        await producer.WriteAsync("before");
        await _world.DelayAsync(1);
        _world.Transports.Crash(StreamWorld.HostOf(first));
        await _world.DelayAsync(2);

        // The consumer has not noticed the crash. It learns of it from the new process's entry.
        Assert.True(consumer.IsOnline);
        var second = await _world.StartAsync(key: key);
        producer = second.Streams.Produce<string>();
        await _world.SyncAsync(second, node);
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        await producer.WriteAsync("after");
        Assert.Equal(["before", "after"], await _world.TakeAsync(consumer, 2));
        Assert.Single(consumer.Producers);
        Assert.Single(producer.Consumers);
        await _world.DelayAsync(60);
        Assert.True(consumer.IsOnline);
        Assert.False(consumer.TryRead(out _));
    });

    [Fact]
    public void A_producer_that_restarts_at_its_old_address_is_consumed_again_at_once() => _world.Run(async () =>
    {
        var key = SecretKey.FromText("the producer");
        var at = new IPEndPoint(IPAddress.Parse("10.2.0.1"), 4433);
        var first = await _world.StartAsync(key: key, at: at);
        var node = await _world.StartAsync();
        var producer = first.Streams.Produce<string>();
        var consumer = node.Streams.Consume<string>();
        await _world.SyncAsync(first, node);
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        await _world.DelayAsync(1);
        _world.Transports.Crash(at.Address);
        await _world.DelayAsync(2);
        var second = await _world.StartAsync(key: key, at: at);
        producer = second.Streams.Produce<string>();
        await _world.SyncAsync(second, node);
        await _world.WithinAsync(producer.When.Online().WaitAsync(), 0.1);
        await producer.WriteAsync("after");
        Assert.Equal(["after"], await _world.TakeAsync(consumer, 1));
        Assert.Single(consumer.Producers);
        Assert.Single(producer.Consumers);
    });

    [Theory]
    [InlineData(false, true, true), InlineData(false, false, false), InlineData(true, true, false)]
    public void A_connection_survives_a_new_run_of_the_producer_only_if_it_responds(bool emulatesRust, bool answers, bool stays) => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var raw = new RawStreamPeer(_world) { EmulatesRust = emulatesRust }; // for a Rust node, a new run always means a new process
        StreamId stream = "runs";
        var consumer = node.Streams.Consume(new ConsumerOptions<byte> { StreamId = stream });
        await raw.IntroduceAsync(node, stream);
        var (connection, bytes) = await raw.AcceptAsync();
        await bytes.WriteAsync(RawStreamPeer.Handshake(_world.Id, stream));
        await _world.WithinAsync(consumer.When.Online().WaitAsync());
        if (!answers)
            _world.Transports.Links.Partition([raw.Host], [StreamWorld.HostOf(node)]);
        raw.BeginRun();
        await raw.IntroduceAsync(node, stream);
        await _world.DelayAsync(1.1);
        _world.Transports.Links.Heal();
        if (stays)
        {
            await bytes.WriteAsync(RawPeer.Frame([7]));
            Assert.Equal([7], await _world.TakeAsync(consumer, 1));
            Assert.Null(connection.CloseInfo);
        }
        else
        {
            await raw.AcceptAsync(2);
            await consumer.DisposeAsync();
        }
    });

    [Theory]
    [InlineData(20), InlineData(-20)]
    public void A_producer_keeps_its_consumers_and_backlogs_after_a_clock_jump(int seconds) => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 50_000;
        var clock = _world.Discovery.Scheduler.CreateClock();
        var (first, node) = (await _world.StartAsync(clock: clock), await _world.StartAsync());
        var producer = first.Streams.Produce(new ProducerOptions<byte[]> { StallTimeout = Timeout.InfiniteTimeSpan });
        var consumer = node.Streams.Consume(new ConsumerOptions<byte[]> { QueueSize = 2 });
        await _world.SyncAsync(first, node);
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        for (var i = 0; i < 100; i++)
            await producer.WriteAsync([(byte)i, .. new byte[20_000]]);
        var channel = Assert.Single(consumer.Producers);
        var run = first.Discovery.Me.Entry.Version.Start;
        clock.WallOffset = TimeSpan.FromSeconds(seconds);
        await _world.SyncAsync(first, node);
        await _world.UntilAsync(() => first.Discovery.Me.Entry.Version.Start > run, 5, "a new run");
        await _world.SyncAsync(first, node);
        await _world.DelayAsync(5);
        Assert.Equal(Enumerable.Range(0, 100), (await _world.TakeAsync(consumer, 100)).Select(d => (int)d[0]));
        Assert.Same(channel, Assert.Single(consumer.Producers));
        Assert.Single(producer.Consumers);
    });

    [Fact]
    public void A_consumer_that_crashes_leaves_within_the_idle_time() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<string>();
        var channel = pair.Producer.Consumers[0];
        _world.Transports.Crash(StreamWorld.HostOf(pair.ConsumerNode));
        await _world.UntilAsync(() => !pair.Producer.IsOnline, 31, "offline");
        Assert.Equal(CloseCode.UnexpectedClose, channel.CloseReason);
    });

    [Fact]
    public void A_quiet_connection_that_drops_after_fifty_minutes_is_back_within_a_second() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var raw = new RawStreamPeer(_world);
        StreamId stream = "quiet";
        var consumer = node.Streams.Consume(new ConsumerOptions<string> { StreamId = stream });
        await raw.IntroduceAsync(node, stream);

        // The first failure starts the backoff's elapsed-time limit.
        await (await raw.AcceptAsync()).Connection.CloseAsync(CloseCode.None, "");
        var (connection, bytes) = await raw.AcceptAsync();
        await bytes.WriteAsync(RawStreamPeer.Handshake(_world.Id, stream));
        for (var i = 0; i < 30; i++)
        {
            await _world.DelayAsync(100);
            await raw.IntroduceAsync(node, stream); // refreshes the entry, which would expire after five minutes
        }

        await connection.CloseAsync(CloseCode.None, "");
        await raw.AcceptAsync(0.8);
        await consumer.DisposeAsync();
    });

    [Fact]
    public void Any_connection_that_delivered_a_message_resets_the_backoff() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var raw = new RawStreamPeer(_world);
        StreamId stream = "short";
        node.Streams.Consume(new ConsumerOptions<string> { StreamId = stream });
        await raw.IntroduceAsync(node, stream);
        for (var i = 0; i < 10; i++)
        {
            var (connection, bytes) = await raw.AcceptAsync(0.8);
            await bytes.WriteAsync(RawStreamPeer.Handshake(_world.Id, stream));
            await bytes.WriteAsync(new byte[] { 0, 0, 0, 1, 0 });
            await _world.DelayAsync(0.1);
            await connection.CloseAsync(CloseCode.None, "");
        }
    });

    [Fact]
    public void A_stream_that_was_ended_is_found_again_when_it_is_listed_again() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync<string>();
        await pair.Producer.DisposeAsync();
        await _world.SyncAsync(pair.ProducerNode, pair.ConsumerNode);
        await _world.DelayAsync(20);
        Assert.Empty(pair.Consumer.Producers);
        var again = pair.ProducerNode.Streams.Produce<string>();
        await _world.SyncAsync(pair.ProducerNode, pair.ConsumerNode);
        await _world.WithinAsync(again.When.Online().WaitAsync(), 1);
    });

    [Fact]
    public void One_consumer_receives_from_twenty_producers() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(21);
        var producers = nodes[1..].Select(n => n.Streams.Produce<string>()).ToArray();
        var consumer = nodes[0].Streams.Consume<string>();
        foreach (var node in nodes[1..])
            await _world.SyncAsync(nodes[0], node);
        await _world.WithinAsync(consumer.When.Subscribed().AtLeast(20).WaitAsync());
        foreach (var producer in producers)
            await producer.WriteAsync("x");
        Assert.Equal(20, (await _world.TakeAsync(consumer, 20)).Count);
    });
}
