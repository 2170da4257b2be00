using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Streams;

namespace Mosaik.Tests.Monitoring;

/// <summary>Streams in the status.</summary>
public sealed class StreamStatusTests : IDisposable
{
    private const string Stream = "readings", Healthy = "The network is healthy.";

    private readonly WatchedShop _shop = new(1);

    public void Dispose() => _shop.Dispose();

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_producer_that_waits_for_a_consumer_is_a_notice_until_one_arrives(bool writes) => _shop.World.Run(async () =>
    {
        var (gateway, processor) = (await _shop.StartAsync("gateway"), await _shop.StartAsync("processor"));
        var producer = gateway.Streams.Produce<int>(Stream);
        await _shop.WatchAsync();
        Assert.Empty(await ReadNoticesAsync(15));

        var wait = writes ? producer.WriteAsync(1).AsTask() : producer.When.Online().WaitAsync().AsTask();
        var notice = Assert.Single(await ReadNoticesAsync(15));
        Assert.Equal(("stream-blocked", "The stream 'readings' is blocked, because its producer lacks consumers."), (notice.Code, notice.Summary));
        Assert.Equal($"{producer.WaitReason} Reported by gateway.", notice.Cause);
        Assert.True(gateway.CheckReadiness().IsReady);

        var consumer = processor.Streams.Consume<int>(Stream);
        await wait;
        await consumer.DisposeAsync();
        Assert.Empty(await ReadNoticesAsync(5));
    });

    [Theory]
    [InlineData(true, "NotAllowed"), InlineData(false, "SubscribeIf")]
    public void A_consumer_that_a_rule_excludes_is_a_notice(bool isProducersRule, string cause) => _shop.World.Run(async () =>
    {
        var (gateway, processor) = (await _shop.StartAsync("gateway"), await _shop.StartAsync("processor"));
        var isAllowed = false;
        processor.Streams.Consume<int>("unproduced");
        gateway.Streams.Produce(Stream, new ProducerOptions<int> { AcceptIf = _ => isAllowed || !isProducersRule });
        var consumer = processor.Streams.Consume(Stream, new ConsumerOptions<int> { SubscribeIf = _ => isAllowed || isProducersRule });
        await _shop.WatchAsync();
        var notice = Assert.Single(await ReadNoticesAsync(15));
        Assert.Equal("The stream 'readings' is blocked for a consumer by an access rule.", notice.Summary);
        Assert.Contains(cause, notice.Cause, StringComparison.Ordinal);

        isAllowed = true;
        consumer.Reevaluate();
        await consumer.When.Online();
        Assert.Empty(await ReadNoticesAsync(5));
    });

    [Fact]
    public void A_slow_consumer_that_throttles_its_producer_is_a_notice() => _shop.World.Run(async () =>
    {
        var (gateway, processor) = (await _shop.StartAsync("gateway"), await _shop.StartAsync("processor"));
        var producer = gateway.Streams.Produce(Stream, new ProducerOptions<byte[]> { BufferSize = 2, Lagging = LagPolicy.SlowProducer, StallTimeout = TimeSpan.FromHours(1) });
        var consumer = processor.Streams.Consume(Stream, new ConsumerOptions<byte[]> { QueueSize = 1 });
        await _shop.WatchAsync();
        var writes = WriteAsync(producer, 200);
        var notice = Assert.Single(await ReadNoticesAsync(15));
        Assert.Equal("The stream 'readings' is throttled by a slow consumer.", notice.Summary);
        Assert.Equal($"{producer.WaitReason} Reported by gateway.", notice.Cause);

        for (var i = 0; i < 200; i++)
            await consumer.ReadAsync();
        await writes;
        Assert.Empty(await ReadNoticesAsync(35));
    });

    [Fact]
    public void Dropped_messages_are_a_notice_for_five_minutes() => _shop.World.Run(async () =>
    {
        var (gateway, processor) = (await _shop.StartAsync("gateway"), await _shop.StartAsync("processor"));
        var producer = gateway.Streams.Produce(Stream, new ProducerOptions<byte[]> { BufferSize = 2, Lagging = LagPolicy.Skip });
        processor.Streams.Consume(Stream, new ConsumerOptions<byte[]> { QueueSize = 1 });
        await WriteAsync(producer, 200);
        await _shop.DelayAsync(90);
        await _shop.WatchAsync();
        var notice = Assert.Single(await ReadNoticesAsync(1));
        Assert.Equal(("messages-dropped", "The lag policy of 'readings' has recently dropped messages."), (notice.Code, notice.Summary));
        Assert.Equal($"processor fell behind, and has missed {producer.Consumers[0].Dropped} messages in total.", notice.Cause);
        Assert.Empty(await ReadNoticesAsync(210));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void The_impact_of_a_lost_node_names_the_streams_that_it_consumed(bool isWatchedBefore) => _shop.World.Run(async () =>
    {
        var (gateway, processor) = (await _shop.StartAsync("gateway"), await _shop.StartAsync("processor"));
        gateway.Streams.Produce<int>("alarms");
        gateway.Streams.Produce<int>(Stream);
        await processor.Streams.Consume(Stream, new ConsumerOptions<int> { SubscribeIf = static _ => true }).When.Online();
        await (isWatchedBefore ? _shop.WatchAsync() : _shop.DelayAsync(5));
        _shop.World.Kill(processor);
        await _shop.DelayAsync(40);
        var overview = isWatchedBefore ? _shop.Overview : await _shop.WatchAsync();
        Assert.Equal("No group depends on it. It consumed 'readings', and misses the messages that are sent now.", Assert.Single(overview.Health.Problems).Impact);
    });

    [Fact]
    public void A_killed_tool_is_no_problem_and_a_consumer_of_two_producers_counts_once() => _shop.World.Run(async () =>
    {
        foreach (var name in (string[])["gateway-1", "gateway-2"])
            (await _shop.StartAsync(name)).Streams.Produce<int>(Stream);
        (await _shop.StartAsync("processor")).Streams.Consume<int>(Stream);
        var tool = await _shop.StartAsync("sub", configure: static options => options with { Streams = new() { IsTool = true } });
        await tool.Streams.Consume<int>(Stream).When.Subscribed().AtLeast(2);
        Assert.Equal(2, Assert.Single((await _shop.WatchAsync()).Streams).ConsumerCount);

        _shop.World.Kill(tool);
        for (var i = 0; i < 60; i++)
            Assert.Empty(await ReadNoticesAsync(1));
        Assert.Equal(3, _shop.Overview.Nodes.Count);
    });

    private static async Task WriteAsync(Producer<byte[]> producer, int count)
    {
        for (var i = 0; i < count; i++)
            await producer.WriteAsync(new byte[100_000]);
    }

    private async Task<IReadOnlyList<Problem>> ReadNoticesAsync(double afterSeconds)
    {
        await _shop.DelayAsync(afterSeconds);
        Assert.Equal(Healthy, _shop.Overview.Health.Headline);
        return _shop.Overview.Health.Notices;
    }
}
