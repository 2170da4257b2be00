using Mosaik.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests that a consumer which is alive loses nothing with the default options, and that one which is not learns what it has missed.</summary>
public sealed class BackpressureTests : IDisposable
{
    private const int Total = 4000; // more than the buffer, the transport and the queue hold together
    private static readonly string Text = new('x', 4000);
    private readonly SimulatedWorld _world = new(1);
    private readonly ListLogger _log = new();

    private TimeSpan Now => _world.Time.GetElapsedTime(0);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_default_policy_is_the_books_only_beside_rust() => Run(async () =>
    {
        var plain = (await StartAsync()).Streams.Produce(new StreamDefinition<Line>("lines")).Options;
        var node = await _world.StartAsync("rust", new NetworkOptions { RustCompatible = true });
        var compatible = node.Streams.Produce(new StreamDefinition<Line>("lines")).Options;
        var chosen = node.Streams.Produce(new StreamDefinition<Line>("chosen") { Lagging = LagPolicy.SlowProducer }).Options;

        Assert.Equal((LagPolicy.SlowProducer, Timeout.InfiniteTimeSpan), (plain.Lagging, plain.StallTimeout));
        Assert.Equal((LagPolicy.Disconnect, TimeSpan.FromSeconds(5)), (compatible.Lagging, compatible.StallTimeout));
        Assert.Equal(LagPolicy.SlowProducer, chosen.Lagging);
    });

    [Fact]
    public void A_stalled_consumer_loses_nothing_and_degrades_the_status_after_30_seconds() => Run(async () =>
    {
        var (source, stalledNode) = (await StartAsync(), await StartAsync());
        var stalled = stalledNode.Streams.Consume<Line>("lines");
        var fast = ReadAsync((await StartAsync()).Streams.Consume<Line>("lines"), Total);
        var writes = WriteAsync(await ProduceAsync(source, consumerCount: 2), Total);
        await DelayAsync(25);
        Assert.DoesNotContain(source.Streams.ReadFindings(), static finding => finding.Level > FindingLevel.Notice);
        await DelayAsync(600);

        var finding = Assert.Single(source.Streams.ReadFindings());
        Assert.Equal(("stream-stalled", FindingLevel.Degraded), (finding.Code, finding.Level));
        Assert.Contains($"{stalledNode.Local.Id:N}", finding.Cause, StringComparison.Ordinal);
        await Task.WhenAll(ReadAsync(stalled, Total), fast, writes);
        Assert.DoesNotContain(source.Streams.ReadFindings(), static finding => finding.Level > FindingLevel.Notice);
    });

    [Theory]
    [InlineData(10)]
    [InlineData(900)] // long enough to leave the catalog
    public void A_silent_consumer_is_removed_and_learns_what_it_has_missed(int outageSeconds) => Run(async () =>
    {
        var (source, silentNode) = (await StartAsync(), await StartAsync());
        List<DatumLoss> losses = [];
        var silent = silentNode.Streams.Consume("lines", new ConsumerOptions<Line> { OnLoss = losses.Add });
        var other = ReadAsync((await StartAsync()).Streams.Consume<Line>("lines"), Total + 10);
        var producer = await ProduceAsync(source, consumerCount: 2);
        await Task.WhenAll(WriteAsync(producer, 10), ReadAsync(silent, 10));
        _world.Isolate(silentNode);
        var isolatedAt = Now;
        await Task.WhenAll(WriteAsync(producer, Total, first: 10), other);
        Assert.InRange((Now - isolatedAt).TotalSeconds, 3, 5);
        await DelayAsync(outageSeconds);
        _world.Heal();
        await producer.When.Subscribed().AtLeast(2).WaitAsync();
        await WriteAsync(producer, 1, first: -1);

        var lateCount = 0;
        while ((await silent.ReadAsync()).Number != -1)
            lateCount++;
        Assert.Equal((DatumLossCause.Disconnected, Total - lateCount), (Assert.Single(losses).Cause, losses[0].MissedCount));
        Assert.Single(_log.Lines, static line => line.Id == 3202);
        Assert.Contains($"missed {Total - lateCount} messages", Assert.Single(_log.Lines, static line => line.Id == 3203).Text, StringComparison.Ordinal);
    });

    [Fact]
    public void The_only_consumer_loses_nothing_in_a_short_partition() => Run(async () =>
    {
        var (source, sink) = (await StartAsync(), await StartAsync());
        var reads = ReadAsync(sink.Streams.Consume<Line>("lines"), Total);
        var producer = await ProduceAsync(source, consumerCount: 1);
        await DelayAsync(1);
        _world.Isolate(sink);
        var writes = WriteAsync(producer, Total);
        await DelayAsync(10);
        _world.Heal();
        await Task.WhenAll(writes, reads);
    });

