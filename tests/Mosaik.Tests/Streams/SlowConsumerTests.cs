using Mosaik.Streams;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests how a slow consumer affects the producer and its filtered consumers.</summary>
public sealed class SlowConsumerTests : IDisposable
{
    private static readonly string Details = new('.', 500);
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(LagPolicy.Disconnect, true, 5), InlineData(LagPolicy.Skip, true, 5), InlineData(LagPolicy.Disconnect, true, 18)]
    [InlineData(LagPolicy.Disconnect, false, 5), InlineData(LagPolicy.Skip, false, 5), InlineData(LagPolicy.Skip, true, 0)]
    public void A_slow_consumer_neither_delays_nor_drops_the_messages_of_a_filtered_one(LagPolicy policy, bool waits, int readsPerTick) =>
        _world.Run(async () =>
        {
            _world.Transports.StreamWindow = 50_000;
            var (producer, archive, pager) = await StartAsync(new ProducerOptions<Reading> { Lagging = policy, BufferSize = 128 });
            var (start, alarmCount, delay) = (_world.Now, 0, 0.0);
            double GetSeconds() => (_world.Now - start).TotalSeconds;
            async Task ReadAsync()
            {
                for (; GetSeconds() < 22; await _world.DelayAsync(0.02))
                {
                    archive.TryReceiveMany(new Reading[readsPerTick]);
                    while (pager.TryRead(out var alarm))
                        (alarmCount, delay) = (alarmCount + 1, Math.Max(delay, GetSeconds() - alarm.MeasuredAt));
                }
            }

            var reader = ReadAsync();
            for (var i = 0; i < 20_000; i++)
            {
                if (i % 10 == 0 && (i / 1000.0) - GetSeconds() is > 0 and var early)
                    await _world.DelayAsync(early);
                var reading = new Reading(i / 1000.0, IsAlarm: i % 100 == 99, Details);
                if (waits)
                    await producer.WriteAsync(reading);
                else
                    producer.TrySend(reading);
            }

            await reader;
            Assert.Equal(200, alarmCount);
            Assert.InRange(delay, 0, 0.7);
        });

    [Fact]
    public void A_long_burst_still_waits_for_a_fast_consumer_beside_a_filtered_one() => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 50_000; // with a round trip of 2 ms, the consumer reads far more than 50,000 messages per second
        var (producer, archive, _) = await StartAsync(new ProducerOptions<Reading>());
        var (start, count) = (_world.Now, 0);
        var reader = ReadAsync();
        var sentCount = 0;
        for (; _world.Now - start < TimeSpan.FromSeconds(0.8); sentCount++)
            await producer.WriteAsync(new Reading(0, IsAlarm: false, Details[..100]));
        await _world.UntilAsync(() => count == sentCount, 5, "all messages arrive");
        await archive.DisposeAsync();
        await reader;

        async Task ReadAsync()
        {
            await foreach (var _ in archive)
                count++;
        }
    });

    [Theory]
    [InlineData(LagPolicy.Disconnect), InlineData(LagPolicy.Skip), InlineData(LagPolicy.SlowProducer)]
    public void A_throttled_producer_names_the_consumer_once_a_minute(LagPolicy policy) => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 5_000;
        var (producerNode, consumerNode) = (await _world.StartAsync(log: _log), await _world.StartAsync());
        var producer = producerNode.Streams.Produce(new ProducerOptions<string> { Lagging = policy, BufferSize = 4 });
        var consumer = consumerNode.Streams.Consume(new ConsumerOptions<string> { QueueSize = 4 });
        await _world.SyncAsync(producerNode, consumerNode);
        await producer.When.Online();
        await RunAsync(seconds: 9);
        Assert.DoesNotContain(_log.Lines, line => line.Id == 3900);
        await RunAsync(seconds: 40);
        Assert.Contains($"consumer {consumerNode.Local.Id:N}", Assert.Single(_log.Lines, line => line.Id == 3900).Text, StringComparison.Ordinal);

        async Task RunAsync(int seconds)
        {
            for (var i = 0; i < seconds * 10; i++)
            {
                while (producer.TryWrite(Details))
                {
                    // Fill the buffer.
                }

                await _world.DelayAsync(0.1);
                consumer.TryRead(out _);
            }
        }
    });

    private async Task<(Producer<Reading>, Consumer<Reading> Archive, Consumer<Reading> Pager)> StartAsync(ProducerOptions<Reading> options)
    {
        var nodes = await _world.StartManyAsync(3);
        var producer = nodes[0].Streams.Produce(options);
        var archive = nodes[1].Streams.Consume<Reading>();
        var pager = nodes[2].Streams.Consume(new ConsumerOptions<Reading> { Criteria = Criteria.Default.WhereEqual((Reading r) => r.IsAlarm, true) });
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(producer.When.Subscribed().AtLeast(2).WaitAsync());
        return (producer, archive, pager);
    }

    internal sealed record Reading(double MeasuredAt, bool IsAlarm, string Details);
}
