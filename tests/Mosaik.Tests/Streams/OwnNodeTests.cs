using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>With IncludeOwnNode, a consumer subscribes to a producer on the same node. No network is used, and the usual rules apply.</summary>
public sealed class OwnNodeTests : IDisposable
{
    private static readonly StreamId Stream = "tests.own";
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true), InlineData(false)]
    public void Either_side_may_open_first_and_all_messages_arrive(bool consumerFirst) => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        var early = consumerFirst ? node.Streams.Consume(Own<int>()) : null;
        await _world.DelayAsync(1);
        var producer = node.Streams.Produce<int>(Stream);
        var consumer = early ?? node.Streams.Consume(Own<int>());
        for (var i = 0; i < 500; i++)
            await _world.WithinAsync(producer.WriteAsync(i));
        Assert.Equal(node.Local.Id, Assert.Single(producer.Consumers).ConsumerId);
        await _world.WithinAsync(producer.DisposeAsync());
        Assert.Equal(Enumerable.Range(0, 500), await _world.TakeAsync(consumer, 500));
        Assert.Equal(0, _world.Transports.OpenConnections);
        await _world.UntilAsync(() => consumer.Producers.Count == 0, 2, "the channel ends");

        await _world.WithinAsync(node.Streams.Produce<int>(Stream).WriteAsync(-1));
        Assert.Equal([-1], await _world.TakeAsync(consumer, 1));
        await _world.WithinAsync(node.DisposeAsync(), 1);
        Assert.DoesNotContain(_log.Lines, l => l.Level >= Microsoft.Extensions.Logging.LogLevel.Warning);
    });

    [Fact]
    public void By_default_the_local_producer_is_excluded_and_this_is_logged_once() => _world.Run(async () =>
    {
        var (node, other) = (await _world.StartAsync(log: _log), await _world.StartAsync());
        var consumer = node.Streams.Consume<int>(Stream);
        var producer = node.Streams.Produce<int>(Stream);
        var theirs = other.Streams.Produce<int>(Stream);
        await _world.SyncAsync(node, other);
        await _world.WithinAsync(theirs.WriteAsync(1));
        node.Discovery.AddTags("changed");
        await _world.DelayAsync(5);
        Assert.False(producer.IsOnline);
        Assert.Equal(other.Local.Id, Assert.Single(consumer.Producers).ProducerId);
        Assert.Contains("IncludeOwnNode", Assert.Single(_log.Lines, l => l.Id == 3023).Text, StringComparison.Ordinal);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_waiting_write_names_the_local_consumer_that_ignores_it(bool hasRule) => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        var consumer = node.Streams.Consume(Stream, new ConsumerOptions<int> { SubscribeIf = hasRule ? static _ => true : null });
        var producer = node.Streams.Produce<int>(Stream);
        using var stop = new CancellationTokenSource();
        var write = producer.WriteAsync(1, stop.Token).AsTask();
        await _world.DelayAsync(20);
        Assert.Contains(_log.Lines, static l => l.Level == Microsoft.Extensions.Logging.LogLevel.Warning && l.Text.Contains("IncludeOwnNode", StringComparison.Ordinal));

        await consumer.DisposeAsync();
        Assert.DoesNotContain("IncludeOwnNode", producer.When.Online().WaitReason, StringComparison.Ordinal);
        stop.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
    });

    [Fact]
    public void Rules_and_conditions_follow_changes_of_the_local_entry() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var producer = node.Streams.Produce(Stream, new ProducerOptions<int> { AcceptIf = p => p.Tags.Contains("in") && p.Rtt == TimeSpan.Zero });
        var consumer = node.Streams.Consume(Own<int>());
        await _world.DelayAsync(2);
        Assert.False(producer.IsOnline);
        node.Discovery.AddTags("in");
        await _world.WithinAsync(producer.When.Online().WaitAsync());
        node.Discovery.AddTags("more");
        await _world.WithinAsync(producer.When.Subscribed().WithTags("more").WaitAsync());
        await _world.WithinAsync(consumer.When.Subscribed().WithTags("more").WaitAsync());
        var channel = Assert.Single(producer.Consumers);
        node.Discovery.RemoveTags("in");
        await _world.WithinAsync(producer.When.Offline().WaitAsync());
        Assert.Equal(CloseCode.NotAllowed, channel.CloseReason);
    });

    [Fact]
    public void A_consumer_that_does_not_read_blocks_the_producer_and_loses_nothing() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var producer = node.Streams.Produce(
            Stream, new ProducerOptions<byte[]> { BufferSize = 2, Lagging = LagPolicy.SlowProducer, StallTimeout = Timeout.InfiniteTimeSpan });
        var consumer = node.Streams.Consume(Own<byte[]>() with { QueueSize = 1 });
        var sent = Enumerable.Range(0, 12).Select(i => Enumerable.Range(i, 100_003 * (1 + (i % 4))).Select(static b => (byte)(b % 251)).ToArray()).ToArray();
        var writes = sent.Select(datum => producer.WriteAsync(datum).AsTask()).ToArray();
        await _world.DelayAsync(1); // afterwards, trials for a write cycle complete further writes
        Assert.InRange(writes.Count(static w => w.IsCompleted), 2, 8);
        await _world.DelayAsync(60);
        var taken = await _world.TakeAsync(consumer, sent.Length);
        Assert.All(sent.Zip(taken), static pair => Assert.True(pair.First.AsSpan().SequenceEqual(pair.Second)));
    });

    [Fact]
    public void The_pipe_keeps_the_order_of_bytes_however_they_are_cut()
    {
        var scheduler = new SimulationScheduler();
        var random = new SimulationRandom(5);
        var pipe = new InProcessPipe(scheduler);
        var sent = new byte[3_000_000];
        random.Fill(sent);
        scheduler.Run(
            async () =>
            {
                var writing = WriteAsync();
                var (received, length) = (new byte[sent.Length + 1], 0);
                while (await pipe.ReadAsync(received.AsMemory(length, Math.Min(received.Length - length, Size())), default) is > 0 and var read)
                {
                    length += read;
                    await Task.Delay(TimeSpan.FromMilliseconds(random.NextBelow(2)), scheduler.TimeProvider);
                }

                await writing;
                Assert.True(sent.AsSpan().SequenceEqual(received.AsSpan(0, length)));
            },
            TimeSpan.FromHours(1));

        int Size() => 1 + random.NextBelow(1 << random.NextBelow(19));

        async Task WriteAsync()
        {
            for (int at = 0, size; at < sent.Length; at += size)
            {
                Assert.True(await pipe.WriteAsync(sent.AsMemory(at, size = Math.Min(sent.Length - at, Size())), default));
                await Task.Delay(TimeSpan.FromMilliseconds(random.NextBelow(2)), scheduler.TimeProvider);
            }

            pipe.Close();
        }
    }

    private static ConsumerOptions<T> Own<T>() => new() { StreamId = Stream, IncludeOwnNode = true };
}