    [Fact]
    public void An_observer_slows_no_producer_and_is_told_when_it_is_disconnected() => Run(async () =>
    {
        List<DatumLoss> losses = [];
        _ = (await StartAsync()).Streams.Consume("lines", new ConsumerOptions<Line> { IsObserver = true, OnLoss = losses.Add });
        var reads = ReadAsync((await StartAsync()).Streams.Consume<Line>("lines"), Total);
        var producer = await ProduceAsync(await StartAsync(), consumerCount: 2, new() { BufferSize = 16 });
        var startedAt = Now;
        await Task.WhenAll(WriteAsync(producer, Total), reads);
        Assert.InRange((Now - startedAt).TotalSeconds, 0, 2);
        await DelayAsync(1);
        Assert.Equal(DatumLossCause.TooSlow, Assert.Single(losses).Cause);
    });

    [Theory]
    [InlineData(LagPolicy.SlowProducer), InlineData(LagPolicy.Disconnect), InlineData(LagPolicy.Skip)]
    public void A_consumer_that_drops_its_oldest_messages_slows_no_producer_and_stays_current_on_a_slow_link(LagPolicy policy) => Run(async () =>
    {
        var (source, slowNode) = (await StartAsync(), await StartAsync());
        var slow = slowNode.Streams.Consume("lines", new ConsumerOptions<Line> { QueueSize = 1, QueueFullMode = QueueFullMode.DropOldest });
        var reads = ReadAsync((await StartAsync()).Streams.Consume<Line>("lines"), Total);
        var producer = await ProduceAsync(source, consumerCount: 2, new() { BufferSize = 16, Lagging = policy });
        _world.Links.Set(StreamWorld.HostOf(source), StreamWorld.HostOf(slowNode), _world.Links.Default with { Bandwidth = 200_000 }); // 50 messages per second
        var startedAt = Now;
        for (var i = 0; i < Total; i += 10)
        {
            await WriteAsync(producer, 10, first: i);
            await producer.FlushAsync();
            await DelayAsync(0.01);
        }

        await reads;
        Assert.InRange((Now - startedAt).TotalSeconds, 4, 8);
        await DelayAsync(10); // the transport's own buffer drains too
        Assert.Equal(Total - 1, (await slow.ReadAsync()).Number);
        var channel = Assert.Single(producer.Consumers, channel => channel.ConsumerId == slowNode.Local.Id);
        Assert.Equal((Total, true), (channel.Datums + channel.Dropped, channel.Dropped > Total / 2));
    });

