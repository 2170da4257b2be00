using Mosaik.Streams;
using static Mosaik.Tests.Streams.Sharing.SharingWorld;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>A flush reports losses, and a stopping producer waits for its members.</summary>
public sealed class FinishingTests : IDisposable
{
    private readonly SharingWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_loss_fails_the_pending_flushes_or_else_the_next_one() => _world.Run(async () =>
    {
        await JoinFailingAsync(failingNumbers: [0, 2]);
        await _world.WriteAsync(2);
        Task[] flushes = [FlushAsync(), FlushAsync()];
        foreach (var flush in flushes)
            await Assert.ThrowsAsync<MessagesLostException>(() => flush);
        await FlushAsync();

        await _world.WriteAsync(1);
        using var cancellation = new CancellationTokenSource();
        var canceled = _world.Producer.FlushAsync(cancellation.Token).AsTask();
        cancellation.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled);
        await _world.DelayAsync(5);
        Assert.Equal(1, (await Assert.ThrowsAsync<MessagesLostException>(FlushAsync)).Count);
        await FlushAsync();
    });

    [Fact]
    public void An_earlier_flush_does_not_hide_a_loss_from_the_messages_writer() => _world.Run(async () =>
    {
        await JoinFailingAsync(failingNumbers: [1]);
        await _world.WriteAsync(1);
        var earlier = FlushAsync();
        await _world.WriteAsync(1);
        await Assert.ThrowsAsync<MessagesLostException>(() => earlier);
        await Assert.ThrowsAsync<MessagesLostException>(FlushAsync);
        await FlushAsync();
    });

    [Theory]
    [InlineData(false, false), InlineData(true, false), InlineData(true, true)]
    public void A_stopping_producer_waits_while_its_member_makes_progress(bool stopsNode, bool isOwnMember) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(1), node: isOwnMember ? _world.Gateway : null);
        await _world.WriteAsync(100);
        await (stopsNode ? _world.Gateway.DisposeAsync() : _world.Producer.DisposeAsync());
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void A_configured_shutdown_timeout_limits_the_wait_even_if_it_equals_the_default() => _world.Run(async () =>
    {
        var node = await _world.World.StartAsync("plant", new NetworkOptions { ShutdownTimeout = new NetworkOptions().ShutdownTimeout });
        var producer = node.Streams.Produce<Reading>(SharingWorld.Readings);
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(1), node: node);
        for (var number = 0; number < 100; number++)
            await producer.WriteAsync(new(Device: 1, number));
        var startedAt = _world.Now;
        await node.DisposeAsync();
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 5, 20);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_stopping_node_gives_up_without_progress_or_without_members(bool hasMember) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var member = await _world.JoinAsync(work: (_, _) => _world.DelayAsync(10_000));
        await _world.WriteAsync(10);
        if (!hasMember)
            await member.Node.DisposeAsync();
        var startedAt = _world.Now;
        await _world.Gateway.DisposeAsync();
        Assert.InRange((_world.Now - startedAt).TotalSeconds, hasMember ? 30 : 0, hasMember ? 36 : 2);
        Assert.Equal(10, _world.Sink.Reader.Count);
    });

    [Theory]
    [InlineData(10, 0), InlineData(30, 10)]
    public void A_stopping_host_waits_for_a_restarting_member_within_its_time(int restartSeconds, int lostCount) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        _world.World.Kill((await _world.JoinAsync()).Node);
        await _world.WriteAsync(10);
        _world.Gateway.SetHostTimeout(TimeSpan.FromSeconds(28), mayBorrow: true);
        var stop = _world.Gateway.DisposeAsync().AsTask();
        await _world.DelayAsync(restartSeconds);
        Assert.Equal(lostCount > 0, stop.IsCompleted);
        await _world.JoinAsync();
        await stop;
        Assert.Equal((10 - lostCount, lostCount), (_world.Handled.Count, _world.Sink.Reader.Count));
    });

    [Fact]
    public void A_stopping_host_waits_for_a_slow_consumer_beyond_the_nodes_shutdown_timeout() => _world.Run(async () =>
    {
        var (gateway, reader) = (await _world.StartNodeAsync(), await _world.StartNodeAsync());
        var producer = gateway.Streams.Produce("pages", new ProducerOptions<byte[]> { Lagging = LagPolicy.SlowProducer });
        var consumer = reader.Streams.Consume("pages", new ConsumerOptions<byte[]> { QueueSize = 1 });
        for (var i = 0; i < 400; i++)
            await producer.WriteAsync(new byte[100_000]); // more than the transport buffers
        gateway.SetHostTimeout(TimeSpan.FromSeconds(28), mayBorrow: true);
        var stop = gateway.DisposeAsync().AsTask();
        for (var i = 0; i < 400; i++, await _world.DelayAsync(0.05))
        {
            Assert.False(i == 120 && stop.IsCompleted);
            await consumer.ReadAsync();
        }

        await stop;
    });

    [Fact]
    public void A_stopping_node_finishes_a_second_stage_after_the_first_has_left() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var (processor, finished) = (await _world.StartNodeAsync(), new List<Reading>());
        var next = processor.Streams.Produce<Reading>("next");
        _ = processor.Streams.ProcessAsync<Reading>("next", async (message, _) => { await _world.DelayAsync(0.5); finished.Add(message.Value); }, Keyed);
        await _world.JoinAsync(node: processor, work: async (reading, token) => { await _world.DelayAsync(0.1); await next.WriteAsync(reading, token); });
        await _world.WriteAsync(500);
        await _world.DelayAsync(5);
        await processor.DisposeAsync();
        Assert.InRange(finished.Count, 45, 55);
        Assert.Equal(_world.Handled.Select(static h => h.Message.Value), finished);
    });

    [Fact]
    public void A_writer_that_never_stops_cannot_keep_its_node_running() => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 20 });
        await _world.JoinAsync(node: _world.Gateway, work: (_, _) => _world.DelayAsync(0.1));
        var writes = _world.WriteAsync(int.MaxValue);
        await _world.DelayAsync(1);
        await _world.Gateway.DisposeAsync();
        await Assert.ThrowsAnyAsync<System.Threading.Channels.ChannelClosedException>(() => writes);
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    private Task FlushAsync() => _world.Producer.FlushAsync().AsTask();

    private async Task JoinFailingAsync(int[] failingNumbers)
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(Keyed with { MaxAttempts = 1, Concurrency = 2 }, async (reading, _) =>
        {
            await _world.DelayAsync(failingNumbers.Contains(reading.Number) ? 1 : 2);
            if (failingNumbers.Contains(reading.Number))
                throw new InvalidOperationException("broken");
        });
    }
}
