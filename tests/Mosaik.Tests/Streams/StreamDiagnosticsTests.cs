using System.Threading.Channels;
using Mosaik.Networking;
using Mosaik.Streams;
using Mosaik.Testing;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests that stream conditions, logs and errors are accurate and timely, and use the application's stream names.</summary>
public sealed class StreamDiagnosticsTests : IDisposable
{
    private const string Name = "tests.telling";
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Conditions_on_both_sides_follow_the_current_tags() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce(Name, new ProducerOptions<int> { OnlineWhen = c => c.WithTags("reader") });
        var consumer = nodes[1].Streams.Consume(Name, new ConsumerOptions<int> { OnlineWhen = c => c.WithTags("writer") });
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(producer.When.Subscribed().WaitAsync());
        var write = producer.WriteAsync(7).AsTask();
        var tagged = consumer.When.Subscribed().WithTags("writer").WaitAsync();
        Assert.False(producer.IsOnline || consumer.IsOnline);

        nodes[0].Discovery.AddTags("writer");
        nodes[1].Discovery.AddTags("reader");
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(tagged);
        Assert.Equal([7], await _world.TakeAsync(consumer, 1));
        await write;
        Assert.True(producer.IsOnline && consumer.IsOnline);

        nodes[0].Discovery.RemoveTags("writer");
        nodes[1].Discovery.RemoveTags("reader");
        await _world.SyncAsync(nodes);
        await _world.UntilAsync(() => !producer.IsOnline && !consumer.IsOnline, 1, "both go offline");
        Assert.True(Assert.Single(producer.Consumers).IsConnected);
    });

    [Fact]
    public void A_wait_times_out_on_the_node_clock_and_names_the_stream() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<int>(Name);
        var before = _world.Now;
        var error = await Assert.ThrowsAsync<TimeoutException>(async () => await producer.When.Subscribed().WaitAsync(TimeSpan.FromMinutes(2)));
        Assert.Equal(TimeSpan.FromMinutes(2), _world.Now - before);
        Assert.Contains(Name, error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<TimeoutException>(async () => await producer.When.Online().WaitAsync(TimeSpan.Zero));
        await producer.When.Offline().WaitAsync(TimeSpan.Zero);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            async () => await producer.When.Online().WaitAsync(TimeSpan.FromMinutes(1), new CancellationToken(canceled: true)));

        var online = producer.When.Online().WaitAsync(TimeSpan.FromMinutes(1));
        _ = nodes[1].Streams.Consume<int>(Name);
        await _world.SyncAsync(nodes);
        await online;
        await producer.When.Online().WaitAsync(default);
    });

    [Fact]
    public void Logs_and_errors_have_the_name_of_a_stream_as_text() => _world.Run(async () =>
    {
        var nodes = new[] { await _world.StartAsync(log: _log), await _world.StartAsync() };
        var producer = nodes[0].Streams.Produce<int>("prices\u001b[31m");
        _ = nodes[1].Streams.Consume<int>(producer.StreamId);
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(producer.When.Subscribed().WaitAsync());
        var shown = $"prices\\u001B[31m ({producer.StreamId:S})";
        Assert.Contains(shown, Assert.Single(_log.Lines, l => l.Id == 3001).Text, StringComparison.Ordinal);
        Assert.Contains(shown, Assert.Throws<StreamTypeMismatchException>(() => nodes[0].Streams.Produce<long>(producer.StreamId)).Message, StringComparison.Ordinal);
        await producer.DisposeAsync();
        var closed = await Assert.ThrowsAsync<ChannelClosedException>(async () => await producer.WriteAsync(1));
        Assert.Contains(shown, closed.InnerException!.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Ignored_options_of_a_second_producer_are_logged() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        var definition = new StreamDefinition<int>(Name) { BufferSize = 7, ConsumersMust = [static _ => true, static _ => true] };
        _ = (node.Streams.Produce(definition), node.Streams.Produce(definition), node.Streams.Produce<int>(Name));
        Assert.DoesNotContain(_log.Lines, l => l.Id == 3024);
        _ = node.Streams.Produce(Name, new ProducerOptions<int> { BufferSize = 7, Lagging = LagPolicy.Skip, AcceptIf = static _ => false });
        Assert.Contains("Ignored: Lagging, AcceptIf.", Assert.Single(_log.Lines, l => l.Id == 3024).Text, StringComparison.Ordinal);
    });

    [Fact]
    public void Empty_names_are_logged_and_an_unsupported_type_suggests_a_fix() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        _ = node.Streams.Produce<int>("");
        node.Discovery.AddTags("");
        Assert.Equal([3025, 2050], _log.Lines.Select(static l => l.Id).Where(static id => id is 3025 or 2050));
        Assert.Contains("Codec = DatumCodec.Postcard<T>", Assert.Throws<NotSupportedException>(() => node.Streams.Consume<Half>(Name)).Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_consumer_that_leaves_while_the_producer_drains_is_no_loss() => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 1000;
        var node = await _world.StartAsync(log: _log);
        var producer = node.Streams.Produce<byte[]>(Name);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        var (connection, _) = await raw.SubscribeAsync(node, Name);
        await producer.WriteAsync(new byte[5000]);
        var closing = producer.DisposeAsync();
        await _world.DelayAsync(0.1);
        connection.Abort(CloseCode.Cancelled, "");
        await _world.WithinAsync(closing, 0.3);
        Assert.DoesNotContain(_log.Lines, l => l.Id == 3009);
    });

    [Fact]
    public void A_dropped_consumer_is_notified_without_reading_and_the_counters_add_up() => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 1000;
        var losses = new List<DatumLoss>();
        var pair = await _world.PairAsync(
            new ProducerOptions<byte[]> { BufferSize = 8, Lagging = LagPolicy.Disconnect }, new ConsumerOptions<byte[]> { QueueSize = 2, OnLoss = losses.Add });
        var channel = Assert.Single(pair.Producer.Consumers);
        var accepted = 0;
        while (channel.IsConnected)
        {
            accepted += pair.Producer.TryWrite(new byte[100_000]) ? 1 : 0;
            await _world.DelayAsync(0.1);
        }

        Assert.Equal((CloseCode.TooSlow, accepted), (channel.CloseReason, (int)(channel.Datums + channel.Dropped)));
        await _world.UntilAsync(() => !pair.Consumer.IsOnline, 1, "the consumer is offline");
        Assert.Equal(DatumLossCause.TooSlow, Assert.Single(losses).Cause);
        var read = 0;
        await _world.UntilAsync(() => !(pair.Consumer.TryRead(out _) && ++read > 0) && pair.Consumer.IsOnline, 5, "it subscribes again");
        Assert.Equal((accepted, read * 100_003L), (read + (int)channel.Dropped, channel.Bytes));
        Assert.Single(losses);
    });

    [Fact]
    public void Disposal_completes_after_the_connection_watcher_fails() => _world.Run(async () =>
    {
        var clock = new FailingClock(_world.Time, "WatchConnectionAsync");
        var node = await _world.StartAsync(clock: clock);
        var producer = node.Streams.Produce<int>(Name);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        var (connection, bytes) = await raw.SubscribeAsync(node, Name);
        _world.Transports.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(100), MaxLatency = TimeSpan.FromMilliseconds(100) };
        await producer.WriteAsync(1);
        await bytes.WriteAsync(RawPeer.Frame([]));
        clock.IsArmed = true;
        await _world.WithinAsync(producer.DisposeAsync()); // the consumer's progress report arrives during the drain
        Assert.False(clock.IsArmed);
        await _world.WithinAsync(connection.WaitClosedAsync());
    });

    [Fact]
    public void Reads_complete_after_the_producer_discovery_loop_fails() => _world.Run(async () =>
    {
        var clock = new FailingClock(_world.Time, "TrackProducersAsync");
        var node = await _world.StartAsync(clock: clock);
        var consumer = node.Streams.Consume<int>(Name);
        var reading = consumer.WaitToReadAsync();
        await _world.DelayAsync(1);

        clock.IsArmed = true;
        consumer.Reevaluate();

        Assert.False(await _world.WithinAsync(reading));
        Assert.False(clock.IsArmed);
    });

    /// <summary>Injects an unexpected exception: once armed, throws on the first call from the named method.</summary>
    private sealed class FailingClock(TimeProvider inner, string method) : ForwardingClock(inner)
    {
        public bool IsArmed { get; set; }

        public override long GetTimestamp()
        {
            if (!IsArmed || !Environment.StackTrace.Contains(method, StringComparison.Ordinal))
                return base.GetTimestamp();
            IsArmed = false;
            throw new InvalidOperationException("unforeseen");
        }
    }
}