    [Fact]
    public void A_consumer_that_drops_its_oldest_messages_gets_a_whole_burst_on_a_fast_link() => Run(async () =>
    {
        var consumer = (await StartAsync()).Streams.Consume("lines", new ConsumerOptions<Line> { QueueSize = Total, QueueFullMode = QueueFullMode.DropOldest });
        var producer = await ProduceAsync(await StartAsync(), consumerCount: 1);
        await WriteAsync(producer, Total);
        await producer.FlushAsync();
        await ReadAsync(consumer, Total);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Disposing_waits_while_the_consumer_reads_and_it_gets_what_its_node_has_acknowledged(bool stopsNode) => Run(async () =>
    {
        var source = await StartAsync();
        var reads = ReadAsync((await StartAsync()).Streams.Consume("lines", new ConsumerOptions<Line> { QueueSize = 4, MaxReadAheadBytes = 0 }), 1000, secondsEach: 0.2);
        var producer = await ProduceAsync(source, consumerCount: 1);
        await WriteAsync(producer, 1000);
        var startedAt = Now;
        await producer.DisposeAsync();
        Assert.True(Now - startedAt > DrainCore.DefaultStallTimeout);
        if (stopsNode)
            await source.DisposeAsync();
        await reads;
        Assert.DoesNotContain(_log.Lines, static line => line.Id == 3009);
    });

    [Theory]
    [InlineData("stalled", 30, 31)]
    [InlineData("silent", 2, 4)]
    [InlineData("stopping", 2, 5)]
    public void Disposing_gives_up_and_logs_the_loss(string situation, double minSeconds, double maxSeconds) => Run(async () =>
    {
        var (source, sink) = (await StartAsync(), await StartAsync());
        List<DatumLoss> losses = [];
        var consumer = sink.Streams.Consume("lines", new ConsumerOptions<Line> { QueueSize = 4, OnLoss = losses.Add });
        var producer = await ProduceAsync(source, consumerCount: 1);
        await WriteAsync(producer, 1000);
        await DelayAsync(1);
        if (situation == "silent")
            _world.Isolate(sink);
        var startedAt = Now;
        await (situation == "stopping" ? source.DisposeAsync() : producer.DisposeAsync());
        Assert.InRange((Now - startedAt).TotalSeconds, minSeconds, maxSeconds);
        var warning = Assert.Single(_log.Lines, static line => line.Id == 3009);

        await DelayAsync(1);
        var readCount = 0;
        for (; consumer.TryRead(out _); readCount++)
            await DelayAsync(0.01);
        Assert.Contains($"Up to {1000 - readCount} messages", warning.Text, StringComparison.Ordinal);
        Assert.Equal(situation == "silent" ? [] : [DatumLossCause.TooSlow], losses.ConvertAll(static loss => loss.Cause));
    });

    [Fact]
    public void Disposing_without_a_drain_reports_no_loss_after_a_flush() => Run(async () =>
    {
        List<DatumLoss> losses = [];
        var consumer = (await StartAsync()).Streams.Consume("lines", new ConsumerOptions<Line> { OnLoss = losses.Add });
        var producer = (await StartAsync()).Streams.Produce("lines", new ProducerOptions<Line> { DrainTimeout = TimeSpan.Zero });
        await Task.WhenAll(WriteAsync(producer, 10), ReadAsync(consumer, 10));
        await producer.FlushAsync();
        await producer.DisposeAsync();
        await DelayAsync(1);
        Assert.Empty(losses);
        Assert.DoesNotContain(_log.Lines, static line => line.Id is 3009 or 3206);
    });

    [Fact]
    public void A_producer_accepts_no_write_for_a_consumer_that_refuses_its_type() => Run(async () =>
    {
        var json = DatumFormat.Json();
        var (source, sink) = (await StartAsync(), await StartAsync());
        _ = sink.Streams.Consume("payments", new ConsumerOptions<JsonSchemaTests.Renamed> { Format = json });
        var write = source.Streams.Produce("payments", new ProducerOptions<JsonSchemaTests.Payment> { Format = json }).WriteAsync(new(1, 500)).AsTask();
        await DelayAsync(120);
        Assert.False(write.IsCompleted);

        var corrected = sink.Streams.Consume("payments", new ConsumerOptions<JsonSchemaTests.Declared> { Format = json });
        Assert.Equal(new(1, 500), await corrected.ReadAsync());
    });

    [Fact]
    public void Hints_are_found_behind_any_bytes_and_never_make_criteria_too_long()
    {
        var hints = new ConsumerHints(IsObserver: true, NormalizesKeys: true, SchemaHash: 7, Sharing.KeyTests.LayoutOf<Guid>()) { DropsOldest = true, BinaryHash = ulong.MaxValue };
        var extended = hints.AppendTo([1, 2, 3]);
        ReadOnlySpan<byte> rest = extended;
        Assert.Equal(hints, ConsumerHints.TakeFrom(ref rest));
        Assert.Equal([1, 2, 3], rest.ToArray());
        Assert.Equal(Criteria.MaxBytes, hints.AppendTo(new byte[Criteria.MaxBytes]).Length);
        for (var start = 4; start < extended.Length; start++)
        {
            rest = extended.AsSpan(start);
            Assert.Equal(default, ConsumerHints.TakeFrom(ref rest));
        }
    }

    private static async Task WriteAsync(Producer<Line> producer, int count, int first = 0)
    {
        for (var i = 0; i < count; i++)
            await producer.WriteAsync(new(first + i, Text));
    }

    private static async Task<Producer<Line>> ProduceAsync(Network node, int consumerCount, ProducerOptions<Line>? options = null)
    {
        var producer = node.Streams.Produce("lines", options);
        await producer.When.Subscribed().AtLeast(consumerCount).WaitAsync();
        return producer;
    }

    private async Task ReadAsync(Consumer<Line> consumer, int count, double secondsEach = 0)
    {
        for (var i = 0; i < count; i++)
        {
            Assert.Equal(i, (await consumer.ReadAsync()).Number);
            await DelayAsync(secondsEach);
        }
    }

    private void Run(Func<Task> test) => _world.Run(test, TimeSpan.FromHours(1));

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task<Network> StartAsync() => _world.StartAsync("plant", new NetworkOptions { LoggerFactory = _log });

    public sealed record Line(int Number, string Text);
}
